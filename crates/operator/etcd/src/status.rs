//! Members, leader and alarms of an etcd cluster, from the answers of its members.

use std::fmt;
use std::num::ParseIntError;
use std::str::FromStr;

use crate::Space;

/// How far a healthy member may be behind the leader, in entries of the Raft log.
const MAX_LAG: u64 = 1_000;

/// The ID of a member. Written in hexadecimal, as `etcdctl` does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MemberId(pub u64);

impl fmt::Display for MemberId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:x}", self.0)
    }
}

impl FromStr for MemberId {
    type Err = ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        u64::from_str_radix(text, 16).map(Self)
    }
}

/// An entry of the member list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member {
    /// The member's ID.
    pub id: MemberId,
    /// The member's name. Empty until the member has started for the first time.
    pub name: String,
    /// The URLs at which the other members reach it.
    pub peer_urls: Vec<String>,
    /// Whether the member is a learner, which does not vote.
    pub is_learner: bool,
}

/// An active alarm.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Alarm {
    /// The member that raised it.
    pub member: MemberId,
    /// The type, such as `NOSPACE` or `CORRUPT`.
    pub name: String,
}

/// One member's answer about itself and its cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The member that answered.
    pub id: MemberId,
    /// The leader that the member follows. A member without a quorum has none.
    pub leader: Option<MemberId>,
    /// The member's Raft term.
    pub term: u64,
    /// The last entry of the Raft log that the member has applied.
    pub applied_index: u64,
    /// The member list. Empty in the answer of a learner, which does not serve it.
    pub members: Vec<Member>,
    /// The alarms of all members.
    pub alarms: Vec<Alarm>,
    /// The size of the member's database.
    pub space: Space,
}

/// The health of a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Health {
    /// The member follows a leader and keeps up.
    Healthy,
    /// The member gave no answer.
    NoAnswer,
    /// The member runs, but has no leader.
    NoLeader,
    /// The member has raised this alarm.
    Alarm(String),
    /// The member is this many log entries behind the leader.
    Lagging(u64),
}

impl fmt::Display for Health {
    /// Completes a sentence that begins with the member.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Healthy => write!(formatter, "is healthy"),
            Self::NoAnswer => write!(formatter, "does not respond"),
            Self::NoLeader => write!(formatter, "has no leader"),
            Self::Alarm(name) => write!(formatter, "has the alarm {name}"),
            Self::Lagging(lag) => write!(formatter, "is {lag} entries behind the leader"),
        }
    }
}

impl Report {
    /// The health of the member that answered. `leader` is the leader's answer, if there is one.
    pub fn health(&self, leader: Option<&Self>) -> Health {
        let lag = leader.map_or(0, |it| it.applied_index.saturating_sub(self.applied_index));
        if self.leader.is_none() {
            Health::NoLeader
        } else if let Some(alarm) = self.alarms.iter().find(|alarm| alarm.member == self.id) {
            Health::Alarm(alarm.name.clone())
        } else if lag > MAX_LAG {
            Health::Lagging(lag)
        } else {
            Health::Healthy
        }
    }
}

/// An etcd cluster according to the answers of its members.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EtcdStatus {
    /// Every member, including those that did not answer.
    pub members: Vec<(Member, Health)>,
    /// The leader; `None` without a quorum.
    pub leader: Option<MemberId>,
    /// The active alarms.
    pub alarms: Vec<Alarm>,
}

impl EtcdStatus {
    /// Combines the answers; `None` if none of them has a member list.
    ///
    /// A member that was cut off or removed keeps an outdated list, so the list comes from the most
    /// advanced member that has a leader.
    pub fn from_reports(reports: &[&Report]) -> Option<Self> {
        let with_list = reports.iter().filter(|report| !report.members.is_empty());
        let newest = with_list.max_by_key(|it| (it.leader.is_some(), it.term, it.applied_index))?;
        let report_of = |id| reports.iter().copied().find(|report| report.id == id);
        let leader = newest.leader.and_then(report_of);
        let members = newest.members.iter().map(|member| {
            let health = report_of(member.id).map_or(Health::NoAnswer, |it| it.health(leader));
            (member.clone(), health)
        });
        Some(Self {
            members: members.collect(),
            leader: newest.leader,
            alarms: newest.alarms.clone(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(id: u64, leader: Option<u64>, applied_index: u64, members: &[u64]) -> Report {
        let member = |id: &u64| Member {
            id: MemberId(*id),
            ..Member::default()
        };
        Report {
            id: MemberId(id),
            leader: leader.map(MemberId),
            applied_index,
            members: members.iter().map(member).collect(),
            ..Report::default()
        }
    }

    fn health(reports: &[&Report]) -> Vec<Health> {
        let members = EtcdStatus::from_reports(reports).unwrap().members;
        members.into_iter().map(|(_, health)| health).collect()
    }

    #[test]
    fn each_member_is_judged_by_its_own_answer() {
        let all = [1, 2, 3, 4, 5];
        let mut full = report(4, Some(1), 5_000, &all);
        full.alarms.push(Alarm {
            member: MemberId(4),
            name: "NOSPACE".to_owned(),
        });
        assert_eq!(
            health(&[
                &report(1, Some(1), 5_000, &all),
                &report(2, Some(1), 3_000, &all),
                &report(3, None, 5_000, &all),
                &full,
            ]),
            [
                Health::Healthy,
                Health::Lagging(2_000),
                Health::NoLeader,
                Health::Alarm("NOSPACE".to_owned()),
                Health::NoAnswer,
            ]
        );
    }

    #[test]
    fn the_list_of_a_removed_member_is_ignored() {
        let removed = Report {
            term: 9,
            ..report(3, None, 90, &[1, 2, 3])
        };
        let current = report(1, Some(1), 100, &[1, 2]);
        assert_eq!(health(&[&removed, &current]).len(), 2);
    }

    #[test]
    fn a_learner_alone_says_nothing_about_the_cluster() {
        let learner = report(2, Some(1), 100, &[]);
        assert_eq!(EtcdStatus::from_reports(&[&learner]), None);
    }
}
