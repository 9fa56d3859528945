//! The host file of a machine that keeps its NixOS installation.

mod storage;

use nico_boot::Facts;
use nico_boot::settings::{self, string};

use super::options::{Assignment, Value, assignments};
use super::{Draft, hardware, kernel, network, unique};

const HARDWARE_FILE: &str = "hardware-configuration.nix";

/// The options outside `boot` on which booting, or reaching the host afterwards, can depend.
const RELATED: &[&str] = &[
    "environment.persistence",
    "hardware.deviceTree",
    "preservation",
    "services.udev",
];

/// Options whose effect the running system reports.
const DERIVED: &[&str] = &[
    "boot.initrd.services.lvm",
    "boot.kernelPackages",
    "boot.kernelParams",
    "boot.resumeDevice",
    "boot.swraid",
    "boot.zfs.extraPools",
];

/// Options that select the boot loader, or that a host can boot without.
const DISPENSABLE: &[&str] = &[
    "boot.binfmt",
    "boot.consoleLogLevel",
    "boot.growPartition",
    "boot.initrd.systemd.enable",
    "boot.initrd.verbose",
    "boot.kernel.sysctl",
    "boot.loader.efi",
    "boot.loader.generic-extlinux-compatible.enable",
    "boot.loader.grub.device",
    "boot.loader.grub.devices",
    "boot.loader.grub.efiInstallAsRemovable",
    "boot.loader.grub.efiSupport",
    "boot.loader.grub.enable",
    "boot.loader.grub.enableCryptodisk",
    "boot.loader.grub.mirroredBoots",
    "boot.loader.grub.version",
    "boot.loader.systemd-boot.consoleMode",
    "boot.loader.systemd-boot.enable",
    "boot.loader.systemd-boot.xbootldrMountPoint",
    "boot.plymouth",
    "boot.tmp",
    "services.udev.packages",
];

/// Lists of names to which the host's configuration can add without a conflict.
const LISTS: &[&str] = &[
    "boot.initrd.availableKernelModules",
    "boot.initrd.kernelModules",
    "boot.initrd.supportedFilesystems",
    "boot.kernelModules",
    "boot.supportedFilesystems",
];

pub(super) fn draft(
    name: &str,
    survey: &str,
    facts: &Facts,
    originals: &[(String, String)],
) -> Draft {
    let mut draft = Draft {
        note: "keeps its disks and boot settings; the flake will replace its users and services"
            .to_owned(),
        ..Draft::default()
    };
    draft.section("", [format!("imports = [ ./hardware/{name}.nix ];")]);
    // The host's hardware file may be outdated or incomplete, so it is used only if the running system cannot answer.
    let is_derived = facts.is_installed && facts.fstab.iter().any(|it| it.mount_point == "/");
    let files = originals
        .iter()
        .filter(|(path, _)| is_derived || path != HARDWARE_FILE);
    let options: Vec<Assignment> = files.flat_map(|(_, text)| assignments(text)).collect();
    let own_file = originals
        .iter()
        .find(|(path, _)| path == HARDWARE_FILE && !is_derived);
    let scan = own_file.map_or_else(|| hardware::scan(survey, facts), |(_, text)| text.clone());
    if is_derived {
        storage::add(&mut draft, facts, &scan, &options);
        kernel::add(&mut draft, facts);
    } else if own_file.is_none() {
        draft.to_do.push(
            "declare its file systems, and whatever the initrd needs to mount them".to_owned(),
        );
    }
    draft.hardware = Some(scan);
    draft.to_do.extend(hardware::external_drivers(facts));
    match settings::boot_loader(facts) {
        Some(lines) => draft.section("", lines),
        None => draft.to_do.push("configure its boot loader".to_owned()),
    }
    carry_over(&mut draft, &options, is_derived);
    network::add(&mut draft, facts, true);
    draft.section(
        "The D-Bus implementation that the host ran. Changing it requires a reboot.",
        facts.dbus.map(settings::dbus),
    );
    let versions = options
        .iter()
        .filter(|it| is_within(&it.path, "system.stateVersion"));
    match unique(versions.map(|it| &it.value))[..] {
        [Value::Text(version)] => {
            draft.section("", [format!("system.stateVersion = {};", string(version))]);
        }
        _ => draft.to_do.push(
            "set system.stateVersion to the value in the host's present configuration".to_owned(),
        ),
    }
    draft
}

/// Copies the boot options that have simple values, and makes a TO DO of those that are neither copied nor derived.
fn carry_over(draft: &mut Draft, options: &[Assignment], is_derived: bool) {
    let written = draft.lines.concat() + draft.hardware.as_deref().unwrap_or_default();
    let (mut lines, mut left) = (Vec::new(), Vec::new());
    for Assignment { path, value } in options {
        let is_in = |names: &[&str]| names.iter().any(|it| is_within(path, it));
        let is_undisputed = options
            .iter()
            .all(|it| it.path != *path || it.value == *value);
        let is_plain = path
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || ".-_".contains(it));
        let is_copyable = is_undisputed && is_plain && !written.contains(&format!("{path} ="));
        match value {
            Value::Text(kind) if kind == "luks" && !is_derived => left.push(path.as_str()),
            _ if !is_within(path, "boot") && !is_in(RELATED) => {}
            Value::Scalar(value)
                if path == "boot.loader.efi.canTouchEfiVariables"
                    && is_copyable
                    && !written.contains("Removable") =>
            {
                lines.push(format!("{path} = {value};"));
            }
            _ if is_in(DISPENSABLE) || is_derived && is_in(DERIVED) => {}
            _ if is_derived && storage::is_derived_luks_option(path, &written) => {}
            Value::List(items) if items.is_empty() => {}
            Value::List(_) if LISTS.contains(&path.as_str()) => {}
            Value::Scalar(value)
                if is_copyable
                    && ["boot.loader.", "boot.zfs."]
                        .iter()
                        .any(|it| path.starts_with(it)) =>
            {
                lines.push(format!("{path} = {value};"));
            }
            _ if path == "boot.zfs.devNodes" && written.contains(path) => {}
            _ => left.push(path.as_str()),
        }
    }
    for path in LISTS {
        let items = options
            .iter()
            .filter(|it| it.path == *path)
            .flat_map(|it| match &it.value {
                Value::List(items) => &items[..],
                _ => &[],
            });
        let scanned = draft
            .hardware
            .iter()
            .flat_map(|it| it.lines())
            .find(|it| it.contains(&format!("{path} =")));
        let items =
            unique(items.filter(|it| scanned.is_none_or(|line| !line.contains(&string(it)))));
        lines.extend(draft.extend_list(path, &items));
    }
    draft.section("From the host's /etc/nixos.", unique(lines));
    if !left.is_empty() {
        let names = unique(left).join(", ");
        draft.to_do.push(format!(
            "copy these options from its /etc/nixos, unless it boots without them: {names}"
        ));
    }
}

/// Returns whether `path` is `option` or below it. The path may have a prefix, such as the name of a module in a flake.
fn is_within(path: &str, option: &str) -> bool {
    let is_mount = path.starts_with("fileSystems.") || path.starts_with("disko.");
    !is_mount && format!(".{path}.").contains(&format!(".{option}."))
}
