//! JSON and YAML output of `nico mesh plan` and `nico mesh list`.

use nico_mesh::describe;
use nico_mesh::plan::{Action, Plan};
use serde_json::{Value, json};

pub(super) fn plan(plan: &Plan) -> Value {
    let withheld = plan.withheld.iter().flat_map(|(_, deletions)| deletions);
    let nodes = plan
        .nodes
        .iter()
        .map(|(name, state)| (name.to_string(), state.as_str()));
    json!({
        "settled": plan.is_settled(),
        "changes": Value::from_iter(plan.actions.iter().map(describe)),
        "withheld": Value::from_iter(withheld.map(|it| describe(&Action::Delete(it.clone())))),
        "nodes": Value::from_iter(nodes),
        "overlappingRules": Value::from_iter(plan.overlaps.iter().map(|it| it.rule.to_string())),
    })
}

pub(super) fn rules(plan: &Plan) -> Value {
    Value::from_iter(plan.ours.iter().map(|rule| {
        json!({
            "node": rule.node.as_ref().map(ToString::to_string),
            "network": rule.network.to_string(),
            "cidr": rule.range.as_ref().map(ToString::to_string),
            "state": rule.state.as_str(),
            "id": rule.rule.to_string(),
        })
    }))
}
