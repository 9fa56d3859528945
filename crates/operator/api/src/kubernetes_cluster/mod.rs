//! `KubernetesCluster`: a workload cluster that runs on Machines.

mod drain;
mod gates;
mod history;
mod restart;
mod spec;
mod status;

use kube::ResourceExt;

use crate::labels;
pub use drain::{Drain, DrainTimeoutPolicy, PodSelection};
pub use gates::{Gate, GateJob, GateObjects};
pub use history::{HistoryEntry, HistoryResult, Rollback};
pub use restart::{Before, CertificateStatus, RestartFailure, RestartRequest, RestartStatus};
pub use spec::{
    Endpoint, FailurePolicy, Flux, InstallMode, KubernetesCluster, KubernetesClusterSpec, Plane,
    RolloutOrder, RolloutStrategy,
};
pub use status::{
    ApiServerStatus, BlockerStatus, Change, EtcdClusterStatus, EtcdMemberStatus,
    KubernetesClusterStatus, Phase, PlaneStatus, Revision, RolloutStatus, conditions,
};

impl KubernetesCluster {
    /// Whether `spec.paused` or the annotation [`labels::PAUSED`] is set.
    pub fn is_paused(&self) -> bool {
        let annotation = self.annotations().get(labels::PAUSED);
        self.spec.paused || annotation.is_some_and(|value| value == "true")
    }
}
