//! The state of a control plane, as seen on its host.

use nico_etcd::Report;

use crate::Distribution;

/// The state of Kubernetes on one control-plane host.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Inspection {
    /// The distribution; `None` if the host runs none that NICO knows, or none yet.
    pub distribution: Option<Distribution>,
    /// The host's own API server.
    pub api_server: ApiServer,
    /// The host's own etcd member.
    pub etcd: LocalEtcd,
}

/// The state of a host's own API server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ApiServer {
    /// NICO cannot check it on this host: the distribution is unknown, or `curl` is missing.
    #[default]
    Unknown,
    /// `/readyz` succeeds.
    Ready,
    /// `/readyz` fails or does not answer, with the cause.
    NotReady(String),
}

/// The state of a host's own etcd member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum LocalEtcd {
    /// NICO cannot check it on this host, for example because `curl` is missing.
    #[default]
    Unknown,
    /// The host has no etcd data: it has not joined, was emptied, or uses another datastore.
    NoData,
    /// The host has etcd data, but the member does not answer, with the cause.
    Down(String),
    /// The member answers.
    Running(Report),
}
