//! Actions on nodes, and what a run does next.

use std::fmt;

use nico_drain::DrainedPod;
use nico_talos_config::Component;

use crate::note::Note;

/// The decision after one look at the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// Do these in order; the first failure stops the rest.
    Act(Vec<Action>),
    /// Look again soon.
    Wait {
        /// What is waited for.
        reason: String,
        /// Evictions to ask for first.
        meanwhile: Vec<Action>,
    },
    /// End before the goal.
    Stop(Stop),
    /// The goal is reached.
    Done,
}

/// An end before the goal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stop {
    /// Why, and what to do about it.
    pub reason: String,
    /// Whether only the time for the whole command is over.
    pub is_late: bool,
    /// Takes back what needs no reboot to be taken back.
    pub cleanup: Vec<Action>,
    /// The node whose last kernel messages may tell more.
    pub suspect: Option<String>,
}

/// One call for one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Action {
    /// The name of the node in the repository.
    pub node: String,
    /// The call.
    pub call: Call,
}

/// A call to Talos or Kubernetes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Call {
    /// Replaces the note of the Node, only if it still is `was`. Our cordon comes and goes with it.
    Note {
        /// The note that was observed.
        was: Option<Box<Note>>,
        /// The new one.
        note: Option<Box<Note>>,
    },
    /// Evicts a Pod.
    Evict(DrainedPod),
    /// Deletes the Node.
    DeleteNode,
    /// Pulls an installer.
    PullInstaller(String),
    /// Pulls a component in the repository's version of Kubernetes.
    PullComponent(Component),
    /// Saves a snapshot of etcd.
    Snapshot,
    /// Writes an image into the other boot slot (Talos 1.13 and newer).
    Install(String),
    /// Installs an image and reboots (up to Talos 1.12).
    Upgrade {
        /// The installer.
        image: String,
        /// Whether the firmware boots it, and not kexec.
        power_cycle: bool,
    },
    /// Reboots.
    Reboot {
        /// Whether the firmware boots it, and not kexec.
        power_cycle: bool,
    },
    /// Reboots into the other boot slot.
    Rollback,
    /// Hands the leadership of etcd to another member.
    ForfeitLeadership,
    /// Applies the repository's configuration.
    Apply(Mode),
    /// Gives a node in maintenance mode its first configuration.
    Configure,
    /// Makes the node the first member of a new etcd.
    Bootstrap,
    /// Removes another member from etcd.
    RemoveMember(u64),
    /// Wipes EPHEMERAL, and reboots.
    Reset {
        /// Whether the node first leaves etcd.
        graceful: bool,
        /// Whether STATE, with the configuration, is wiped too.
        wipe_state: bool,
    },
    /// Sets a component of the active configuration to the repository's version of Kubernetes.
    SetVersion(Component),
    /// Applies the node's bootstrap manifests to the cluster.
    SyncManifests,
}

/// The modes of ApplyConfiguration in use. AUTO is not: up to Talos 1.13 it may reboot without a drain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// At once, and for good.
    NoReboot,
    /// At once, until [`crate::request::TRY_TIMEOUT`].
    Try,
    /// At the next boot.
    Staged,
}

/// The result of an action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It was taken.
    Done,
    /// There was no answer: it may have been taken.
    Unknown(String),
    /// It was refused, or has failed.
    Failed(String),
}

impl Call {
    /// Whether the node goes down by it.
    pub fn reboots(&self) -> bool {
        matches!(
            self,
            Self::Reboot { .. } | Self::Upgrade { .. } | Self::Rollback | Self::Reset { .. }
        )
    }
}

impl fmt::Display for Call {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_cordoned = |note: &Option<Box<Note>>| note.as_ref().is_some_and(|it| it.cordoned);
        let way = |power_cycle: &bool| if *power_cycle { " by power cycle" } else { "" };
        let text = match self {
            Self::Note { was, note } => match (is_cordoned(was), is_cordoned(note)) {
                (false, true) => "cordon",
                (true, false) => "uncordon",
                _ => "annotate the Node",
            },
            Self::Evict(pod) => &format!("evict {}/{}", pod.namespace, pod.name),
            Self::DeleteNode => "delete the Node",
            Self::PullInstaller(image) => &format!("pull {image}"),
            Self::PullComponent(component) => &format!("pull {component}"),
            Self::Snapshot => "take an etcd snapshot",
            Self::Install(image) => &format!("install {image}"),
            Self::Upgrade { image, power_cycle } => {
                &format!("install {image} and reboot{}", way(power_cycle))
            }
            Self::Reboot { power_cycle } => &format!("reboot{}", way(power_cycle)),
            Self::Rollback => "reboot into the previous image",
            Self::ForfeitLeadership => "transfer etcd leadership",
            Self::Apply(Mode::NoReboot) => "apply the configuration",
            Self::Apply(Mode::Try) => "apply the configuration in try mode",
            Self::Apply(Mode::Staged) => "stage the configuration",
            Self::Configure => "install Talos",
            Self::Bootstrap => "bootstrap etcd",
            Self::RemoveMember(id) => &format!("remove member {id:x} from etcd"),
            Self::Reset { wipe_state, .. } if *wipe_state => "wipe STATE and EPHEMERAL",
            Self::Reset { .. } => "wipe EPHEMERAL",
            Self::SetVersion(component) => &format!("upgrade {component}"),
            Self::SyncManifests => "apply the bootstrap manifests",
        };
        formatter.write_str(text)
    }
}
