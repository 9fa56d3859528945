//! Validation of environment variables of containers: names and sources.

use serde_json::Value;

use crate::Cause;

use super::pod_volumes::leaves_volume;
use super::values::{items, text};
use super::{downward_api, names};

/// The fields of a pod that a variable can have.
const POD_FIELDS: &[&str] = &[
    "metadata.name",
    "metadata.namespace",
    "metadata.uid",
    "spec.nodeName",
    "spec.serviceAccountName",
    "status.hostIP",
    "status.hostIPs",
    "status.podIP",
    "status.podIPs",
];
const SOURCES: &[&str] = &[
    "fieldRef",
    "resourceFieldRef",
    "configMapKeyRef",
    "secretKeyRef",
    "fileKeyRef",
];

/// Problems of the variables of a container; `path` leads to it.
pub(crate) fn validate(container: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (index, variable) in items(&container["env"]).enumerate() {
        let path = format!("{path}.env[{index}]");
        let (field, name) = (format!("{path}.name"), text(&variable["name"]));
        if name.is_empty() {
            causes.push(Cause::required(field.as_str(), ""));
        }
        causes.extend(misnamed(name, field));
        causes.extend(comes_from(variable, &format!("{path}.valueFrom")));
    }
    let all = format!("{path}.envFrom");
    for (index, source) in items(&container["envFrom"]).enumerate() {
        let prefix = text(&source["prefix"]);
        causes.extend(misnamed(prefix, format!("{all}[{index}].prefix")));
        let mut count = 0;
        for reference in ["configMapRef", "secretRef"] {
            if source[reference].is_object() {
                count += 1;
                let name = format!("{all}[{index}].{reference}.name");
                causes.extend(object_name(&source[reference], name));
            }
        }
        let why = match count {
            0 => "must specify one of: `configMapRef` or `secretRef`",
            1 => continue,
            _ => "may not have more than one field specified at a time",
        };
        causes.push(Cause::invalid(all.clone(), &"".into(), why));
    }
    causes
}

fn misnamed(name: &str, field: String) -> Option<Cause> {
    let wrong = name.contains('=') || !name.chars().all(|each| (' '..='~').contains(&each));
    let why = "a valid environment variable name must consist only of printable ASCII characters \
               other than '='";
    wrong.then(|| Cause::invalid(field, &name.into(), why))
}

/// Where the value of a variable comes from, if it does not say it.
fn comes_from(variable: &Value, path: &str) -> Vec<Cause> {
    let source = &variable["valueFrom"];
    if !source.is_object() {
        return Vec::new();
    }
    let given = SOURCES.iter().filter(|name| source[**name].is_object());
    let mut causes: Vec<Cause> = given
        .clone()
        .flat_map(|name| refers(name, &source[*name], &format!("{path}.{name}")))
        .collect();
    let why = match given.count() {
        0 => {
            "must specify one of: `fieldRef`, `resourceFieldRef`, `configMapKeyRef`, \
             `secretKeyRef` or `fileKeyRef`"
        }
        _ if !text(&variable["value"]).is_empty() => {
            "may not be specified when `value` is not empty"
        }
        1 => return causes,
        _ => "may not have more than one field specified at a time",
    };
    causes.push(Cause::invalid(path, &"".into(), why));
    causes
}

fn refers(source: &str, reference: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    match source {
        "fieldRef" => {
            causes.extend(downward_api::validate_field(reference, POD_FIELDS, path));
        }
        "resourceFieldRef" => {
            causes.extend(downward_api::validate_amount(reference, false, path));
        }
        "fileKeyRef" => causes.extend(line_of_file(reference, path)),
        _ => {
            let (name, key) = (&reference["name"], &reference["key"]);
            for why in names::subdomain(text(name)) {
                causes.push(Cause::invalid(format!("{path}.name"), name, why));
            }
            if text(key).is_empty() {
                causes.push(Cause::required(format!("{path}.key"), ""));
            } else {
                for why in names::config_key(text(key)) {
                    causes.push(Cause::invalid(format!("{path}.key"), key, why));
                }
            }
        }
    }
    causes
}

/// A variable that a file in a volume of the pod sets.
fn line_of_file(reference: &Value, path: &str) -> Vec<Cause> {
    let at = |field: &str| format!("{path}.{field}");
    let needed = ["volumeName", "path", "key"].into_iter();
    let missing = needed.filter(|field| text(&reference[*field]).is_empty());
    let mut causes: Vec<Cause> = missing
        .map(|field| Cause::required(at(field), ""))
        .collect();
    causes.extend(leaves_volume(&reference["path"], &at("path")));
    causes.extend(misnamed(text(&reference["key"]), at("key")));
    causes
}

fn object_name(reference: &Value, field: String) -> Vec<Cause> {
    let name = text(&reference["name"]);
    if name.is_empty() {
        return vec![Cause::required(field, "")];
    }
    let problems = names::subdomain(name).into_iter();
    problems
        .map(|why| Cause::invalid(field.clone(), &name.into(), why))
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_variable_has_one_value() {
        let secret = json!({"secretKeyRef": {"name": "s", "key": "k"}});
        for (variable, wrong) in [
            (json!({"name": "A", "value": "1"}), None),
            (json!({"name": "A", "valueFrom": secret}), None),
            (json!({"name": "A=B"}), Some("name")),
            (
                json!({"name": "A", "value": "1", "valueFrom": secret}),
                Some("valueFrom"),
            ),
            (json!({"name": "A", "valueFrom": {}}), Some("valueFrom")),
            (
                json!({"name": "A", "valueFrom": {"secretKeyRef": {"name": "s"}}}),
                Some("valueFrom.secretKeyRef.key"),
            ),
            (
                json!({"name": "A", "valueFrom": {"fieldRef": {"fieldPath": "spec.containers"}}}),
                Some("valueFrom.fieldRef.fieldPath"),
            ),
            (
                json!({"name": "A", "valueFrom": {"fieldRef": {"fieldPath": "metadata.labels['a']"}}}),
                None,
            ),
            (
                json!({"name": "A", "valueFrom": {"configMapKeyRef": {"name": "c", "key": "a/b"}}}),
                Some("valueFrom.configMapKeyRef.key"),
            ),
            (
                json!({"name": "A", "valueFrom": {"resourceFieldRef": {"resource": "limits.cpu"}}}),
                None,
            ),
            (
                json!({"name": "A", "valueFrom": {"resourceFieldRef": {"resource": "limits.foo"}}}),
                Some("valueFrom.resourceFieldRef.resource"),
            ),
            (
                json!({"name": "A", "valueFrom": {"fileKeyRef": {"volumeName": "v", "path": "a", "key": "B"}}}),
                None,
            ),
            (
                json!({"name": "A", "valueFrom": {"fileKeyRef": {"volumeName": "v", "path": "a"}}}),
                Some("valueFrom.fileKeyRef.key"),
            ),
        ] {
            let causes = validate(&json!({"env": [variable]}), "c");
            let found: Vec<&str> = causes.iter().map(|cause| cause.field.as_str()).collect();
            let wanted: Vec<String> = wrong
                .iter()
                .map(|field| format!("c.env[0].{field}"))
                .collect();
            assert_eq!(found, wanted, "{variable}");
        }
    }

    #[test]
    fn many_variables_come_from_one_object() {
        let both = json!({"configMapRef": {"name": "a"}, "secretRef": {"name": ""}});
        let causes = validate(
            &json!({"envFrom": [{"prefix": "a=", "secretRef": {"name": "s"}}, both, {}]}),
            "c",
        );
        let found: Vec<&str> = causes.iter().map(|cause| cause.field.as_str()).collect();
        assert_eq!(
            found,
            [
                "c.envFrom[0].prefix",
                "c.envFrom[1].secretRef.name",
                "c.envFrom",
                "c.envFrom"
            ]
        );
    }
}
