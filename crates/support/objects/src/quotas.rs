//! ResourceQuotas: validation of resources and scopes.

use serde_json::Value;

use crate::Cause;

use super::containers::{self, OBJECTS};
use super::names;
use super::values::{fields, items, text};

/// What Pods use and quotas with a scope can count.
const COMPUTE: &[&str] = &[
    "cpu",
    "memory",
    "limits.cpu",
    "limits.memory",
    "requests.cpu",
    "requests.memory",
];
/// What else is used of Nodes and of volumes.
const STORAGE: &[&str] = &[
    "ephemeral-storage",
    "limits.ephemeral-storage",
    "requests.ephemeral-storage",
    "requests.storage",
];
const SCOPES: &[&str] = &[
    "Terminating",
    "NotTerminating",
    "BestEffort",
    "NotBestEffort",
    "PriorityClass",
    "CrossNamespacePodAffinity",
    "VolumeAttributesClass",
];
/// Scopes that stand for one of several classes.
const VALUED: &[&str] = &["PriorityClass", "VolumeAttributesClass"];
/// Scopes that have no Pod in common.
const APART: &[(&str, &str)] = &[
    ("BestEffort", "NotBestEffort"),
    ("Terminating", "NotTerminating"),
];

/// Quotas are amounts of what can be counted.
pub(crate) fn validate(quota: &Value) -> Vec<Cause> {
    let spec = &quota["spec"];
    let mut causes = Vec::new();
    for (name, amount) in fields(&spec["hard"]) {
        let field = format!("spec.hard[{name}]");
        causes.extend(
            name_problems(name)
                .into_iter()
                .map(|why| Cause::invalid(&field, &name.as_str().into(), why)),
        );
        let problem = containers::amount_problem(name, text(amount));
        causes.extend(problem.map(|why| Cause::invalid(&field, amount, why)));
    }
    causes.extend(validate_scopes(spec));
    let selector = &spec["scopeSelector"]["matchExpressions"];
    for expression in items(selector) {
        causes.extend(validate_expression(
            expression,
            "spec.scopeSelector.matchExpressions",
        ));
    }
    causes
}

/// An expression is about a scope. Its problems do not say which expression it is.
fn validate_expression(expression: &Value, path: &str) -> Vec<Cause> {
    let (scope, operator) = (&expression["scopeName"], &expression["operator"]);
    let has_values = items(&expression["values"]).next().is_some();
    let mut causes = Vec::new();
    if !SCOPES.contains(&text(scope)) {
        let field = format!("{path}.scopeName");
        causes.push(Cause::invalid(field, scope, "unsupported scope"));
    }
    let may_compare = !SCOPES.contains(&text(scope)) || VALUED.contains(&text(scope));
    if !may_compare && operator != "Exists" {
        let why = "must be 'Exists' when scope is not that of a class";
        causes.push(Cause::invalid(format!("{path}.operator"), operator, why));
    }
    match text(operator) {
        "In" | "NotIn" if !has_values => {
            let why = "must be at least one value when `operator` is 'In' or 'NotIn' for scope \
                       selector";
            causes.push(Cause::required(format!("{path}.values"), why));
        }
        "Exists" | "DoesNotExist" if has_values => {
            let why = "must be no value when `operator` is 'Exist' or 'DoesNotExist' for scope \
                       selector";
            let values = &expression["values"];
            causes.push(Cause::invalid(format!("{path}.values"), values, why));
        }
        "In" | "NotIn" | "Exists" | "DoesNotExist" => {}
        _ => {
            let why = "not a valid selector operator";
            causes.push(Cause::invalid(format!("{path}.operator"), operator, why));
        }
    }
    causes
}

/// Whether Kubernetes itself knows a resource of this name.
pub(crate) fn is_standard(name: &str) -> bool {
    is_known(name) || name == "storage"
}

fn is_known(name: &str) -> bool {
    let is_huge = name.starts_with("hugepages-") || name.starts_with("requests.hugepages-");
    is_huge || [OBJECTS, COMPUTE, STORAGE].concat().contains(&name)
}

fn name_problems(name: &str) -> Vec<String> {
    let mut problems = names::qualified(name);
    if !name.contains('/') && !is_known(name) {
        // Storage is a resource, but of single claims.
        if name != "storage" {
            problems.push("must be a standard resource type or fully qualified".to_owned());
        }
        problems.push("must be a standard resource for quota".to_owned());
    }
    problems
}

fn validate_scopes(spec: &Value) -> Vec<Cause> {
    let scopes = &spec["scopes"];
    let mut problems = Vec::new();
    for scope in items(scopes).map(text) {
        if !SCOPES.contains(&scope) {
            problems.push("unsupported scope");
        }
        let counted = fields(&spec["hard"]).map(|(name, _)| name.as_str());
        let unfit = counted.filter(|name| is_known(name) && !fits(scope, name));
        problems.extend(unfit.map(|_| "unsupported scope applied to resource"));
    }
    let has = |scope: &str| items(scopes).any(|known| known == scope);
    let clashes = APART.iter().filter(|(one, other)| has(one) && has(other));
    problems.extend(clashes.map(|_| "conflicting scopes"));
    problems
        .into_iter()
        .map(|why| Cause::invalid("spec.scopes", scopes, why))
        .collect()
}

/// Whether Pods of a scope have a resource.
fn fits(scope: &str, resource: &str) -> bool {
    match scope {
        "BestEffort" => resource == "pods",
        "VolumeAttributesClass" => {
            matches!(resource, "persistentvolumeclaims" | "requests.storage")
        }
        _ if SCOPES.contains(&scope) => resource == "pods" || COMPUTE.contains(&resource),
        _ => true,
    }
}

/// A quota counts the same Pods for ever.
pub(crate) fn validate_update(quota: &Value, old: &Value) -> Option<Cause> {
    let scopes = |quota: &Value| {
        let mut scopes: Vec<String> = items(&quota["spec"]["scopes"])
            .map(|scope| text(scope).to_owned())
            .collect();
        scopes.sort_unstable();
        scopes.dedup();
        scopes
    };
    let field = "spec.scopes";
    (scopes(quota) != scopes(old))
        .then(|| Cause::invalid(field, &quota["spec"]["scopes"], "field is immutable"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn found(spec: &Value) -> Vec<String> {
        let causes = validate(&json!({"spec": spec}));
        causes.into_iter().map(|cause| cause.field).collect()
    }

    #[test]
    fn quotas_are_of_what_can_be_counted() {
        let good = json!({"hard": {"pods": "3", "cpu": "1500m", "requests.storage": "1Gi",
            "count/deployments.apps": "2", "requests.example.com/gpu": "1"}});
        assert!(found(&good).is_empty());
        let bad = json!({"hard": {"pods": "3500m", "cpu": "-1", "gpu": "1", "storage": "1"}});
        assert_eq!(
            found(&bad),
            [
                "spec.hard[pods]",
                "spec.hard[cpu]",
                "spec.hard[gpu]",
                "spec.hard[gpu]",
                "spec.hard[storage]"
            ]
        );
    }

    #[test]
    fn a_selector_of_scopes_says_which_classes() {
        let expression = |scope: &str, operator: &str, values: &[&str]| {
            let expression = json!({"scopeName": scope, "operator": operator, "values": values});
            found(&json!({"scopeSelector": {"matchExpressions": [expression]}}))
                .join(" ")
                .replace("spec.scopeSelector.matchExpressions.", "")
        };
        assert_eq!(expression("PriorityClass", "In", &["high"]), "");
        assert_eq!(expression("PriorityClass", "In", &[]), "values");
        assert_eq!(expression("BestEffort", "Exists", &[]), "");
        assert_eq!(expression("BestEffort", "In", &["a"]), "operator");
        assert_eq!(expression("Odd", "Is", &[]), "scopeName operator");
    }

    #[test]
    fn scopes_are_known_and_have_what_is_counted() {
        let scoped = |scopes: &[&str], resource: &str| {
            found(&json!({"scopes": scopes, "hard": {resource: "1"}})).len()
        };
        assert_eq!(scoped(&["BestEffort", "Terminating"], "pods"), 0);
        assert_eq!(scoped(&["BestEffort"], "cpu"), 1);
        assert_eq!(scoped(&["Sometimes"], "cpu"), 1);
        assert_eq!(scoped(&["Terminating", "NotTerminating"], "cpu"), 1);
        let quota = |scopes: &[&str]| json!({"spec": {"scopes": scopes}});
        let old = quota(&["BestEffort", "Terminating"]);
        assert!(validate_update(&quota(&["Terminating", "BestEffort"]), &old).is_none());
        assert!(validate_update(&quota(&["Terminating"]), &old).is_some());
    }
}
