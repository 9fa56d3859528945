//! The four facts about a machine on which the rules of a rollout rest, and the repair rules.
//!
//! Each fact is derived in [`derivation`] and nowhere else. Evidence that is missing, stale or contradictory gives
//! [`Truth::Unknown`], which blocks a disruption unless a [`Repair`] rule applies.

mod derivation;

use Repair::{
    EtcdRuns, FailedControlPlane, LastSeenDown, NeverReached, NoAnswer, NodeOnly, UnverifiedChange,
};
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
    /// Whether etcd lists a voter or a learner for the machine.
    pub(crate) is_member: Truth,
    /// Whether the host has etcd data that may be this cluster's.
    pub(crate) has_data: Truth,
    /// Whether the machine has ever been part of the cluster.
    pub(crate) has_joined: Truth,
    /// The repair rules that apply, one bit each.
    repairs: u16,
}

/// The cases in which waiting for certainty would keep a fix from the machine that needs it. The quorum of etcd
/// is checked in all of them. While the API responds, that check counts a changed member as down until it passes its
/// health check, but two such members do not wait for each other.
///
/// One more exception needs no rule here: if no API server has run for a minute, a control plane node that may have data
/// and has lost its configuration counts as a member, and its configuration is recreated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Repair {
    /// The cluster's API has never responded. A machine that runs its configuration counts as serving.
    NeverReached,
    /// The machine was down before the API became unreachable, and its host does not report otherwise.
    LastSeenDown,
    /// A control plane without a Node cannot be inspected, and nothing else could show that it is down.
    NoAnswer,
    /// A part of the host's control plane keeps failing, whatever its Node shows. It is still drained before a removal.
    FailedControlPlane,
    /// The Node appears Ready, but has not passed the health check of its last change.
    UnverifiedChange,
    /// The machine is not known to serve, but its own API server is ready. Other machines can join through it.
    ApiServerWorks,
    /// The host runs etcd, with or without a quorum. Its member counts toward the quorum that a repair can restore.
    EtcdRuns,
    /// NICO does not query etcd on this host, so the Node stands for the member and its data.
    NodeOnly,
    /// The machine waits for its turn to join, and etcd is not known to list it. It counts as outside the cluster.
    WaitsToJoin,
    /// The host has a new machine ID and has lost the cluster's data. Its Node may be deleted.
    Reinstalled,
}

impl Facts {
    /// Whether a repair rule applies to the machine.
    pub(crate) fn has(self, rule: Repair) -> bool {
        self.repairs & 1 << rule as u16 != 0
    }

    fn set(&mut self, rule: Repair, applies: bool) {
        self.repairs = self.repairs & !(1 << rule as u16) | u16::from(applies) << rule as u16;
    }

    /// The facts for a change that has not reached the host yet. That it is unverified is then no excuse.
    pub(crate) fn before_change(mut self) -> Self {
        if self.has(UnverifiedChange) {
            self.serves = Yes;
            self.set(UnverifiedChange, false);
        }
        self
    }

    /// Whether the cluster can rely on the machine while another one goes down.
    pub(crate) fn is_serving(self) -> bool {
        self.serves == Yes || self.has(NeverReached)
    }

    /// Whether the machine is down altogether, so that it runs no Pods that a drain or a removal must consider.
    pub(crate) fn is_down(self) -> bool {
        self.serves == No || self.has(LastSeenDown) || self.has(NoAnswer)
    }

    /// Whether a restart of the machine is a repair, which has to meet fewer conditions.
    pub(crate) fn needs_repair(self) -> bool {
        self.is_down() || self.has(FailedControlPlane) || self.has(UnverifiedChange)
    }

    /// Whether the machine may or may not serve, and no repair rule decides it.
    pub(crate) fn is_in_doubt(self) -> bool {
        !self.is_serving() && !self.needs_repair()
    }

    /// Whether the machine has to be counted as down before another one is disrupted.
    pub(crate) fn may_be_down(self) -> bool {
        self.is_down() || self.is_in_doubt()
    }

    /// Whether the host's data is unknown, and no repair rule makes up for that.
    pub(crate) fn is_unseen(self) -> bool {
        self.has_data == Unknown && !self.has(NodeOnly)
    }

    /// Whether the host has the data of an etcd member that does not run.
    pub(crate) fn has_stopped_etcd(self) -> bool {
        self.has_data == Yes && !self.has(EtcdRuns)
    }

    /// Whether the host may run an etcd member that neither the member list nor its inspection shows.
    pub(crate) fn may_hide_member(self) -> bool {
        (self.is_member, self.has_data) == (Unknown, Unknown)
    }

    /// Whether an update could bring back an etcd member on this host.
    pub(crate) fn may_restore_member(self) -> bool {
        self.has_data == Yes || self.has(NodeOnly)
    }
}

#[cfg(test)]
mod tests;
