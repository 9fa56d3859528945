//! Reads what keeps the drain of a Node from being complete: its Pods, and then its volumes.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::core::v1::{Node, PersistentVolumeClaim, Pod};
use k8s_openapi::api::storage::v1::VolumeAttachment;
use k8s_openapi::jiff::Timestamp;
use kube::api::ListParams;
use kube::core::{Selector, SelectorExt};
use kube::{Api, Client, ResourceExt};
use nico_api::kubernetes_cluster::PodSelection;
use nico_cluster_plan::observed::View;
use nico_cluster_plan::observed::pods::Resident;

use super::{Query, list_if_served, residents};
use crate::examinations::is_test_pod;

/// Adds the state of the Nodes' drains to `view`, and that of the workloads which drains have disturbed.
pub(super) async fn read(
    client: &Client,
    query: &Query<'_>,
    nodes: &[Node],
    view: &mut View,
    now: Timestamp,
) -> Result<(), kube::Error> {
    let mut drained = BTreeMap::new();
    for node in (view.nodes.iter()).filter(|it| it.drain.is_some() || it.is_out_of_service()) {
        let mut all = nico_drain::pods::on_node(client, &node.name).await?;
        all.retain(|it| !is_test_pod(&it.namespace().unwrap_or_default(), &it.name_any()));
        drained.insert(node.name.clone(), all);
    }
    view.pods = residents::read(client, nodes, &drained, query.disturbed, now).await?;
    for (node, all) in drained {
        let is_skipped = |pod: &&Pod| query.skip.iter().any(|it| selects(it, pod));
        view.skipped
            .extend(all.iter().filter(is_skipped).filter_map(ResourceExt::uid));
        let may_stay = |pod: &Resident| {
            let mut backends = view.pods.webhooks.iter().flat_map(|it| &it.backends);
            pod.is_late || view.skipped.contains(&pod.uid) || backends.any(|it| it.uid == pod.uid)
        };
        if view.pods.on(&node).iter().all(may_stay) {
            view.attached
                .insert(node.clone(), attached(client, &node, &all).await?);
        }
        view.draining
            .insert(node, nico_drain::pods::moved(client, &all).await?);
    }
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
    let attachments = Api::<VolumeAttachment>::all(client.clone());
    let attachments = list_if_served(attachments, &ListParams::default()).await?;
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
pub(super) fn claims_of(pod: &Pod) -> Vec<String> {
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
