//! Adds and removes one finalizer; those of others stay.

use std::fmt::Debug;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::api::{Api, Patch, PatchParams};
use serde::de::DeserializeOwned;
use serde_json::json;

/// Puts `finalizer` on an object, or takes it off, provided that nobody changed the object since `metadata` was
/// read. An object that is gone needs nothing taken off.
///
/// # Errors
/// What the API server or the connection says; 409 when somebody changed the object.
pub async fn set<K>(
    api: &Api<K>,
    manager: &str,
    metadata: &ObjectMeta,
    finalizer: &str,
    wanted: bool,
) -> Result<(), kube::Error>
where
    K: Clone + Debug + DeserializeOwned,
{
    let current = metadata.finalizers.as_deref().unwrap_or_default();
    if current.iter().any(|one| one == finalizer) == wanted {
        return Ok(());
    }
    let others = current.iter().map(String::as_str);
    let finalizers: Vec<&str> = others
        .filter(|one| *one != finalizer)
        .chain(wanted.then_some(finalizer))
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
        Err(kube::Error::Api(answer)) if answer.code == 404 && !wanted => Ok(()),
        written => written.map(drop),
    }
}
