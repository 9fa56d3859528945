//! The four facts about a machine on which the rules of a rollout rest.
//!
//! Each fact is derived here and nowhere else. Evidence that is missing, stale or contradictory gives
//! [`Truth::Unknown`], which blocks a disruption unless a [`Repair`] rule applies.

use nico_distribution::{ApiServer, LocalEtcd, Service};

use crate::role::Role;

use super::etcd::Membership;
use super::readiness::{ConfigurationState, MachineState, NodeState};

use Truth::{No, Unknown, Yes};

/// The value of a fact.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Truth {
    Yes,
    No,
    #[default]
    Unknown,
}

/// The conclusions about one machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Facts {
    /// Whether the machine serves the cluster: its Node is Ready now, its API server does not fail, and it has
    /// passed the health check of its last change.
    pub(crate) serves: Truth,
    /// Whether etcd lists a voter or a learner for the machine.
    pub(crate) is_member: Truth,
    /// Whether the host has etcd data.
    pub(crate) has_data: Truth,
    /// Whether the machine has ever been part of the cluster.
    pub(crate) has_joined: Truth,
    /// The rule under which the machine may be changed although `serves` is unknown.
    pub(crate) repair: Option<Repair>,
}

/// The cases in which waiting for certainty would keep a fix from the machine that needs it. The quorum of etcd
/// is checked in all of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Repair {
    /// The cluster's API has never responded. A machine that runs its configuration counts as serving.
    NeverReached,
    /// The machine was down before the API became unreachable, and its host does not report otherwise.
    LastSeenDown,
    /// A control plane without a Node cannot be inspected, and nothing else could show that it is down.
    NoAnswer,
    /// The Node appears Ready, but the host's API server keeps failing.
    FailedApiServer,
    /// The Node appears Ready, but has not passed the health check of its last change.
    UnverifiedChange,
}

impl Facts {
    /// Derives the facts from the observations in `machine`. `is_orphan` says that its configuration was restored
    /// from a backup, and so is no record of what the machine has run.
    pub(super) fn of(machine: &MachineState, etcd: Option<&Membership>, is_orphan: bool) -> Self {
        let mut facts = Self {
            has_data: match machine.host.etcd {
                LocalEtcd::Down(_) | LocalEtcd::Running(_) => Yes,
                LocalEtcd::NoData => No,
                LocalEtcd::Unknown => Unknown,
            },
            is_member: match etcd {
                Some(etcd) if etcd.peer_of(&machine.machine).is_some() => Yes,
                Some(etcd) if etcd.is_reliable() => No,
                Some(_) | None if machine.role == Role::Worker => No,
                Some(_) | None => Unknown,
            },
            ..Self::default()
        };
        (facts.serves, facts.repair) = serves(machine);
        facts.has_joined = has_joined(machine, facts, is_orphan);
        facts
    }

    /// The facts for a change that has not reached the host yet. That it is unverified is then no excuse.
    pub(crate) fn before_change(self) -> Self {
        match self.repair == Some(Repair::UnverifiedChange) {
            true => Self {
                serves: Yes,
                repair: None,
                ..self
            },
            false => self,
        }
    }

    /// Whether the cluster can rely on the machine while another one goes down.
    pub(crate) fn is_serving(self) -> bool {
        self.serves == Yes || self.repair == Some(Repair::NeverReached)
    }

    /// Whether a restart of the machine is a repair, which has to meet fewer conditions.
    pub(crate) fn needs_repair(self) -> bool {
        match self.repair {
            Some(
                Repair::LastSeenDown
                | Repair::NoAnswer
                | Repair::FailedApiServer
                | Repair::UnverifiedChange,
            ) => true,
            Some(Repair::NeverReached) | None => self.serves == No,
        }
    }

    /// Whether the machine is down altogether, so that it runs no Pods that a drain or a removal must consider.
    pub(crate) fn is_down(self) -> bool {
        match self.repair {
            Some(Repair::LastSeenDown | Repair::NoAnswer) => true,
            Some(Repair::NeverReached | Repair::FailedApiServer | Repair::UnverifiedChange)
            | None => self.serves == No,
        }
    }
}

fn serves(machine: &MachineState) -> (Truth, Option<Repair>) {
    let host = &machine.host;
    let is_changing = machine.awaits_health_check();
    let is_settled_worker = machine.role == Role::Worker && !is_changing;
    let has_no_record = machine.configuration == ConfigurationState::Absent;
    // One slow response must not make a working node count as down.
    let may_recover = host.has_just_failed && machine.is_registered();
    let repair = match machine.node {
        NodeState::NotQueried if machine.is_ready() => Some(Repair::NeverReached),
        NodeState::NotQueried
            if has_no_record || matches!(machine.configuration, ConfigurationState::New(_)) =>
        {
            return (No, None);
        }
        NodeState::NotQueried => Some(Repair::UnverifiedChange),
        // The last status may be old, and only the repair of a worker that has just changed could end the outage.
        NodeState::Ready | NodeState::Unknown { .. } if is_settled_worker && !machine.is_fresh => {
            None
        }
        NodeState::Ready | NodeState::Unknown { was_ready: true } => {
            if host.api_problem().is_some() && (is_changing || !may_recover) {
                Some(Repair::FailedApiServer)
            } else if is_changing {
                Some(Repair::UnverifiedChange)
            } else if machine.is_fresh && host.api_problem().is_none() && !machine.disk.is_new {
                return (Yes, None);
            } else {
                None
            }
        }
        NodeState::Unknown { .. } if has_no_record && host.api_problem().is_none() => None,
        NodeState::NotReady(_) if host.is_nodeless && host.error.is_some() => {
            Some(Repair::NoAnswer)
        }
        NodeState::NotReady(_)
            if host.is_nodeless && may_recover && !is_changing && !machine.join.is_needed =>
        {
            None
        }
        NodeState::NotReady(_) | NodeState::Missing(_) if machine.is_fresh => return (No, None),
        NodeState::NotReady(_) | NodeState::Missing(_) | NodeState::Unknown { .. } => {
            // The outage may be a partition between the operator and the endpoint.
            let has_recovered = match machine.role {
                Role::ControlPlane => host.api_server == ApiServer::Ready,
                Role::Worker => host.service == Service::Running,
            };
            match (has_recovered, is_changing) {
                (false, _) => Some(Repair::LastSeenDown),
                (true, true) => Some(Repair::UnverifiedChange),
                (true, false) => None,
            }
        }
    };
    (Unknown, repair)
}

fn has_joined(machine: &MachineState, facts: Facts, is_orphan: bool) -> Truth {
    use ConfigurationState::{Absent, Applied, Behind, New, Removing, Staged, Staging};
    let exists = machine.node != NodeState::NotQueried;
    let was_updated = machine.annotations.previous.is_some();
    match &machine.configuration {
        Applied | Behind(_) | Staged(_) | Staging(_) => Yes,
        Removing => No,
        New(progress) if !is_orphan || !exists => {
            // A host whose first activation fails after it has joined etcd keeps running, and counts toward the quorum.
            let is_in_etcd = match facts.has_data {
                Yes => was_updated || facts.is_member == Yes || progress.error.is_failure(),
                Unknown => was_updated,
                No => false,
            };
            match (
                exists && machine.role == Role::ControlPlane && is_in_etcd,
                machine.is_on_hold,
            ) {
                (true, _) => Yes,
                (false, true) => No,
                (false, false) => Unknown,
            }
        }
        Absent if machine.host.has_applied_commit => Yes,
        // The record is lost or has never existed, so only the workload cluster can tell.
        Absent | New(_) => {
            let is_emptied = machine.disk.is_new || machine.host.is_installer;
            let was_released = is_orphan && (was_updated || !machine.is_on_hold);
            let has_lost_member = facts.is_member == Yes
                && facts.has_data == No
                && machine.role == Role::ControlPlane;
            if !exists || is_emptied && facts.is_down() || has_lost_member {
                No
            } else if machine.observed_node.is_some()
                || machine.node == NodeState::Ready
                || facts.is_member == Yes && facts.has_data != No
            {
                Yes
            } else if !machine.is_fresh && (was_released || !is_orphan)
                || was_released && machine.role == Role::ControlPlane
            {
                Unknown
            } else {
                No
            }
        }
    }
}

#[cfg(test)]
mod tests;
