//! A cluster whose etcd has lost its quorum.

use crate::detect::{Context, Detector, Found};
use crate::facts::meta::{condition, gist};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "cluster-etcd-quorum-lost",
    layer: Layer::Nico,
    finds: "A KubernetesCluster has lost etcd quorum. Its unreachable control plane nodes are \
         reported as part of this issue.",
    severity: "critical, even during a rollout or while paused",
    fix: "bring the control plane nodes back with their data; otherwise see \"Lost etcd quorum\" \
         in docs/guide/troubleshooting.md",
    detect,
};

/// The operator's message usually begins with the same words.
const SUMMARY: &str = "etcd has lost its quorum: ";

fn detect(context: &Context<'_>, found: &mut Found) {
    for cluster in &context.world.clusters {
        let Some(etcd) = cluster.lost_quorum() else {
            continue;
        };
        let machines = context.world.machines.iter();
        let mut unreachable: Vec<String> = machines
            .filter(|machine| cluster.has_control_plane(machine))
            .filter_map(|machine| {
                let reachable = condition(&machine.status.conditions, "Reachable");
                let reason = &reachable.filter(|it| it.is_false())?.reason;
                Some(format!("{} ({reason})", machine.metadata.name))
            })
            .collect();
        unreachable.sort();
        let cause = etcd.words().trim_start_matches(SUMMARY);
        let mut message = format!("{SUMMARY}{}", gist(cause));
        if !unreachable.is_empty() {
            message += &format!(
                "; unreachable control plane nodes: {}",
                unreachable.join(", ")
            );
        }
        found
            .critical(cluster.reference(), message)
            .since(etcd.last_transition_time);
    }
}
