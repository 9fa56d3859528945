//! A cluster whose etcd has lost its quorum.

use nico_api::reason::ClusterReason::EtcdQuorumLost;

use super::clusters::describe;
use crate::detect::{Context, Detector, Found};
use crate::issue::Layer;

pub(super) static DETECTOR: Detector = Detector {
    id: "cluster-etcd-quorum-lost",
    layer: Layer::Nico,
    finds: "A KubernetesCluster has lost etcd quorum. Its unreachable control plane nodes are \
         reported as part of this issue.",
    severity: "critical, even during a rollout or while paused",
    fix: "bring the control plane nodes back with their data; otherwise run `nico etcd recover`",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for explanation in &context.world.server.clusters {
        let mut notices = explanation.notices.iter();
        if let Some(lost) = notices.find(|it| it.reason == EtcdQuorumLost.as_str()) {
            found
                .critical(super::reference(explanation), describe(explanation, lost))
                .since(lost.since.as_ref().map(|it| it.0))
                .fix(&lost.next_step);
        }
    }
}
