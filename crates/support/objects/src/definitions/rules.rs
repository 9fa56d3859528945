//! Validation of CustomResourceDefinitions.
//!
//! Kubernetes checks its internal form, where what all versions say alike stands once, at the
//! top of `spec`; the fields of the problems are those of that form.

use serde_json::{Value, json};

use crate::values::{items, text};
use crate::{Cause, names};

use super::names::{
    invalid_name, kept_names, missing_names, name_of_object, one_of, validate_approval,
    validate_group, validate_names,
};
use super::{conversion, versions};

/// The problems of an `openAPIV3Schema`, given with its field.
pub type SchemaCheck = fn(&Value, &str) -> Vec<Cause>;

/// What a root schema may say if there is a status subresource.
const ROOT_WITH_STATUS: [&str; 22] = [
    "description",
    "type",
    "format",
    "title",
    "maximum",
    "exclusiveMaximum",
    "minimum",
    "exclusiveMinimum",
    "maxLength",
    "minLength",
    "pattern",
    "maxItems",
    "minItems",
    "uniqueItems",
    "multipleOf",
    "required",
    "items",
    "properties",
    "externalDocs",
    "example",
    "x-kubernetes-preserve-unknown-fields",
    "x-kubernetes-validations",
];

/// What is wrong with a definition. Nothing new can be wrong with a `spec` that stays.
pub fn validate(crd: &Value, old: Option<&Value>, check_schema: SchemaCheck) -> Vec<Cause> {
    let spec = &crd["spec"];
    let mut causes = validate_names(&crd["status"]["acceptedNames"], "status.acceptedNames");
    if old.is_some_and(|old| old["spec"] == *spec) {
        return causes;
    }
    match old {
        Some(old) => causes.extend(kept_names(crd, old)),
        None => {
            causes.extend(name_of_object(crd));
            causes.extend(validate_stored_versions(crd));
        }
    }
    causes.extend(validate_group(crd));
    causes.extend(validate_approval(crd, old));
    let scope = &spec["scope"];
    causes.extend(one_of("spec.scope", scope, &["Cluster", "Namespaced"]));
    if spec["preserveUnknownFields"] == true {
        let why = "cannot set to true, set x-kubernetes-preserve-unknown-fields to true in \
                   spec.versions[*].schema instead";
        let value = Value::Bool(true);
        causes.push(Cause::invalid("spec.preserveUnknownFields", &value, why));
    }
    causes.extend(missing_names(&spec["names"]));
    causes.extend(validate_names(&spec["names"], "spec.names"));
    causes.extend(validate_versions(spec));
    causes.extend(validate_schemas(spec, check_schema));
    causes.extend(versions::validate(spec));
    causes.extend(conversion::validate(crd, old));
    causes
}

fn validate_versions(spec: &Value) -> Vec<Cause> {
    let versions: Vec<&Value> = items(&spec["versions"]).collect();
    let mut causes = Vec::new();
    for (index, version) in versions.iter().enumerate() {
        let name = text(&version["name"]);
        let problems = names::label_1035(name);
        let field = format!("spec.versions[{index}].name");
        causes.extend(invalid_name(&field, name, &problems));
        // The first version also stands at the top.
        if index == 0 && !name.is_empty() {
            causes.extend(invalid_name("spec.version", name, &problems));
        }
    }
    let mut names: Vec<&str> = versions
        .iter()
        .map(|version| text(&version["name"]))
        .collect();
    let list = json!(names);
    let storage = versions.iter();
    let storage = storage.filter(|version| version["storage"] == true);
    if storage.count() != 1 {
        let why = "must have exactly one version marked as storage version";
        causes.push(Cause::invalid("spec.versions", &list, why));
    }
    names.sort_unstable();
    if names.windows(2).any(|pair| pair[0] == pair[1]) {
        let why = "must contain unique version names";
        causes.push(Cause::invalid("spec.versions", &list, why));
    }
    causes
}

/// What was ever stored must stay readable. An update is refused for that whatever it changes, but not
/// one of the status, by which a version is let go.
pub(crate) fn validate_stored_versions(crd: &Value) -> Vec<Cause> {
    let versions = || items(&crd["spec"]["versions"]);
    let stored = &crd["status"]["storedVersions"];
    let field = "status.storedVersions";
    if items(stored).next().is_none() {
        let why = "must have at least one stored version";
        return vec![Cause::invalid(field, stored, why)];
    }
    let mut causes: Vec<Cause> = versions()
        .filter(|version| version["storage"] == true)
        .filter(|version| !items(stored).any(|name| name == &version["name"]))
        .map(|version| {
            let why = format!("must have the storage version {}", text(&version["name"]));
            Cause::invalid(field, stored, why)
        })
        .collect();
    for (index, name) in items(stored).enumerate() {
        let version = text(name);
        if !versions().any(|known| known["name"] == *name) {
            let why = format!(
                "missing from spec.versions; {version} was previously a storage version, and must \
                 remain in spec.versions until a storage migration ensures no data remains \
                 persisted in {version} and removes {version} from status.storedVersions"
            );
            causes.push(Cause::invalid(format!("{field}[{index}]"), name, why));
        }
    }
    causes
}

fn validate_schemas(spec: &Value, check_schema: SchemaCheck) -> Vec<Cause> {
    let versions: Vec<&Value> = items(&spec["versions"]).collect();
    let shared = versions::all_say_the_same(spec, "schema");
    let any_status = versions.iter().any(|version| has_status(version));
    let mut causes = Vec::new();
    for (index, version) in versions.iter().enumerate() {
        let schema = &version["schema"]["openAPIV3Schema"];
        if schema.is_null() {
            let field = format!("spec.versions[{index}].schema.openAPIV3Schema");
            causes.push(Cause::required(field, ""));
            continue;
        }
        if shared && index > 0 {
            continue;
        }
        let (field, status) = if shared {
            ("spec.validation.openAPIV3Schema".to_owned(), any_status)
        } else {
            let field = format!("spec.versions[{index}].schema.openAPIV3Schema");
            (field, has_status(version))
        };
        causes.extend(validate_root(schema, &field, status));
        causes.extend(check_schema(schema, &field));
    }
    causes
}

fn has_status(version: &Value) -> bool {
    version["subresources"]["status"].is_object()
}

fn validate_root(schema: &Value, field: &str, status: bool) -> Vec<Cause> {
    let mut causes = Vec::new();
    let said = schema.as_object().into_iter().flatten();
    let surplus = said
        .filter(|(_, value)| !matches!(value, Value::Null | Value::Bool(false)))
        .find(|(name, _)| !ROOT_WITH_STATUS.contains(&name.as_str()));
    if status && surplus.is_some() {
        let why = "only fields that say nothing about status are allowed at the root of the \
                   schema if the status subresource is enabled";
        causes.push(Cause::invalid(field, schema, why));
    }
    if schema["nullable"] == true {
        let why = "nullable cannot be true at the root";
        causes.push(Cause::forbidden(format!("{field}.nullable"), why));
    }
    causes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn definition() -> Value {
        json!({
            "metadata": {"name": "widgets.example.com"},
            "spec": {
                "group": "example.com", "scope": "Namespaced",
                "names": {"plural": "widgets", "singular": "widget", "kind": "Widget",
                          "listKind": "WidgetList"},
                "conversion": {"strategy": "None"},
                "versions": [{
                    "name": "v1", "served": true, "storage": true,
                    "schema": {"openAPIV3Schema": {"type": "object", "properties": {
                        "spec": {"type": "object", "properties": {
                            "a": {"type": "string"},
                            "l": {"type": "array", "items": {"type": "string"}},
                        }},
                    }}},
                }],
            },
            "status": {
                "storedVersions": ["v1"],
                "conditions": [{"type": "Established", "status": "True"}],
            },
        })
    }

    /// The definition with a value put at a pointer.
    fn with(pointer: &str, value: Value) -> Value {
        let mut crd = definition();
        let (parent, field) = pointer.rsplit_once('/').unwrap();
        crd.pointer_mut(parent).unwrap()[field] = value;
        crd
    }

    /// The fields and the short reasons of what is wrong.
    fn problems(crd: &Value, old: Option<&Value>) -> Vec<String> {
        let found = validate(crd, old, |_, _| Vec::new()).into_iter();
        found
            .map(|cause| format!("{} {}", cause.field, &cause.reason["FieldValue".len()..]))
            .collect()
    }

    #[test]
    fn a_definition_that_keeps_the_rules_has_no_problems() {
        assert_eq!(problems(&definition(), None), [""; 0]);
    }

    #[test]
    fn each_mistake_is_reported_with_its_field_in_the_internal_form() {
        for (pointer, value, wanted) in [
            ("/spec/scope", json!(null), "spec.scope Required"),
            ("/spec/scope", json!("Galactic"), "spec.scope NotSupported"),
            (
                "/spec/preserveUnknownFields",
                json!(true),
                "spec.preserveUnknownFields Invalid",
            ),
            (
                "/spec/names/singular",
                json!(""),
                "spec.names.singular Required",
            ),
            (
                "/spec/names/listKind",
                json!("Widget"),
                "spec.names.listKind Invalid",
            ),
            (
                "/spec/names/categories",
                json!(["all", "All!"]),
                "spec.names.categories[1] Invalid",
            ),
            (
                "/spec/conversion",
                json!({"strategy": "Magic"}),
                "spec.conversion.strategy NotSupported",
            ),
            (
                "/spec/conversion",
                json!({"strategy": "None", "webhook": {"conversionReviewVersions": ["v1"]}}),
                "spec.conversion.conversionReviewVersions Forbidden",
            ),
            (
                "/spec/versions/0/schema/openAPIV3Schema/nullable",
                json!(true),
                "spec.validation.openAPIV3Schema.nullable Forbidden",
            ),
            (
                "/status/storedVersions",
                json!(["v0", "v1"]),
                "status.storedVersions[0] Invalid",
            ),
            (
                "/status/acceptedNames",
                json!({"plural": "X X"}),
                "status.acceptedNames.plural Invalid",
            ),
            (
                "/metadata/generateName",
                json!("widgets"),
                "metadata.generateName Invalid",
            ),
        ] {
            let crd = with(pointer, value.clone());
            assert_eq!(problems(&crd, None), [wanted], "{pointer} {value}");
        }
    }

    #[test]
    fn what_tells_where_objects_are_stored_cannot_be_changed() {
        let old = definition();
        for (pointer, field) in [
            ("/spec/scope", "spec.scope"),
            ("/spec/names/kind", "spec.names.kind"),
            ("/spec/group", "spec.group"),
            ("/spec/names/plural", "spec.names.plural"),
        ] {
            let value = if pointer == "/spec/scope" {
                "Cluster"
            } else {
                "x.y"
            };
            let found = problems(&with(pointer, json!(value)), Some(&old));
            assert!(found.contains(&format!("{field} Invalid")), "{found:?}");
        }
        let mut young = definition();
        young["status"]["conditions"] = json!([]);
        let changed = with("/spec/scope", json!("Cluster"));
        assert_eq!(problems(&changed, Some(&young)), [""; 0]);
    }

    #[test]
    fn problems_of_a_schema_stand_between_those_of_names_and_of_columns() {
        let mut crd = with("/spec/versions/0/additionalPrinterColumns", json!([{}]));
        crd["spec"]["names"]["singular"] = "".into();
        let causes = validate(&crd, None, |_, field| vec![Cause::required(field, "")]);
        let fields: Vec<&str> = causes.iter().map(|cause| &*cause.field).collect();
        let wanted = [
            "spec.names.singular",
            "spec.validation.openAPIV3Schema",
            "spec.additionalPrinterColumns[0].name",
        ];
        assert_eq!(fields[..3], wanted);
    }

    #[test]
    fn groups_of_the_community_need_an_approval() {
        let mut crd = with("/spec/group", json!("example.k8s.io"));
        crd["metadata"]["name"] = "widgets.example.k8s.io".into();
        let field = "metadata.annotations[api-approved.kubernetes.io]";
        assert_eq!(problems(&crd, None), [format!("{field} Required")]);
        crd["metadata"]["annotations"] = json!({"api-approved.kubernetes.io": "yes"});
        assert_eq!(problems(&crd, None), [format!("{field} Invalid")]);
        crd["metadata"]["annotations"] =
            json!({"api-approved.kubernetes.io": "unapproved, for tests"});
        assert_eq!(problems(&crd, None), [""; 0]);
    }

    #[test]
    fn a_root_schema_says_little_where_the_status_is_written_separately() {
        let mut crd = with("/spec/versions/0/subresources", json!({"status": {}}));
        assert_eq!(problems(&crd, None), [""; 0]);
        crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["not"] =
            json!({"required": ["spec"]});
        let wanted = ["spec.validation.openAPIV3Schema Invalid"];
        assert_eq!(problems(&crd, None), wanted);
    }
}
