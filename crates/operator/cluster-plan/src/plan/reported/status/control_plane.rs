//! The part of the status about the distribution, the API servers and etcd.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use nico_api::condition::ConditionStatus;
use nico_api::kubernetes_cluster::{ApiServerStatus, EtcdClusterStatus, Outage, OutageCause};
use nico_api::reason::ClusterReason as Reason;

use super::{ConditionState, Report};
use crate::observed::Workload;
use crate::plan::known::etcd::{Membership, Peer};
use crate::plan::known::facts::Truth;
use crate::plan::known::history::last_status;
use crate::plan::known::host::ControlPlane;
use crate::plan::known::inventory::UNKNOWN_DISTRIBUTION;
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
        let mut etcd = self.inventory.etcd.as_ref()?.status()?;
        // Growth counts from a thousandth of the quota, so that an idle cluster does not write its status.
        let last = self
            .observed
            .cluster
            .status
            .as_ref()
            .and_then(|it| it.etcd.as_ref()?.size_bytes);
        if let (Some(size), Some(last), Some(quota)) =
            (&mut etcd.size_bytes, last, etcd.quota_bytes)
            && (last..last.saturating_add(quota / 1000)).contains(size)
        {
            *size = last;
        }
        Some(etcd)
    }

    fn observed_etcd(&self) -> Option<&Membership> {
        self.inventory.etcd.as_ref().filter(|it| it.is_observed())
    }

    /// The outage of a cluster whose etcd has no leader. Restarting one of two control plane nodes
    /// looks the same, so this is reported only once the cluster has been unreachable for a minute.
    fn lost_quorum(&self) -> Option<Outage> {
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
        let lost_members = voters().filter(|it| !has_data(it)).map(name).collect();
        Some(Outage {
            cause: OutageCause::QuorumLost,
            lost_members,
        })
    }

    /// The value of `status.outage`. An outage that no condition reports is too short to be worth a write.
    pub(super) fn outage(&self, conditions: &[Condition]) -> Option<Outage> {
        let cause = match self.observed.workload {
            Workload::Reachable(_) => OutageCause::Recovering,
            _ => OutageCause::Unreachable,
        };
        let is_reported = conditions
            .iter()
            .any(|it| it.reason == Reason::ClusterUnreachable.as_str());
        self.lost_quorum().or(is_reported.then_some(Outage {
            cause,
            lost_members: vec![],
        }))
    }

    /// The condition for a lost quorum.
    pub(super) fn quorum_lost(&self) -> Option<ConditionState> {
        let (outage, voters) = (self.lost_quorum()?, self.observed_etcd()?.quorum().voters);
        let (cause, name) = (outage.describe_loss(voters), self.observed.name());
        let advice = outage
            .remedy(voters)
            .map_or_default(|it| format!("; if they are lost for good, run `nico {it} {name}`"));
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
