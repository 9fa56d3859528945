//! Validation of pod scheduling: tolerations, node affinity, topology spread, scheduling gates.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::Cause;

use super::values::{fields, items, text};
use super::{names, pod_topology, selectors};

/// What a taint may do.
pub(crate) const EFFECTS: &[&str] = &["NoSchedule", "PreferNoSchedule", "NoExecute"];

pub(super) const NOW: &str = "requiredDuringSchedulingIgnoredDuringExecution";
pub(super) const IF_POSSIBLE: &str = "preferredDuringSchedulingIgnoredDuringExecution";

/// Taints of Nodes that may come back, and for how many seconds Pods stay there nevertheless.
const OUTAGES: &[&str] = &[
    "node.kubernetes.io/not-ready",
    "node.kubernetes.io/unreachable",
];
const OUTAGE_SECONDS: i64 = 300;

/// A Pod that says nothing about Nodes that are away stays there for some minutes.
pub(crate) fn tolerate_short_outages(spec: &mut Value) {
    for taint in OUTAGES {
        let about = |toleration: &Value| {
            let (key, effect) = (text(&toleration["key"]), text(&toleration["effect"]));
            (key.is_empty() || key == *taint) && (effect.is_empty() || effect == "NoExecute")
        };
        if items(&spec["tolerations"]).any(about) {
            continue;
        }
        let usual = json!({
            "key": taint, "operator": "Exists", "effect": "NoExecute",
            "tolerationSeconds": OUTAGE_SECONDS,
        });
        match spec["tolerations"].as_array_mut() {
            Some(list) => list.push(usual),
            None => spec["tolerations"] = json!([usual]),
        }
    }
}

/// Problems of the placement; `path` leads to the pod's spec.
pub(crate) fn validate(spec: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let node = text(&spec["nodeName"]);
    if !node.is_empty() {
        for why in names::subdomain(node) {
            causes.push(Cause::invalid(
                format!("{path}.nodeName"),
                &node.into(),
                why,
            ));
        }
    }
    causes.extend(node_labels(
        &spec["nodeSelector"],
        &format!("{path}.nodeSelector"),
    ));
    for (index, toleration) in items(&spec["tolerations"]).enumerate() {
        causes.extend(tolerates(
            toleration,
            &format!("{path}.tolerations[{index}]"),
        ));
    }
    let affinity = &spec["affinity"];
    let path_of = |kind: &str| format!("{path}.affinity.{kind}");
    causes.extend(node_affinity(
        &affinity["nodeAffinity"],
        &path_of("nodeAffinity"),
    ));
    for kind in ["podAffinity", "podAntiAffinity"] {
        causes.extend(pod_topology::validate_affinity(
            &affinity[kind],
            &path_of(kind),
        ));
    }
    causes.extend(pod_topology::validate_spreading(
        &spec["topologySpreadConstraints"],
        &format!("{path}.topologySpreadConstraints"),
    ));
    let mut gates = BTreeSet::new();
    for (index, gate) in items(&spec["schedulingGates"]).enumerate() {
        let (field, name) = (
            format!("{path}.schedulingGates[{index}]"),
            text(&gate["name"]),
        );
        for why in names::qualified(name) {
            causes.push(Cause::invalid(field.clone(), &name.into(), why));
        }
        if !gates.insert(name) {
            causes.push(Cause::duplicate(field, &name.into()));
        }
    }
    causes
}

/// Problems of the labels that a Node must have.
pub(crate) fn node_labels(selector: &Value, field: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (key, value) in fields(selector) {
        for why in names::qualified(key) {
            causes.push(Cause::invalid(field, &key.as_str().into(), why));
        }
        for why in names::label_value(text(value)) {
            causes.push(Cause::invalid(field, value, why));
        }
    }
    causes
}

/// Problems of a toleration.
pub(crate) fn tolerates(toleration: &Value, path: &str) -> Vec<Cause> {
    let field = |name: &str| format!("{path}.{name}");
    let (key, value) = (text(&toleration["key"]), text(&toleration["value"]));
    let (operator, effect) = (text(&toleration["operator"]), text(&toleration["effect"]));
    let mut causes = Vec::new();
    if key.is_empty() && operator != "Exists" {
        let why = "operator must be Exists when `key` is empty, which means \"match all values \
                   and all keys\"";
        causes.push(Cause::invalid(field("operator"), &operator.into(), why));
    }
    if !key.is_empty() {
        for why in names::qualified(key) {
            causes.push(Cause::invalid(field("key"), &key.into(), why));
        }
    }
    if !toleration["tolerationSeconds"].is_null() && effect != "NoExecute" {
        let why = "effect must be 'NoExecute' when `tolerationSeconds` is set";
        causes.push(Cause::invalid(field("effect"), &effect.into(), why));
    }
    match operator {
        "" | "Equal" => {
            let problems = names::label_value(value);
            if !problems.is_empty() {
                let why = problems.join(";");
                causes.push(Cause::invalid(field("operator"), &value.into(), why));
            }
        }
        "Exists" if !value.is_empty() => {
            let why = "value must be empty when `operator` is 'Exists'";
            causes.push(Cause::invalid(field("operator"), toleration, why));
        }
        "Exists" => {}
        other => {
            let known = ["Equal", "Exists"];
            causes.push(Cause::not_supported(
                field("operator"),
                &other.into(),
                &known,
            ));
        }
    }
    if !effect.is_empty() && !EFFECTS.contains(&effect) {
        causes.push(Cause::not_supported(
            field("effect"),
            &effect.into(),
            EFFECTS,
        ));
    }
    causes
}

fn node_affinity(affinity: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let required = &affinity[NOW];
    if required.is_object() {
        causes.extend(node_selector(required, &format!("{path}.{NOW}")));
    }
    for (index, preferred) in items(&affinity[IF_POSSIBLE]).enumerate() {
        let path = format!("{path}.{IF_POSSIBLE}[{index}]");
        causes.extend(weight(preferred, &path));
        causes.extend(node_term(
            &preferred["preference"],
            &format!("{path}.preference"),
        ));
    }
    causes
}

/// Problems of a selector of Nodes, at `path`.
pub(super) fn node_selector(selector: &Value, path: &str) -> Vec<Cause> {
    let (field, terms) = (
        format!("{path}.nodeSelectorTerms"),
        &selector["nodeSelectorTerms"],
    );
    if items(terms).next().is_none() {
        let why = "must have at least one node selector term";
        return vec![Cause::required(field, why)];
    }
    let terms = items(terms).enumerate();
    terms
        .flat_map(|(index, term)| node_term(term, &format!("{field}[{index}]")))
        .collect()
}

fn node_term(term: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (index, expression) in items(&term["matchExpressions"]).enumerate() {
        let path = format!("{path}.matchExpressions[{index}]");
        let (several, single) = (&["In", "NotIn"], &["Gt", "Lt"]);
        causes.extend(selectors::number_of_values(
            expression, &path, several, single,
        ));
        causes.extend(selectors::key_and_values(expression, &path));
    }
    for (index, expression) in items(&term["matchFields"]).enumerate() {
        let field = |name: &str| format!("{path}.matchFields[{index}].{name}");
        if !matches!(text(&expression["operator"]), "In" | "NotIn") {
            let why = "not a valid selector operator";
            causes.push(Cause::invalid(
                field("operator"),
                &expression["operator"],
                why,
            ));
        } else if items(&expression["values"]).count() != 1 {
            let why = "must be only one value when `operator` is 'In' or 'NotIn' for node field \
                       selector";
            causes.push(Cause::required(field("values"), why));
        }
        if expression["key"] != "metadata.name" {
            let why = "not a valid field selector key";
            causes.push(Cause::invalid(field("key"), &expression["key"], why));
            continue;
        }
        for (index, name) in items(&expression["values"]).enumerate() {
            let field = format!("{}[{index}]", field("values"));
            let problems = names::subdomain(text(name)).into_iter();
            causes.extend(problems.map(|why| Cause::invalid(field.as_str(), name, why)));
        }
    }
    causes
}

/// What is wrong with how much a wish counts.
pub(super) fn weight(preferred: &Value, path: &str) -> Option<Cause> {
    let weight = preferred["weight"].as_i64().unwrap_or_default();
    let why = "must be in the range 1-100";
    (!(1..=100).contains(&weight))
        .then(|| Cause::invalid(format!("{path}.weight"), &weight.into(), why))
}

/// What may change of the placement while gates hold the pod back: there may be fewer of those, and
/// more wishes for Nodes.
pub(crate) fn validate_update(pod: &Value, old: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    let (new, old) = (&pod["spec"], &old["spec"]);
    for (index, gate) in items(&new["schedulingGates"]).enumerate() {
        if !items(&old["schedulingGates"]).any(|known| known == gate) {
            let why = format!(
                "only deletion is allowed, but found new scheduling gate '{}'",
                text(&gate["name"])
            );
            let field = format!("spec.schedulingGates[{index}].name");
            causes.push(Cause::forbidden(field, why));
        }
    }
    let kept = |(key, value): (&String, &Value)| new["nodeSelector"].get(key) == Some(value);
    if is_held_back(old) && !fields(&old["nodeSelector"]).all(kept) {
        let why = "only additions are allowed (no mutations or deletions)";
        causes.push(Cause::invalid(
            "spec.nodeSelector",
            &new["nodeSelector"],
            why,
        ));
    }
    causes
}

/// Whether gates keep a pod with this spec from being scheduled.
pub(crate) fn is_held_back(spec: &Value) -> bool {
    items(&spec["schedulingGates"]).next().is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The fields of what is wrong, without what all begin with.
    fn problems(spec: &Value) -> Vec<String> {
        let causes = validate(spec, "spec").into_iter();
        causes
            .map(|cause| cause.field["spec.".len()..].to_owned())
            .collect()
    }

    #[test]
    fn who_says_nothing_of_outages_waits_for_their_end() {
        let count = |tolerations: Value| {
            let mut spec = json!({"tolerations": tolerations});
            tolerate_short_outages(&mut spec);
            let once = spec.clone();
            tolerate_short_outages(&mut spec);
            assert_eq!(spec, once);
            items(&spec["tolerations"]).count()
        };
        assert_eq!(count(Value::Null), 2);
        assert_eq!(count(json!([{"operator": "Exists"}])), 1);
        assert_eq!(count(json!([{"key": OUTAGES[0], "operator": "Exists"}])), 2);
        let other = json!([{"key": OUTAGES[0], "operator": "Exists", "effect": "NoSchedule"}]);
        assert_eq!(count(other), 3);
    }

    #[test]
    fn a_toleration_makes_sense() {
        for (toleration, wrong) in [
            (json!({"operator": "Exists"}), None),
            (
                json!({"key": "a", "value": "b", "effect": "NoExecute", "tolerationSeconds": 5}),
                None,
            ),
            (json!({"operator": "Equal"}), Some("operator")),
            (
                json!({"key": "a", "operator": "Exists", "value": "b"}),
                Some("operator"),
            ),
            (json!({"key": "a", "operator": "Is"}), Some("operator")),
            (json!({"key": "a b", "operator": "Exists"}), Some("key")),
            (json!({"key": "a", "effect": "Never"}), Some("effect")),
            (
                json!({"key": "a", "effect": "NoSchedule", "tolerationSeconds": 5}),
                Some("effect"),
            ),
        ] {
            let wanted: Vec<String> = wrong
                .iter()
                .map(|field| format!("tolerations[0].{field}"))
                .collect();
            assert_eq!(
                problems(&json!({"tolerations": [toleration]})),
                wanted,
                "{toleration}"
            );
        }
    }

    #[test]
    fn affinity_has_terms_that_can_be_fulfilled() {
        let node = |terms: Value| json!({"affinity": {"nodeAffinity": {NOW: {"nodeSelectorTerms": terms}}}});
        let at = format!("affinity.nodeAffinity.{NOW}.nodeSelectorTerms");
        assert_eq!(problems(&node(json!([]))), std::slice::from_ref(&at));
        let expressions = json!([{"matchExpressions": [
            {"key": "a", "operator": "Gt", "values": ["1"]},
            {"key": "a", "operator": "Gt", "values": ["1", "2"]},
            {"key": "a", "operator": "Is"}],
            "matchFields": [{"key": "metadata.uid", "operator": "In", "values": ["x"]}]}]);
        assert_eq!(
            problems(&node(expressions)),
            [
                format!("{at}[0].matchExpressions[1].values"),
                format!("{at}[0].matchExpressions[2].operator"),
                format!("{at}[0].matchFields[0].key"),
            ]
        );
    }

    #[test]
    fn gates_only_go() {
        let pod = |gates: &[&str], zone: &str| {
            let gates: Vec<Value> = gates.iter().map(|gate| json!({"name": gate})).collect();
            json!({"spec": {"schedulingGates": gates, "nodeSelector": {"zone": zone}}})
        };
        let old = pod(&["a", "b"], "1");
        assert!(validate_update(&pod(&["a"], "1"), &old).is_empty());
        let causes = validate_update(&pod(&["a", "c"], "2"), &old);
        let fields: Vec<&str> = causes.iter().map(|cause| cause.field.as_str()).collect();
        assert_eq!(
            fields,
            ["spec.schedulingGates[1].name", "spec.nodeSelector"]
        );
    }
}
