//! Validation of pod affinity and topology spread constraints.

use serde_json::{Value, json};

use crate::Cause;

use super::pod_placement::{IF_POSSIBLE, NOW, weight};
use super::values::{items, items_mut, text};
use super::{names, selectors};

/// Operators for those labels of a pod that others have to have as well, or have to have otherwise.
const OWN_LABELS: &[(&str, &str)] = &[("matchLabelKeys", "In"), ("mismatchLabelKeys", "NotIn")];

/// Where a new Pod asks for the values of its own labels, they are written into the selectors.
pub(crate) fn select_own_labels(pod: &mut Value) {
    let labels = pod["metadata"]["labels"].clone();
    let spec = &mut pod["spec"];
    for kind in ["podAffinity", "podAntiAffinity"] {
        for preferred in items_mut(spec.pointer_mut(&format!("/affinity/{kind}/{IF_POSSIBLE}"))) {
            add_own_labels(&mut preferred["podAffinityTerm"], &labels);
        }
        for term in items_mut(spec.pointer_mut(&format!("/affinity/{kind}/{NOW}"))) {
            add_own_labels(term, &labels);
        }
    }
    for constraint in items_mut(spec.get_mut("topologySpreadConstraints")) {
        add_own_labels(constraint, &labels);
    }
}

fn add_own_labels(term: &mut Value, labels: &Value) {
    if !term["labelSelector"].is_object() {
        return;
    }
    for (keys, operator) in OWN_LABELS {
        let own = items(&term[*keys]).filter_map(|key| Some((key, labels.get(text(key))?)));
        let expression =
            |(key, value)| json!({"key": key, "operator": operator, "values": [value]});
        let own: Vec<Value> = own.map(expression).collect();
        if own.is_empty() {
            continue;
        }
        let expressions = &mut term["labelSelector"]["matchExpressions"];
        match expressions.as_array_mut() {
            Some(list) => list.extend(own),
            None => *expressions = own.into(),
        }
    }
}

/// Problems of affinity to other pods, at `path`.
pub(crate) fn validate_affinity(affinity: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (index, term) in items(&affinity[NOW]).enumerate() {
        causes.extend(validate_term(term, &format!("{path}.{NOW}[{index}]")));
    }
    for (index, preferred) in items(&affinity[IF_POSSIBLE]).enumerate() {
        let path = format!("{path}.{IF_POSSIBLE}[{index}]");
        causes.extend(weight(preferred, &path));
        let term = &preferred["podAffinityTerm"];
        causes.extend(validate_term(term, &format!("{path}.podAffinityTerm")));
    }
    causes
}

fn validate_term(term: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for selector in ["labelSelector", "namespaceSelector"] {
        let field = format!("{path}.{selector}");
        causes.extend(selectors::validate(&term[selector], &field));
    }
    for name in items(&term["namespaces"]) {
        // The path is not that of the field.
        let problems = names::label(text(name)).into_iter();
        let field = format!("{path}.namespace");
        causes.extend(problems.map(|why| Cause::invalid(field.as_str(), name, why)));
    }
    causes.extend(validate_own_labels(term, path));
    let (field, key) = (format!("{path}.topologyKey"), text(&term["topologyKey"]));
    causes.extend(missing_key(key, &field));
    let problems = names::qualified(key).into_iter();
    causes.extend(problems.map(|why| Cause::invalid(field.as_str(), &key.into(), why)));
    causes
}

/// Keys of own labels are added to a selector, so there must be one.
fn validate_own_labels(term: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (list, _) in OWN_LABELS {
        let field = format!("{path}.{list}");
        if term["labelSelector"].is_null() && items(&term[*list]).next().is_some() {
            let why = "must not be specified when labelSelector is not set";
            causes.push(Cause::forbidden(field, why));
            continue;
        }
        for (index, key) in items(&term[*list]).enumerate() {
            let problems = names::qualified(text(key)).into_iter();
            let field = format!("{field}[{index}]");
            causes.extend(problems.map(|why| Cause::invalid(field.as_str(), key, why)));
        }
    }
    causes
}

fn missing_key(key: &str, field: &str) -> Option<Cause> {
    key.is_empty()
        .then(|| Cause::required(field, "can not be empty"))
}

/// Problems of how the pods of a kind are spread, at `path`.
pub(crate) fn validate_spreading(constraints: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (index, constraint) in items(constraints).enumerate() {
        let path = format!("{path}[{index}]");
        let field = |name: &str| format!("{path}.{name}");
        let positive = "must be greater than zero";
        for name in ["maxSkew", "minDomains"] {
            let number = &constraint[name];
            if number.as_i64().is_some_and(|number| number <= 0) {
                causes.push(Cause::invalid(field(name), number, positive));
            }
        }
        let key = text(&constraint["topologyKey"]);
        causes.extend(missing_key(key, &field("topologyKey")));
        for (name, known) in [
            ("whenUnsatisfiable", ["DoNotSchedule", "ScheduleAnyway"]),
            ("nodeAffinityPolicy", ["Honor", "Ignore"]),
            ("nodeTaintsPolicy", ["Honor", "Ignore"]),
        ] {
            let value = &constraint[name];
            if !value.is_null() && !known.contains(&text(value)) {
                causes.push(Cause::not_supported(field(name), value, &known));
            }
        }
        let is_same = |other: &Value| {
            let same = |name: &str| other[name] == constraint[name];
            same("topologyKey") && same("whenUnsatisfiable")
        };
        if items(constraints).skip(index + 1).any(is_same) {
            let pair = format!("{{{key}, {}}}", text(&constraint["whenUnsatisfiable"]));
            let field = field("{topologyKey, whenUnsatisfiable}");
            causes.push(Cause::duplicate(field, &pair.into()));
        }
        causes.extend(validate_own_labels(constraint, &path));
        let selector = field("labelSelector");
        causes.extend(selectors::validate(&constraint["labelSelector"], &selector));
    }
    causes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(causes: Vec<Cause>) -> Vec<String> {
        causes.into_iter().map(|cause| cause.field).collect()
    }

    #[test]
    fn the_values_of_own_labels_are_selected() {
        let selector = json!({"matchLabels": {"app": "x"}});
        let term = json!({"labelSelector": selector, "matchLabelKeys": ["a", "missing"],
            "mismatchLabelKeys": ["b"]});
        let mut pod = json!({"metadata": {"labels": {"a": "1", "b": "2"}}, "spec": {
            "affinity": {"podAntiAffinity": {IF_POSSIBLE: [{"podAffinityTerm": term}]}},
            "topologySpreadConstraints": [
                term, {"matchLabelKeys": ["a"]}, {"labelSelector": selector}]}});
        select_own_labels(&mut pod);
        let expected = json!([{"key": "a", "operator": "In", "values": ["1"]},
            {"key": "b", "operator": "NotIn", "values": ["2"]}]);
        let spec = &pod["spec"];
        let terms = &spec["affinity"]["podAntiAffinity"][IF_POSSIBLE];
        for term in [
            &terms[0]["podAffinityTerm"],
            &spec["topologySpreadConstraints"][0],
        ] {
            assert_eq!(term["labelSelector"]["matchExpressions"], expected);
        }
        let others = &spec["topologySpreadConstraints"];
        assert!(others[1]["labelSelector"].is_null());
        assert_eq!(others[2], json!({"labelSelector": selector}));
    }

    #[test]
    fn affinity_is_to_pods_in_places_that_can_be() {
        for (term, wrong) in [
            (json!({"topologyKey": "zone"}), &[][..]),
            (json!({}), &["topologyKey", "topologyKey", "topologyKey"]),
            (
                json!({"topologyKey": "zone", "namespaces": ["A"]}),
                &["namespace"],
            ),
            (
                json!({"topologyKey": "zone", "matchLabelKeys": ["a"]}),
                &["matchLabelKeys"],
            ),
        ] {
            let wrong: Vec<String> = wrong
                .iter()
                .map(|field| format!("a.{NOW}[0].{field}"))
                .collect();
            assert_eq!(
                found(validate_affinity(&json!({NOW: [term]}), "a")),
                wrong,
                "{term}"
            );
        }
        let light = json!({IF_POSSIBLE: [{"weight": 0, "podAffinityTerm": {"topologyKey": "a"}}]});
        let expected = format!("a.{IF_POSSIBLE}[0].weight");
        assert_eq!(found(validate_affinity(&light, "a")), [expected]);
    }

    #[test]
    fn a_constraint_is_said_once() {
        let constraint =
            json!({"maxSkew": 1, "topologyKey": "any key", "whenUnsatisfiable": "DoNotSchedule"});
        assert!(validate_spreading(&json!([constraint]), "s").is_empty());
        assert_eq!(
            found(validate_spreading(&json!([constraint, constraint]), "s")),
            ["s[0].{topologyKey, whenUnsatisfiable}"]
        );
        let wrong = json!([{"maxSkew": 0, "whenUnsatisfiable": "Panic", "matchLabelKeys": ["a"]}]);
        assert_eq!(
            found(validate_spreading(&wrong, "s")),
            [
                "s[0].maxSkew",
                "s[0].topologyKey",
                "s[0].whenUnsatisfiable",
                "s[0].matchLabelKeys"
            ]
        );
    }
}
