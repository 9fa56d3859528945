//! Membership of servers in etcd, kept by the leader.
//!
//! After `pkg/etcd/etcd.go` and `pkg/etcd/member_controller.go` of k3s-io/k3s: `join`, `manageLearners`
//! and `RemovePeer`.

use serde::{Deserialize, Deserializer, Serialize};

/// A member as etcd lists it.
#[derive(Clone, Debug, Default, Deserialize, Serialize, PartialEq, Eq)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Member {
    #[serde(rename = "ID", deserialize_with = "member_id")]
    pub(crate) id: u64,
    /// Empty until the member has started once.
    pub(crate) name: String,
    #[serde(rename = "peerURLs")]
    pub(crate) peer_urls: Vec<String>,
    #[serde(rename = "clientURLs")]
    pub(crate) client_urls: Vec<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_learner: bool,
}

/// etcd's JSON gateway writes an ID as a string, and k3s as a number.
fn member_id<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    let id = serde_json::Value::deserialize(deserializer)?;
    let number = id.as_u64().or_else(|| id.as_str()?.parse().ok());
    number.ok_or_else(|| serde::de::Error::custom(format!("{id} is not a member ID")))
}

/// The response of `/db/info`.
#[derive(Deserialize, Serialize)]
pub(super) struct Info {
    pub(super) members: Vec<Member>,
}

/// How a server becomes a member of what there is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Joining {
    /// Whether it has to be added; it may have been, before its power was cut.
    pub(super) add: bool,
    /// All members with it, as etcd wants them: `name=url,…`.
    pub(super) cluster: String,
}

/// Another member has the name of this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("duplicate node name found, please use a unique name for this node")]
pub(super) struct DuplicateName;

/// Decides how the member `name` of the node `node` joins, which others reach at `url`.
pub(super) fn join(
    members: &[Member],
    node: &str,
    name: &str,
    url: &str,
) -> Result<Joining, DuplicateName> {
    let mut add = true;
    let mut cluster = Vec::new();
    for member in members {
        let is_here = member.peer_urls.iter().any(|peer| peer == url);
        let theirs = if member.name.is_empty() && is_here {
            name
        } else {
            &member.name
        };
        if theirs == name && is_here {
            add = false;
        }
        if theirs != name && node_of(theirs) == node {
            return Err(DuplicateName);
        }
        if let Some(peer) = member.peer_urls.first() {
            cluster.push(format!("{theirs}={peer}"));
        }
    }
    if add {
        cluster.push(format!("{name}={url}"));
    }
    Ok(Joining {
        add,
        cluster: cluster.join(","),
    })
}

/// The node in the name of a member, `<node>-<8 hexadecimal digits>`.
fn node_of(member: &str) -> &str {
    member.rsplit_once('-').map_or(member, |(node, _)| node)
}

/// What the condition `EtcdIsVoter` of a Node says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    Voter,
    Learner,
    Unhealthy,
    NoMember,
}

impl Standing {
    /// That of the member of this name, whose health is asked only if there is one.
    pub(super) fn of(members: &[Member], name: &str, answers: bool) -> Self {
        match members.iter().find(|member| member.name == name) {
            None => Self::NoMember,
            Some(_) if !answers => Self::Unhealthy,
            Some(member) if member.is_learner => Self::Learner,
            Some(_) => Self::Voter,
        }
    }

    /// Status, reason and message of the condition.
    pub(super) fn condition(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::Voter => (
                "True",
                "MemberNotLearner",
                "Node is a voting member of the etcd cluster",
            ),
            Self::Learner => (
                "False",
                "MemberIsLearner",
                "Node has not been promoted to voting member of the etcd cluster",
            ),
            Self::Unhealthy => ("False", "Unhealthy", "Node is unhealthy"),
            Self::NoMember => (
                "False",
                "NotAMember",
                "Node is not a member of the etcd cluster",
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(name: &str, address: &str) -> Member {
        Member {
            name: name.to_owned(),
            peer_urls: vec![format!("https://{address}:2380")],
            ..Member::default()
        }
    }

    #[test]
    fn a_server_joins_unless_another_member_has_its_node_name() {
        let first = member("cp-01-0a1b2c3d", "10.0.0.11");
        let url = "https://10.0.0.12:2380";
        let name = "cp-02-44556677";
        let joining = |add, cluster: &str| {
            Ok(Joining {
                add,
                cluster: cluster.to_owned(),
            })
        };
        let both = "cp-01-0a1b2c3d=https://10.0.0.11:2380,cp-02-44556677=https://10.0.0.12:2380";
        let table = [
            ("is new", vec![first.clone()], joining(true, both)),
            (
                "was added but never started",
                vec![first.clone(), member("", "10.0.0.12")],
                joining(false, both),
            ),
            (
                "started before",
                vec![first.clone(), member(name, "10.0.0.12")],
                joining(false, both),
            ),
            (
                "lost its data",
                vec![first.clone(), member("cp-02-99999999", "10.0.0.12")],
                Err(DuplicateName),
            ),
            (
                "is called as another node",
                vec![first, member("cp-02-99999999", "10.0.0.13")],
                Err(DuplicateName),
            ),
        ];
        for (case, members, wanted) in table {
            assert_eq!(join(&members, "cp-02", name, url), wanted, "{case}");
        }
    }

    #[test]
    fn only_a_healthy_member_that_is_no_learner_votes() {
        let mut learner = member("cp-02-44556677", "10.0.0.12");
        learner.is_learner = true;
        let members = [member("cp-01-0a1b2c3d", "10.0.0.11"), learner];
        let table = [
            ("cp-01-0a1b2c3d", true, Standing::Voter),
            ("cp-01-0a1b2c3d", false, Standing::Unhealthy),
            ("cp-02-44556677", true, Standing::Learner),
            ("cp-03-88888888", true, Standing::NoMember),
        ];
        for (name, answers, wanted) in table {
            let standing = Standing::of(&members, name, answers);
            assert_eq!(standing, wanted, "{name} {answers}");
            assert_eq!(standing.condition().0 == "True", wanted == Standing::Voter);
        }
    }
}
