//! The units of one system, and which of them are active.
//!
//! A preview does not ask hosts. A unit counts as active if the boot starts it.

use std::collections::{BTreeMap, BTreeSet};

use super::unit_file::UnitFile;
use crate::system::{Systemd, Unit, package_name};

/// Units that systemd's own unit files start, or that are always in use.
const ALWAYS_STARTED: &[&str] = &[
    "basic.target",
    "dbus-broker.service",
    "dbus.service",
    "default.target",
    "getty.target",
    "local-fs.target",
    "multi-user.target",
    "paths.target",
    "remote-fs.target",
    "sockets.target",
    "swap.target",
    "sysinit-reactivation.target",
    "sysinit.target",
    "systemd-journald.service",
    "systemd-logind.service",
    "systemd-udevd.service",
    "timers.target",
];

/// The state of a unit on a host that runs the system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Active,
    Inactive,
    /// The unit is started on demand, or only on some hosts.
    Unknown,
}

pub(super) struct UnitSet<'a> {
    systemd: &'a Systemd,
    pub(super) units: &'a BTreeMap<String, Unit>,
    /// The units that NixOS takes from the systemd package.
    upstream: BTreeSet<&'a str>,
    /// The units that the boot starts.
    pub(super) started: BTreeSet<String>,
}

impl<'a> UnitSet<'a> {
    pub(super) fn of(systemd: &'a Systemd) -> Option<Self> {
        let script = systemd.script.as_deref().unwrap_or_default();
        let list = script.lines().find_map(|line| {
            let line = line.trim().strip_prefix("for i in ")?;
            line.strip_suffix("; do")
        });
        let mut set = Self {
            systemd,
            units: systemd.units.as_ref()?,
            upstream: list.unwrap_or_default().split_whitespace().collect(),
            started: BTreeSet::new(),
        };
        let mut queue = Vec::from_iter(ALWAYS_STARTED.iter().map(|it| (*it).to_owned()));
        queue.push(systemd.default_unit.clone());
        while let Some(name) = queue.pop() {
            if set.is_masked(&name) || !set.started.insert(name.clone()) {
                continue;
            }
            let file = set.file(&name).unwrap_or_default();
            queue.extend(file.names("Unit", &["Wants", "Requires", "BindsTo", "Upholds"]));
            let wanted = (set.units.iter())
                .filter(|(_, it)| it.wanted_by.contains(&name) || it.required_by.contains(&name));
            queue.extend(wanted.map(|(name, _)| name.clone()));
        }
        Some(set)
    }

    /// Whether a target that the boot starts wants the unit directly.
    pub(super) fn is_wanted_by_target(&self, name: &str) -> bool {
        let unit = self.units.get(name).into_iter();
        let mut users = unit.flat_map(|it| it.wanted_by.iter().chain(&it.required_by));
        users.any(|it| it.ends_with(".target") && self.started.contains(it))
    }

    fn is_masked(&self, name: &str) -> bool {
        self.units.get(name).is_some_and(|unit| !unit.enable)
    }

    /// Returns the settings of a unit; `None` if it does not exist or is masked.
    pub(super) fn file(&self, name: &str) -> Option<UnitFile> {
        if self.is_masked(name) {
            return None;
        }
        let Some(unit) = self.units.get(name) else {
            return self.base(name);
        };
        if let Some(path) = &unit.file {
            return Some(UnitFile::in_package(path));
        }
        let text = unit.text.as_deref().unwrap_or_default();
        let own = UnitFile::default().with(text);
        if !name.ends_with(".service") || !own.values("Service", "ExecStart").is_empty() {
            return Some(own);
        }
        // A service without a command extends a file from elsewhere. A package usually names it after itself.
        let packages = self.systemd.packages.iter();
        let providers = packages.filter(|path| name.starts_with(package_name(path)));
        let provider = providers.max_by_key(|path| package_name(path).len());
        let base = (self.base(name)).or_else(|| Some(UnitFile::in_package(provider?)));
        Some(base.unwrap_or_default().with(text))
    }

    /// Returns the file that the systemd package or a template provides for a unit.
    fn base(&self, name: &str) -> Option<UnitFile> {
        if self.upstream.contains(name) {
            let package = self.systemd.package.as_deref();
            // Only services mention the store path of systemd.
            let package = package.filter(|_| name.ends_with(".service"));
            return Some(package.map_or_default(UnitFile::in_package));
        }
        let (prefix, rest) = name.split_once('@')?;
        let (_, kind) = rest.rsplit_once('.').filter(|it| !it.0.is_empty())?;
        self.file(&format!("{prefix}@.{kind}"))
    }

    pub(super) fn state(&self, name: &str, file: &UnitFile) -> State {
        if file.is_transient() {
            State::Inactive
        } else if self.started.contains(name) && !file.has_conditions() {
            State::Active
        } else {
            State::Unknown
        }
    }
}
