//! Generates `hosts/hardware/<name>.nix`, which has the drivers and microcode of a host but not its file systems.

use nico_boot::facts::{Layer, STORAGE_MODULES};
use nico_boot::{Facts, settings};

use super::{module, rows, unique};

/// Returns the host's own hardware scan. A host without `nixos-generate-config` gets the equivalent from its sysfs.
pub(super) fn scan(survey: &str, facts: &Facts) -> String {
    // The scan begins with a comment that refers to /etc/nixos.
    let lines = rows(survey, "scan").skip_while(|it| it.starts_with('#'));
    let scan: String = lines.map(|line| format!("{line}\n")).collect();
    if !scan.trim().is_empty() {
        return format!(
            "# The output of `nixos-generate-config --show-hardware-config --no-filesystems`.\n{scan}"
        );
    }
    let mut lines =
        vec![r#"imports = [ (modulesPath + "/installer/scan/not-detected.nix") ];"#.to_owned()];
    let disks = facts.devices.iter().filter(|(_, it)| it.lower.is_empty());
    lines.extend(drivers(facts, disks.map(|(name, _)| name.as_str()), ""));
    let vendor = match rows(survey, "processor").next() {
        Some("GenuineIntel") => Some("intel"),
        Some("AuthenticAMD") => Some("amd"),
        _ => None,
    };
    lines.extend(
        vendor.map(|it| format!("hardware.cpu.{it}.updateMicrocode = lib.mkDefault true;")),
    );
    module(
        "Derived from the drivers that the host was running.",
        &lines,
    )
}

/// Adds the drivers of some devices to the initrd, unless `scan` lists them.
///
/// `nixos-generate-config` looks only at some classes of controllers, so it misses the bridges and platform devices
/// between the processor and a disk.
pub(super) fn drivers<'a>(
    facts: &Facts,
    devices: impl IntoIterator<Item = &'a str>,
    scan: &str,
) -> Vec<String> {
    let devices = Vec::from_iter(devices.into_iter().filter_map(|it| facts.devices.get(it)));
    let volumes = devices.iter().filter_map(|it| match it.layer {
        Layer::Lvm { module } => module,
        _ => None,
    });
    let all = devices.iter().flat_map(|it| &it.drivers);
    // A driver that another distribution has built in can be a module in NixOS, but its name may not be a module's.
    let modules = all.filter(|it| it.is_module || STORAGE_MODULES.contains(&it.name.as_str()));
    let missing = modules
        .map(|it| it.name.as_str())
        .chain(volumes.map(|it| -> &str { it }))
        .filter(|it| {
            !facts.external_modules.contains(*it) && !scan.contains(&settings::string(it))
        });
    match unique(missing) {
        names if names.is_empty() => Vec::new(),
        names => settings::modules(&names),
    }
}

/// Describes the drivers of disks and network cards that the standard kernel lacks.
pub(super) fn external_drivers(facts: &Facts) -> impl Iterator<Item = String> {
    let modules = facts.external_modules.iter();
    modules.map(|it| {
        format!("add the driver {it}, which is not part of Linux, to boot.extraModulePackages")
    })
}
