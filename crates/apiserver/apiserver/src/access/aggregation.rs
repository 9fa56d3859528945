//! The rules of ClusterRoles that are made up of others.

use nico_objects::selectors::selects;
use serde_json::Value;

/// The rules that a ClusterRole should have as others make it up; none if they are those that it
/// has, or it is not made up of others.
pub(crate) fn aggregated_rules(role: &Value, roles: &[Value]) -> Option<Value> {
    let selectors = role["aggregationRule"]["clusterRoleSelectors"].as_array()?;
    let name = |role: &Value| {
        role["metadata"]["name"]
            .as_str()
            .unwrap_or_default()
            .to_owned()
    };
    let mut others: Vec<&Value> = roles
        .iter()
        .filter(|other| name(other) != name(role))
        .collect();
    others.sort_by_key(|other| name(other));
    let mut rules: Vec<&Value> = Vec::new();
    for selector in selectors {
        for other in &others {
            if !selects(selector, &other["metadata"]["labels"]) {
                continue;
            }
            for rule in other["rules"].as_array().into_iter().flatten() {
                if !rules.contains(&rule) {
                    rules.push(rule);
                }
            }
        }
    }
    let rules: Value = rules.into_iter().cloned().collect();
    let has = &role["rules"];
    let none = |rules: &Value| rules.as_array().is_none_or(Vec::is_empty);
    (rules != *has && !(none(&rules) && none(has))).then_some(rules)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn role(name: &str, labels: &Value, rules: &Value) -> Value {
        json!({"kind": "ClusterRole", "metadata": {"name": name, "labels": labels}, "rules": rules})
    }

    #[test]
    fn a_role_has_the_rules_of_those_that_it_selects_each_once() {
        let (one, two) = (json!({"verbs": ["get"]}), json!({"verbs": ["list"]}));
        let mut whole = role("a-whole", &json!({"part": "yes"}), &json!([]));
        whole["aggregationRule"] =
            json!({"clusterRoleSelectors": [{"matchLabels": {"part": "yes"}}]});
        let roles = [
            whole.clone(),
            role("c", &json!({"part": "yes"}), &json!([two, one])),
            role("b", &json!({"part": "yes"}), &json!([one])),
            role("d", &json!({"part": "no"}), &json!([{"verbs": ["delete"]}])),
        ];
        let rules = aggregated_rules(&whole, &roles);
        assert_eq!(rules, Some(json!([one, two])));
        whole["rules"] = json!([one, two]);
        assert_eq!(aggregated_rules(&whole, &roles), None);
        assert_eq!(aggregated_rules(&roles[1], &roles), None);
    }
}
