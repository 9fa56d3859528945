//! How a change takes effect on a node.

use nico_talos_config::{Difference, Effect};
use serde::Serialize;

use crate::cluster::Drift;
use crate::gate::Disruption;

/// What a step takes, from harmless to destructive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Way {
    /// It is stored, and changes nothing on an installed node.
    NoEffect,
    /// It is stored, and takes effect with the next upgrade.
    NextUpgrade,
    /// No reboot.
    NoReboot,
    /// Try mode, then for good.
    Try,
    /// A drain and a reboot.
    Reboot,
    /// Data are deleted.
    Wipe,
}

impl Way {
    /// The way of a whole configuration; `None` when the node has it for good.
    pub fn of(drift: &Drift) -> Option<Self> {
        let ways = drift
            .edits
            .iter()
            .map(|it| Self::of_one(drift, &it.difference));
        ways.chain(drift.next_boot.map(|_| Self::NoReboot)).max()
    }

    /// Talos' own word counts where it asks for a reboot that we did not expect.
    pub(crate) fn of_one(drift: &Drift, difference: &Difference) -> Self {
        match difference.effect {
            Effect::Install => Self::NoEffect,
            Effect::Reboot | Effect::ClusterSecrets => Self::Reboot,
            _ if drift.needs_reboot && !drift.has(Effect::Reboot) => Self::Reboot,
            Effect::Spelling => Self::NoEffect,
            Effect::NextUpgrade => Self::NextUpgrade,
            // A configuration is staged as a whole, and then no part of it is tried.
            Effect::Network if drift.has(Effect::Reboot) => Self::Reboot,
            Effect::Network => Self::Try,
            Effect::Immediate | Effect::Kubernetes | Effect::ClusterNetwork => Self::NoReboot,
        }
    }

    /// What it does to its node.
    pub(crate) fn disruption(self) -> Disruption {
        match self {
            Self::NoEffect | Self::NextUpgrade | Self::NoReboot => Disruption::Services,
            Self::Try | Self::Reboot | Self::Wipe => Disruption::Node,
        }
    }
}
