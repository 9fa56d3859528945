//! A plan, its nodes and their steps.

use nico_talos_config::{Role, Version};
use serde::Serialize;

use crate::refusals::Refusal;
use crate::way::Way;

/// The repository against the machines.
#[derive(Clone, Debug, Serialize)]
pub struct Plan {
    /// The name of the cluster.
    pub cluster: String,
    /// Talos.
    pub talos: Versions,
    /// Kubernetes.
    pub kubernetes: Versions,
    /// The nodes that have steps, in the order of the work.
    pub nodes: Vec<NodePlan>,
    /// Nothing begins while there is one of these.
    pub refusals: Vec<Refusal>,
    /// What else a person should know.
    pub remarks: Vec<String>,
}

/// The versions that run, beside the repository's.
#[derive(Clone, Debug, Serialize)]
pub struct Versions {
    /// Each once, oldest first.
    pub running: Vec<Version>,
    /// The repository's.
    pub wanted: Version,
}

/// The steps of one node.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct NodePlan {
    /// Its name.
    pub name: String,
    /// Its role.
    pub role: Role,
    /// Whether it leads etcd.
    pub is_leader: bool,
    /// Whether it is drained before a reboot.
    pub is_drained: bool,
    /// Its steps.
    pub steps: Vec<Step>,
    /// Consequences of the steps that their values do not show.
    pub notes: Vec<String>,
}

/// One change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Step {
    /// Its kind.
    pub kind: Kind,
    /// What changes.
    pub change: String,
    /// File and line.
    pub origin: Option<String>,
    /// What it takes.
    pub way: Way,
}

/// The kinds of steps.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Kind {
    /// Work of an earlier run.
    Resume,
    /// The first configuration.
    Install,
    /// The first member of etcd.
    Bootstrap,
    /// A difference of the configuration.
    Config,
    /// Another image.
    Upgrade,
    /// Another version of Kubernetes.
    Kubernetes,
    /// The previous image.
    Rollback,
    /// A wipe.
    Reset,
}

impl Plan {
    /// Whether nothing is refused, and no step would have an effect.
    pub fn is_settled(&self) -> bool {
        self.refusals.is_empty() && self.steps().all(|step| step.way == Way::NoEffect)
    }

    /// Whether a run may start: nothing is refused, or there is work to finish that begins nothing.
    pub fn may_start(&self) -> bool {
        self.refusals.is_empty() || self.has(Kind::Resume)
    }

    /// Whether any node has a step of that kind.
    pub fn has(&self, kind: Kind) -> bool {
        self.steps().any(|step| step.kind == kind)
    }

    /// The most that the steps of that kind take on that node.
    pub fn way(&self, node: &str, kind: Kind) -> Option<Way> {
        self.nodes.iter().find(|it| it.name == node)?.way(kind)
    }

    /// Whether a node has a step of that kind with exactly this change.
    pub(crate) fn shows(&self, node: &str, kind: Kind, change: &str) -> bool {
        let mut steps = self
            .nodes
            .iter()
            .filter(|it| it.name == node)
            .flat_map(|it| &it.steps);
        steps.any(|step| step.kind == kind && step.change == change)
    }

    fn steps(&self) -> impl Iterator<Item = &Step> {
        self.nodes.iter().flat_map(|node| &node.steps)
    }
}

impl NodePlan {
    pub(super) fn way(&self, kind: Kind) -> Option<Way> {
        let steps = self.steps.iter().filter(|step| step.kind == kind);
        steps.map(|step| step.way).max()
    }
}

impl Versions {
    pub(super) fn of(running: impl Iterator<Item = Version>, wanted: Version) -> Self {
        let mut running = Vec::from_iter(running);
        running.sort();
        running.dedup();
        Self { running, wanted }
    }
}
