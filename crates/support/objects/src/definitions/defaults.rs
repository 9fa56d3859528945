//! Defaults of CustomResourceDefinitions.

use serde_json::{Value, json};

use crate::values::{items, remove, set_default, text};

use super::status::stored_versions;

/// Names that follow from others, and the version that was stored if none is named. A webhook for
/// conversion of which nothing is said is none.
pub fn defaults(crd: &mut Value) {
    let names = &mut crd["spec"]["names"];
    let kind = text(&names["kind"]).to_owned();
    if !kind.is_empty() {
        set_default(names, "singular", kind.to_lowercase().into());
        set_default(names, "listKind", format!("{kind}List").into());
    }
    set_default(&mut crd["spec"], "conversion", json!({"strategy": "None"}));
    let service = "/spec/conversion/webhook/clientConfig/service";
    if let Some(service) = crd.pointer_mut(service) {
        set_default(service, "port", 443.into());
    }
    let conversion = &mut crd["spec"]["conversion"];
    let webhook = &conversion["webhook"];
    if webhook["clientConfig"].is_null() && webhook["conversionReviewVersions"].is_null() {
        remove(conversion, "webhook");
    }
    let stored = stored_versions(crd);
    if !stored.is_empty() && items(&crd["status"]["storedVersions"]).next().is_none() {
        crd["status"]["storedVersions"] = stored.into();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_webhook_of_which_nothing_is_said_is_none() {
        let mut crd = json!({"spec": {"names": {"kind": "First"}}});
        for (webhook, kept) in [
            (json!({}), false),
            (json!({"conversionReviewVersions": ["v1"]}), true),
        ] {
            crd["spec"]["conversion"] = json!({"strategy": "None", "webhook": webhook});
            defaults(&mut crd);
            assert_eq!(crd["spec"]["conversion"].get("webhook").is_some(), kept);
        }
    }

    #[test]
    fn the_storage_version_counts_as_stored_if_none_is_named() {
        let mut crd = json!({"spec": {"names": {"kind": "First"}}});
        crd["spec"]["versions"] = json!([{"name": "v1"}, {"name": "v2", "storage": true}]);
        for (said, expected) in [(json!([]), json!(["v2"])), (json!(["v1"]), json!(["v1"]))] {
            crd["status"]["storedVersions"] = said;
            defaults(&mut crd);
            assert_eq!(crd["status"]["storedVersions"], expected);
        }
    }
}
