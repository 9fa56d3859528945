//! Idempotent requests to a Kubernetes API.

use kube::api::{DeleteParams, Patch, PatchParams, Preconditions};
use kube::{Api, Resource};
use nico_api::labels;
use serde_json::Value;

use super::{ExecuteError, failed_to};

/// Deletes the object with this UID. Succeeds if the object is already gone or has been replaced.
pub(super) async fn delete<K>(api: &Api<K>, name: &str, uid: &str) -> Result<(), ExecuteError>
where
    K: Resource<DynamicType = ()> + Clone + std::fmt::Debug + serde::de::DeserializeOwned,
{
    let parameters = DeleteParams {
        preconditions: Some(Preconditions {
            uid: Some(uid.to_owned()),
            resource_version: None,
        }),
        ..DeleteParams::background()
    };
    match api.delete(name, &parameters).await {
        Err(error) if is_status(&error, 404) || is_status(&error, 409) => Ok(()),
        other => other
            .map(drop)
            .map_err(failed_to(format!("delete {} {name}", K::kind(&())))),
    }
}

/// Patches an object. Succeeds if the object no longer exists.
pub(super) async fn patch_if_exists<K>(
    api: &Api<K>,
    name: &str,
    patch: &Value,
    task: String,
) -> Result<(), ExecuteError>
where
    K: Clone + std::fmt::Debug + serde::de::DeserializeOwned,
{
    let patched = api
        .patch_metadata(name, &parameters(), &Patch::Merge(patch))
        .await;
    match patched {
        Err(error) if is_status(&error, 404) => Ok(()),
        other => other.map(drop).map_err(failed_to(task)),
    }
}

pub(super) fn parameters() -> PatchParams {
    PatchParams::apply(labels::CLUSTER_CONTROLLER)
}

pub(super) fn is_status(error: &kube::Error, code: u16) -> bool {
    matches!(error, kube::Error::Api(status) if status.code == code)
}
