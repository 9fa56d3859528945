//! Additions to the generated schemas of Flux: newer fields, and patterns for durations and URLs.

use serde_json::{Map, Value, json};

use crate::api_groups::SOURCE_GROUP;

const RELEASE: &str = "helm.toolkit.fluxcd.io/v2/HelmRelease";

const KUSTOMIZATION: &str = "kustomize.toolkit.fluxcd.io/v1/Kustomization";

/// Adds the fields of Kustomizations since kustomize-controller 1.9, and of HelmReleases since helm-controller 1.6
/// and 1.7.
pub(super) fn complete(schemas: &mut Map<String, Value>) {
    if let Some(kustomization) = schemas.get_mut(KUSTOMIZATION) {
        let strategies = ["WithVariables", "Always"];
        kustomization["properties"]["postBuild"]["properties"]["substituteStrategy"] =
            json!({"type": "string", "enum": strategies});
    }
    complete_release(schemas);
}

/// Extends the template in `chart`: it is for a HelmChart or for an OCIRepository, and has the fields of both.
/// Another rule checks their combination.
fn complete_release(schemas: &mut Map<String, Value>) {
    let repository = schemas.get("source.toolkit.fluxcd.io/v1/OCIRepository");
    let repository = repository.and_then(|schema| schema["properties"].as_object());
    let repository = repository.cloned().unwrap_or_default();
    let Some(release) = schemas.get_mut(RELEASE) else {
        return;
    };
    let strategies = ["InPlaceUpdate", "Reinstall"];
    release["properties"]["upgrade"]["properties"]["chartNameChangeStrategy"] =
        json!({"type": "string", "enum": strategies});
    let chart = &mut release["properties"]["chart"]["properties"];
    chart["kind"] = json!({"type": "string", "enum": ["HelmChart", "OCIRepository"]});
    let template = &mut chart["spec"];
    template["required"] = json!([]);
    if let Some(fields) = template["properties"].as_object_mut() {
        fields.extend(repository);
        let (_, pattern, example) = URLS[2];
        restrict_text(&mut fields["url"], pattern, example);
    }
}

const DURATION: &str = r"^([0-9]+(\.[0-9]+)?(ms|s|m|h))+$";

/// `timeout` of sources.
const SHORT_DURATION: &str = r"^([0-9]+(\.[0-9]+)?(ms|s|m))+$";

/// Kinds with a pattern for `url`, and an example.
const URLS: [(&str, &str, &str); 3] = [
    (
        "GitRepository",
        "^(http|https|ssh)://.*$",
        "ssh://git@github.com/OWNER/NAME",
    ),
    (
        "HelmRepository",
        "^(http|https|oci)://.*$",
        "https://charts.example.com",
    ),
    ("OCIRepository", "^oci://.*$", "oci://ghcr.io/OWNER/NAME"),
];

/// Adds the patterns to the schema of a `spec`. `key` is its `group/version/Kind`.
pub(super) fn restrict(spec: &mut Value, key: &str) {
    let timeout = if key.starts_with(SOURCE_GROUP) {
        SHORT_DURATION
    } else {
        DURATION
    };
    restrict_durations(spec, timeout);
    let url = URLS
        .iter()
        .find(|(kind, ..)| key.rsplit('/').next() == Some(kind));
    if let (Some((_, pattern, example)), Some(field)) = (url, spec.pointer_mut("/properties/url")) {
        restrict_text(field, pattern, example);
    }
}

fn restrict_durations(schema: &mut Value, timeout: &str) {
    let properties = schema.get_mut("properties").and_then(Value::as_object_mut);
    for (name, schema) in properties.into_iter().flatten() {
        match name.as_str() {
            "interval" | "retryInterval" => restrict_text(schema, DURATION, "1h30m"),
            "timeout" => restrict_text(schema, timeout, "5m"),
            _ => restrict_durations(schema, timeout),
        }
    }
}

fn restrict_text(schema: &mut Value, pattern: &str, example: &str) {
    schema["pattern"] = json!(pattern);
    schema["examples"] = json!([example]);
}
