//! Settings of the mesh.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::names::{IpNet, NetworkName};
use crate::ownership::Cluster;
use crate::plan::Policy;
use crate::share::Share;

/// How the mesh is kept.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Which rules are ours.
    pub cluster: Cluster,
    /// Time between two passes over everything.
    pub resync: Duration,
    /// Which Nodes count, as a label selector; all without.
    pub selector: Option<String>,
    /// The only networks that are looked at; all without.
    pub networks: Option<BTreeSet<NetworkName>>,
    /// The only CIDRs that rules are written for; all without.
    pub cidrs: Vec<IpNet>,
    /// How many of our rules one pass may delete.
    pub max_deletes: Share,
    /// Plan and say so, and write nothing.
    pub dry_run: bool,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            cluster: Cluster::default(),
            resync: Duration::from_secs(600),
            selector: None,
            networks: None,
            cidrs: Vec::new(),
            max_deletes: Share::HALF,
            dry_run: false,
        }
    }
}

impl Settings {
    /// What the plan needs of them.
    pub(crate) fn policy(&self) -> Policy {
        Policy {
            cluster: self.cluster.clone(),
            cidrs: self.cidrs.clone(),
            max_deletes: self.max_deletes,
        }
    }
}
