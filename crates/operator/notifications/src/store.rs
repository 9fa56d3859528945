//! Keeps the outbox of a cluster in a Secret, which is deleted with the cluster.

use std::collections::BTreeMap;

use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{ObjectMeta, Patch, PatchParams};
use kube::{Api, Resource, ResourceExt};
use nico_api::KubernetesCluster;

use crate::outbox::Outbox;
use crate::topics::test_key;

pub(crate) const MANAGER: &str = "nico-notification-controller";
const KEY: &str = "outbox.json";

pub(crate) fn name(cluster: &KubernetesCluster) -> String {
    format!("nico-outbox-{}", cluster.uid().unwrap_or_default())
}

pub(crate) async fn load(
    secrets: &Api<Secret>,
    cluster: &KubernetesCluster,
) -> kube::Result<Outbox> {
    let secret = secrets.get_opt(&name(cluster)).await?;
    match secret.and_then(|it| it.data?.remove(KEY)) {
        Some(content) => serde_json::from_slice(&content.0).map_err(kube::Error::SerdeError),
        None => Ok(Outbox::default()),
    }
}

pub(crate) async fn save(
    secrets: &Api<Secret>,
    cluster: &KubernetesCluster,
    outbox: &Outbox,
) -> kube::Result<()> {
    let content = ByteString(serde_json::to_vec(outbox).map_err(kube::Error::SerdeError)?);
    let secret = Secret {
        metadata: ObjectMeta {
            name: Some(name(cluster)),
            owner_references: cluster.owner_ref(&()).map(|it| vec![it]),
            ..ObjectMeta::default()
        },
        data: Some([(KEY.to_owned(), content)].into()),
        ..Secret::default()
    };
    let parameters = PatchParams::apply(MANAGER).force();
    secrets
        .patch(&name(cluster), &parameters, &Patch::Apply(secret))
        .await
        .map(drop)
}

/// Returns the providers to which the operator has sent the test with this ID so far, each with its error.
///
/// # Errors
/// If the Secret with the cluster's outbox cannot be read.
pub async fn test_results(
    secrets: &Api<Secret>,
    cluster: &KubernetesCluster,
    id: &str,
) -> kube::Result<BTreeMap<String, Option<String>>> {
    let (key, results) = load(secrets, cluster).await?.test;
    Ok(if key == test_key(id) {
        results
    } else {
        BTreeMap::new()
    })
}
