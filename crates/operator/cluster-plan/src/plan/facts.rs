//! The facts about a machine on which the rules of a rollout rest.
//!
//! Each fact is derived here and nowhere else. Evidence that is missing, stale or contradictory gives
//! [`Truth::Unknown`], which blocks a disruption unless a [`Repair`] rule applies.

use nico_distribution::{ApiServer, LocalEtcd, Service};

use crate::role::Role;

use super::etcd::Membership;
use super::evidence::Evidence;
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
    /// Whether the machine serves the cluster: its Node is Ready now, its control plane does not fail, and it has
    /// passed the health check of its last change.
    pub(crate) serves: Truth,
    /// Whether the host's own API server is ready. Unlike `serves`, this can be known during an outage.
    pub(crate) serves_api: Truth,
    /// Whether the rest of the host's control plane works: the controller manager, the scheduler, and the
    /// ability to hold the virtual IP.
    pub(crate) runs_components: Truth,
    /// Whether etcd lists a voter or a learner for the machine.
    pub(crate) is_member: Truth,
    /// Whether etcd runs on the host, with or without a quorum.
    pub(crate) runs_etcd: Truth,
    /// Whether the host has etcd data that may be this cluster's.
    pub(crate) has_data: Truth,
    /// Whether the host has been reinstalled since its Node registered.
    pub(crate) is_reinstalled: Truth,
    /// Whether the machine has ever been part of the cluster.
    pub(crate) has_joined: Truth,
    /// Whether the host responds to an inspection. If it does not, its other facts may change unnoticed.
    pub(crate) responds: Truth,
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
    /// The Node appears Ready, but a part of the host's control plane keeps failing.
    FailedControlPlane,
    /// The Node appears Ready, but has not passed the health check of its last change.
    UnverifiedChange,
}

impl Facts {
    /// Derives the facts from the observations of a machine, its host and the etcd cluster.
    pub(super) fn of(machine: &MachineState, host: &Evidence, etcd: Option<&Membership>) -> Self {
        let is_listed = etcd.is_some_and(|it| it.peer_of(&machine.machine).is_some());
        let (has_data, runs_etcd) = match host.etcd {
            _ if host.is_foreign && !is_listed && !machine.is_registered() => (No, No),
            LocalEtcd::Running(_) => (Yes, Yes),
            LocalEtcd::Down(_) => (Yes, No),
            LocalEtcd::NoData => (No, No),
            LocalEtcd::Unknown => (Unknown, Unknown),
        };
        let mut facts = Self {
            has_data,
            runs_etcd,
            is_reinstalled: match (host.has_new_machine_id, host.has_lost_data) {
                (true, Some(true)) => Yes,
                (true, None) => Unknown,
                (true, Some(false)) | (false, _) => No,
            },
            serves_api: match host.api_server {
                ApiServer::Ready => Yes,
                ApiServer::NotReady(_) => No,
                ApiServer::Unknown => Unknown,
            },
            runs_components: match (&host.api_server, &host.component_problem) {
                (ApiServer::Ready, None) => Yes,
                (ApiServer::Ready, Some(_)) => No,
                (ApiServer::NotReady(_) | ApiServer::Unknown, _) => Unknown,
            },
            responds: match host.inspection {
                Some(Ok(())) => Yes,
                Some(Err(_)) => No,
                None => Unknown,
            },
            is_member: match etcd {
                Some(_) if is_listed => Yes,
                Some(etcd) if etcd.is_reliable() => No,
                Some(_) | None if machine.role == Role::Worker => No,
                Some(_) | None => Unknown,
            },
            ..Self::default()
        };
        (facts.serves, facts.repair) = serves(machine, host, facts);
        facts.has_joined = has_joined(machine, host, facts);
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
                | Repair::FailedControlPlane
                | Repair::UnverifiedChange,
            ) => true,
            Some(Repair::NeverReached) | None => self.serves == No,
        }
    }

    /// Whether the host has the data of an etcd member that does not run.
    pub(crate) fn has_stopped_etcd(self) -> bool {
        (self.has_data, self.runs_etcd) == (Yes, No)
    }

    /// Whether the host may run an etcd member that neither the member list nor its inspection shows.
    pub(crate) fn may_hide_member(self) -> bool {
        (self.is_member, self.has_data) == (Unknown, Unknown) && self.responds != Unknown
    }

    /// Whether an update could bring back an etcd member on this host.
    pub(crate) fn may_restore_member(self) -> bool {
        self.has_data != No && self.responds != No
    }

    /// Whether the machine is down altogether, so that it runs no Pods that a drain or a removal must consider.
    pub(crate) fn is_down(self) -> bool {
        match self.repair {
            Some(Repair::LastSeenDown | Repair::NoAnswer) => true,
            Some(Repair::NeverReached | Repair::FailedControlPlane | Repair::UnverifiedChange)
            | None => self.serves == No,
        }
    }
}

fn serves(machine: &MachineState, host: &Evidence, facts: Facts) -> (Truth, Option<Repair>) {
    let (api_fails, is_nodeless) = (facts.serves_api == No, machine.host.is_nodeless);
    let fails = api_fails || facts.runs_components == No;
    let is_changing = machine.awaits_health_check();
    let is_settled_worker = machine.role == Role::Worker && !is_changing;
    let has_no_record = machine.configuration == ConfigurationState::Absent;
    // One slow response must not make a working node count as down.
    let may_recover = host.has_just_failed && machine.is_registered();
    let repair = match machine.node {
        NodeState::NotQueried
            if machine.runs_configuration() && machine.is_verified() && !api_fails =>
        {
            Some(Repair::NeverReached)
        }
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
            if fails && (is_changing || !may_recover) {
                Some(Repair::FailedControlPlane)
            } else if is_changing {
                Some(Repair::UnverifiedChange)
            } else if machine.is_fresh && !fails && facts.is_reinstalled != Yes {
                return (Yes, None);
            } else {
                None
            }
        }
        NodeState::Unknown { .. } if has_no_record && !api_fails => None,
        NodeState::NotReady(_) if is_nodeless && facts.responds == No => Some(Repair::NoAnswer),
        NodeState::NotReady(_)
            if is_nodeless && may_recover && !is_changing && !machine.join.is_needed =>
        {
            None
        }
        NodeState::NotReady(_) | NodeState::Missing(_) if machine.is_fresh => return (No, None),
        NodeState::NotReady(_)
            if machine.role == Role::Worker && host.service == Service::Stopped =>
        {
            return (No, None);
        }
        NodeState::NotReady(_) | NodeState::Missing(_) | NodeState::Unknown { .. } => {
            // The outage may be a partition between the operator and the endpoint.
            let has_recovered = match machine.role {
                Role::ControlPlane => facts.serves_api == Yes,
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

fn has_joined(machine: &MachineState, host: &Evidence, facts: Facts) -> Truth {
    use ConfigurationState::{Absent, Applied, Behind, New, Removing, Staged, Staging};
    let is_orphan = host.is_orphan;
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
            let may_vote = machine.role == Role::ControlPlane || facts.is_member == Yes;
            match (exists && may_vote && is_in_etcd, machine.is_on_hold) {
                (true, _) => Yes,
                (false, true) => No,
                (false, false) => Unknown,
            }
        }
        Absent if host.has_applied_commit => Yes,
        // The record is lost or has never existed, so only the workload cluster can tell.
        Absent | New(_) => {
            let is_emptied = facts.is_reinstalled == Yes || host.is_installer;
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
