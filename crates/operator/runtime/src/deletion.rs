//! Tells whether an object is deleted only because its namespace or its CRD is. That must change no host.

use k8s_openapi::api::core::v1::Namespace;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::{Api, Client, CustomResourceExt};

/// Returns whether the namespace or the CRD of `K` is being deleted. An operator that `is_limited` has only Roles.
///
/// # Errors
/// Returns any API error.
pub async fn is_indirect<K: CustomResourceExt>(
    client: &Client,
    namespace: &str,
    is_limited: bool,
) -> kube::Result<bool> {
    let namespaces = Api::<Namespace>::all(client.clone());
    let (namespace, is_definition_deleted) = futures::try_join!(
        namespaces.get_metadata(namespace),
        is_definition_deleted::<K>(client, is_limited)
    )?;
    Ok(namespace.metadata.deletion_timestamp.is_some() || is_definition_deleted)
}

/// No Role can grant access to a CRD. Everyone may read the discovery document, from which Kubernetes removes the verb
/// `create` while it deletes the CRD.
async fn is_definition_deleted<K: CustomResourceExt>(
    client: &Client,
    is_limited: bool,
) -> kube::Result<bool> {
    if !is_limited {
        let definitions = Api::<CustomResourceDefinition>::all(client.clone());
        let definition = definitions.get_metadata(K::crd_name()).await?;
        return Ok(definition.metadata.deletion_timestamp.is_some());
    }
    let own = K::api_resource();
    let kinds = client.list_api_group_resources(&own.api_version).await?;
    let kind = kinds.resources.iter().find(|kind| kind.name == own.plural);
    Ok(!kind.is_some_and(|kind| kind.verbs.iter().any(|verb| verb == "create")))
}
