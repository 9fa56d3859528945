//! The cluster as the disruption check sees it.

use nico_api::kubernetes_cluster::Change;
use nico_api::names::MachineName;
use nico_distribution::Distribution;

use crate::plan::known::disruptive_operation::Operation;
use crate::plan::known::etcd::Peer;
use crate::plan::known::power::Maintenance;
use crate::plan::known::readiness::{ApplyError, MachineState};
use crate::role::Role;

use super::blocker::{Blocker, after};
use super::input::RolloutInput;
use super::stage::Stage;
use super::{gates, join_rules, stage};

/// A machine that stays in the cluster, with its stage in the rollout.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RolloutNode<'a> {
    pub(crate) machine: &'a MachineState,
    pub(crate) stage: Stage,
    /// The disruption that is in progress on the node, or that this plan starts.
    pub(crate) active: Option<Change>,
    /// Whether an activation is running or permitted, so that the node may go down at any moment.
    pub(crate) is_activating: bool,
    /// Whether the node is being drained, restarted or checked for a restart of the cluster.
    pub(crate) is_restarting: bool,
}

impl RolloutNode<'_> {
    pub(crate) fn is(&self, machine: &MachineState) -> bool {
        self.machine.machine == machine.machine
    }

    /// Whether this is another node with the role of `machine`.
    pub(crate) fn is_beside(&self, machine: &MachineState) -> bool {
        self.machine.role == machine.role && !self.is(machine)
    }

    /// Whether the node is being drained for its update, and still runs its previous revision.
    pub(crate) fn is_draining(&self) -> bool {
        self.stage == Stage::Draining && self.active == Some(Change::Update)
    }

    /// Whether the node is activating the desired revision, or is in the health check after that.
    pub(crate) fn is_changing(&self) -> bool {
        matches!(self.stage, Stage::Changing { .. })
    }

    /// Whether the node has passed the health check of its update, but not the gates after that.
    pub(crate) fn awaits_gates(&self) -> bool {
        (self.is_changing() || self.stage == Stage::Verified)
            && self.machine.is_up_to_date()
            && gates::running(&self.machine.record.health_check).is_some()
    }

    /// Whether a healthy node is applying a spec that was written outside a rollout, such as a new join target.
    pub(crate) fn is_being_reconfigured(&self) -> bool {
        let machine = self.machine;
        self.stage == Stage::Current
            && machine.is_applying()
            && machine.host.is_available
            && !machine.facts.needs_repair()
    }

    /// Whether all updates have to wait until the revision is staged on this machine. Updates do not wait
    /// for a machine that is down and is also unreachable or in maintenance.
    pub(crate) fn blocks_staging(&self) -> bool {
        let error = self.machine.progress().map(|progress| progress.error);
        let can_be_staged =
            self.machine.host.is_available && error != Some(ApplyError::Unreachable);
        match self.stage {
            Stage::Outdated => true,
            Stage::Staging => self.machine.facts.is_serving() || can_be_staged,
            Stage::Joining
            | Stage::Leaving
            | Stage::Staged
            | Stage::Draining
            | Stage::Changing { .. }
            | Stage::Verified
            | Stage::Current
            | Stage::Failed
            | Stage::Recovered => false,
        }
    }

    /// Whether the machine has joined, or has lost the configuration that would tell.
    pub(crate) fn may_have_joined(&self) -> bool {
        self.stage != Stage::Joining || self.machine.may_have_lost_configuration()
    }

    /// Whether the machine is still waiting for permission to activate its first configuration, or for
    /// the credentials to join.
    pub(crate) fn has_yet_to_join(&self) -> bool {
        let machine = self.machine;
        let is_outside = machine.awaits_join() && machine.facts.needs_repair();
        self.stage == Stage::Joining
            && (!machine.is_released() || is_outside && self.active.is_none())
    }
}

/// Whether a user may take a serving machine down at any moment. A request to switch it off takes over from there.
fn is_set_aside(machine: &MachineState) -> bool {
    machine.host.power.maintenance == Some(Maintenance::Drained)
        && !machine.facts.is_down()
        && machine
            .operations
            .iter()
            .all(|it| it.finished_at.is_some() || !it.type_.is_power())
}

/// The cluster, including the disruptions that the current plan has started so far.
#[derive(Debug)]
pub(crate) struct ClusterState<'a> {
    pub(crate) input: &'a RolloutInput<'a>,
    pub(crate) nodes: Vec<RolloutNode<'a>>,
    /// The machines whose removal this plan advances.
    pub(crate) removals: Vec<MachineName>,
    /// The machines whose first activation this plan starts.
    pub(crate) admitted: Vec<MachineName>,
}

impl<'a> ClusterState<'a> {
    pub(crate) fn new(input: &'a RolloutInput<'a>) -> Self {
        let node = |machine: &'a MachineState| {
            let stage = stage::of(machine, input.attempt);
            // A node that stays down after its reboot no longer counts as rebooting, so it can be repaired.
            // Nor does one whose gates cannot be checked, because they never time out during an outage.
            let operation = machine.operations.iter().find(|operation| {
                input.is_unfinished(operation)
                    && (input.is_reachable() || !operation.awaits_gates())
                    && (operation.finished_at.is_none() || !machine.facts.needs_repair())
            });
            let is_falling_back =
                machine.host.is_available && matches!(machine.host.trial, Some((_, Some(false))));
            let update = (stage.is_in_progress() || is_falling_back).then_some(Change::Update);
            let join = machine.join.is_running.then_some(Change::Join);
            RolloutNode {
                machine,
                stage,
                is_activating: machine.is_applying() || is_falling_back,
                is_restarting: false,
                active: join
                    .or(operation.map(Operation::change))
                    .or(update)
                    .or(is_set_aside(machine).then_some(Change::Reboot)),
            }
        };
        Self {
            input,
            nodes: input.machines.iter().map(node).collect(),
            removals: vec![],
            admitted: vec![],
        }
    }

    /// Records a disruption, so that later checks of the same plan count it.
    pub(crate) fn start(&mut self, machine: &MachineState, change: Change) {
        match self.nodes.iter_mut().find(|node| node.is(machine)) {
            Some(node) => node.active = Some(change),
            None => self.removals.push(machine.machine.clone()),
        }
    }

    pub(crate) fn set_restarting(&mut self, machine: &MachineState) {
        let nodes = self.nodes.iter_mut();
        nodes
            .filter(|it| it.is(machine))
            .for_each(|it| it.is_restarting = true);
    }

    /// The machines that stay and meet a condition.
    pub(crate) fn that(&self, holds: impl Fn(&RolloutNode<'a>) -> bool) -> Vec<&'a MachineState> {
        let nodes = self.nodes.iter().filter(|it| holds(it));
        nodes.map(|it| it.machine).collect()
    }

    /// The machines of a role that stay.
    pub(crate) fn of_role(&self, role: Role) -> impl Iterator<Item = &RolloutNode<'a>> {
        self.nodes.iter().filter(move |it| it.machine.role == role)
    }

    /// Blocks while a disruption is in progress on a node that meets a condition.
    pub(crate) fn busy(&self, holds: impl Fn(&RolloutNode<'a>) -> bool) -> Option<Blocker> {
        let mut nodes = self.nodes.iter().filter(|it| holds(it));
        nodes.find_map(|node| match node.active? {
            Change::Remove => Some(Blocker::MemberRemovalFirst),
            _ if is_set_aside(node.machine) => {
                Some(Blocker::InMaintenance(node.machine.machine.clone()))
            }
            change => after(change, [node.machine]),
        })
    }

    /// The node of a machine that stays.
    pub(crate) fn node(&self, machine: &MachineState) -> Option<&RolloutNode<'a>> {
        self.nodes.iter().find(|it| it.is(machine))
    }

    /// The machines of a role that may be down and only appear to be new: they have a Node, but their
    /// configuration was lost, for example in a restore of the management cluster. A machine that waits
    /// for credentials counts too, because it may have served before it lost its disk.
    pub(crate) fn down_and_unconfigured(
        &self,
        role: Role,
        change: Change,
    ) -> impl Iterator<Item = &MachineState> {
        let joining = self.nodes.iter().filter(|it| it.stage == Stage::Joining);
        let counts_all = self.waits_for_joins(change);
        let counted = joining
            .filter(move |it| counts_all || !it.machine.host.is_available || !it.has_yet_to_join());
        (counted.map(|it| it.machine).chain(self.input.excluded))
            .filter(move |it| it.role == role)
            .filter(|it| it.is_registered() && it.facts.may_be_down() || it.awaits_join())
    }

    /// Whether machines that have yet to join can block `change`. A join that is blocked by version skew
    /// waits for the updates of the other nodes, so blocking those updates would cause a deadlock.
    pub(crate) fn waits_for_joins(&self, change: Change) -> bool {
        change == Change::Reboot || join_rules::version_skew(self).is_none()
    }

    /// Whether a k0s controller has completed the update that ended its kubelet, and still has its Node.
    pub(crate) fn has_unused_node(&self, machine: &MachineState) -> bool {
        self.input.distribution == Some(Distribution::K0s)
            && machine.host.is_nodeless
            && machine.observed_node.is_some()
            && machine.is_settled()
            && self
                .node(machine)
                .is_some_and(|it| it.stage == Stage::Current)
    }

    /// Whether the etcd member of a leaving machine is being removed.
    pub(crate) fn is_leaving_etcd(&self, leaving: &MachineState) -> bool {
        let peer = self.input.peer_of(leaving);
        peer.is_some_and(|peer| leaving.is_being_removed() || self.input.removal_of(peer).is_some())
    }

    /// Whether the removal of `leaving` is in progress, and so blocks `waiter`. A drain alone does not block a
    /// machine that is down, whose repair the removal may be waiting for. Nor does it block another drained
    /// machine, or both would wait forever.
    pub(crate) fn is_departing(&self, leaving: &MachineState, waiter: &MachineState) -> bool {
        let is_drained =
            leaving.drain().is_some() && !waiter.facts.is_down() && waiter.drain().is_none();
        (leaving.is_being_removed() || is_drained) && !leaving.facts.is_down()
            || self.is_leaving_etcd(leaving)
            || self.removals.contains(&leaving.machine)
    }

    /// Blocks while a machine other than `machine` is departing.
    pub(crate) fn other_departures(&self, machine: &MachineState) -> Option<Blocker> {
        let others = (self.input.leaving.iter()).filter(|it| it.machine != machine.machine);
        let departing = others.filter(|it| self.is_departing(it, machine));
        after(Change::Remove, departing)
    }

    /// The other leaving control plane nodes that may be down and still have a Node.
    pub(crate) fn lost_control_planes(&self, machine: &MachineState) -> Vec<&'a MachineState> {
        (self.input.leaving.iter())
            .filter(|it| !(it.host.is_nodeless && it.is_being_removed()))
            .filter(|it| it.is_control_plane() && it.is_registered())
            .filter(|it| it.facts.may_be_down() && it.machine != machine.machine)
            .collect()
    }

    /// The etcd members that are unhealthy or do not vote, except those of `ignored`.
    pub(crate) fn unhealthy_peers(&self, ignored: &[&MachineState]) -> Vec<Blocker> {
        (self.input.peers().iter())
            .filter(|peer| !ignored.iter().any(|it| peer.is_of(&it.machine)))
            .filter_map(Peer::describe_problem)
            .map(Blocker::EtcdMemberUnhealthy)
            .collect()
    }
}
