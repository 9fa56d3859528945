//! `KubernetesCluster`: a workload cluster that runs on Machines.

mod spec;
mod status;

pub use spec::{
    Drain, Endpoint, FailurePolicy, Flux, InstallMode, KubernetesCluster, KubernetesClusterSpec,
    Plane, RolloutOrder, RolloutStrategy,
};
pub use status::{
    ApiServerStatus, BlockerStatus, Change, EtcdClusterStatus, EtcdMemberStatus,
    KubernetesClusterStatus, Phase, PlaneStatus, Revision, RolloutStatus, conditions,
};
