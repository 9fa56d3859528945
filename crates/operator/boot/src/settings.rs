//! Writes facts as NixOS settings. Each function returns complete lines of a module.

use ipnet::IpNet;

use crate::declared::FileSystem;
use crate::facts::{Facts, Interface, Layer};

/// Returns `text` as a Nix string. Control characters are left out, because the text is also shown in terminals.
pub fn string(text: &str) -> String {
    let mut quoted = String::from('"');
    for character in text.chars().filter(|it| !it.is_control()) {
        if matches!(character, '"' | '\\' | '$') {
            quoted.push('\\');
        }
        quoted.push(character);
    }
    quoted + "\""
}

/// Returns a Nix list of strings.
pub fn list<T: AsRef<str>>(items: impl IntoIterator<Item = T>) -> String {
    let items: String = items
        .into_iter()
        .map(|it| string(it.as_ref()) + " ")
        .collect();
    format!("[ {items}]")
}

/// Declares a file system.
pub fn file_system(entry: &FileSystem) -> String {
    let mut fields = format!(
        "device = {}; fsType = {};",
        string(&entry.device),
        string(&entry.fs_type)
    );
    if !entry.options.is_empty() {
        fields += &format!(" options = {};", list(&entry.options));
    }
    if entry.needed_for_boot && !entry.is_always_mounted_early() {
        fields += " neededForBoot = true;";
    }
    format!(
        "fileSystems.{} = {{ {fields} }};",
        string(&entry.mount_point)
    )
}

/// Makes the initrd provide the device with the kernel name `name`. Returns `None` if that needs no setting, or none
/// that can be derived.
pub fn layer(facts: &Facts, name: &str) -> Option<String> {
    let device = facts.devices.get(name)?;
    Some(match &device.layer {
        Layer::Luks {
            name,
            allows_discards,
            ..
        } => format!(
            "boot.initrd.luks.devices.{} = {{ device = {};{} }};",
            string(name),
            string(&facts.stable_path(device.lower.first()?)),
            if *allows_discards {
                " allowDiscards = true;"
            } else {
                ""
            }
        ),
        Layer::Lvm { .. } => "boot.initrd.services.lvm.enable = true;".to_owned(),
        Layer::Raid { .. } => "boot.swraid.enable = true;".to_owned(),
        Layer::Plain | Layer::Other(_) => return None,
    })
}

/// Adds modules to the initrd, with the modules and tools that LVM needs beside them.
pub fn modules(names: &[&str]) -> Vec<String> {
    let mut all = Vec::new();
    for name in names {
        all.push(*name);
        match *name {
            "dm_raid" => all.extend(["raid0", "raid1", "raid10", "raid456"]),
            "dm_cache" => all.push("dm_cache_smq"),
            _ => {}
        }
    }
    let mut lines = vec![format!(
        "boot.initrd.availableKernelModules = {};",
        list(all)
    )];
    if names.contains(&"dm_thin_pool") || names.contains(&"dm_cache") {
        lines.push("services.lvm.boot.thin.enable = true;".to_owned());
    }
    lines
}

/// Sets the ZFS host ID.
pub fn host_id(id: &str) -> String {
    format!("networking.hostId = {};", string(id))
}

/// Sets the mount point of the EFI system partition.
pub fn esp(path: &str) -> String {
    format!("boot.loader.efi.efiSysMountPoint = {};", string(path))
}

/// Sets kernel parameters.
pub fn kernel_parameters<T: AsRef<str>>(parameters: impl IntoIterator<Item = T>) -> String {
    format!("boot.kernelParams = {};", list(parameters))
}

/// Sets the D-Bus implementation.
pub fn dbus(implementation: &str) -> String {
    format!("services.dbus.implementation = {};", string(implementation))
}

/// Selects the boot loader that the host uses. Returns `None` if it is unknown, ambiguous, or none of systemd-boot,
/// GRUB and extlinux.
pub fn boot_loader(facts: &Facts) -> Option<Vec<String>> {
    let loaders = &facts.loaders;
    let candidates = [
        ("systemd-boot", systemd_boot(facts)),
        ("grub", grub(facts)),
        ("extlinux", loaders.has_extlinux.then(extlinux)),
    ];
    let mut present = candidates
        .into_iter()
        .filter(|(name, _)| {
            loaders
                .installer
                .as_ref()
                .is_none_or(|it| it.contains(name))
        })
        .filter_map(|(_, lines)| lines);
    present.next().filter(|_| present.next().is_none())
}

fn systemd_boot(facts: &Facts) -> Option<Vec<String>> {
    let (path, entries) = (facts.loaders.systemd_boot.as_ref()?, &facts.loaders.entries);
    let mut lines = vec!["boot.loader.systemd-boot.enable = true;".to_owned()];
    lines.extend((path != "/boot").then(|| esp(path)));
    let is_partition = |path: &String| {
        facts
            .mounts
            .iter()
            .any(|it| it.path == *path && it.fs_type == "vfat")
    };
    if let Some(other) = entries
        .iter()
        .find(|it| is_partition(it))
        .filter(|_| !entries.contains(path))
    {
        lines.push(format!(
            "boot.loader.systemd-boot.xbootldrMountPoint = {};",
            string(other)
        ));
    }
    Some(lines)
}

fn grub(facts: &Facts) -> Option<Vec<String>> {
    let installations = &facts.loaders.grub;
    let first = installations.first()?;
    let disks = |paths: &[String]| {
        list(paths.iter().map(|path| {
            let link = facts
                .resolve(path)
                .and_then(|name| facts.link(name, "by-id"));
            link.filter(|_| !path.starts_with("/dev/disk/"))
                .unwrap_or(path)
        }))
    };
    let mut lines = vec!["boot.loader.grub.enable = true;".to_owned()];
    if installations.len() == 1 && first.path == "/boot" {
        lines.push(format!(
            "boot.loader.grub.devices = {};",
            disks(&first.devices)
        ));
        lines.extend(first.esp.as_deref().filter(|it| *it != "/boot").map(esp));
    } else {
        let entries = installations.iter().map(|it| {
            let (path, esp) = (
                string(&it.path),
                string(it.esp.as_ref().unwrap_or(&it.path)),
            );
            format!(
                "{{ path = {path}; efiSysMountPoint = {esp}; devices = {}; }} ",
                disks(&it.devices)
            )
        });
        lines.push(format!(
            "boot.loader.grub.mirroredBoots = [ {}];",
            String::from_iter(entries)
        ));
    }
    if first.esp.is_some() {
        lines.push("boot.loader.grub.efiSupport = true;".to_owned());
        lines.push(match facts.loaders.has_grub_entry {
            true => "boot.loader.efi.canTouchEfiVariables = true;".to_owned(),
            false => "boot.loader.grub.efiInstallAsRemovable = true;".to_owned(),
        });
    }
    let holder = facts.mount_of(&first.path).map(|mount| FileSystem {
        mount_point: mount.path.clone(),
        device: mount.source.clone(),
        fs_type: mount.fs_type.clone(),
        ..FileSystem::default()
    });
    let stack = holder.iter().flat_map(|it| facts.stack(it));
    if stack
        .filter_map(|it| facts.devices.get(it))
        .any(|it| matches!(it.layer, Layer::Luks { .. }))
    {
        lines.push("boot.loader.grub.enableCryptodisk = true;".to_owned());
    }
    Some(lines)
}

fn extlinux() -> Vec<String> {
    vec![
        "boot.loader.grub.enable = false;".to_owned(),
        "boot.loader.generic-extlinux-compatible.enable = true;".to_owned(),
    ]
}

/// Sets the static addresses of an interface, and its routes other than the default route.
pub fn addresses(interface: &Interface) -> Vec<String> {
    let prefix = format!("networking.interfaces.{}", string(&interface.name));
    let fields = |it: IpNet| {
        format!(
            "address = \"{}\"; prefixLength = {};",
            it.addr(),
            it.prefix_len()
        )
    };
    let mut lines = Vec::new();
    for (family, is_ipv4) in [("ipv4", true), ("ipv6", false)] {
        let addresses = interface
            .addresses
            .iter()
            .filter(|it| it.addr().is_ipv4() == is_ipv4);
        let addresses: String = addresses
            .map(|it| format!("{{ {} }} ", fields(*it)))
            .collect();
        let routes = interface
            .routes
            .iter()
            .filter(|it| it.via.is_ipv4() == is_ipv4);
        let routes: String = routes
            .filter_map(|it| {
                Some(format!(
                    "{{ {} via = \"{}\"; }} ",
                    fields(it.destination?),
                    it.via
                ))
            })
            .collect();
        for (name, items) in [("addresses", addresses), ("routes", routes)] {
            if !items.is_empty() {
                lines.push(format!("{prefix}.{family}.{name} = [ {items}];"));
            }
        }
    }
    if !lines.is_empty() {
        lines.push(format!("{prefix}.useDHCP = {};", interface.uses_dhcp));
    }
    lines
}
