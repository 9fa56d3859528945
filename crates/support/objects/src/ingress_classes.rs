//! IngressClasses: defaults and validation.

use serde_json::Value;

use crate::Cause;

use super::values::{set_default, text};
use super::{names, references};

const SCOPES: &[&str] = &["Cluster", "Namespace"];
/// The longest name of a controller, in bytes.
const LONGEST_CONTROLLER: usize = 250;

/// What a class is set up with belongs to the cluster.
pub(crate) fn defaults(class: &mut Value) {
    if let Some(parameters) = class.pointer_mut("/spec/parameters") {
        set_default(parameters, "scope", "Cluster".into());
    }
}

/// A class names its controller as a path in a domain.
pub(crate) fn validate(class: &Value) -> Vec<Cause> {
    let (field, controller) = ("spec.controller", &class["spec"]["controller"]);
    let mut causes = Vec::new();
    if text(controller).len() > LONGEST_CONTROLLER {
        causes.push(Cause::too_long(field, LONGEST_CONTROLLER));
    }
    match text(controller).split_once('/') {
        _ if text(controller).is_empty() => causes.push(Cause::required(field, "")),
        Some((domain, path)) if !domain.is_empty() && !path.is_empty() => {
            let problems = names::subdomain(domain).into_iter();
            causes.extend(problems.map(|why| Cause::invalid(field, &domain.into(), why)));
        }
        _ => {
            let why = "must be a domain-prefixed path (such as \"acme.io/foo\")";
            causes.push(Cause::invalid(field, controller, why));
        }
    }
    let parameters = &class["spec"]["parameters"];
    if !parameters.is_null() {
        causes.extend(validate_parameters(parameters, "spec.parameters"));
    }
    causes
}

/// Another object, of the cluster or of a namespace.
fn validate_parameters(parameters: &Value, path: &str) -> Vec<Cause> {
    let mut causes = references::validate(parameters, path);
    let (scope, has_namespace) = (&parameters["scope"], !parameters["namespace"].is_null());
    let namespace = format!("{path}.namespace");
    match text(scope) {
        "Cluster" if has_namespace => {
            let why = "`parameters.scope` is set to 'Cluster'";
            causes.push(Cause::forbidden(namespace, why));
        }
        "Namespace" if !has_namespace => {
            let why = "`parameters.scope` is set to 'Namespace'";
            causes.push(Cause::required(namespace, why));
        }
        "Cluster" | "Namespace" => {}
        _ => {
            let field = format!("{path}.scope");
            causes.push(Cause::not_supported(field, scope, SCOPES));
        }
    }
    causes
}

/// A class keeps its controller.
pub(crate) fn validate_update(class: &Value, old: &Value) -> Option<Cause> {
    let controller = &class["spec"]["controller"];
    let is_same = *controller == old["spec"]["controller"];
    (!is_same).then(|| Cause::invalid("spec.controller", controller, "field is immutable"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn class(controller: &str, parameters: &Value) -> Value {
        let mut class = json!({"spec": {"controller": controller, "parameters": parameters}});
        defaults(&mut class);
        class
    }

    fn wrong(controller: &str, parameters: &Value) -> String {
        let causes = validate(&class(controller, parameters)).into_iter();
        let fields: Vec<String> = causes.map(|cause| cause.field).collect();
        fields.join(" ").replace("spec.", "")
    }

    #[test]
    fn a_class_names_its_controller() {
        assert_eq!(wrong("example.com/a/b", &Value::Null), "");
        let long = format!("a/{}", "b".repeat(249));
        for controller in ["", "a", "/a", "a/", "A/b", &long] {
            assert_eq!(
                wrong(controller, &Value::Null),
                "controller",
                "{controller}"
            );
        }
        let old = class("a/b", &Value::Null);
        assert!(validate_update(&old, &old).is_none());
        assert!(validate_update(&class("a/c", &Value::Null), &old).is_some());
    }

    #[test]
    fn the_parameters_of_a_class_are_another_object() {
        for (field, value, expected) in [
            ("scope", "Cluster", ""),
            ("scope", "Namespace", "parameters.namespace"),
            ("scope", "World", "parameters.scope"),
            ("name", "a/b", "parameters.name"),
        ] {
            let mut parameters = json!({"kind": "A", "name": "a"});
            parameters[field] = value.into();
            assert_eq!(wrong("a/b", &parameters), expected, "{field}: {value}");
        }
    }
}
