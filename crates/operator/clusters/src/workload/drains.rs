//! Reads what keeps the drain of a Node from being complete: its Pods, and then its volumes.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use k8s_openapi::api::storage::v1::VolumeAttachment;
use kube::api::ListParams;
use kube::core::{Selector, SelectorExt};
use kube::{Api, Client, ResourceExt};
use nico_api::kubernetes_cluster::PodSelection;

use crate::examinations::is_test_pod;
use crate::observed::View;

/// Adds the state of the Node's drain to `view`.
pub(super) async fn read(
    client: &Client,
    node: &str,
    skip: &[PodSelection],
    view: &mut View,
) -> Result<(), kube::Error> {
    let mut all = nico_drain::pods::on_node(client, node).await?;
    all.retain(|it| !is_test_pod(&it.namespace().unwrap_or_default(), &it.name_any()));
    let skipped = all
        .iter()
        .filter(|pod| skip.iter().any(|it| selects(it, pod)));
    view.skipped.extend(skipped.filter_map(ResourceExt::uid));
    let pods = nico_drain::pods::moved(client, &all).await?;
    if pods.iter().all(|it| view.skipped.contains(&it.uid)) {
        view.attached
            .insert(node.to_owned(), attached(client, node, &all).await?);
    }
    view.draining.insert(node.to_owned(), pods);
    Ok(())
}

fn selects(selection: &PodSelection, pod: &Pod) -> bool {
    let selector = Selector::try_from(selection.selector.clone().unwrap_or_default());
    pod.metadata.namespace.as_ref() == Some(&selection.namespace)
        && selector.is_ok_and(|it| it.matches(pod.labels()))
}

/// The PersistentVolumes that are attached to the Node, although none of the Pods that stay uses them.
async fn attached(
    client: &Client,
    node: &str,
    staying: &[Pod],
) -> Result<BTreeSet<String>, kube::Error> {
    let attachments = match Api::<VolumeAttachment>::all(client.clone())
        .list(&ListParams::default())
        .await
    {
        Err(kube::Error::Api(status)) if status.code == 404 => vec![],
        other => other?.items,
    };
    let own = attachments
        .into_iter()
        .filter(|it| it.spec.node_name == node);
    let mut volumes =
        BTreeSet::from_iter(own.filter_map(|it| it.spec.source.persistent_volume_name));
    for pod in staying {
        let claims: Api<PersistentVolumeClaim> =
            Api::namespaced(client.clone(), &pod.namespace().unwrap_or_default());
        for name in claims_of(pod) {
            if !volumes.is_empty()
                && let Some(claim) = claims.get_opt(&name).await?
            {
                volumes.remove(&claim.spec.and_then(|it| it.volume_name).unwrap_or_default());
            }
        }
    }
    Ok(volumes)
}

/// The PersistentVolumeClaims that a Pod is using.
fn claims_of(pod: &Pod) -> Vec<String> {
    let phase = pod.status.as_ref().and_then(|it| it.phase.as_deref());
    let spec = pod
        .spec
        .iter()
        .filter(|_| !matches!(phase, Some("Succeeded" | "Failed")));
    let claims = spec
        .flat_map(|it| it.volumes.iter().flatten())
        .filter_map(|volume| {
            let generated = volume
                .ephemeral
                .as_ref()
                .map(|_| format!("{}-{}", pod.name_any(), volume.name));
            generated.or_else(|| Some(volume.persistent_volume_claim.as_ref()?.claim_name.clone()))
        });
    claims.collect()
}
