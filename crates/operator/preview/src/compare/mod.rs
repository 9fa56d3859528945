//! Compares the running system of a machine with its new one.
//!
//! - `packages`: versions
//! - `units`: the actions of NixOS's `switch-to-configuration`; `unit_file`: the settings of one unit;
//!   `unit_set`: the units of one system; `mounts`: `/etc/fstab`

mod mounts;
#[cfg(test)]
mod names_tests;
mod packages;
#[cfg(test)]
mod tests;
mod unit_file;
mod unit_set;
mod units;

pub(crate) use packages::order;

use nico_api::nixos_configuration::StagedSystem;
use std::collections::{BTreeMap, BTreeSet};

use nico_distribution::settings;

use crate::report::{Changes, FileAction, FileChange, Reboot, UnitAction, UnitChange};
use crate::system::{Boot, System, package_name};

/// The settings and the state of a machine that affect an activation.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Host {
    /// Whether NICO may reboot the machine.
    pub(crate) may_reboot: bool,
    /// Whether an earlier change still needs a reboot.
    pub(crate) awaits_reboot: bool,
    /// Whether `activation.action` is `Boot`.
    pub(crate) activates_at_boot: bool,
}

/// Returns the changes on a host that switches from `old` to `new`.
pub(crate) fn systems(old: &System, new: &System, host: Host) -> Changes {
    let mut changes = Changes::default();
    let mut reasons = Vec::new();
    if old.path != new.path {
        (changes.packages, changes.rebuilt) = packages::compare(&old.packages, &new.packages);
        changes.files = files(old, new);
        reasons = refusals(&old.boot, &new.boot);
        if host.activates_at_boot {
            reasons.push("activation.action is Boot".to_owned());
        }
        changes.deferred = !reasons.is_empty();
        reasons.extend(boot_changes(&old.boot, &new.boot));
        if !changes.deferred {
            changes.units = units::compare(&old.systemd, &new.systemd);
            add_restart(&mut changes.units, old, new);
            changes.remarks = unit_remarks(old, new);
        }
    }
    if host.awaits_reboot {
        reasons.push("an earlier change still needs a reboot".to_owned());
    }
    changes.reboot = match (reasons.is_empty(), host.may_reboot) {
        (true, _) => Reboot::No,
        (false, true) => Reboot::Yes,
        (false, false) => Reboot::Required,
    };
    changes.reboot_reasons = reasons;
    changes
}

/// Adds the restart of Kubernetes that NICO itself makes after the switch.
fn add_restart(units: &mut Vec<UnitChange>, old: &System, new: &System) {
    let Some(restart) = settings::restart(&old.texts, &new.texts) else {
        return;
    };
    let name = format!("{}.service", restart.unit);
    if !units
        .iter()
        .any(|it| it.name == name && it.action == UnitAction::Restart)
    {
        units.retain(|it| it.name != name);
        units.push(UnitChange {
            name,
            action: UnitAction::Restart,
            if_active: false,
            why: format!("reads {} when it starts", restart.files.join(", ")),
        });
        units.sort_by_key(|it| (it.if_active, it.action));
    }
}

/// Returns the parts that differ, as the operator finds them in the two closures.
pub(crate) fn differences(old: &System, new: &System) -> Option<Vec<String>> {
    fn keys<T: PartialEq>(
        old: &BTreeMap<String, T>,
        new: &BTreeMap<String, T>,
    ) -> BTreeSet<String> {
        old.keys()
            .chain(new.keys())
            .filter(|it| old.get(*it) != new.get(*it))
            .cloned()
            .collect()
    }
    let (before, after) = (&old.systemd, &new.systemd);
    let mut parts = keys(before.units.as_ref()?, after.units.as_ref()?);
    parts.extend(keys(&old.parts, &new.parts));
    parts.extend(files(old, new).into_iter().map(|it| it.path));
    let lost = old.programs.iter().filter(|it| !new.programs.contains(it));
    parts.extend(lost.map(|it| format!("package:{}", package_name(it))));
    let others = [
        ("kernel", old.boot.kernel != new.boot.kernel),
        ("initrd", old.boot.initrd != new.boot.initrd),
        ("kernel-modules", old.boot.modules != new.boot.modules),
        ("kernel-params", old.boot.parameters != new.boot.parameters),
        (
            "switch-inhibitors",
            old.boot.inhibitors != new.boot.inhibitors,
        ),
        (
            "systemd",
            (&before.package, &before.packages) != (&after.package, &after.packages),
        ),
    ];
    parts.extend(others.iter().filter(|it| it.1).map(|it| it.0.to_owned()));
    (parts.len() <= StagedSystem::MAX_DIFFERENCES).then(|| Vec::from_iter(parts))
}

/// The changes for which NixOS refuses to switch a running system.
fn refusals(old: &Boot, new: &Boot) -> Vec<String> {
    let inhibitors = old.inhibitors.iter().filter_map(|(name, from)| {
        let to = new.inhibitors.get(name).filter(|to| *to != from)?;
        Some(format!("{name} changes from {from} to {to}"))
    });
    let init = (old.init_interface != new.init_interface)
        .then(|| "the new systemd is incompatible with the running one".to_owned());
    inhibitors.chain(init).collect()
}

/// The changes after which NICO reports `rebootRequired`.
fn boot_changes(old: &Boot, new: &Boot) -> Vec<String> {
    if old.kernel != new.kernel {
        return vec![match (&old.kernel_version, &new.kernel_version) {
            (Some(from), Some(to)) if from != to => {
                format!("the kernel changes from {from} to {to}")
            }
            _ => "the kernel is rebuilt".to_owned(),
        }];
    }
    let initrd = (old.initrd != new.initrd).then_some("the initrd changes");
    let modules = (old.modules != new.modules).then_some("the kernel modules change");
    let parameters = (old.parameters != new.parameters).then_some("the kernel parameters change");
    let reasons = initrd.into_iter().chain(modules).chain(parameters);
    reasons.map(str::to_owned).collect()
}

fn files(old: &System, new: &System) -> Vec<FileChange> {
    let paths = BTreeSet::from_iter(old.etc.keys().chain(new.etc.keys()));
    let change = |path: &String| {
        let change = match (old.etc.get(path), new.etc.get(path)) {
            (before, after) if before == after => return None,
            (None, _) => FileAction::Added,
            (_, None) => FileAction::Removed,
            _ => FileAction::Changed,
        };
        let path = format!("/etc/{path}");
        Some(FileChange { path, change })
    };
    // Units are reported one by one.
    let paths = paths.into_iter().filter(|path| *path != "systemd/system");
    paths.filter_map(change).collect()
}

/// Describes the effects on units that the list of units does not show.
fn unit_remarks(old: &System, new: &System) -> Vec<String> {
    let (before, after) = (&old.systemd, &new.systemd);
    if before.units.is_none() || after.units.is_none() {
        return vec!["the units are unknown, because the system has no systemd.units".to_owned()];
    }
    let mut remarks = Vec::new();
    let settings = "systemd/system.conf";
    if before.package != after.package || old.etc.get(settings) != new.etc.get(settings) {
        remarks.push("systemd re-executes itself".to_owned());
    }
    let [before, after] = [before, after]
        .map(|systemd| BTreeSet::from_iter(systemd.package.iter().chain(&systemd.packages)));
    let changed = before.symmetric_difference(&after);
    let names = Vec::from_iter(BTreeSet::from_iter(changed.map(|it| package_name(it))));
    if !names.is_empty() {
        remarks.push(format!(
            "further units may be affected, because these packages contain unit files that only a build shows: {}",
            names.join(", ")
        ));
    }
    remarks
}
