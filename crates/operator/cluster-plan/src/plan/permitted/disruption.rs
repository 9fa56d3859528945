//! The disruption check: the only source of the [`Permit`] that every activation, reboot and removal needs.
//!
//! While the API is down and too few hosts are reachable for a quorum, a node whose etcd still runs gets no commit that another
//! one has activated without passing its health check.

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use nico_api::EtcdRestore;
use nico_api::kubernetes_cluster::{Change, MaintenanceScope, Stop};
use nico_api::node_change::Kind;

use super::{
    gates, join_rules, outage, remediation_rules, removal_rules, restart_rules, suspects,
    worker_rules,
};
use super::{harmless, taints, watch, workloads};
use crate::plan::desired::restart::Need;
use crate::plan::known::certificates::Urgency;
use crate::plan::known::disruptive_operation::Operation;
use crate::plan::known::etcd::{Membership, Peer};
use crate::plan::known::facts::Repair::ApiServerWorks;
use crate::plan::known::readiness::{ConfigurationState, MachineState};
use crate::plan::known::{baseline, settings};

use super::blocker::{Blocker, after, any_unreadable, names};
use super::cluster::{ClusterState, RolloutNode};
use super::input::RolloutInput;

/// Proof that a disruption has passed the check. It expires, because the cluster's health may change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Permit(Timestamp);

impl Permit {
    pub(crate) const LIFETIME: SignedDuration = SignedDuration::from_mins(2);

    /// The override for the first node of a restore, whose plan a user has approved. There is no cluster to protect.
    pub(in crate::plan) fn for_restore(
        input: &RolloutInput<'_>,
        restore: &EtcdRestore,
    ) -> Option<Self> {
        (restore.is_running() && restore.is_approved()).then(|| Self(input.now + Self::LIFETIME))
    }

    /// The override for a user's request to stop the whole cluster.
    pub(in crate::plan) fn for_stop(stop: &Stop) -> Self {
        Self(stop.deadline)
    }

    pub(crate) fn expires(self) -> Timestamp {
        self.0
    }
}

/// A change that may take a node down or weaken etcd.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Disruption<'a> {
    /// The machine activates its first configuration.
    Join(&'a MachineState),
    /// The machine activates the desired revision.
    Update(&'a MachineState),
    /// The machine gets back the system that it needs to join after a restore.
    Reinstate(&'a MachineState),
    /// The machine continues an update, after its permit has expired or with another join target.
    Resume(&'a MachineState),
    /// The machine activates its current revision with another join target, or with copies of its Secrets.
    /// The generated flake restarts nothing for this, but a user's flake may.
    Reconfigure(&'a MachineState),
    /// The machine returns to its previous revision.
    RollBack(&'a MachineState),
    /// The machine runs a user's MachineOperation.
    Operation(&'a MachineState, &'a Operation),
    /// The machine begins its part in a restart of the cluster.
    Restart {
        machine: &'a MachineState,
        need: &'a Need,
        /// Whether the rollout has stopped, so that its updates may never end.
        has_failed_rollout: bool,
    },
    /// The machine continues that restart after its drain has begun.
    ResumeRestart(&'a MachineState),
    /// The machine leaves the cluster, with its Node and its etcd member.
    Remove(&'a MachineState),
    /// A Node that was left behind is deleted.
    DeleteNode(&'a MachineState),
    /// An etcd member that was left behind is removed.
    RemoveMember(&'a Peer),
    /// The machine's etcd member is defragmented.
    Defragment(&'a MachineState),
    /// The machine's Node gets a taint that evicts Pods.
    Taint(&'a MachineState),
    /// The unhealthy machine takes a step of its remediation.
    Remediate(&'a MachineState),
    /// The machine restarts Kubernetes, so that it registers its lost Node again.
    Register(&'a MachineState),
    /// A machine that has been replaced is switched off again, or loses its new Node.
    KeepOut,
}

impl<'a> Disruption<'a> {
    /// The machine that is about to be taken out of service. `None` for a repair, and for a disruption that has begun
    /// and so has to be finished.
    fn begins(self, cluster: &ClusterState<'_>) -> Option<&'a MachineState> {
        let machine = match self {
            Self::Update(machine) => {
                let is_draining = cluster.node(machine).is_some_and(RolloutNode::is_draining);
                (!is_draining && !machine.keeps_its_system()).then_some(machine)
            }
            Self::Operation(machine, operation) => {
                let is_drained = operation.drain.is_some() && machine.drain().is_some();
                let is_new = !operation.has_started && operation.restart.is_none() && !is_drained;
                (is_new && operation.etcd_member.is_none()).then_some(machine)
            }
            // Certificates must not expire while their renewal waits.
            Self::Restart { need, .. } if need.urgency == Urgency::Urgent => None,
            // Until then, a renewal repairs nothing.
            Self::Restart { machine, need, .. } if !need.is_requested => return Some(machine),
            Self::Restart { machine, .. } => Some(machine),
            Self::Taint(machine) => machine.drain().is_none().then_some(machine),
            Self::Remove(machine) => {
                (machine.drain().is_none() && !cluster.is_leaving_etcd(machine)).then_some(machine)
            }
            Self::Join(_)
            | Self::Reinstate(_)
            | Self::Resume(_)
            | Self::Reconfigure(_)
            | Self::RollBack(_)
            | Self::ResumeRestart(_)
            | Self::DeleteNode(_)
            | Self::Defragment(_)
            | Self::Remediate(_)
            | Self::Register(_)
            | Self::KeepOut
            | Self::RemoveMember(_) => None,
        };
        machine.filter(|it| it.facts.is_serving())
    }

    fn window(self, cluster: &ClusterState<'_>) -> Option<Blocker> {
        let (closed, machine) = (cluster.input.closed_window?, self.begins(cluster)?);
        let reboots = match self {
            // k3s does not start with a token that has been rotated, so any restart until then would be an outage.
            Self::Update(_) if machine.has_old_token && closed.scope == MaintenanceScope::All => {
                return None;
            }
            Self::Update(_) => machine.may_reboot,
            Self::Operation(_, operation) => operation.record.kind == Kind::Reboot,
            Self::Restart { need, .. } => need.reboots,
            _ => false,
        };
        (reboots || closed.scope == MaintenanceScope::All)
            .then(|| Blocker::OutsideWindow(closed.message.clone()))
    }

    /// Blocks a change of version or of a critical setting, and the removal of a control plane node, until etcd is backed
    /// up. A repair waits only for a critical setting.
    fn backup(self, cluster: &ClusterState<'_>) -> Option<Blocker> {
        let input = cluster.input;
        let backup = match self {
            Self::Update(machine)
                if settings::is_critical(machine) && input.settings_blocker.is_some() =>
            {
                return input.settings_blocker.cloned();
            }
            Self::Update(machine) if machine.is_control_plane() && machine.facts.is_serving() => {
                machine
                    .version_change()
                    .filter(|(from, to)| to != from)
                    .and(input.awaited_backup)
            }
            // A machine that has just been rolled back is not known to serve, but its member works.
            Self::Remove(machine)
                if machine.is_control_plane()
                    && (machine.facts.is_serving() || machine.facts.has(ApiServerWorks)) =>
            {
                input
                    .removal_backup
                    .filter(|_| machine.drain().is_none() && !cluster.is_leaving_etcd(machine))
            }
            _ => None,
        };
        backup.map(|it| Blocker::BackupFirst(it.to_owned()))
    }

    fn removed_apis(self, cluster: &ClusterState<'_>) -> Option<Blocker> {
        self.begins(cluster)
            .filter(|_| matches!(self, Self::Update(_)))?;
        super::removed_apis::blocker(cluster.input)
    }

    /// Blocks a reboot after which the host would wait for its passphrase.
    fn unlock(self, cluster: &ClusterState<'_>) -> Option<Blocker> {
        let machine = self.begins(cluster)?;
        let problem = machine.host.unlock_problem.as_ref()?;
        let reboots = match self {
            Self::Update(_) => match &machine.configuration {
                ConfigurationState::Staged(staged) => {
                    machine.may_reboot && staged.may_need_reboot()
                }
                _ => machine.may_reboot,
            },
            Self::Operation(_, operation) => operation.record.kind == Kind::Reboot,
            Self::Restart { need, .. } => need.reboots,
            _ => false,
        };
        reboots.then(|| Blocker::DiskUnlockFailed(problem.clone()))
    }

    /// Blocks a change that begins with a drain, while a workload has not recovered from an earlier one.
    fn workloads(self, cluster: &ClusterState<'_>) -> Option<Blocker> {
        let machine = self.begins(cluster)?;
        let drains = match self {
            Self::Update(_) => !harmless::is_harmless(cluster.input.strategy, machine),
            Self::Operation(_, operation) => operation.drain.is_some(),
            _ => true,
        };
        workloads::blocker(cluster, machine).filter(|_| drains && cluster.input.is_reachable())
    }

    fn is_gated(self, cluster: &ClusterState<'_>) -> bool {
        let is_fix = matches!(self, Self::Update(machine) if gates::is_suspect(machine));
        // Until the cluster has responded, it has no workloads to check.
        self.begins(cluster).is_some() && !is_fix && cluster.input.is_reachable()
    }
}

/// Returns a permit, or every reason against the disruption.
pub(crate) fn check(
    cluster: &ClusterState<'_>,
    disruption: Disruption<'_>,
) -> Result<Permit, Vec<Blocker>> {
    let input = cluster.input;
    let restart = |machine, change| restart_rules::blockers(cluster, machine, change);
    let operation_on =
        |machine| cluster.busy(|it| it.is(machine) && it.active != Some(Change::Update));
    // The desired commit may be the one that a user has rolled back.
    let deploys = match disruption {
        Disruption::Join(_) => true,
        Disruption::Update(machine) => !machine.facts.is_serving(),
        _ => false,
    };
    if let Some(blocker) = input.unreadable
        && (deploys || disruption.begins(cluster).is_some())
    {
        return Err(vec![blocker.clone()]);
    }
    // The node with that record may be in the middle of any change.
    if disruption.begins(cluster).is_some()
        && let Some(blocker) = input.machines.iter().find_map(any_unreadable)
    {
        return Err(vec![blocker]);
    }
    let mut blockers = vec![];
    match disruption {
        Disruption::Join(machine) => {
            blockers.extend(join_rules::first_activation(cluster, machine));
            blockers.extend(restart_rules::first_activation(cluster, machine));
        }
        Disruption::Update(machine) => {
            // Staging is checked again after a drain, because a newer revision may have appeared in the meantime.
            let unstaged = names(cluster.that(RolloutNode::blocks_staging));
            blockers.extend(unstaged.map(Blocker::OthersNotStaged));
            blockers.extend(input.unapproved_settings());
            blockers.extend(join_rules::earlier_installation(cluster, machine));
            blockers.extend(baseline::error(machine).map(Blocker::StateUnknown));
            blockers.extend(suspects::blocker(cluster, machine));
            blockers.extend(outage::nothing_to_join(input, machine));
            blockers.extend(outage::unverified_commit(input, machine));
            blockers.extend(operation_on(machine));
            blockers.extend(restart(machine, Change::Update));
            let is_optional = machine.facts.is_serving()
                && !cluster.node(machine).is_some_and(RolloutNode::is_draining);
            let restarting =
                cluster.that(|it| it.is_restarting && is_optional && blockers.is_empty());
            blockers.extend(after(Change::Reboot, restarting));
            if blockers.is_empty() {
                blockers.extend(watch::blocker(cluster, machine));
            }
        }
        Disruption::Reinstate(machine) => {
            blockers.extend(join_rules::earlier_installation(cluster, machine));
            let others = cluster.that(|it| it.is_beside(machine) && it.is_activating);
            blockers.extend(
                after(Change::Update, others).or_else(|| join_rules::turn(cluster, machine)),
            );
        }
        Disruption::Resume(machine) => {
            let mut unchanged = machine.clone();
            unchanged.facts = machine.facts.before_change();
            blockers.extend(restart_rules::blockers(cluster, &unchanged, Change::Update));
        }
        Disruption::Reconfigure(machine) => {
            blockers.extend(operation_on(machine));
            blockers.extend(restart(machine, Change::Join));
        }
        // The failed update already counts against the budget of workers.
        Disruption::RollBack(machine) => {
            blockers.extend(restart_rules::quorum_at_risk(cluster, machine));
        }
        Disruption::Operation(_, operation) if let Some(id) = operation.etcd_member => {
            blockers.extend(removal_rules::requested(cluster, id));
        }
        // A frozen host can tell nothing about itself, and no other change could repair it.
        Disruption::Operation(machine, operation)
            if operation.type_.is_power()
                && machine.facts.is_down()
                && !machine.host.power.responds =>
        {
            blockers.extend(restart_rules::quorum_at_risk(cluster, machine));
        }
        Disruption::Register(machine) => {
            blockers.extend(remediation_rules::registration(cluster, machine));
        }
        Disruption::KeepOut => blockers.extend(remediation_rules::keeping_out(cluster)),
        Disruption::Remediate(machine) => {
            blockers.extend(remediation_rules::blocker(cluster, machine));
        }
        Disruption::Operation(machine, operation) => {
            blockers.extend(restart_rules::operation(
                cluster,
                machine,
                operation.is_approved(),
            ));
        }
        Disruption::Restart {
            machine,
            need,
            has_failed_rollout,
        } => {
            blockers.extend(restart_rules::rolling_restart(cluster, machine));
            // A machine that is down may need the new commit, which its restart would delay.
            let is_repaired = !machine.facts.is_serving() && need.urgency == Urgency::None;
            let updating = cluster.that(|it| match it.is(machine) {
                _ if has_failed_rollout => false,
                true => is_repaired && it.stage.is_part_of_rollout() && !it.stage.is_in_progress(),
                false => it.stage.is_in_progress(),
            });
            let others = cluster.that(|it| it.is_restarting && it.machine.role != machine.role);
            blockers.extend(after(Change::Update, updating).or(after(Change::Reboot, others)));
        }
        Disruption::ResumeRestart(machine) => {
            blockers.extend(restart_rules::rolling_restart(cluster, machine));
        }
        Disruption::Remove(machine) => {
            blockers.extend(removal_rules::machine(cluster, machine));
            // The Git server may need this node.
            let lacks_reset = disruption
                .begins(cluster)
                .is_some_and(|it| it.host.lacks_reset && it.host.is_available);
            blockers
                .extend((lacks_reset && blockers.is_empty()).then_some(Blocker::ResetNotStaged));
        }
        Disruption::Taint(machine) => {
            blockers.extend(taints::blocker(input, machine));
            blockers.extend(restart_rules::operation(cluster, machine, false));
        }
        // No etcd member depends on such a Node.
        Disruption::DeleteNode(machine) if cluster.has_unused_node(machine) => {}
        Disruption::DeleteNode(machine) => blockers.extend(removal_rules::node(cluster, machine)),
        Disruption::Defragment(machine) => {
            blockers.extend(restart_rules::defragmentation(cluster, machine));
        }
        Disruption::RemoveMember(peer) => blockers.extend(removal_rules::member(cluster, peer)),
    }
    if blockers.is_empty()
        && let Some(worker) = disruption
            .begins(cluster)
            .filter(|it| !it.is_control_plane())
    {
        let order = matches!(disruption, Disruption::Update(_))
            .then(|| worker_rules::earlier_groups(cluster, worker));
        blockers.extend(
            order
                .flatten()
                .or_else(|| worker_rules::elsewhere(cluster, worker)),
        );
    }
    // Neither a drain nor a health check works without writes.
    if blockers.is_empty() && disruption.begins(cluster).is_some() {
        blockers.extend(
            input
                .etcd
                .and_then(Membership::refusal)
                .map(Blocker::EtcdMemberUnhealthy),
        );
    }
    if blockers.is_empty() {
        blockers.extend(
            disruption
                .removed_apis(cluster)
                .or_else(|| disruption.unlock(cluster))
                .or_else(|| disruption.workloads(cluster)),
        );
    }
    // These come last, so that the backup and the results of the gates are recent, and no Job runs in vain.
    if blockers.is_empty() {
        blockers.extend(
            disruption
                .window(cluster)
                .or_else(|| disruption.backup(cluster)),
        );
    }
    if blockers.is_empty() && disruption.is_gated(cluster) {
        blockers = gates::before(input);
    }
    match blockers.is_empty() {
        true => Ok(Permit(input.now + Permit::LIFETIME)),
        false => Err(blockers),
    }
}
