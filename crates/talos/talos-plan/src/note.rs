//! The annotation of a Node that is being rebooted, from which any later run goes on.
//!
//! Talos does not tell what is installed but not yet booted, and a second installation in one boot
//! overwrites the system that runs. So the note is written *before* each call that cannot be repeated.

use nico_talos_config::Installer;
use serde::{Deserialize, Serialize};

/// Annotation on a Node of a Talos cluster: the operation that `nico talos` has begun on it, as JSON.
pub const ANNOTATION: &str = "nico.homystack.com/talos";

/// Unfinished work on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Note {
    /// What the reboot is for.
    pub work: Work,
    /// The boot in which the work began.
    pub boot_id: String,
    /// The Talos of that boot.
    pub version: String,
    /// The schematic of that boot.
    pub schematic: String,
    /// Whether the cordon of the Node is ours.
    pub cordoned: bool,
    /// The installation that was asked for in that boot.
    pub installation: Option<Installation>,
    /// Whether the call that reboots may have been sent.
    pub rebooting: bool,
    /// The objects of Flux that were not ready before.
    pub unready_flux: Vec<String>,
}

/// The purpose of a reboot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Work {
    /// Another image.
    Upgrade,
    /// A staged configuration.
    Apply,
    /// The other boot slot.
    Rollback,
    /// Back to maintenance mode.
    Reset,
    /// Without its data, to join anew.
    Rejoin,
}

/// An image that may be in the other boot slot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Installation {
    /// The installer.
    pub image: String,
    /// Whether Talos said that it has taken it.
    pub confirmed: bool,
}

impl Note {
    /// Whether only a reboot can end the work.
    pub fn is_committed(&self) -> bool {
        self.rebooting || self.installation.is_some()
    }

    /// The image whose installation was asked for.
    pub fn installer(&self) -> Option<Installer> {
        self.installation.as_ref()?.image.parse().ok()
    }
}

impl Work {
    /// The command that does this work on a node.
    pub fn command(self, node: &str) -> String {
        match self {
            Self::Upgrade => "nico talos upgrade".to_owned(),
            Self::Apply => "nico talos apply".to_owned(),
            Self::Rollback => format!("nico talos rollback {node}"),
            Self::Reset => format!("nico talos reset {node}"),
            Self::Rejoin => format!("nico talos reset --rejoin {node}"),
        }
    }
}
