//! Keeps a host's file systems, and the LUKS volumes, arrays and pools below them.

use nico_boot::facts::Layer;
use nico_boot::settings::{self, list, string};
use nico_boot::{Facts, FileSystem};

use super::super::options::Assignment;
use super::super::{Draft, hardware, unique};

pub(super) fn add(draft: &mut Draft, facts: &Facts, scan: &str, options: &[Assignment]) {
    // Swap with a random key has no file system to find again, and a host boots without it.
    let is_random = |it: &FileSystem| layers(facts, it).any(|it| matches!(it, Layer::Other(_)));
    let (swap, mounts): (Vec<_>, Vec<_>) = facts.fstab.iter().partition(|it| it.fs_type == "swap");
    let swap = Vec::from_iter(swap.into_iter().filter(|it| !is_random(it)));
    file_systems(draft, facts, &mounts, &swap);

    let pools = facts.pools.keys().flat_map(|it| facts.pool_members(it));
    let used = unique(
        mounts
            .iter()
            .chain(&swap)
            .flat_map(|it| facts.stack(it))
            .chain(pools),
    );
    let mut lines = unique(used.iter().filter_map(|it| settings::layer(facts, it)));
    for device in used.iter().filter_map(|it| facts.devices.get(*it)) {
        match &device.layer {
            Layer::Luks { name, .. } => {
                let option = format!("boot.initrd.luks.devices.{name}.");
                if device
                    .lower
                    .iter()
                    .any(|it| facts.link(it, "by-uuid").is_none())
                {
                    draft.to_do.push(format!(
                        "set the device and the header of the LUKS volume {name}"
                    ));
                } else if !options.iter().any(|it| it.path.contains(&option)) {
                    draft.to_do.push(format!(
                        "declare how the LUKS volume {name} is unlocked, unless a passphrase is typed at the console"
                    ));
                }
            }
            Layer::Other(name) => draft
                .to_do
                .push(format!("declare how /dev/mapper/{name} is set up")),
            _ => {}
        }
    }
    // A module from elsewhere, such as disko, may unlock a volume that is below no file system. CSI drivers open their own.
    for (device, entry) in &facts.devices {
        if let Layer::Luks { name, .. } = &entry.layer
            && !used.contains(&device.as_str())
            && !name.starts_with("pvc-")
            && !options
                .iter()
                .any(|it| it.path.contains(&format!("luks.devices.{name}.")))
        {
            draft.to_do.push(format!(
                "declare the LUKS volume {name}, unless the host does not open it when it boots"
            ));
        }
    }
    if lines.iter().any(|it| it.starts_with("boot.swraid")) {
        // mdadm's monitor fails without a recipient.
        let recipient =
            (!facts.mdadm.iter().any(|it| it.starts_with("MAILADDR"))).then_some("MAILADDR root");
        let entries = facts.mdadm.iter().map(String::as_str).chain(recipient);
        lines.push(format!(
            "boot.swraid.mdadmConf = lib.concatStringsSep \"\\n\" {};",
            list(entries)
        ));
    }
    lines.extend(zfs(draft, facts));
    draft.section("The layers between the disks and the file systems.", lines);

    let early = unique(
        mounts
            .iter()
            .filter(|it| it.is_mounted_early())
            .flat_map(|it| facts.stack(it)),
    );
    draft.section(
        "Drivers for its disks, in addition to those of the hardware scan.",
        hardware::drivers(facts, early, scan),
    );
    if facts.has_initrd_secrets {
        draft.to_do.push(
            "declare the secrets of its initrd (boot.initrd.secrets, or SSH host keys)".to_owned(),
        );
    }
}

/// Returns whether an option belongs to a LUKS volume that is in the `written` module, and is either reported by the
/// running system or does not affect unlocking. A volume that is below no mounted file system is not in the module.
pub(super) fn is_derived_luks_option(path: &str, written: &str) -> bool {
    const PREFIX: &str = "boot.initrd.luks.devices.";
    const DERIVED: [&str; 5] = [
        "allowDiscards",
        "bypassWorkqueues",
        "device",
        "name",
        "preLVM",
    ];
    let option = path.strip_prefix(PREFIX).and_then(|it| it.rsplit_once('.'));
    option.is_some_and(|(volume, name)| {
        DERIVED.contains(&name) && written.contains(&format!("{PREFIX}{} =", string(volume)))
    })
}

fn has_password(entry: &FileSystem) -> bool {
    let options = ["pass", "passwd", "password", "password2", "secret"];
    // CIFS also accepts `username=name%password`.
    let mut users = ["user", "username"]
        .into_iter()
        .filter_map(|it| entry.option(it));
    options.iter().any(|it| entry.option(it).is_some()) || users.any(|it| it.contains('%'))
}

fn layers<'a>(facts: &'a Facts, entry: &FileSystem) -> impl Iterator<Item = &'a Layer> + use<'a> {
    let devices = facts
        .stack(entry)
        .into_iter()
        .filter_map(|it| facts.devices.get(it));
    devices.map(|it| &it.layer)
}

fn file_systems(draft: &mut Draft, facts: &Facts, mounts: &[&FileSystem], swap: &[&FileSystem]) {
    // The names of disks and arrays can change with the kernel and the host name.
    let stable = |device: &str| {
        let is_stable = device.contains('=')
            || device.starts_with("/dev/disk/")
            || device.starts_with("/dev/mapper/");
        let name = facts.resolve(device).filter(|_| !is_stable);
        name.and_then(|it| facts.link(it, "by-uuid"))
            .unwrap_or(device)
            .to_owned()
    };
    let mut lines = Vec::new();
    for entry in mounts {
        let path = &entry.mount_point;
        if has_password(entry) {
            draft.to_do.push(format!(
                "declare the file system {path}, whose options contain a password"
            ));
            continue;
        }
        let mut entry = FileSystem {
            device: stable(&entry.device),
            ..(*entry).clone()
        };
        // The systemd initrd otherwise gives up if the passphrase is not typed within 90 seconds.
        let is_encrypted = layers(facts, &entry).any(|it| matches!(it, Layer::Luks { .. }));
        if is_encrypted
            && entry.is_mounted_early()
            && entry.option("x-systemd.device-timeout").is_none()
        {
            entry
                .options
                .push("x-systemd.device-timeout=infinity".to_owned());
        }
        lines.push(settings::file_system(&entry));
    }
    let swap = swap.iter().map(|it| {
        let options = match it.options.is_empty() {
            true => String::new(),
            false => format!(" options = {};", list(&it.options)),
        };
        format!("{{ device = {};{options} }} ", string(&stable(&it.device)))
    });
    let swap = String::from_iter(swap);
    lines.extend((!swap.is_empty()).then(|| format!("swapDevices = [ {swap}];")));
    draft.section("From the host's /etc/fstab.", lines);
}

fn zfs(draft: &mut Draft, facts: &Facts) -> Vec<String> {
    let datasets = Vec::from_iter(facts.fstab.iter().filter(|it| it.fs_type == "zfs"));
    let mut lines = Vec::from_iter(facts.host_id.as_deref().map(settings::host_id));
    if datasets.is_empty() && facts.pools.is_empty() {
        return lines;
    }
    if lines.is_empty() {
        draft
            .to_do
            .push("set networking.hostId to the output of `hostid` on the host".to_owned());
    }
    let is_mounted = |pool: &str| {
        datasets
            .iter()
            .any(|it| it.device.split('/').next() == Some(pool))
    };
    let extra = Vec::from_iter(facts.pools.keys().filter(|it| !is_mounted(it)));
    if !extra.is_empty() {
        lines.push(r#"boot.supportedFilesystems = [ "zfs" ];"#.to_owned());
        lines.push(format!("boot.zfs.extraPools = {};", list(extra)));
    }
    // NixOS looks for pools in by-id, where virtual disks without a serial number do not appear.
    let members = Vec::from_iter(facts.pools.keys().flat_map(|it| facts.pool_members(it)));
    let kinds = ["by-id", "by-partuuid", "by-path"];
    match kinds
        .iter()
        .find(|kind| members.iter().all(|it| facts.link(it, kind).is_some()))
    {
        Some(&"by-id") => {}
        Some(kind) => lines.push(format!("boot.zfs.devNodes = \"/dev/disk/{kind}\";")),
        None => lines.push(r#"boot.zfs.devNodes = "/dev";"#.to_owned()),
    }
    for dataset in &facts.datasets_with_key_file {
        let holds =
            |it: &&FileSystem| format!("{}/", it.device).starts_with(&format!("{dataset}/"));
        if datasets.iter().any(|it| it.is_mounted_early() && holds(it)) {
            draft.to_do.push(format!(
                "give the initrd the key of the encrypted dataset {dataset}"
            ));
        }
    }
    lines
}
