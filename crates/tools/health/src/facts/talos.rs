//! The machines of a Talos cluster, as their own API shows them.

use jiff::Timestamp;
use serde::Deserialize;

use super::deep::Unread;
use crate::issue::ObjectRef;

/// Everything that was learned from Talos.
#[derive(Clone, Debug, Default)]
pub struct TalosFacts {
    /// The machines that could be judged.
    pub machines: Vec<Machine>,
    /// The machines and the questions that could not.
    pub unread: Vec<Unread>,
    /// Whether nobody asked for Talos. What is unread is then said, and makes no report unknown.
    pub is_unasked: bool,
}

/// A machine.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Machine {
    /// The name of its Node; `address-N` for one of which only an address is known.
    pub name: String,
    /// Where it was dialled.
    pub address: String,
    /// Its part in the cluster.
    pub role: Role,
    /// The outcome of dialling it. The fields below are known only of one that is ours.
    pub reach: Reach,
    /// Why it does not answer.
    pub reason: String,
    /// Its version of Talos, such as `v1.13.9`.
    pub version: Option<String>,
    /// Its stage, unless that is `running`.
    pub stage: Option<String>,
    /// The names of the conditions of readiness that it does not meet, each with the reason.
    pub unmet: Vec<(String, String)>,
    /// The ids of its diagnostics, each with the message.
    pub diagnostics: Vec<(String, String)>,
    /// Whether the configuration of its next boot differs from the active one.
    pub is_staged: bool,
    /// Its etcd.
    pub etcd: Option<Etcd>,
}

/// The parts that a machine has in a cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Role {
    /// It runs etcd and the API server.
    ControlPlane,
    /// It runs neither.
    #[default]
    Worker,
    /// None that is known: only the talosconfig has its address.
    Listed,
}

/// The outcomes of dialling a machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Reach {
    /// It answers, and is of this cluster.
    #[default]
    Ours,
    /// It has no configuration.
    Maintenance,
    /// It has the secrets of another cluster.
    Foreign,
    /// It does not answer, and nothing says that it is alive.
    Silent,
    /// It cannot be asked from here, though it may be well. That is among what is unread.
    Hidden,
}

/// etcd on a control plane.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Etcd {
    /// The state of its service: `Preparing` without data, `Running` with data.
    pub state: String,
    /// The last change of the service.
    pub since: Option<Timestamp>,
    /// Whether its health check fails, or it knows no leader.
    pub is_failing: bool,
    /// The members that it knows; none if it cannot tell.
    pub members: Vec<EtcdMember>,
    /// The alarms that it knows, such as `NOSPACE`, each with the id of the member.
    pub alarms: Vec<(String, u64)>,
}

/// A member of etcd.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct EtcdMember {
    /// Its id.
    pub id: u64,
    /// Its host name; empty until it has started.
    pub name: String,
    /// Whether it does not vote yet.
    pub is_learner: bool,
}

impl Machine {
    /// The machine as the object of an issue.
    pub fn reference(&self) -> ObjectRef {
        Self::named(&self.name)
    }

    /// The machine of a Node as the object of an issue.
    pub fn named(node: &str) -> ObjectRef {
        ObjectRef::new("TalosMachine", "", node)
    }

    /// Whether a member of etcd is its own. The name of a Node may have a domain, a member's has none.
    pub fn is_member(&self, member: &EtcdMember) -> bool {
        let name = self.name.split('.').next().unwrap_or_default();
        name.eq_ignore_ascii_case(&member.name) || self.name == member.name
    }

    /// Whether its etcd is in this state.
    pub(crate) fn has_etcd(&self, state: &str) -> bool {
        self.etcd.as_ref().is_some_and(|etcd| etcd.state == state)
    }
}

impl EtcdMember {
    /// Its name, or else its id as talosctl writes it.
    pub fn title(&self) -> String {
        match self.name.as_str() {
            "" => format!("{:016x}", self.id),
            name => name.to_owned(),
        }
    }
}
