//! The status of a CustomResourceDefinition, as far as validation depends on it.

use serde_json::{Value, json};

use crate::conditions::is_true;
use crate::values::items;

/// Whether the kinds of a definition are served.
pub fn is_established(crd: &Value) -> bool {
    is_true(&crd["status"], "Established")
}

/// A new definition names nothing yet.
pub fn before_create(crd: &mut Value) {
    // kube-apiserver writes null for a moment, and `kubectl wait` fails if it looks just then.
    crd["status"] = json!({"conditions": [], "storedVersions": stored_versions(crd)});
}

/// Every version that was ever the storage version is remembered.
pub fn before_update(crd: &mut Value) {
    for version in stored_versions(crd) {
        if !items(&crd["status"]["storedVersions"]).any(|known| known == &version) {
            match crd["status"]
                .get_mut("storedVersions")
                .and_then(Value::as_array_mut)
            {
                Some(list) => list.push(version),
                None => crd["status"]["storedVersions"] = json!([version]),
            }
        }
    }
}

/// The name of the storage version, as a list.
pub(super) fn stored_versions(crd: &Value) -> Vec<Value> {
    let storage = items(&crd["spec"]["versions"]).find(|version| version["storage"] == true);
    storage
        .map(|version| version["name"].clone())
        .into_iter()
        .collect()
}
