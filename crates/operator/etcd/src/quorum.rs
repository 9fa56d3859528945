//! The quorum rule: etcd works while more than half of its voting members do.

/// The voting members of an etcd cluster. Learners do not count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Quorum {
    /// Number of voting members.
    pub voters: usize,
    /// Number of voting members that are healthy.
    pub healthy: usize,
}

/// The effect on the quorum of taking one voting member away.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The other members keep the quorum.
    Kept,
    /// The quorum is lost until the member is back, and waiting does not help: a cluster of one or
    /// two members needs all of them.
    Interrupted,
    /// The other members have no quorum, because too many of them are unhealthy.
    Lost,
}

impl Quorum {
    /// The number of healthy voters that a quorum needs.
    pub fn majority(self) -> usize {
        self.voters / 2 + 1
    }

    /// Whether a majority of the voters is healthy.
    pub fn holds(self) -> bool {
        self.healthy >= self.majority()
    }

    /// The effect of stopping a voter that stays in the member list.
    pub fn stopping(self, is_healthy: bool) -> Effect {
        let rest = Self {
            healthy: self.healthy.saturating_sub(usize::from(is_healthy)),
            ..self
        };
        if rest.holds() {
            Effect::Kept
        } else if self.voters <= 2 && rest.healthy + 1 >= self.voters {
            Effect::Interrupted
        } else {
            Effect::Lost
        }
    }

    /// The effect of removing a voter from the member list. The removal itself needs a quorum.
    pub fn removing(self, is_healthy: bool) -> Effect {
        let rest = Self {
            voters: self.voters.saturating_sub(1),
            healthy: self.healthy.saturating_sub(usize::from(is_healthy)),
        };
        match self.holds() && rest.holds() {
            true => Effect::Kept,
            false => Effect::Lost,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Effect::{Interrupted, Kept, Lost};
    use super::*;

    #[test]
    fn a_member_may_go_while_the_others_are_a_majority() {
        for (healthy, voters, is_healthy, stopping, removing) in [
            (1, 1, true, Interrupted, Lost),
            (2, 2, true, Interrupted, Kept),
            (1, 2, true, Lost, Lost),
            (1, 2, false, Interrupted, Lost),
            (3, 3, true, Kept, Kept),
            (2, 3, true, Lost, Lost),
            (2, 3, false, Kept, Kept),
            (1, 3, false, Lost, Lost),
            (3, 4, true, Lost, Kept),
            (4, 4, true, Kept, Kept),
            (4, 5, true, Kept, Kept),
            (3, 5, true, Lost, Lost),
        ] {
            let quorum = Quorum { voters, healthy };
            assert_eq!(
                (quorum.stopping(is_healthy), quorum.removing(is_healthy)),
                (stopping, removing),
                "{quorum:?}, healthy member: {is_healthy}"
            );
        }
    }
}
