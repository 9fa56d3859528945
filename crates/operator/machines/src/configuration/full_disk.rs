//! Decides whether a system fits on a host, and when a full disk has enough space for a retry.
//! Performs no I/O.
//!
//! A prediction refuses only what certainly does not fit, because a wrong refusal would block the
//! host. Anything else is attempted once. After a failure, the status records how much space must
//! become available (`lastAttempt.awaitedSpace`), and the attempt is not repeated before then.

use std::collections::{BTreeMap, BTreeSet};

use nico_api::reason::ConfigurationReason;
use nico_boot::{Kernels, Loader};
use nico_terminal::text::size;

use crate::nix::host::space::{BootFile, Space};

/// The directory of the Nix store.
const STORE: &str = "/nix/store";

/// The directories that a build, a copy or an activation writes to, other than the boot partition.
pub(super) const HOST_DIRECTORIES: [&str; 7] = [
    STORE,
    "/nix/var",
    "/var/lib",
    "/var/lib/nio",
    "/etc",
    "/run",
    "/tmp",
];

/// The usual mount points of boot partitions.
pub(super) const BOOT_DIRECTORIES: [&str; 4] = ["/boot", "/boot/efi", "/boot/firmware", "/efi"];

/// The best ratio that compression or deduplication is assumed to reach for a NixOS system.
const BEST_RATIO: u64 = 4;

/// Upper limit for the part of the retry margin that depends on the size of the file system.
const MAX_MARGIN: u64 = 64 << 20;

/// For each directory, the number of available bytes at which an attempt is retried.
pub(super) type Awaited = BTreeMap<String, i64>;

/// An error for a system that does not fit on its host.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "cannot {task}: {directory} on the host has space for {}, but {} are needed; the running \
     system was not changed", size(*.available), size(*.needed)
)]
pub(super) struct Shortage {
    pub(super) reason: ConfigurationReason,
    task: &'static str,
    directory: String,
    available: u64,
    needed: u64,
    /// The value of [`available`] at which the system fits.
    sufficient: u64,
}

impl Shortage {
    /// Returns the space at which the system fits.
    pub(super) fn awaited(&self) -> Awaited {
        [(self.directory.clone(), signed(self.sufficient))].into()
    }
}

/// Checks that store paths of `missing` bytes fit into the host's Nix store.
///
/// # Errors
/// [`Shortage`].
pub(super) fn check_store(space: &Space, missing: u64) -> Result<(), Shortage> {
    let Some(store) = space.file_systems.get(STORE) else {
        return Ok(());
    };
    let may_compress = ["btrfs", "zfs", "bcachefs", "f2fs"].contains(&store.kind.as_str());
    let needed = if may_compress || space.deduplicates {
        missing / BEST_RATIO
    } else {
        missing
    };
    if needed <= store.free || space.collects_garbage {
        return Ok(());
    }
    Err(Shortage {
        reason: ConfigurationReason::HostDiskFull,
        task: "copy the system",
        directory: STORE.to_owned(),
        available: store.free,
        needed,
        sufficient: needed,
    })
}

/// Checks that the new kernel and initrd fit on the boot partition once the entries beyond the new
/// system's `configurationLimit` are gone. Returns the files that must be removed beforehand.
///
/// The installer of systemd-boot removes obsolete files before it copies new ones. That of GRUB
/// removes them afterwards, so it cannot recover from a full partition without help.
///
/// # Errors
/// [`Shortage`].
pub(super) fn check_boot<'a>(
    space: &'a Space,
    kernels: &Kernels,
) -> Result<Vec<&'a str>, Shortage> {
    let directory = &kernels.mount_point;
    let is_grub = kernels.loader == Loader::Grub;
    let subdirectory = if is_grub { "/kernels/" } else { "/EFI/nixos/" };
    let files = space.boot_files.iter();
    let files: Vec<&BootFile> = files.filter(|it| it.path.contains(subdirectory)).collect();
    // GRUB reads kernels directly from the store if that is on the same file system.
    let copies_kernels = !is_grub || !files.is_empty();
    let Some(partition) = space.file_systems.get(directory).filter(|_| copies_kernels) else {
        return Ok(Vec::new());
    };
    let is_copied = |path: &str, bytes: u64| {
        // The copy of an initrd is larger if secrets were appended to it.
        let is_copy = |file: &&BootFile| file.size >= bytes && origin(file) == store_hash(path);
        files.iter().any(is_copy)
    };
    let missing = space.new_files.iter();
    let missing = missing.filter(|(path, bytes)| !is_copied(path, **bytes));
    let needed: u64 = missing.map(|(_, bytes)| bytes).sum();
    if needed <= partition.free {
        return Ok(Vec::new());
    }

    // The new generation takes one of the entries.
    let older = kernels.limit.map_or(usize::MAX, |it| it.saturating_sub(1));
    let generations = space.generations.values().rev().take(older).flatten();
    let in_use = space.in_use.iter().filter(|_| is_grub);
    let kept = hashes(generations.chain(in_use).chain(space.new_files.keys()));
    let obsolete = files.iter().filter(|file| !is_kept(file, &kept));
    let obsolete: Vec<_> = obsolete.filter(|it| !is_grub || is_kernel(it)).collect();
    let room = partition.free + obsolete.iter().map(|file| file.size).sum::<u64>();
    if needed <= room {
        let removed = obsolete.iter().filter(|_| is_grub);
        return Ok(removed.map(|file| file.path.as_str()).collect());
    }
    Err(Shortage {
        reason: ConfigurationReason::BootPartitionFull,
        task: "install the new kernel and initrd",
        directory: directory.clone(),
        available: room,
        needed,
        sufficient: available(space, directory) + (needed - room),
    })
}

/// Returns the space to wait for after a step has run out of it. The amount that the step needs is
/// unknown, so any increase counts that is larger than the usual fluctuation.
pub(super) fn awaited_after_failure(space: &Space) -> Awaited {
    let awaited = space.file_systems.iter().map(|(directory, file_system)| {
        let now = available(space, directory);
        let margin = (file_system.size / 100).clamp(1, MAX_MARGIN).max(now / 10);
        (directory.clone(), signed(now.saturating_add(margin)))
    });
    awaited.collect()
}

/// Returns whether one of the directories has the awaited space, or can no longer be measured.
pub(super) fn has_room(space: &Space, awaited: &Awaited) -> bool {
    awaited.iter().any(|(directory, bytes)| {
        !space.file_systems.contains_key(directory) || signed(available(space, directory)) >= *bytes
    })
}

/// Returns the free bytes of a directory, plus the size of the kernels of deleted generations.
/// Those stay on a boot partition until the boot loader is installed again.
fn available(space: &Space, directory: &str) -> u64 {
    let free = space.file_systems.get(directory).map_or(0, |it| it.free);
    let kept = hashes(space.generations.values().flatten());
    let files = space.boot_files.iter();
    let unused = files.filter(|file| file.directory == directory && !is_kept(file, &kept));
    free.saturating_add(unused.map(|file| file.size).sum())
}

fn is_kept(file: &BootFile, kept: &BTreeSet<&str>) -> bool {
    origin(file).is_some_and(|hash| kept.contains(hash))
}

/// Returns whether GRUB's installer copied this file as a kernel or an initrd. NICO removes no
/// others, such as initrd secrets, because it cannot tell which entries use them.
fn is_kernel(file: &BootFile) -> bool {
    let name = file.path.trim_end_matches(".tmp");
    ["Image", "-vmlinux", "-initrd"]
        .iter()
        .any(|suffix| name.ends_with(suffix))
}

/// Returns the hash of the store path from which a file was copied: both boot loaders start the
/// file name with it. An incomplete copy has no origin.
fn origin(file: &BootFile) -> Option<&str> {
    let (_, name) = file.path.rsplit_once('/')?;
    let is_complete = name.strip_suffix(".tmp").is_none();
    Some(name.split_once('-').filter(|_| is_complete)?.0)
}

fn store_hash(path: &str) -> Option<&str> {
    Some(path.strip_prefix("/nix/store/")?.split_once('-')?.0)
}

fn hashes<'a>(paths: impl Iterator<Item = &'a String>) -> BTreeSet<&'a str> {
    paths.filter_map(|path| store_hash(path)).collect()
}

fn signed(bytes: u64) -> i64 {
    i64::try_from(bytes).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests;
