//! One machine: its boot slots, its configurations and the sequences of Talos.

use nico_talos_config::{Component, Installer, Version};
use nico_talos_plan::Note;

/// An image, by its version and a number for its schematic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Image {
    pub version: Version,
    pub schematic: u8,
}

impl Image {
    pub(crate) fn schematic_id(self) -> String {
        ["a", "b"][usize::from(self.schematic)].repeat(64)
    }

    pub(crate) fn installer(self) -> Installer {
        let id = self.schematic_id();
        Installer::factory(Installer::FACTORY, "metal", false, &id, self.version)
    }

    pub(crate) fn parse(text: &str) -> Self {
        let installer: Installer = text.parse().unwrap();
        Self {
            version: installer.version().unwrap(),
            schematic: u8::from(installer.schematic().unwrap().starts_with('b')),
        }
    }
}

/// What becomes of a boot from a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Works,
    Ill,
    FallsBack,
}

/// A configuration, with one value for each effect of a change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Config {
    pub sysctl: u8,
    pub network: u8,
    pub file: u8,
    pub disk: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Install,
    Reboot,
    Upgrade(Image, Fate),
    Reset { graceful: bool, wipe_state: bool },
}

/// It is invisible until `starts`, stops the services at `stops`, and the machine at `ends`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sequence {
    pub kind: Kind,
    pub starts: u64,
    pub stops: u64,
    pub ends: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cordon {
    Ours,
    Foreign,
}

/// A Node of Kubernetes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Object {
    pub is_ready: bool,
    pub reported: u64,
    pub boot: u32,
    pub cordon: Option<Cordon>,
    pub note: Option<Note>,
    /// For each Pod its number, and since when it is leaving.
    pub pods: Vec<(u64, Option<u64>)>,
    pub components: [Option<Version>; 5],
}

/// A component of Kubernetes, which restarts some seconds after a change.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Service {
    pub version: Version,
    pub before: Version,
    pub changed: u64,
}

impl Service {
    pub(crate) fn running(self, now: u64) -> Option<Version> {
        match now - self.changed {
            0..4 => Some(self.before),
            4..18 => None,
            _ => Some(self.version),
        }
    }

    pub(crate) fn restart(&mut self, version: Version, now: u64) {
        *self = Self {
            version,
            before: self.version,
            changed: now,
        };
    }
}

/// Until when each fault lasts.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Faults {
    pub silence: u64,
    pub illness: u64,
    pub budget: u64,
    pub etcd_down: u64,
    pub lag: u64,
    pub alarm: u64,
    pub learning: u64,
}

#[derive(Clone, Debug)]
pub(crate) struct Machine {
    pub name: String,
    pub is_control_plane: bool,
    pub hardware: usize,
    /// Without a configuration it boots into maintenance mode.
    pub is_configured: bool,
    pub slots: [Option<(Image, Fate)>; 2],
    pub running: usize,
    pub default: usize,
    /// What an installer writes, and when it is done.
    pub installer: Option<(Image, Fate, u64)>,
    pub boot: u32,
    /// The beginning of this boot; in the future while the machine is down.
    pub booted: u64,
    pub sequence: Option<Sequence>,
    pub active: Config,
    pub persistent: Config,
    /// The configuration from before a trial, and when it comes back.
    pub trial: Option<(Config, u64)>,
    /// In the order of [`Component::ALL`].
    pub services: [Service; 5],
    /// The member of etcd whose data it has.
    pub data: Option<u64>,
    /// Until when its etcd is preparing, though it has data.
    pub preparing: u64,
    pub object: Option<Object>,
    pub faults: Faults,
    /// When it last changed in a way that no caller can foresee.
    pub struck: u64,
    /// Whether it is not well yet after a reboot that we asked for.
    pub is_down_by_us: bool,
    pub installations: usize,
    /// The installer that was pulled, and when Talos removes it again.
    pub pulled: Option<(Image, u64)>,
}

impl Machine {
    pub(crate) fn image(&self) -> Image {
        self.slots[self.running].unwrap().0
    }

    pub(crate) fn fate(&self) -> Fate {
        self.slots[self.running].unwrap().1
    }

    pub(crate) fn components(&self) -> &'static [Component] {
        match self.is_control_plane {
            true => &Component::ALL,
            false => &[Component::Kubelet],
        }
    }

    pub(crate) fn service(&self, component: Component) -> Service {
        self.services[component as usize]
    }

    pub(crate) fn has_lifecycle_service(&self) -> bool {
        self.image().version.minor >= 13
    }

    /// Begins a sequence in `delay` seconds. While another one runs, nothing happens.
    pub(crate) fn begin(&mut self, kind: Kind, now: u64, delay: u64) {
        let (starts, length) = (now + delay, if kind == Kind::Reboot { 8 } else { 25 });
        self.sequence.get_or_insert(Sequence {
            kind,
            starts,
            stops: starts + 4,
            ends: starts + length,
        });
    }

    /// Writes beside the *default* slot, which the installer takes for the running one.
    pub(crate) fn install(&mut self, image: Image, fate: Fate) {
        self.default = 1 - self.default;
        self.slots[self.default] = Some((image, fate));
    }

    /// Goes down, and boots at `until`.
    pub(crate) fn restart(&mut self, until: u64) {
        (self.sequence, self.installer, self.trial) = (None, None, None);
        (self.boot, self.booted) = (self.boot + 1, until);
        self.active = self.persistent;
        if self.slots[self.default].is_none_or(|(_, fate)| fate == Fate::FallsBack) {
            self.default = 1 - self.default;
        }
        self.running = self.default;
        self.preparing = until + 6;
    }
}
