//! Checks that the initrd finds the file systems that it mounts, and the Nix store on them.

use super::devices::Stack;
use crate::declared::{Declared, FileSystem};
use crate::facts::{Facts, Layer, Mount, below};
use crate::problem::{Kind, Problem};
use crate::settings;

const STORE: &str = "/nix/store";

pub(super) fn check(facts: &Facts, declared: &Declared) -> Vec<Problem> {
    let Some(all) = &declared.file_systems else {
        return Vec::new();
    };
    let mut problems = Vec::new();
    for entry in all.iter().filter(|it| it.is_mounted_early()) {
        let is_required = entry.option("nofail").is_none() && entry.option("noauto").is_none();
        for mut problem in check_entry(facts, declared, entry) {
            if !is_required {
                problem.severity = crate::Severity::Warning;
            }
            problems.push(problem);
        }
    }
    problems.extend(store(facts, declared, all));
    // With gpt-auto, the root file system has no entry.
    for entry in facts
        .fstab
        .iter()
        .filter(|it| it.is_mounted_early() && it.mount_point != "/")
    {
        if !all.iter().any(|it| it.mount_point == entry.mount_point) {
            let message = format!(
                "the system does not mount {}, which the host mounts at boot",
                entry.mount_point
            );
            problems.push(Problem::warning(
                Kind::FileSystem,
                message,
                settings::file_system(entry),
            ));
        }
    }
    problems
}

fn check_entry(facts: &Facts, declared: &Declared, entry: &FileSystem) -> Vec<Problem> {
    let (path, device) = (&entry.mount_point, &entry.device);
    let stack = Stack {
        facts,
        declared,
        path,
    };
    if entry.fs_type == "zfs" {
        let mut problems = stack.check_all(&facts.pool_members(device), true);
        problems.extend(host_id(facts, declared, entry));
        problems.extend(dataset(facts, declared, entry));
        return problems;
    }
    let problem = |message| Problem::warning(Kind::FileSystem, message, current(facts, path));
    let Some(name) = resolve(facts, declared, device) else {
        if !device.starts_with("/dev/") && !device.contains('=') || facts.links.is_empty() {
            return Vec::new();
        }
        // The device may be inside a LUKS volume that is closed now, or be created by the initrd.
        let is_open = |device: &String| facts.lacks(device) || holder(facts, device).is_some();
        let is_proven = facts.lacks(device)
            && declared
                .luks
                .as_ref()
                .is_some_and(|it| it.values().all(is_open))
            && declared.creates_devices == Some(false)
            && !stack.may_open_anything()
            && !facts.fstab.iter().any(|it| it.device == *device);
        return vec![
            problem(format!(
                "{path} is declared on {device}, which the host does not have"
            ))
            .proven_if(is_proven),
        ];
    };
    let mut problems = stack.check_all(&facts.members(name), entry.option("degraded").is_some());
    problems.extend(stack.check_luks_name(device, name));
    let family = |fs_type: &'_ str| {
        if fs_type.starts_with("ext") {
            "ext".to_owned()
        } else {
            fs_type.to_owned()
        }
    };
    let is_on_disk =
        |fs_type: &str| ["btrfs", "ext", "f2fs", "xfs"].contains(&family(fs_type).as_str());
    let mounted = facts
        .mounts
        .iter()
        .find(|it| facts.device_of(it) == Some(name));
    if let Some(Mount {
        fs_type: actual, ..
    }) = mounted
        && is_on_disk(actual)
        && is_on_disk(&entry.fs_type)
        && family(actual) != family(&entry.fs_type)
    {
        let message = format!(
            "{path} is declared as {}, but {device} holds {actual}",
            entry.fs_type
        );
        problems.push(problem(message).proven_if(declared.creates_devices == Some(false)));
    }
    let now = facts
        .mount_of(path)
        .filter(|it| it.path == *path)
        .and_then(|it| facts.device_of(it));
    if now.is_some_and(|it| !facts.members(name).contains(&it)) {
        problems.push(problem(format!(
            "{path} is declared on {device}, but is mounted from another device"
        )));
    }
    problems
}

/// Returns the device that a path will refer to. A LUKS volume gets the name that the new system gives it.
fn resolve<'a>(facts: &'a Facts, declared: &Declared, device: &str) -> Option<&'a str> {
    let renamed = || {
        holder(
            facts,
            declared
                .luks
                .as_ref()?
                .get(device.strip_prefix("/dev/mapper/")?)?,
        )
    };
    renamed().or_else(|| facts.resolve(device))
}

/// Returns the open LUKS volume on an encrypted device.
fn holder<'a>(facts: &'a Facts, encrypted: &str) -> Option<&'a str> {
    let lower = facts.resolve(encrypted)?;
    let mut volumes = facts
        .devices
        .iter()
        .filter(|(_, it)| matches!(it.layer, Layer::Luks { .. }));
    let found = volumes.find(|(_, it)| it.lower.iter().any(|it| it == lower));
    found.map(|(name, _)| name.as_str())
}

fn dataset(facts: &Facts, declared: &Declared, entry: &FileSystem) -> Option<Problem> {
    let (path, name) = (&entry.mount_point, entry.device.split('@').next()?);
    if facts.datasets.is_empty() || facts.datasets.contains(name) {
        return None;
    }
    // A pool that is not imported now may still exist.
    let is_imported = facts.datasets.contains(name.split('/').next()?);
    let message =
        format!("{path} is declared on the ZFS dataset {name}, which the host does not have");
    let problem = Problem::warning(Kind::FileSystem, message, current(facts, path));
    Some(problem.proven_if(is_imported && declared.creates_devices == Some(false)))
}

fn host_id(facts: &Facts, declared: &Declared, entry: &FileSystem) -> Option<Problem> {
    let (old, new) = (facts.host_id.as_ref()?, declared.host_id.as_ref()?);
    let mut parameters = declared.kernel_parameters.iter().flatten();
    let is_forced = declared.forces_import != Some(false)
        || parameters.any(|it| it.contains("zfs_force") || it.contains("spl_hostid"));
    (!old.eq_ignore_ascii_case(new)).then(|| {
        let message = format!(
            "the ZFS pool of {} belongs to the host ID {old}, not {new}",
            entry.mount_point
        );
        Problem::warning(Kind::HostId, message, settings::host_id(old))
            .proven_if(!is_forced && !facts.pool_members(&entry.device).is_empty())
    })
}

/// The new system is copied into the running Nix store, so it can only boot if it mounts that same directory.
fn store(facts: &Facts, declared: &Declared, all: &[FileSystem]) -> Option<Problem> {
    let mount = facts.mount_of(STORE)?;
    let containing = all
        .iter()
        .filter(|it| below(STORE, &it.mount_point).is_some());
    let entry = containing.max_by_key(|it| it.mount_point.len())?;
    if ["bind", "rbind", "subvolid", "X-mount.subdir"]
        .iter()
        .any(|it| entry.option(it).is_some())
    {
        return None;
    }
    let device = facts.device_of(mount);
    if device.is_none() && mount.fs_type != "zfs" {
        return None;
    }
    let is_same_file_system = match entry.fs_type.as_str() {
        "tmpfs" => false,
        "zfs" => mount.source == entry.device,
        _ => {
            let members = facts.members(resolve(facts, declared, &entry.device)?);
            // Only btrfs reports the other members of a file system that spans devices.
            mount.fs_type == "bcachefs" || device.is_some_and(|it| members.contains(&it))
        }
    };
    if is_same_file_system {
        let subvolume = match mount.fs_type.as_str() {
            "btrfs" => entry
                .option("subvol")
                .or(facts.default_subvolume.as_deref())?,
            _ => "",
        };
        let segments = |root: &str, mount_point: &str| {
            let path = format!("{root}/{}", below(STORE, mount_point).unwrap_or_default());
            Vec::from_iter(
                path.split('/')
                    .filter(|it| !["", "."].contains(it))
                    .map(str::to_owned),
            )
        };
        if segments(subvolume, &entry.mount_point) == segments(&mount.root, &mount.path) {
            return None;
        }
    }
    // NixOS mounts the store onto itself to make it read-only, so the mount to declare is usually the one above.
    let has_own_entry = facts.fstab.iter().any(|it| it.mount_point == STORE);
    let path = if has_own_entry {
        STORE
    } else {
        &facts.mount_of("/nix")?.path
    };
    let message = format!(
        "the system looks for the Nix store on {} ({}), but the host has it in {} on {}",
        entry.mount_point,
        entry.device,
        format_args!(
            "{}{}",
            mount.root.trim_end_matches('/'),
            below(STORE, &mount.path)?
        ),
        mount.source
    );
    Some(
        Problem::warning(Kind::FileSystem, message, current(facts, path))
            .proven_if(declared.mounts_store == Some(false)),
    )
}

/// Declares the file system that the host has at `path` now.
fn current(facts: &Facts, path: &str) -> String {
    let listed = facts.fstab.iter().find(|it| it.mount_point == path);
    match (listed, facts.mount_of(path).filter(|it| it.path == path)) {
        (Some(entry), _) if !facts.lacks(&entry.device) => settings::file_system(entry),
        (_, Some(mount)) => settings::file_system(&FileSystem {
            mount_point: path.to_owned(),
            device: facts
                .device_of(mount)
                .map_or_else(|| mount.source.clone(), |it| facts.stable_path(it)),
            fs_type: mount.fs_type.clone(),
            options: Vec::from_iter(
                (mount.fs_type == "btrfs").then(|| format!("subvol={}", mount.root)),
            ),
            needed_for_boot: true,
        }),
        _ => format!("fileSystems.{}.enable = false;", settings::string(path)),
    }
}
