//! Finds the PersistentVolumes that are claimed, and those that exist on only one Node.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Node, PersistentVolume};
use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use nico_cluster_plan::observed::{LocalVolume, View};

use super::placement::selects;

/// Adds the claimed volumes and the local ones to `view`.
pub(super) async fn read(
    client: &Client,
    nodes: &[Node],
    view: &mut View,
) -> Result<(), kube::Error> {
    let volumes = Api::<PersistentVolume>::all(client.clone());
    let (mut claims, mut by_node) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
    for volume in volumes.list(&ListParams::default()).await? {
        claims.extend(claim_of(&volume));
        if let Some((node, volume)) = locate(volume, nodes) {
            by_node.entry(node).or_default().push(volume);
        }
    }
    (view.claimed_volumes, view.local_volumes) = (Some(claims), Some(by_node));
    Ok(())
}

fn claim_of(volume: &PersistentVolume) -> Option<String> {
    let claim = volume.spec.as_ref()?.claim_ref.as_ref()?;
    let [namespace, name] =
        [&claim.namespace, &claim.name].map(|it| it.as_deref().unwrap_or_default());
    Some(format!("{namespace}/{name}"))
}

/// The node affinity is what local volumes of all kinds have in common, including those of CSI drivers for LVM and ZFS.
fn locate(volume: PersistentVolume, nodes: &[Node]) -> Option<(String, LocalVolume)> {
    let (claim, spec) = (claim_of(&volume)?, volume.spec?);
    let terms = spec.node_affinity?.required?.node_selector_terms;
    let mut eligible = nodes
        .iter()
        .filter(|node| terms.iter().any(|it| selects(it, node)));
    let node = eligible.next().filter(|_| eligible.next().is_none())?;
    let volume = LocalVolume {
        claim,
        path: spec
            .local
            .map(|it| it.path)
            .or(spec.host_path.map(|it| it.path)),
    };
    Some((node.name_any(), volume))
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn a_volume_is_local_if_only_one_node_can_use_it() {
        let node =
            |name| json!({"metadata": {"name": name, "labels": {"lvm/node": name, "zone": "z"}}});
        let nodes = ["a", "b"].map(|it| from_value(node(it)).unwrap());
        for (kind, key, values, expected) in [
            ("matchExpressions", "lvm/node", vec!["b"], Some("b")),
            ("matchFields", "metadata.name", vec!["a"], Some("a")),
            ("matchExpressions", "lvm/node", vec!["a", "b"], None),
            ("matchExpressions", "zone", vec!["z"], None),
        ] {
            let term = json!({kind: [{"key": key, "operator": "In", "values": values}]});
            let volume = json!({"spec": {
                "claimRef": {"namespace": "shop", "name": "data"},
                "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
            }});
            let found = locate(from_value(volume).unwrap(), &nodes);
            assert_eq!(found.map(|(node, _)| node).as_deref(), expected, "{term}");
        }
    }
}
