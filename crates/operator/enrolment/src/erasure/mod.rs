//! Predicts which disks are erased as a result of applying manifests.
//!
//! - `state`: finds the machines that get a full install; no I/O
//! - `layout`: evaluates which of a machine's disks the flake erases

mod layout;
mod state;

use std::collections::BTreeMap;

use kube::api::{DynamicObject, ListParams};
use kube::core::{DeserializeGuard, NamespaceResourceScope};
use kube::{Api, Client, Resource, ResourceExt};
use serde::de::DeserializeOwned;

pub use layout::{layouts, layouts_in};
pub use state::{Disks, Erasure, State};

use crate::error::Error;

/// Returns the machines that would get a full install because of `objects`. Installations that are already requested
/// are omitted. `namespace` is the default for an object that has none.
///
/// # Errors
/// If the Machines, clusters or configurations cannot be listed.
pub async fn predict(
    client: &Client,
    namespace: &str,
    objects: &[DynamicObject],
) -> Result<Vec<Erasure>, Error> {
    let namespace_of = |object: &DynamicObject| {
        let own = object.namespace().filter(|own| !own.is_empty());
        own.unwrap_or_else(|| namespace.to_owned())
    };
    let mut by_namespace = BTreeMap::<_, Vec<_>>::new();
    for object in objects.iter().filter(|it| State::is_affected_by(it)) {
        let objects = by_namespace.entry(namespace_of(object)).or_default();
        objects.push(object);
    }
    let mut erasures = Vec::new();
    for (namespace, objects) in by_namespace {
        let state = State {
            machines: list(client, &namespace).await?,
            clusters: list(client, &namespace).await?,
            configurations: list(client, &namespace).await?,
        };
        erasures.extend(state.erasures_after(&objects));
    }
    Ok(erasures)
}

/// Lists the valid objects of a kind. A kind whose CRD is not installed has none.
async fn list<K>(client: &Client, namespace: &str) -> Result<Vec<K>, Error>
where
    K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    K: Clone + std::fmt::Debug + DeserializeOwned,
{
    let api: Api<DeserializeGuard<K>> = Api::namespaced(client.clone(), namespace);
    match api.list(&ListParams::default()).await {
        Ok(list) => Ok(list.into_iter().filter_map(|it| it.0.ok()).collect()),
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(Vec::new()),
        Err(error) => Err(error.into()),
    }
}
