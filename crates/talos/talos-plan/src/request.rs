//! The command that a person gave, with the risks that they accept.

use std::time::Duration;

use crate::cluster::Node;
use crate::note::Work;

/// How long a configuration in try mode stays before Talos takes it back.
pub const TRY_TIMEOUT: Duration = Duration::from_secs(300);

/// What a command is to bring about.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Goal {
    /// Nothing: all differences are shown.
    #[default]
    Plan,
    /// The repository's configurations, also on nodes in maintenance mode.
    Apply,
    /// The repository's images.
    Upgrade,
    /// The repository's Kubernetes.
    UpgradeKubernetes,
    /// The named nodes on their previous images.
    Rollback,
    /// The named nodes in maintenance mode.
    Reset,
    /// The named nodes without their data, joined anew.
    Rejoin,
    /// All nodes in maintenance mode.
    ResetCluster,
}

/// A command.
#[derive(Clone, Debug, Default)]
pub struct Request {
    /// What it is to bring about.
    pub goal: Goal,
    /// The nodes to work on; all when empty.
    pub nodes: Vec<String>,
    /// Nodes that may be down, not ready, or cordoned by others.
    pub accepted: Vec<String>,
    /// Whether one of two control planes may go down.
    pub accepts_outage: bool,
    /// Extensions that may go.
    pub dropped_extensions: Vec<String>,
    /// Whether an upgrade may lose the kernel arguments of a configuration.
    pub drops_kernel_arguments: bool,
    /// Whether the CNI or the subnets of a running cluster may change.
    pub changes_cluster_network: bool,
    /// Whether etcd is bootstrapped where there is none.
    pub bootstrap: bool,
    /// Whether that etcd begins with a snapshot.
    pub recovers: bool,
    /// Whether nodes that have a configuration keep it, whatever the repository says.
    pub keeps_configurations: bool,
    /// Whether Pods that no controller owns are evicted.
    pub force_drain: bool,
    /// Whether Pods with `emptyDir` volumes block a drain.
    pub keep_empty_dir_data: bool,
    /// How long things may take.
    pub patience: Patience,
}

/// Limits of waiting.
#[derive(Clone, Copy, Debug)]
pub struct Patience {
    /// For the Pods of a Node to leave.
    pub drain: Duration,
    /// For a node to come back from a reboot.
    pub boot: Duration,
    /// For a node, etcd or Flux to be ready.
    pub ready: Duration,
    /// For a call to show its effect, before that is judged.
    pub settle: Duration,
    /// For the whole command.
    pub total: Option<Duration>,
}

impl Default for Patience {
    fn default() -> Self {
        Self {
            drain: Duration::from_secs(300),
            boot: Duration::from_secs(900),
            ready: Duration::from_secs(300),
            settle: Duration::from_secs(10),
            total: None,
        }
    }
}

impl Goal {
    /// The purpose of its reboots.
    pub fn work(self) -> Option<Work> {
        match self {
            Self::Apply => Some(Work::Apply),
            Self::Upgrade => Some(Work::Upgrade),
            Self::Rollback => Some(Work::Rollback),
            Self::Reset => Some(Work::Reset),
            Self::Rejoin => Some(Work::Rejoin),
            Self::Plan | Self::UpgradeKubernetes | Self::ResetCluster => None,
        }
    }

    /// Whether it makes nodes as the repository says, and so needs a repository without mistakes.
    pub(crate) fn follows_repository(self) -> bool {
        matches!(
            self,
            Self::Plan | Self::Apply | Self::Upgrade | Self::UpgradeKubernetes
        )
    }

    /// Whether it is that goal, or shows what that would do.
    pub(crate) fn covers(self, other: Self) -> bool {
        self == other || (self == Self::Plan && other.follows_repository())
    }
}

impl Request {
    /// Whether the node is to be worked on.
    pub(crate) fn selects(&self, node: &Node) -> bool {
        self.nodes.is_empty() || self.nodes.contains(&node.name)
    }

    /// Whether the work that is noted on the node is that of this command.
    pub fn continues(&self, node: &Node) -> bool {
        self.selects(node)
            && node
                .note()
                .is_some_and(|it| self.goal.work() == Some(it.work))
    }

    /// Whether the node of that name may be in a bad state.
    pub fn accepts(&self, name: &str) -> bool {
        self.accepted.iter().any(|accepted| accepted == name)
    }
}
