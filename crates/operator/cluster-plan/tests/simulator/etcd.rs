//! The etcd cluster of a workload cluster. Its members exist independently of Nodes and hosts.

use std::collections::{BTreeMap, BTreeSet};

use nico_api::MachineOperation;
use nico_api::names::MachineName;
use nico_etcd::MemberId;

/// The member list, the leader and the alarms.
#[derive(Clone, Debug, Default)]
pub(crate) struct Etcd {
    /// The members by machine: etcd refuses a second member with the same peer address.
    pub(crate) members: BTreeMap<MachineName, Member>,
    pub(crate) leader: Option<MachineName>,
    /// The members that have had a quorum since their start. The others serve no client yet.
    pub(crate) responding: BTreeSet<MachineName>,
    /// The ID of the member that has raised an alarm.
    pub(crate) alarm: Option<u64>,
    /// The time of the last promotion.
    pub(crate) promoted_at: Option<i64>,
    last_id: u64,
}

/// An entry of the member list.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Member {
    /// The member's ID. A host that loses its data cannot rejoin with the same ID.
    pub(crate) id: u64,
    pub(crate) is_learner: bool,
    /// Whether a user has deleted the member's Machine, or a restore has lost the record of that Machine.
    pub(crate) lost_its_machine: bool,
}

impl Etcd {
    /// Real member IDs are hashes, so no two clusters share one.
    pub(crate) fn of_cluster(number: usize) -> Self {
        Self {
            last_id: u64::try_from(number).unwrap() << 16,
            ..Self::default()
        }
    }

    /// Starts a new etcd cluster with one voter, and returns the ID of that member.
    pub(crate) fn initialize(&mut self, machine: &MachineName, now: i64) -> u64 {
        self.members.clear();
        let id = self.add_learner(machine);
        self.promote(machine, now);
        id
    }

    /// Returns the ID of the new member.
    pub(crate) fn add_learner(&mut self, machine: &MachineName) -> u64 {
        self.last_id += 1;
        let id = self.last_id;
        let member = Member {
            id,
            is_learner: true,
            lost_its_machine: false,
        };
        self.members.insert(machine.clone(), member);
        id
    }

    pub(crate) fn promote(&mut self, machine: &MachineName, now: i64) {
        self.members.get_mut(machine).unwrap().is_learner = false;
        self.promoted_at = Some(now);
    }

    pub(crate) fn voters(&self) -> impl Iterator<Item = &MachineName> {
        let voters = self.members.iter().filter(|(_, it)| !it.is_learner);
        voters.map(|(machine, _)| machine)
    }

    pub(crate) fn learner(&self) -> Option<&MachineName> {
        let learner = self.members.iter().find(|(_, it)| it.is_learner);
        learner.map(|(machine, _)| machine)
    }

    /// The machine whose member has an alarm.
    pub(crate) fn alarmed(&self) -> Option<&MachineName> {
        let alarmed = self
            .members
            .iter()
            .find(|(_, it)| Some(it.id) == self.alarm);
        alarmed.map(|(machine, _)| machine)
    }

    /// The machine whose etcd member `operation` removes; `None` once that member is gone.
    pub(crate) fn removed_by(&self, operation: &MachineOperation) -> Option<&MachineName> {
        let MemberId(id) = operation.spec.etcd_member.as_ref()?.parse().unwrap();
        let member = self.members.iter().find(|(_, it)| it.id == id);
        member.map(|(machine, _)| machine)
    }

    pub(crate) fn is_voter(&self, machine: &MachineName) -> bool {
        self.members.get(machine).is_some_and(|it| !it.is_learner)
    }

    /// Whether the voters for which `counts` is true are a majority.
    pub(crate) fn is_majority(&self, counts: impl Fn(&MachineName) -> bool) -> bool {
        self.voters().filter(|voter| counts(voter)).count() > self.voters().count() / 2
    }
}
