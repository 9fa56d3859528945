//! The part of the status about the distribution, the API servers and etcd.

use nico_api::condition::ConditionStatus;
use nico_api::kubernetes_cluster::{ApiServerStatus, EtcdClusterStatus};
use nico_api::reason::ClusterReason as Reason;

use super::{ConditionState, Report};
use crate::observed::Workload;
use crate::plan::etcd::{Membership, Peer};
use crate::plan::facts::Truth;
use crate::plan::history::last_status;
use crate::plan::host::ControlPlane;
use crate::plan::inventory::UNKNOWN_DISTRIBUTION;
use crate::role::Role;

impl Report<'_> {
    pub(super) fn distribution(&self) -> Option<String> {
        if let Some(distribution) = self.inventory.distribution {
            return Some(distribution.to_string());
        }
        let is_inspected = self.observed.inspections.values().any(Result::is_ok);
        match is_inspected && matches!(self.observed.workload, Workload::Reachable(_)) {
            true => Some(UNKNOWN_DISTRIBUTION.to_owned()),
            false => last_status(self.observed).distribution,
        }
    }

    pub(super) fn api_servers(&self) -> Vec<ApiServerStatus> {
        let control_planes = self.members(Role::ControlPlane);
        control_planes
            .filter(|machine| machine.host.control_plane != ControlPlane::Unchecked)
            .map(|machine| ApiServerStatus {
                machine: machine.machine.to_string(),
                ready: machine.host.control_plane.serves_api(),
                version: machine.host.version.clone(),
                message: machine.api_problem().map(str::to_owned),
                component_problem: machine.component_problem().map(str::to_owned),
            })
            .collect()
    }

    pub(super) fn etcd(&self) -> Option<EtcdClusterStatus> {
        self.inventory.etcd.as_ref()?.status()
    }

    fn observed_etcd(&self) -> Option<&Membership> {
        self.inventory.etcd.as_ref().filter(|it| it.is_observed())
    }

    /// The condition for a cluster whose etcd has no leader. Restarting one of two control plane nodes
    /// looks the same, so this is reported only once the cluster has been unreachable for a minute.
    pub(super) fn quorum_lost(&self) -> Option<ConditionState> {
        let etcd = self.observed_etcd()?;
        if !etcd.is_leaderless
            || self.observed.restore.is_some()
            || !self.observed.workload.is_long_unreachable(self.now)
        {
            return None;
        }
        let has_data = |peer: &Peer| {
            let facts = peer.machine.as_ref().map(|name| self.inventory.facts(name));
            facts.is_some_and(|it| it.has_data == Truth::Yes)
        };
        let voters = || etcd.peers.iter().filter(|peer| !peer.is_learner);
        let name = |peer: &Peer| {
            let machine = peer.machine.as_ref();
            machine.map_or_else(|| peer.name.clone(), ToString::to_string)
        };
        // Lost members are identified by their data, not by whether they respond: without a quorum k3s exits
        // and restarts, so surviving members respond only intermittently.
        let lost: Vec<String> = voters().filter(|it| !has_data(it)).map(name).collect();
        let all = etcd.quorum().voters;
        let cause = match lost.len() {
            0 => format!("none of its {all} members has a leader"),
            count => format!(
                "{count} of {all} members are unreachable or have no data ({})",
                lost.join(", ")
            ),
        };
        let name = self.observed.name();
        let advice = match lost.len() {
            0 => String::new(),
            count if count < all => {
                format!("; if they are lost for good, run `nico etcd recover {name}`")
            }
            _ => format!("; if they are lost for good, run `nico etcd restore {name}`"),
        };
        let message = format!("etcd has lost its quorum: {cause}{advice}");
        Some(ConditionState::new(false, Reason::EtcdQuorumLost, message))
    }

    pub(super) fn etcd_healthy(&self) -> ConditionState {
        if let Some(lost) = self.quorum_lost() {
            return lost;
        }
        let unobserved =
            |cause| ConditionState::new(ConditionStatus::Unknown, Reason::EtcdNotObserved, cause);
        let Some(etcd) = self.observed_etcd() else {
            return unobserved("no control plane node has reported an etcd member list");
        };
        let reachable = matches!(self.observed.workload, Workload::Reachable(_));
        if etcd.peers.iter().all(|peer| !peer.is_up) && !reachable {
            return unobserved("no etcd member reports a leader");
        }
        let problems: Vec<String> = etcd
            .peers
            .iter()
            .filter_map(Peer::describe_problem)
            .collect();
        if problems.is_empty() {
            let message = format!("{0} of {0} members are healthy", etcd.peers.len());
            ConditionState::new(true, Reason::EtcdMembersHealthy, message)
        } else {
            ConditionState::new(false, Reason::EtcdDegraded, problems.join("; "))
        }
    }
}
