//! Adds or removes one finalizer without touching the others.

use std::fmt::Debug;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::api::{Api, Patch, PatchParams};
use serde::de::DeserializeOwned;
use serde_json::json;

/// Adds `finalizer` to an object if `present` is true, and removes it otherwise. The patch applies
/// only if the object has not changed since `metadata` was read. Removing a finalizer from an
/// object that no longer exists succeeds.
///
/// # Errors
/// Returns API and connection errors, including 409 if the object has changed.
pub async fn set<K>(
    api: &Api<K>,
    manager: &str,
    metadata: &ObjectMeta,
    finalizer: &str,
    present: bool,
) -> Result<(), kube::Error>
where
    K: Clone + Debug + DeserializeOwned,
{
    let current = metadata.finalizers.as_deref().unwrap_or_default();
    if current.iter().any(|existing| existing == finalizer) == present {
        return Ok(());
    }
    let others = current.iter().map(String::as_str);
    let finalizers: Vec<&str> = others
        .filter(|existing| *existing != finalizer)
        .chain(present.then_some(finalizer))
        .collect();
    let patch = json!({"metadata": {
        "resourceVersion": metadata.resource_version,
        "finalizers": finalizers,
    }});
    let name = metadata.name.as_deref().unwrap_or_default();
    let parameters = PatchParams {
        field_manager: Some(manager.to_owned()),
        ..PatchParams::default()
    };
    match api
        .patch_metadata(name, &parameters, &Patch::Merge(patch))
        .await
    {
        Err(kube::Error::Api(status)) if status.code == 404 && !present => Ok(()),
        written => written.map(drop),
    }
}
