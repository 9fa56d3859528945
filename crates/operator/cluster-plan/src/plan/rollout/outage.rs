//! The order of repairs while no API server works.
//!
//! Only the etcd voters that still have their data can bring the cluster back. Any other control plane node
//! needs a running cluster to join. Its activation would fail, and stop the rollout before the fix reaches
//! the voters.

use nico_distribution::{ApiServer, LocalEtcd};

use crate::observed::Workload;
use crate::plan::readiness::MachineState;
use crate::role::Role;

use super::blocker::Blocker;
use super::cluster::RolloutInput;

/// Whether the API is unreachable, and no host reports a ready API server.
fn is_down(input: &RolloutInput<'_>) -> bool {
    let serves = |machine: &MachineState| machine.host.api_server == ApiServer::Ready;
    let leaving = input.leaving.iter().map(|it| &it.machine);
    matches!(input.workload, Workload::Unreachable { .. })
        && !input.machines.iter().chain(leaving).any(serves)
}

/// Whether the cluster is down, and the machine is not known to count toward its quorum. Such a machine is
/// updated last. It is not blocked, because it may have been promoted since etcd last listed its members.
pub(super) fn goes_last(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    let votes = input.etcd.is_none() || input.peer_of(machine).is_some_and(|it| !it.is_learner);
    machine.role == Role::ControlPlane
        && (!votes || machine.host.etcd == LocalEtcd::NoData)
        && is_down(input)
}

/// Blocks the update of a control plane node without etcd data while the cluster is down, provided that
/// another node may have the data.
pub(super) fn nothing_to_join(input: &RolloutInput<'_>, machine: &MachineState) -> Option<Blocker> {
    let may_have_data = |other: &MachineState| match other.host.etcd {
        LocalEtcd::Down(_) | LocalEtcd::Running(_) => true,
        LocalEtcd::Unknown => input.peer_of(other).is_some(),
        LocalEtcd::NoData => false,
    };
    let has_to_join = machine.role == Role::ControlPlane
        && machine.host.etcd == LocalEtcd::NoData
        && !machine.disk.initializes
        && input.machines.iter().any(may_have_data);
    (has_to_join && is_down(input)).then_some(Blocker::NothingToJoin)
}
