//! Roles and bindings: defaults and validation.

use serde_json::{Value, json};

use crate::Cause;

use super::values::{items, items_mut, set_default, text};
use super::{names, selectors};

const GROUP: &str = "rbac.authorization.k8s.io";
const SUBJECTS: &[&str] = &["ServiceAccount", "User", "Group"];

/// Bindings name groups of kinds.
pub fn defaults(kind: &str, object: &mut Value) {
    if !kind.ends_with("Binding") {
        return;
    }
    set_default(object, "roleRef", json!({}));
    let set_group = |reference: &mut Value| {
        if reference.is_object() && text(&reference["apiGroup"]).is_empty() {
            reference["apiGroup"] = GROUP.into();
        }
    };
    set_group(&mut object["roleRef"]);
    for subject in items_mut(object.get_mut("subjects")) {
        if matches!(text(&subject["kind"]), "User" | "Group") {
            set_group(subject);
        }
    }
}

/// What is wrong with a role or a binding.
pub fn validate(kind: &str, object: &Value) -> Vec<Cause> {
    if kind.ends_with("Binding") {
        validate_binding(kind, object)
    } else {
        let mut causes = validate_rules(kind, object);
        causes.extend(validate_aggregation(&object["aggregationRule"]));
        causes
    }
}

/// A role that is made of others selects them.
fn validate_aggregation(rule: &Value) -> Vec<Cause> {
    let path = "aggregationRule.clusterRoleSelectors";
    if !rule.is_null() && items(&rule["clusterRoleSelectors"]).next().is_none() {
        let why = "at least one clusterRoleSelector required if aggregationRule is non-nil";
        return vec![Cause::required(path, why)];
    }
    let mut causes = Vec::new();
    for (index, selector) in items(&rule["clusterRoleSelectors"]).enumerate() {
        let path = format!("{path}[{index}]");
        let problems = selectors::validate(selector, &path);
        if !problems.is_empty() {
            causes.extend(problems);
            causes.push(Cause::invalid(path, selector, "invalid label selector."));
        }
    }
    causes
}

fn validate_rules(kind: &str, role: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    let has = |rule: &Value, field: &str| items(&rule[field]).next().is_some();
    for (index, rule) in items(&role["rules"]).enumerate() {
        let field = |name: &str| format!("rules[{index}].{name}");
        if !has(rule, "verbs") {
            let why = "verbs must contain at least one value";
            causes.push(Cause::required(field("verbs"), why));
        }
        if has(rule, "nonResourceURLs") {
            let urls = &rule["nonResourceURLs"];
            if is_namespaced(kind) {
                let why = "namespaced rules cannot apply to non-resource URLs";
                causes.push(Cause::invalid(field("nonResourceURLs"), urls, why));
            }
            if ["apiGroups", "resources", "resourceNames"]
                .iter()
                .any(|name| has(rule, name))
            {
                let why = "rules cannot apply to both regular resources and non-resource URLs";
                causes.push(Cause::invalid(field("nonResourceURLs"), urls, why));
            }
            continue;
        }
        if !has(rule, "apiGroups") {
            let why = "resource rules must supply at least one api group";
            causes.push(Cause::required(field("apiGroups"), why));
        }
        if !has(rule, "resources") {
            let why = "resource rules must supply at least one resource";
            causes.push(Cause::required(field("resources"), why));
        }
    }
    causes
}

fn validate_binding(kind: &str, binding: &Value) -> Vec<Cause> {
    let mut causes = Vec::new();
    let role = &binding["roleRef"];
    if role["apiGroup"] != GROUP {
        let value = &role["apiGroup"];
        causes.push(Cause::not_supported("roleRef.apiGroup", value, &[GROUP]));
    }
    let kinds: &[&str] = if is_namespaced(kind) {
        &["Role", "ClusterRole"]
    } else {
        &["ClusterRole"]
    };
    if !kinds.contains(&text(&role["kind"])) {
        causes.push(Cause::not_supported("roleRef.kind", &role["kind"], kinds));
    }
    if text(&role["name"]).is_empty() {
        causes.push(Cause::required("roleRef.name", ""));
    }
    let problems = names::path_segment(text(&role["name"])).into_iter();
    causes.extend(problems.map(|why| Cause::invalid("roleRef.name", &role["name"], why)));
    for (index, subject) in items(&binding["subjects"]).enumerate() {
        let field = |name: &str| format!("subjects[{index}].{name}");
        if text(&subject["name"]).is_empty() {
            causes.push(Cause::required(field("name"), ""));
        }
        let group = text(&subject["apiGroup"]);
        let expected = match text(&subject["kind"]) {
            "ServiceAccount" => {
                let name = &subject["name"];
                if !text(name).is_empty() {
                    let problems = names::subdomain(text(name)).into_iter();
                    causes.extend(problems.map(|why| Cause::invalid(field("name"), name, why)));
                }
                if !is_namespaced(kind) && text(&subject["namespace"]).is_empty() {
                    causes.push(Cause::required(field("namespace"), ""));
                }
                ""
            }
            "User" | "Group" => GROUP,
            _ => {
                let value = &subject["kind"];
                causes.push(Cause::not_supported(field("kind"), value, SUBJECTS));
                continue;
            }
        };
        if group != expected {
            let value = group.into();
            causes.push(Cause::not_supported(field("apiGroup"), &value, &[expected]));
        }
    }
    causes
}

/// A binding keeps its role.
pub fn validate_update(object: &Value, old: &Value) -> Option<Cause> {
    let (new, old) = (&object["roleRef"], &old["roleRef"]);
    (new != old).then(|| Cause::invalid("roleRef", new, "cannot change roleRef"))
}

/// Whether a kind is about one namespace, and not about the whole cluster.
fn is_namespaced(kind: &str) -> bool {
    !kind.starts_with("Cluster")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fields(kind: &str, mut object: Value) -> Vec<String> {
        defaults(kind, &mut object);
        let causes = validate(kind, &object);
        causes.into_iter().map(|cause| cause.field).collect()
    }

    #[test]
    fn rules_are_about_resources_or_paths() {
        let rule = json!({"verbs": ["get"], "apiGroups": [""], "resources": ["pods"]});
        assert!(fields("Role", json!({"rules": [rule]})).is_empty());
        assert!(fields("Role", json!({})).is_empty());
        let bare = json!({"rules": [{}]});
        let missing = ["rules[0].verbs", "rules[0].apiGroups", "rules[0].resources"];
        assert_eq!(fields("Role", bare), missing);
        let paths = json!({"rules": [{"verbs": ["get"], "nonResourceURLs": ["/healthz"]}]});
        assert!(fields("ClusterRole", paths.clone()).is_empty());
        assert_eq!(fields("Role", paths), ["rules[0].nonResourceURLs"]);
    }

    #[test]
    fn a_role_that_is_made_of_others_selects_them() {
        let path = "aggregationRule.clusterRoleSelectors";
        let role = |labels: Value| json!({"aggregationRule": {"clusterRoleSelectors": [{"matchLabels": labels}]}});
        assert!(fields("ClusterRole", role(json!({"a": "b"}))).is_empty());
        assert_eq!(
            fields("ClusterRole", json!({"aggregationRule": {}})),
            [path]
        );
        let first = format!("{path}[0]");
        assert_eq!(
            fields("ClusterRole", role(json!({"a b": "c"}))),
            [format!("{first}.matchLabels"), first]
        );
    }

    #[test]
    fn bindings_name_a_role_and_subjects_that_there_are() {
        let binding = |kind: &str, subject: Value| json!({"roleRef": {"kind": kind, "name": "r"}, "subjects": [subject]});
        let user = json!({"kind": "User", "name": "u"});
        assert!(fields("RoleBinding", binding("Role", user.clone())).is_empty());
        assert_eq!(
            fields("ClusterRoleBinding", binding("Role", user)),
            ["roleRef.kind"]
        );
        let account = json!({"kind": "ServiceAccount", "name": "s"});
        assert_eq!(
            fields(
                "ClusterRoleBinding",
                binding("ClusterRole", account.clone())
            ),
            ["subjects[0].namespace"]
        );
        assert!(fields("RoleBinding", binding("Role", account)).is_empty());
        let mut misnamed = binding("Role", json!({"kind": "ServiceAccount", "name": "X_"}));
        misnamed["roleRef"]["name"] = "a/b".into();
        let expected = ["roleRef.name", "subjects[0].name"];
        assert_eq!(fields("RoleBinding", misnamed), expected);
        let odd = json!({"kind": "Robot", "name": "s"});
        assert_eq!(
            fields("RoleBinding", binding("Role", odd)),
            ["subjects[0].kind"]
        );
    }

    #[test]
    fn the_role_of_a_binding_stays() {
        let binding = |name: &str| json!({"roleRef": {"kind": "Role", "name": name}});
        assert!(validate_update(&binding("a"), &binding("a")).is_none());
        assert!(validate_update(&binding("b"), &binding("a")).is_some());
    }
}
