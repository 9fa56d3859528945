//! Tracks how long a workload cluster has been reachable or unreachable.
//!
//! A single failed request may be transient. After a minute of failures the state of the cluster is
//! unknown, and its first responses afterwards are unreliable: a Node that went down during the API
//! outage stays Ready until Kubernetes notices.

use k8s_openapi::jiff::{SignedDuration, Timestamp};

/// The time for which a cluster may be unreachable before its state counts as unknown.
pub const UNREACHABLE_TIMEOUT: SignedDuration = SignedDuration::from_secs(60);

/// The time for which a cluster must be reachable again before the status of its Nodes is trusted.
/// Kubernetes' node monitor grace period is 50 s, and starts only after the controller manager has
/// elected a leader, which takes 17 s.
pub(crate) const RECOVERY_GRACE_PERIOD: SignedDuration = SignedDuration::from_secs(90);

/// The history of successful and failed requests to a workload cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Contact {
    was_uncertain: bool,
    unreachable_since: Option<Timestamp>,
    recovered_at: Option<Timestamp>,
}

impl Contact {
    /// Creates the empty history of a newly started operator. If the last status reported the cluster's
    /// state as unknown (`was_uncertain`), the first response counts as a recovery from a long outage.
    pub fn new(was_uncertain: bool) -> Self {
        Self {
            was_uncertain,
            ..Self::default()
        }
    }

    /// Records a successful request, and returns the time of the last recovery from a long outage.
    /// A short outage soon after a recovery counts as a new recovery, because it restarts the node
    /// monitor grace period.
    pub fn responded(&mut self, now: Timestamp) -> Option<Timestamp> {
        if std::mem::take(&mut self.was_uncertain) {
            self.recovered_at = Some(now);
        }
        if let Some(since) = self.unreachable_since.take() {
            let is_long = now.duration_since(since) >= UNREACHABLE_TIMEOUT;
            let is_soon = |back| since.duration_since(back) < RECOVERY_GRACE_PERIOD;
            if is_long || self.recovered_at.is_some_and(is_soon) {
                self.recovered_at = Some(now);
            }
        }
        self.recovered_at
    }

    /// Records a failed request, and returns the start time of the outage.
    pub fn failed(&mut self, now: Timestamp) -> Timestamp {
        *self.unreachable_since.get_or_insert(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::at;

    #[test]
    fn only_the_end_of_a_long_outage_is_a_recovery() {
        let mut contact = Contact::default();
        assert_eq!(contact.responded(at(0)), None);
        assert_eq!(contact.failed(at(10)), at(10));
        assert_eq!(contact.failed(at(69)), at(10));
        assert_eq!(contact.responded(at(69)), None, "the outage was short");
        assert_eq!(contact.failed(at(100)), at(100));
        assert_eq!(contact.responded(at(160)), Some(at(160)));
        assert_eq!(contact.responded(at(200)), Some(at(160)));
    }

    #[test]
    fn the_first_response_after_a_restart_is_a_recovery_if_the_state_was_unknown() {
        let mut contact = Contact::new(true);
        assert_eq!(contact.responded(at(10)), Some(at(10)));
        assert_eq!(contact.responded(at(20)), Some(at(10)));
        let mut after_outage = Contact::new(true);
        after_outage.failed(at(10));
        assert_eq!(
            after_outage.responded(at(20)),
            Some(at(20)),
            "even a short outage ends in a recovery"
        );
        assert_eq!(Contact::new(false).responded(at(10)), None);
    }

    #[test]
    fn a_short_outage_soon_after_a_recovery_restarts_the_grace_period() {
        let mut contact = Contact::default();
        contact.failed(at(0));
        assert_eq!(contact.responded(at(100)), Some(at(100)));
        contact.failed(at(189));
        assert_eq!(contact.responded(at(190)), Some(at(190)));
        contact.failed(at(280));
        assert_eq!(
            contact.responded(at(281)),
            Some(at(190)),
            "the recovery was long ago"
        );
    }
}
