//! The etcd members of a cluster, matched with its machines.
//!
//! The member list comes from etcd itself, queried on the control plane hosts. If that is impossible,
//! as with an unknown distribution, the list is inferred from Nodes and Pods.

mod fallback;
mod matching;
mod reports;

use nico_api::kubernetes_cluster::{EtcdClusterStatus, EtcdMemberStatus};
use nico_api::names::MachineName;
use nico_etcd::{EtcdStatus, MemberId, Quorum, Space};

use super::inventory::Inventory;

pub(in crate::plan) use matching::was_listed;

/// The etcd cluster on the control plane nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Membership {
    /// The members.
    pub peers: Vec<Peer>,
    /// The types of the active alarms.
    pub alarms: Vec<String>,
    /// Whether hosts responded, but none of their members has a leader.
    pub is_leaderless: bool,
}

/// A member of etcd.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Peer {
    /// The ID; `None` if the member is only inferred.
    pub id: Option<MemberId>,
    /// The member's name, or its peer URL if it has never started.
    pub name: String,
    /// The machine that runs the member, or ran it.
    pub machine: Option<MachineName>,
    /// Whether the member does not vote yet.
    pub is_learner: bool,
    /// Whether the member is the leader.
    pub is_leader: bool,
    /// Whether the member follows a leader, and so counts toward the quorum.
    pub is_up: bool,
    /// Whether the member cannot be queried, so that `is_up` rests on the status of its Node.
    pub is_presumed: bool,
    /// The reason why the member is unhealthy. The caller prepends the member's name.
    pub problem: Option<String>,
    /// The size of the member's database, if it has reported one.
    pub space: Option<Space>,
}

impl Membership {
    /// The members; `None` if neither the hosts nor the Kubernetes API show any.
    pub fn of(inventory: &Inventory<'_>) -> Option<Self> {
        match EtcdStatus::from_reports(&reports::own_reports(inventory)) {
            Some(status) => Some(reports::observed(inventory, &status)),
            None => fallback::from_last_status(inventory).or_else(|| fallback::inferred(inventory)),
        }
    }

    /// Whether the list came from etcd itself, as opposed to being inferred.
    pub fn is_observed(&self) -> bool {
        self.peers.iter().any(|peer| peer.id.is_some())
    }

    /// Whether the list is current: it came from an etcd that has a quorum.
    pub(crate) fn is_reliable(&self) -> bool {
        self.is_observed() && self.quorum().holds()
    }

    /// Whether etcd has a leader, and therefore a quorum, even if NICO can confirm the health of too few members.
    pub(crate) fn has_leader(&self) -> bool {
        self.peers.iter().any(|peer| peer.is_leader)
    }

    /// Whether a member has exceeded its quota.
    pub(crate) fn is_full(&self) -> bool {
        self.alarms.iter().any(|it| it == "NOSPACE")
    }

    /// The reason why etcd refuses writes.
    pub(crate) fn refusal(&self) -> Option<String> {
        let alarm = self.alarms.first().filter(|_| self.has_leader())?;
        Some(format!("etcd has the alarm {alarm}, and refuses writes"))
    }

    /// The member of a machine.
    pub(crate) fn peer_of(&self, machine: &MachineName) -> Option<&Peer> {
        self.peers.iter().find(|peer| peer.is_of(machine))
    }

    /// The voters, and how many of them are up.
    pub fn quorum(&self) -> Quorum {
        let voters = self.peers.iter().filter(|peer| !peer.is_learner);
        Quorum {
            voters: voters.clone().count(),
            healthy: voters.filter(|peer| peer.is_up).count(),
        }
    }

    /// The value of `status.etcd`; `None` for inferred members.
    pub fn status(&self) -> Option<EtcdClusterStatus> {
        let member = |peer: &Peer| {
            Some(EtcdMemberStatus {
                id: peer.id?.to_string(),
                name: peer.name.clone(),
                machine: peer.machine.as_ref().map(ToString::to_string),
                learner: peer.is_learner,
                healthy: peer.problem.is_none(),
                message: peer.problem.clone(),
            })
        };
        let leader = self.peers.iter().find(|peer| peer.is_leader);
        let spaces = self.peers.iter().filter_map(|it| it.space);
        let fullest = spaces.min_by_key(|it| it.quota.saturating_sub(it.size));
        self.is_observed().then(|| EtcdClusterStatus {
            size_bytes: fullest.and_then(|it| it.size.try_into().ok()),
            quota_bytes: fullest.and_then(|it| it.quota.try_into().ok()),
            members: self.peers.iter().filter_map(member).collect(),
            leader: leader.map(|peer| peer.name.clone()),
            alarms: self.alarms.clone(),
        })
    }
}

impl Peer {
    /// Whether the member belongs to the machine.
    pub(crate) fn is_of(&self, machine: &MachineName) -> bool {
        self.machine.as_ref() == Some(machine)
    }

    /// Whether the member counts toward the quorum now.
    pub(crate) fn votes(&self) -> bool {
        self.is_up && !self.is_learner
    }

    /// A sentence about a member that is unhealthy or does not vote; `None` for a healthy voter.
    pub(crate) fn describe_problem(&self) -> Option<String> {
        let learner = self.is_learner.then_some("does not vote yet");
        let problem = learner.or(self.problem.as_deref())?;
        Some(match (&self.machine, self.id) {
            (Some(machine), _) => format!("the etcd member of {machine} {problem}"),
            (None, None) => format!("the etcd member {} {problem}", self.name),
            (None, Some(id)) => format!(
                "the etcd member {} (ID {id}) belongs to no machine of the cluster and {problem}",
                self.name
            ),
        })
    }
}

#[cfg(test)]
mod tests;
