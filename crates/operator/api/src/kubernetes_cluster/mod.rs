//! `KubernetesCluster`: a workload cluster that runs on Machines.

mod authority;
mod causes;
mod drain;
mod gates;
mod groups;
mod history;
mod maintenance;
mod notifications;
mod pod_tests;
mod promotion;
mod protection;
mod restart;
mod spec;
mod status;
mod stop;
mod support;
mod workloads;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use kube::core::{Selector, SelectorExt};

use crate::labels;
use crate::stored::Stored;
pub use authority::{Authority, OtherAuthority};
pub use causes::{
    Awaited, NodeProblem, Outage, OutageCause, RolloutFailure, UnhealthyNode, VersionChange,
    VersionVerdict,
};
pub use drain::{Drain, DrainTimeoutPolicy, HarmlessChanges, PodSelection};
pub use gates::{Gate, GateJob, GateObjects};
pub use groups::WorkerGroup;
pub use history::{HistoryEntry, HistoryFailure, HistoryResult, Rollback, SourceStatus};
pub use history::{Irreversible, IrreversibleCause};
pub use maintenance::{Day, Maintenance, MaintenanceScope, Override, Window};
pub use notifications::{Provider, ProviderType};
pub use pod_tests::{PodTest, PodTests};
pub use promotion::{Promotion, PromotionState, PromotionStatus};
pub use protection::PendingRemoval;
pub use restart::{Before, CertificateStatus, RestartFailure, RestartRequest, RestartStatus};
pub use spec::{
    Endpoint, FailurePolicy, Flux, InstallMode, KubernetesCluster, KubernetesClusterSpec, Plane,
    RolloutOrder, RolloutStrategy, SecretFile,
};
pub use status::{
    ApiServerStatus, BlockerStatus, Change, EtcdClusterStatus, EtcdMemberStatus,
    KubernetesClusterStatus, Phase, PlaneStatus, Revision, RolloutStatus, conditions,
};
pub use stop::Stop;
pub use stop::StopPhase;
pub use support::{Software, Support};
pub use workloads::{DisturbedWorkload, FailingRequest, PodController};

impl KubernetesCluster {
    /// The failure domain of a machine, if the cluster has domains and the machine has their label.
    pub fn failure_domain<'a>(&self, machine: &'a crate::Machine) -> Option<&'a str> {
        machine
            .label(self.spec.failure_domain_label.as_ref()?)
            .filter(|it| !it.is_empty())
    }

    /// The group of a worker, with its index in `rollout.workerGroups`.
    pub fn worker_group(&self, worker: &crate::Machine) -> Option<(usize, &WorkerGroup)> {
        let mut groups = self.spec.rollout.as_ref()?.worker_groups.iter().enumerate();
        groups.find(|(_, group)| {
            Selector::try_from(group.machine_selector.clone())
                .is_ok_and(|it| it.matches(worker.labels()))
        })
    }

    /// The override in the annotation [`labels::OVERRIDE`], unless it has ended.
    pub fn active_override(&self, now: Timestamp) -> Option<Override> {
        let request: Override = Stored::read(self.annotations()).valid()?;
        (now < request.until).then_some(request)
    }

    /// Whether `spec.paused` or the annotation [`labels::PAUSED`] is set.
    pub fn is_paused(&self) -> bool {
        let annotation = self.annotations().get(labels::PAUSED);
        self.spec.paused || annotation.is_some_and(|value| value == "true")
    }
}
