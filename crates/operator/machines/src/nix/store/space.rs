//! Recognizes failures that a full disk of the operator caused, and when they can be retried.

use std::fmt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use nico_terminal::text::size;

use super::super::error::NixError;
use super::super::local::Nix;
use super::{GarbageCollection, lock};

/// A file system with at least this much free space is never blamed. The threshold is high because
/// Nix deletes a failed build's files before the space can be measured.
const AMPLE: u64 = 10 << 30;

/// The bytes that must be freed before a retry, or a twentieth of a smaller file system.
const STEP: u64 = 256 << 20;

/// Time after which blocked work is tried again in any case, and forgotten if it is obsolete.
const MAX_WAIT: Duration = Duration::from_secs(24 * 3600);

/// The size of a file system, and the bytes that can still be written to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Space {
    total: u64,
    pub(super) free: u64,
}

impl Space {
    /// Returns the free space at which work that failed with this much is retried.
    fn awaited(self) -> u64 {
        self.free + STEP.min(self.total / 20)
    }
}

pub(super) fn measure(directory: &Path) -> Option<Space> {
    let status = rustix::fs::statvfs(directory).ok()?;
    let lacks_inodes = status.f_files > 0 && status.f_favail < 16;
    Some(Space {
        total: status.f_blocks * status.f_frsize,
        free: status.f_bavail * status.f_frsize * u64::from(!lacks_inodes),
    })
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    Store,
    Work,
    Temporary,
}

#[derive(Clone, Debug)]
struct Place {
    role: Role,
    directory: PathBuf,
    space: Space,
}

/// A full file system of the operator. It is displayed with advice.
#[derive(Clone, Debug)]
pub(crate) struct FullDisk {
    host: String,
    place: Place,
    collection: GarbageCollection,
}

/// Work that failed for lack of space.
pub(super) struct Blocked {
    full: FullDisk,
    cause: String,
    /// All places that were low on space. Any of them may have caused the failure.
    suspects: Vec<Place>,
    since: Instant,
}

impl Blocked {
    fn error(&self) -> NixError {
        NixError::OperatorDiskFull {
            full: self.full.clone(),
            cause: self.cause.clone(),
        }
    }
}

impl fmt::Display for FullDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Place { role, space, .. } = self.place;
        let (name, advice) = match (role, self.collection) {
            (Role::Store, GarbageCollection::All) => ("Nix store", "enlarge that volume"),
            (Role::Store, _) => (
                "Nix store",
                "run `nix-collect-garbage` on that host or enlarge the disk",
            ),
            (Role::Work, _) => (
                "work directory",
                "free space there or set NIO_BASE_CONFIG_PATH to a larger disk",
            ),
            (Role::Temporary, _) => (
                "temporary directory",
                "free space there or set TMPDIR to a larger disk",
            ),
        };
        write!(
            f,
            "cannot write to the operator's {name}, {} on host {}: the disk is full ({} free); \
             {advice}. NICO tries again when {} are free.",
            self.place.directory.display(),
            self.host,
            size(space.free),
            size(space.awaited()),
        )
    }
}

impl Nix {
    /// Returns an error that names the operator's full disk if that caused `error`, the message of a
    /// local step. In that case, starts a garbage collection and blocks `work`, which identifies the
    /// inputs of the attempt.
    pub(crate) async fn disk_full(&self, work: &str, error: &str) -> Option<NixError> {
        if !says_disk_is_full(error) {
            return None;
        }
        let store = &self.store;
        let places = [
            (Role::Store, store.real("/nix/store").await),
            (Role::Work, store.work.clone()),
            (Role::Temporary, std::env::temp_dir()),
        ];
        let suspects = places.into_iter().filter_map(|(role, directory)| {
            let space = measure(&directory).filter(|it| it.free < AMPLE)?;
            Some(Place {
                role,
                directory,
                space,
            })
        });
        let suspects: Vec<Place> = suspects.collect();
        // Round to MiB so that directories on one file system tie. The store comes first and wins the tie.
        let place = suspects.iter().min_by_key(|it| it.space.free >> 20)?;
        let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
        let blocked = Blocked {
            full: FullDisk {
                host: host.trim().to_owned(),
                place: place.clone(),
                collection: store.collection,
            },
            cause: error.to_owned(),
            suspects,
            since: Instant::now(),
        };
        let error = blocked.error();
        lock(&store.blocked).insert(work.to_owned(), blocked);
        store.disk_is_full.notify_one();
        Some(error)
    }

    /// Checks that `work` may be tried.
    ///
    /// # Errors
    /// [`NixError::OperatorDiskFull`] if `work` failed for lack of space, and none was freed since.
    pub(crate) fn check_room(&self, work: &str) -> Result<(), NixError> {
        let has_room = |place: &Place| {
            measure(&place.directory).is_none_or(|now| now.free >= place.space.awaited())
        };
        let mut all = lock(&self.store.blocked);
        all.retain(|_, it| it.since.elapsed() < MAX_WAIT);
        match all.get(work) {
            Some(blocked) if !blocked.suspects.iter().any(has_room) => Err(blocked.error()),
            _ => Ok(()),
        }
    }
}

/// Returns whether an error reports a full disk, and does not come from a remote builder.
fn says_disk_is_full(error: &str) -> bool {
    const MESSAGES: [&str; 5] = [
        "no space left on device",
        "database or disk is full",
        "lack of free disk space",
        "out of diskspace",
        // Git does not name the cause when it cannot check a file out.
        "unable to write file",
    ];
    let error = error.to_lowercase();
    MESSAGES.iter().any(|it| error.contains(it)) && !error.contains(" on 'ssh")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_local_lack_of_space_is_recognized() {
        for (error, expected) in [
            ("error: writing to file: No space left on device", true),
            (
                "error: committing transaction: database or disk is full",
                true,
            ),
            (
                "fatal: sha1 file 'tmp_pack' write error. Out of diskspace",
                true,
            ),
            (
                "build of '/nix/store/a.drv' on 'ssh-ng://big' failed: No space left on device",
                false,
            ),
            ("error: undefined variable 'pkgs'", false),
        ] {
            assert_eq!(says_disk_is_full(error), expected, "{error}");
        }
    }
}
