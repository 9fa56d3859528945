//! The terms in which tests disturb a machine and learn what happened to it.

use std::net::Ipv4Addr;

/// Something that is wrong with a machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Defect {
    /// A newly installed system does not boot, and the old one comes back.
    FallsBack,
    /// The machine stays down in its reboot, until the defect is cured.
    NeverReturns,
    /// The installer finds no space, and ends with exit code 1.
    DiskFull,
    /// No image can be pulled whose name contains this text.
    ImageMissing(String),
    /// A newly installed system boots, but its kubelet is never healthy. A rollback helps.
    IllAfterUpgrade,
    /// A newly installed system starts by kexec, but not after a power cycle.
    NoColdBoot,
    /// The member stays a learner when it joins etcd.
    LearnerNotPromoted,
    /// The member of etcd does not run.
    EtcdDown,
    /// The member of etcd has applied 5,000 entries fewer than the leader.
    EtcdLagging,
    /// The member of etcd has raised the alarm NOSPACE.
    EtcdAlarm,
    /// A reset is done, but neither its answer nor its events arrive.
    ResetNeverAnswers,
}

/// A place at which a node can be held.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Point {
    /// A call with this [name](Call::name) has arrived, and nothing is done yet.
    BeforeCall(&'static str),
    /// A call with this [name](Call::name) is done, and not answered yet.
    AfterCall(&'static str),
    /// The installer runs, and has not written the boot slot yet.
    Installing,
    /// A reboot, old upgrade or reset has begun; everything still runs and answers.
    Stopping,
    /// The machine is down in a reboot.
    Down,
    /// The machine has booted and answers; etcd and the kubelet do not run yet.
    Booting,
}

/// A call that a node received, also if it was refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// The node that was meant.
    pub node: String,
    /// The node that was dialled.
    pub endpoint: String,
    /// For MachineService the method: `Reboot`, `Upgrade`, `ApplyConfiguration`. For the others
    /// also the service: `Lifecycle.Upgrade`, `Image.Pull`, `Storage.Disks`, `State.Get`.
    pub name: String,
    /// The arguments that matter, with spaces between them: the mode (`NO_REBOOT dry-run`,
    /// `STAGED`, `TRY`, `DEFAULT`, `POWERCYCLE`), the image, the type and id of a resource, or
    /// `graceful reboot STATE EPHEMERAL`.
    pub detail: String,
    /// Whether such a call changes the node or etcd. A dry run does not, a pull does.
    pub writes: bool,
}

/// Damage that a careful client never does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Violation {
    /// A call took away a member that etcd needed for its quorum. The only member is not counted.
    QuorumLost {
        /// The node that was called.
        node: String,
    },
    /// A second installation before the reboot replaced the system that ran.
    RunningSystemOverwritten {
        /// The node.
        node: String,
    },
    /// A call stopped a node with Pods on it that a drain would have evicted.
    RebootWithPods {
        /// The node.
        node: String,
        /// The Pods, as `namespace/name`.
        pods: Vec<String>,
    },
    /// A Bootstrap made a cluster of etcd beside another one.
    SecondCluster {
        /// The node that was called.
        node: String,
    },
}

/// A machine at one moment.
#[derive(Clone)]
pub struct NodeState {
    /// Its name in the sandbox, whatever its configuration says.
    pub name: String,
    /// Its address.
    pub address: Ipv4Addr,
    /// Whether its API answers.
    pub up: bool,
    /// The stage as Talos names it: `running`, `maintenance`, `booting`, …; `off` while it is down.
    pub stage: &'static str,
    /// Whether it runs, has no unmet condition, restarts nothing, and its Node is up to date.
    pub ready: bool,
    /// The version of Talos that runs or ran last, as `v1.13.9`.
    pub version: String,
    /// The id of its schematic; none for an image that is not from the factory.
    pub schematic: Option<String>,
    /// The kernel arguments of this boot that are not part of its image.
    pub kernel_arguments: Vec<String>,
    /// The id of this boot.
    pub boot_id: String,
    /// The number of boots since the sandbox started.
    pub reboots: usize,
    /// The images that were written to a boot slot since the sandbox started, in order.
    pub installations: Vec<String>,
    /// The version in the boot slot that is not the default, to which a rollback leads.
    pub fallback: Option<String>,
    /// Whether the last system that ran before the newest installation is still on the disk. True
    /// without any installation.
    pub has_way_back: bool,
    /// The images that were pulled, in order.
    pub pulled: Vec<String>,
    /// The active configuration.
    pub configuration: Option<String>,
    /// The configuration on the disk, which the next boot takes.
    pub persistent_configuration: Option<String>,
}

impl std::fmt::Debug for NodeState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NodeState")
            .field("name", &self.name)
            .field("stage", &self.stage)
            .field("ready", &self.ready)
            .field("version", &self.version)
            .field("reboots", &self.reboots)
            .field("installations", &self.installations)
            .finish_non_exhaustive()
    }
}

/// What there ever was, also if it has been wiped since.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// The number of clusters of etcd that were bootstrapped.
    pub clusters: usize,
    /// The number of sets of secrets with which nodes have run.
    pub secrets: usize,
    /// The SHA-256 of each snapshot that was restored, in hexadecimal digits.
    pub restored: Vec<String>,
}

/// The clusters of etcd at one moment. All but `clusters` is about the oldest.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EtcdState {
    /// The number of clusters of which a node has data.
    pub clusters: usize,
    /// The host names of the members that vote.
    pub voters: Vec<String>,
    /// The host names of those that do not vote yet.
    pub learners: Vec<String>,
    /// The host name of the leader; none without a quorum.
    pub leader: Option<String>,
}
