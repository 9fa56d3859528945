//! Derives the facts about a machine, and the repair rules that apply to it, from the evidence.

use nico_distribution::{ApiServer, LocalEtcd, Service};

use crate::plan::known::etcd::Membership;
use crate::plan::known::evidence::Evidence;
use crate::plan::known::readiness::{ConfigurationState, MachineState, NodeState};
use crate::role::Role;

use super::Truth::{No, Unknown, Yes};
use super::{Facts, Repair, Truth};

impl Facts {
    /// Derives the facts from the observations of a machine, its host and the etcd cluster.
    pub(in crate::plan) fn of(
        machine: &MachineState,
        host: &Evidence,
        etcd: Option<&Membership>,
    ) -> Self {
        let is_listed = etcd.is_some_and(|it| it.peer_of(&machine.machine).is_some());
        let (serves, repair) = serves(machine, host);
        let mut facts = Self {
            serves,
            is_member: match etcd {
                Some(_) if is_listed => Yes,
                Some(etcd) if etcd.is_reliable() => No,
                Some(_) | None if machine.role == Role::Worker => No,
                Some(_) | None => Unknown,
            },
            has_data: match host.etcd {
                _ if host.is_foreign && !is_listed && !machine.is_registered() => No,
                LocalEtcd::Running(_) | LocalEtcd::Down(_) => Yes,
                LocalEtcd::NoData => No,
                LocalEtcd::Unknown if host.is_reinstalled() => No,
                LocalEtcd::Unknown => Unknown,
            },
            ..Self::default()
        };
        let is_unqueried =
            facts.has_data == Unknown && !host.is_unreachable() && !host.may_be_reinstalled();
        let runs_etcd = facts.has_data == Yes
            && (host.etcd_listens || matches!(host.etcd, LocalEtcd::Running(_)));
        let was_down_and_fails = repair == Some(Repair::LastSeenDown) && host.has_failing_api();
        facts.set(Repair::NodeOnly, is_unqueried);
        facts.set(Repair::EtcdRuns, runs_etcd);
        facts.set(Repair::Reinstalled, host.is_reinstalled());
        facts.set(
            Repair::ApiServerWorks,
            serves != Yes && host.api_server == ApiServer::Ready,
        );
        facts.set(Repair::FailedControlPlane, was_down_and_fails);
        if let Some(rule) = repair {
            facts.set(rule, true);
        }
        facts.has_joined = has_joined(machine, host, facts);
        let is_new = facts.has_joined != Yes || machine.awaits_join();
        let waits = is_new && (machine.is_on_hold || !machine.is_registered());
        facts.set(
            Repair::WaitsToJoin,
            waits && facts.is_member != Yes && facts.needs_repair(),
        );
        facts
    }
}

fn serves(machine: &MachineState, host: &Evidence) -> (Truth, Option<Repair>) {
    let (api_fails, is_nodeless) = (host.has_failing_api(), machine.host.is_nodeless);
    let fails = host.control_plane().has_failed();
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
            } else if machine.is_fresh && !fails && !host.is_reinstalled() {
                return (Yes, None);
            } else {
                None
            }
        }
        NodeState::Unknown { .. } if has_no_record && !api_fails => None,
        NodeState::NotReady(_) if is_nodeless && host.is_unreachable() => Some(Repair::NoAnswer),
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

fn has_joined(machine: &MachineState, host: &Evidence, facts: Facts) -> Truth {
    use ConfigurationState::{Absent, Applied, Behind, New, Removing, Staged, Staging};
    let is_orphan = host.is_orphan;
    let exists = machine.node != NodeState::NotQueried;
    let was_updated = machine.record.previous.is_some();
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
            let is_emptied = host.is_reinstalled() || host.is_installer;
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
