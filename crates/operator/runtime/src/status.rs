//! Writes the status of an object with server-side apply, so that several field managers can share
//! it.

use kube::api::{Api, Patch, PatchParams};
use kube::core::NamespaceResourceScope;
use kube::{Client, Resource, ResourceExt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use std::fmt::Debug;

/// Applies `status` to `object` with server-side apply.
///
/// `manager` owns exactly the fields that `status` serializes. A field that `manager` applied earlier and
/// now omits is removed. The fields of other managers are preserved.
///
/// # Errors
/// Returns API and connection errors, including 404 if the object no longer exists.
pub async fn apply<K>(
    client: &Client,
    manager: &str,
    object: &K,
    status: impl Serialize,
) -> Result<K, kube::Error>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    K: Clone + Debug + DeserializeOwned,
{
    let namespace = object.namespace().unwrap_or_default();
    let api: Api<K> = Api::namespaced(client.clone(), &namespace);
    let patch = json!({
        "apiVersion": K::api_version(&()),
        "kind": K::kind(&()),
        "metadata": {"name": object.name_any(), "namespace": namespace},
        "status": status,
    });
    let parameters = PatchParams::apply(manager).force();
    api.patch_status(&object.name_any(), &parameters, &Patch::Apply(patch))
        .await
}
