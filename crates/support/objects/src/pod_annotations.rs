//! Validation of pod annotations with a meaning for Kubernetes.

use serde_json::Value;

use crate::Cause;

use super::pod_volumes::leaves_volume;
use super::values::{fields, items, text};

/// A Pod with this annotation shows what a Node runs by itself.
pub(crate) const MIRROR: &str = "kubernetes.io/config.mirror";
const DELETION_COST: &str = "controller.kubernetes.io/pod-deletion-cost";
const SECCOMP_OF_POD: &str = "seccomp.security.alpha.kubernetes.io/pod";
const SECCOMP_OF_CONTAINER: &str = "container.seccomp.security.alpha.kubernetes.io/";
const APP_ARMOR: &str = "container.apparmor.security.beta.kubernetes.io/";

/// Problems of the annotations of a pod with this `spec`; `path` leads to them.
pub(crate) fn validate(annotations: &Value, spec: &Value, path: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    for (key, value) in fields(annotations) {
        let at = format!("{path}[{key}]");
        if key == MIRROR && text(&spec["nodeName"]).is_empty() {
            let why = "must set spec.nodeName if mirror pod annotation is set";
            causes.push(Cause::invalid(at, value, why));
        } else if key == DELETION_COST && !is_integer(text(value)) {
            causes.push(Cause::invalid(at, value, "must be a 32bit integer"));
        } else if key == SECCOMP_OF_POD || key.starts_with(SECCOMP_OF_CONTAINER) {
            causes.extend(seccomp(value, &format!("{path}.{key}")));
        } else if let Some(container) = key.strip_prefix(APP_ARMOR) {
            causes.extend(app_armor(value, container, spec, &at));
        }
    }
    causes
}

/// Whether a text is the usual form of a number of 32 bits.
fn is_integer(text: &str) -> bool {
    text.parse()
        .is_ok_and(|number: i32| number.to_string() == text)
}

fn seccomp(profile: &Value, field: &str) -> Vec<Cause> {
    let why = "must be a valid seccomp profile";
    match text(profile) {
        "runtime/default" | "docker/default" | "unconfined" => Vec::new(),
        name => match name.strip_prefix("localhost/") {
            Some(file) => leaves_volume(&file.into(), field),
            None => vec![Cause::invalid(field, profile, why)],
        },
    }
}

fn app_armor(profile: &Value, container: &str, spec: &Value, field: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    let lists = ["containers", "initContainers", "ephemeralContainers"].into_iter();
    let mut containers = lists.flat_map(|list| items(&spec[list]));
    if !containers.any(|known| known["name"] == container) {
        let why = "container not found";
        causes.push(Cause::invalid(field, &container.into(), why));
    }
    let name = text(profile);
    let is_known = matches!(name, "" | "runtime/default" | "unconfined");
    if !is_known && !name.starts_with("localhost/") {
        let why = format!("invalid AppArmor profile name: {name:?}");
        causes.push(Cause::invalid(field, profile, why));
    }
    causes
}

/// What a Node has acted on does not change.
pub(crate) fn validate_update(new: &Value, old: &Value, path: &str) -> Vec<Cause> {
    let removed = fields(old).filter(|(key, _)| new.get(*key).is_none());
    let written = fields(new).filter(|(key, value)| old.get(*key) != Some(*value));
    removed
        .chain(written)
        .filter(|(key, _)| *key == MIRROR || key.starts_with(APP_ARMOR))
        .map(|(key, _)| {
            let why = "may not add, remove or update this annotation";
            Cause::forbidden(format!("{path}[{key}]"), why)
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn annotations_with_a_meaning_have_one() {
        let spec = json!({"containers": [{"name": "c"}]});
        for (key, value, is_good) in [
            ("example.com/any", "thing", true),
            (MIRROR, "x", false),
            (DELETION_COST, "-10", true),
            (DELETION_COST, "+10", false),
            (SECCOMP_OF_POD, "runtime/default", true),
            (SECCOMP_OF_POD, "localhost/../x", false),
            (SECCOMP_OF_POD, "odd", false),
            (&format!("{APP_ARMOR}c"), "localhost/x", true),
            (&format!("{APP_ARMOR}c"), "odd", false),
            (&format!("{APP_ARMOR}d"), "unconfined", false),
        ] {
            let causes = validate(&json!({key: value}), &spec, "a");
            assert_eq!(causes.is_empty(), is_good, "{key}: {value}");
        }
    }

    #[test]
    fn a_pod_does_not_become_a_mirror() {
        let (with, without) = (json!({MIRROR: "x"}), json!({"a": "b"}));
        for (new, old, is_good) in [
            (&with, &with, true),
            (&without, &json!({}), true),
            (&with, &without, false),
            (&without, &with, false),
            (&json!({MIRROR: "y"}), &with, false),
        ] {
            let causes = validate_update(new, old, "a");
            assert_eq!(causes.is_empty(), is_good, "{new} {old}");
        }
    }
}
