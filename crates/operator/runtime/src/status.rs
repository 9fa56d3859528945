//! Writes the status of an object with server-side apply, so that several field managers can share
//! it.

use http::header::{ACCEPT, HeaderValue};
use kube::api::{Patch, PatchParams, Request};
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
    client.request(request(manager, object, status)?).await
}

/// Like [`apply`], but spares the API server from sending the spec and the status back.
///
/// # Errors
/// See [`apply`].
pub async fn write(
    client: &Client,
    manager: &str,
    object: &impl Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    status: impl Serialize,
) -> Result<(), kube::Error> {
    let mut request = request(manager, object, status)?;
    let metadata = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1";
    request
        .headers_mut()
        .insert(ACCEPT, HeaderValue::from_static(metadata));
    client.request_text(request).await.map(drop)
}

fn request<K: Resource<DynamicType = ()>>(
    manager: &str,
    object: &K,
    status: impl Serialize,
) -> Result<http::Request<Vec<u8>>, kube::Error> {
    let namespace = object.namespace().unwrap_or_default();
    let patch = json!({
        "apiVersion": K::api_version(&()),
        "kind": K::kind(&()),
        "metadata": {"name": object.name_any(), "namespace": namespace},
        "status": status,
    });
    let parameters = PatchParams::apply(manager).force();
    Request::new(K::url_path(&(), Some(&namespace)))
        .patch_subresource(
            "status",
            &object.name_any(),
            &parameters,
            &Patch::Apply(patch),
        )
        .map_err(kube::Error::BuildRequest)
}
