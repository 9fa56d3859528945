//! Compares a system with the host that is to boot it.
//!
//! A refusal blocks a rollout, so a problem is [`Unbootable`](crate::Severity::Unbootable) only if the facts prove it,
//! or if a setting cannot be read. Anything that an unusual but working configuration could explain is a warning.

mod devices;
mod file_systems;
#[cfg(test)]
mod tests;

use crate::declared::Declared;
use crate::facts::{Facts, series};
use crate::problem::{Kind, Problem};
use crate::settings;

/// Returns the problems that a host would have with a system. There are none for an installer, a container or another
/// distribution, whose current state says nothing about the next boot.
pub fn compare(facts: &Facts, declared: &Declared) -> Vec<Problem> {
    if !facts.is_installed {
        return Vec::new();
    }
    if declared.has_initrd != Some(true) {
        return declared
            .unreadable
            .iter()
            .map(|it| unreadable(it))
            .collect();
    }
    let mut all = file_systems::check(facts, declared);
    all.extend(esp(facts, declared));
    all.extend(boot_loader(facts, declared));
    all.extend(kernel(facts, declared));
    all.extend(kernel_parameters(facts, declared));
    all.extend(addresses(facts, declared));
    all.extend(dbus(facts, declared));
    // File systems share devices, and one setting can fix several problems.
    all.sort_by_key(|it| it.severity != crate::Severity::Unbootable);
    let mut problems: Vec<Problem> = Vec::new();
    for problem in all {
        if !problems.iter().any(|it| it.fix == problem.fix) {
            problems.push(problem);
        }
    }
    problems
}

fn unreadable(option: &str) -> Problem {
    let message =
        format!("{option} fails to evaluate, so NICO cannot tell whether the system boots");
    Problem::warning(Kind::Unreadable, message, format!("{option} = <a value>;")).proven_if(true)
}

fn esp(facts: &Facts, declared: &Declared) -> Option<Problem> {
    let is_systemd_boot = declared.systemd_boot == Some(true);
    let is_grub = declared
        .grub
        .as_ref()
        .is_some_and(|it| it.efi && !it.is_mirrored);
    let path = declared.esp.as_deref()?.trim_end_matches('/');
    let mut file_systems = declared.file_systems.as_ref()?.iter();
    let is_partition = |fs_type: &str| ["vfat", "auto", "autofs"].contains(&fs_type);
    let is_declared = file_systems.clone().any(|it| it.mount_point == path);
    let is_mounted = facts.mounts.iter().any(|it| it.path == path);
    let actual = facts.loaders.systemd_boot.as_deref();
    let actual = actual.or_else(|| facts.loaders.grub.iter().find_map(|it| it.esp.as_deref()));
    let looks_right = file_systems.any(|it| it.mount_point == path && is_partition(&it.fs_type))
        || facts
            .mounts
            .iter()
            .any(|it| it.path == path && is_partition(&it.fs_type));
    if !(is_systemd_boot || is_grub) || looks_right {
        return None;
    }
    let message =
        format!("the boot loader is installed in {path}, where no EFI system partition is mounted");
    let fix = match actual.filter(|it| *it != path) {
        Some(actual) => settings::esp(actual),
        None => format!(
            "fileSystems.{} = {{ device = \"<the ESP>\"; fsType = \"vfat\"; }};",
            settings::string(path)
        ),
    };
    // The installer of systemd-boot fails unless the directory is a mount point.
    let is_proven = is_systemd_boot && !is_declared && !is_mounted && !facts.mounts.is_empty();
    Some(Problem::warning(Kind::Esp, message, fix).proven_if(is_proven))
}

/// A boot loader for the other firmware is only a warning: the user may be about to change the firmware's setting.
fn boot_loader(facts: &Facts, declared: &Declared) -> Option<Problem> {
    let (is_uefi, grub) = (facts.is_uefi?, declared.grub.as_ref());
    let disks = Vec::from_iter(
        grub.iter()
            .flat_map(|it| &it.devices)
            .filter(|it| *it != "nodev"),
    );
    let has_efi = declared.systemd_boot == Some(true) || grub.is_some_and(|it| it.efi);
    let message = if is_uefi && !has_efi && !disks.is_empty() {
        "the host boots with UEFI, but GRUB is installed only for BIOS".to_owned()
    } else if !is_uefi && has_efi && disks.is_empty() {
        "the host does not boot with UEFI, but the boot loader is installed only for UEFI"
            .to_owned()
    } else {
        let missing = disks
            .iter()
            .find(|it| !facts.links.is_empty() && facts.resolve(it).is_none())?;
        format!("GRUB is installed on {missing}, which the host does not have")
    };
    let fix = settings::boot_loader(facts).unwrap_or_else(|| {
        vec![match is_uefi {
            true => "boot.loader.systemd-boot.enable = true;".to_owned(),
            false => "boot.loader.grub.devices = [ \"<the boot disk>\" ];".to_owned(),
        }]
    });
    Some(Problem::warning(Kind::BootLoader, message, fix.join(" ")))
}

fn kernel(facts: &Facts, declared: &Declared) -> Option<Problem> {
    let (running, new) = (&facts.kernel.release, declared.kernel_version.as_ref()?);
    (series(new)? < series(running)?).then(|| {
        Problem::warning(
            Kind::Kernel,
            format!(
                "Linux {new} is older than the running {running}, and may not support the hardware"
            ),
            "boot.kernelPackages = pkgs.linuxPackages_latest;".to_owned(),
        )
    })
}

fn kernel_parameters(facts: &Facts, declared: &Declared) -> Option<Problem> {
    // One entry of the option may hold several parameters.
    let new = format!(" {} ", declared.kernel_parameters.as_ref()?.join(" "));
    let is_kept = |parameter: &str| match parameter.split_once('=') {
        Some((name, _)) => new.contains(&format!(" {name}=")),
        None => new.contains(&format!(" {parameter} ")),
    };
    let lost = Vec::from_iter(facts.kernel.parameters.iter().filter(|it| !is_kept(it)));
    (!lost.is_empty()).then(|| {
        let message = "the system drops kernel parameters that the host has now".to_owned();
        Problem::warning(Kind::Kernel, message, settings::kernel_parameters(lost))
    })
}

fn addresses(facts: &Facts, declared: &Declared) -> Vec<Problem> {
    let Some(entries) = &declared.addresses else {
        return Vec::new();
    };
    let words = entries.iter().flat_map(|it| it.split([' ', '/']));
    let new: Vec<std::net::IpAddr> = words.filter_map(|it| it.parse().ok()).collect();
    let problems = facts.interfaces.iter().filter_map(|interface| {
        let lost = interface
            .addresses
            .iter()
            .find(|it| !new.contains(&it.addr()))?;
        Some(Problem::warning(
            Kind::Address,
            format!(
                "the system does not declare the static address {} of {}",
                lost.addr(),
                interface.name
            ),
            settings::addresses(interface).join(" "),
        ))
    });
    problems.collect()
}

fn dbus(facts: &Facts, declared: &Declared) -> Option<Problem> {
    let (running, new) = (facts.dbus?, declared.dbus.as_ref()?);
    (running != new).then(|| {
        let message =
            format!("the D-Bus implementation changes from {running} to {new}, which NixOS supports only with a reboot");
        Problem::warning(Kind::Dbus, message, settings::dbus(running))
    })
}
