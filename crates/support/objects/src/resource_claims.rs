//! Validation of the resource claims of pods and containers.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::Cause;

use super::names;
use super::values::{items, text};

const SOURCES: &[&str] = &["resourceClaimName", "resourceClaimTemplateName"];

/// Problems of the claims of a pod; `path` leads to its spec.
pub(crate) fn validate(spec: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, claim) in items(&spec["resourceClaims"]).enumerate() {
        let path = format!("{path}.resourceClaims[{index}]");
        let (field, name) = (format!("{path}.name"), &claim["name"]);
        if text(name).is_empty() {
            causes.push(Cause::required(field, ""));
        } else if seen.insert(text(name)) {
            let problems = names::label(text(name)).into_iter();
            causes.extend(problems.map(|why| Cause::invalid(field.as_str(), name, why)));
        } else {
            causes.push(Cause::duplicate(field, name));
        }
        let given = SOURCES.iter().filter(|source| !claim[**source].is_null());
        let why = match given.count() {
            1 => continue,
            0 => "must specify one of: `resourceClaimName`, `resourceClaimTemplateName`",
            _ => {
                "at most one of `resourceClaimName` or `resourceClaimTemplateName` may be specified"
            }
        };
        causes.push(Cause::invalid(path, claim, why));
    }
    causes
}

/// Problems of the claims that a container uses; `path` leads to its resources.
pub(crate) fn validate_use(resources: &Value, spec: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (index, claim) in items(&resources["claims"]).enumerate() {
        let (field, name) = (format!("{path}.claims[{index}]"), &claim["name"]);
        if text(name).is_empty() {
            causes.push(Cause::required(field, ""));
        } else if !items(&spec["resourceClaims"]).any(|known| known["name"] == *name) {
            causes.push(Cause::not_found(field, name));
        }
    }
    causes
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn found(causes: Vec<Cause>) -> String {
        let fields: Vec<String> = causes.into_iter().map(|cause| cause.field).collect();
        fields.join(" ")
    }

    #[test]
    fn a_container_uses_what_its_pod_claims() {
        let claim = json!({"name": "a", "resourceClaimName": "b"});
        for (claims, wrong) in [
            (json!([claim]), ""),
            (json!([claim, claim]), "s.resourceClaims[1].name"),
            (json!([{"name": "a"}]), "s.resourceClaims[0]"),
            (
                json!([{"resourceClaimName": "b"}]),
                "s.resourceClaims[0].name",
            ),
        ] {
            let causes = validate(&json!({"resourceClaims": claims}), "s");
            assert_eq!(found(causes), wrong, "{claims}");
        }
        let resources = json!({"claims": [{"name": "a"}, {"name": "b"}]});
        let causes = validate_use(&resources, &json!({"resourceClaims": [claim]}), "r");
        assert_eq!(found(causes), "r.claims[1]");
    }
}
