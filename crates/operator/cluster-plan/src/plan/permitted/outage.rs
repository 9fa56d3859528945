//! The order of repairs while no API server works.
//!
//! Only the etcd voters that still have their data can bring the cluster back. Any other control plane node
//! needs a running cluster to join. Its activation would fail, and stop the rollout before the fix reaches
//! the voters.

use nico_api::kubernetes_cluster::Change;
use nico_api::nixos_configuration::Step;
use nico_etcd::Quorum;

use crate::observed::Workload;
use crate::plan::known::etcd::Membership;
use crate::plan::known::facts::Facts;
use crate::plan::known::facts::Repair::{ApiServerWorks, EtcdRuns, FailedControlPlane, NodeOnly};
use crate::plan::known::facts::Truth::{No, Unknown, Yes};
use crate::plan::known::readiness::{ConfigurationState, MachineState};
use crate::role::Role;

use super::blocker::{Blocker, after};
use super::cluster::{ClusterState, RolloutNode};
use super::input::RolloutInput;

/// Whether the API is unreachable or has never responded, and no host reports a ready API server.
pub(crate) fn is_down(input: &RolloutInput<'_>) -> bool {
    let mut machines = input.machines.iter().chain(input.leaving);
    !input.is_reachable() && !machines.any(|it| it.facts.has(ApiServerWorks))
}

/// Whether the cluster is down, and the machine is not known to count toward its quorum. Such a machine is
/// updated last. It is not blocked, because it may have been promoted since etcd last listed its members.
pub(crate) fn goes_last(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    let votes = input.etcd.is_none() || input.voter_of(machine).is_some();
    machine.is_control_plane() && (!votes || machine.facts.has_data == No) && is_down(input)
}

/// Blocks the update of a control plane node without etcd data while the cluster is down, provided that
/// another node may have the data.
pub(crate) fn nothing_to_join(input: &RolloutInput<'_>, machine: &MachineState) -> Option<Blocker> {
    let may_have_data = |other: &MachineState| {
        other.facts.has_data == Yes || other.facts.has_data != No && other.facts.is_member == Yes
    };
    let has_to_join = machine.is_control_plane()
        && machine.facts.has_data == No
        && !machine.disk.initializes
        && input.machines.iter().any(may_have_data);
    (has_to_join && is_down(input)).then_some(Blocker::NothingToJoin)
}

/// Whether enough voters for a quorum either stay in the cluster and meet `counts`, or cannot be updated but
/// still run etcd.
fn has_enough_voters(
    input: &RolloutInput<'_>,
    etcd: &Membership,
    counts: fn(Facts) -> bool,
) -> bool {
    let repairable = input.machines.iter().filter(|it| counts(it.facts));
    let others = input.leaving.iter().chain(input.excluded);
    let running = others.filter(|it| it.facts.has(EtcdRuns));
    let votes = |it: &&MachineState| input.voter_of(it).is_some();
    let quorum = Quorum {
        healthy: repairable.chain(running).filter(votes).count(),
        ..etcd.quorum()
    };
    quorum.holds()
}

/// Whether the repair of a control plane node cannot be judged: other voters are out of reach, and without them no commit could
/// bring a quorum. A rollback would only return the node to the system under which it was down.
pub(crate) fn awaits_silent_voters(input: &RolloutInput<'_>, machine: &MachineState) -> bool {
    let Some(etcd) = input.etcd.filter(|_| is_down(input)) else {
        return false;
    };
    let is_in_check = machine.record.is_repair()
        && machine.record.failure.is_none()
        && machine.configuration == ConfigurationState::Applied;
    let is_another_silent = input.machines.iter().any(|other| {
        other.machine != machine.machine
            && other.facts.is_unseen()
            && input.voter_of(other).is_some()
    });
    machine.is_control_plane()
        && is_in_check
        && !machine.facts.has_stopped_etcd()
        && is_another_silent
        && !has_enough_voters(input, etcd, Facts::may_restore_member)
}

/// Blocks the update of a member that only lacks a quorum, while the commit may have caused the outage: another
/// control plane node runs it unverified. If that node and a majority of the voters still run etcd, the update goes
/// ahead, because the commit may repair their connection. If that node is out of reach, no commit can be verified.
pub(crate) fn unverified_commit(
    input: &RolloutInput<'_>,
    machine: &MachineState,
) -> Option<Blocker> {
    let etcd = input.etcd.filter(|it| it.is_leaderless && is_down(input))?;
    let enough_run = has_enough_voters(input, etcd, |it| it.has(EtcdRuns) || it.has(NodeOnly));
    let other = input.machines.iter().find(|it| {
        let may_recover = it.facts.has(EtcdRuns) && enough_run;
        let is_lost = it.facts.is_unseen() && !enough_run;
        let is_suspect = it.runs_commit && !may_recover || is_lost;
        it.is_control_plane() && it.awaits_health_check() && is_suspect
    });
    after(Change::Update, other).filter(|_| machine.facts.has(EtcdRuns) && !machine.runs_commit)
}

/// Whether an updated control plane node can recover only after other control plane nodes are repaired:
/// the whole cluster is down, and as far as NICO can tell this machine is not the cause.
pub(crate) fn needs_other_control_planes(
    cluster: &ClusterState<'_>,
    node: &RolloutNode<'_>,
) -> bool {
    let input = cluster.input;
    let is_outage = matches!(input.workload, Workload::Unreachable { .. });
    let is_applied = node.machine.configuration == ConfigurationState::Applied;
    // A k3s server reports that it has started only once etcd has a quorum, so its activation waits too.
    let progress = node.machine.progress().filter(|_| !node.machine.is_on_hold);
    let is_starting = progress.is_some_and(|it| it.step == Some(Step::Activate));
    if !is_outage || !(is_applied || is_starting) {
        return false;
    }
    let facts = node.machine.facts;
    match (facts.has_data, input.etcd) {
        (Yes, Some(etcd)) if facts.has(EtcdRuns) => {
            has_enough_voters(input, etcd, Facts::may_restore_member)
                && etcd.is_leaderless
                && input.workload.is_long_unreachable(input.now)
        }
        // A member that has started without a quorum lists no members, and a restore may have lost the last list.
        (Yes, None) if facts.has(EtcdRuns) => {
            is_down(input) && input.workload.is_long_unreachable(input.now)
        }
        (Unknown, _) => {
            // If a majority was healthy when last seen, repairing the others cannot end the outage.
            let all = || cluster.of_role(Role::ControlPlane);
            let healthy = all().filter(|it| !it.machine.facts.needs_repair()).count();
            let is_checked = facts.has(ApiServerWorks) || facts.has(FailedControlPlane);
            is_applied && !is_checked && healthy <= all().count() / 2
        }
        (Yes | No, _) => false,
    }
}
