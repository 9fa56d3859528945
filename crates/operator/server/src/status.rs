//! Keeps the [`ServerStatus`] up to date.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use nico_runtime::server_status::ServerStatus;
use tokio::sync::watch;

use crate::moving::Stage;

/// A disk with less free space counts as full, even if the last write still succeeded.
const MIN_FREE_BYTES: u64 = 256 * 1024;
const DISK_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The part of the server that a warning comes from.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Source {
    Startup,
    Encryption,
    DailyBackup,
    ChangeBackup,
    Bucket,
    Copies,
    Access,
    Move,
}

/// Collects the problems of the server.
#[derive(Default)]
pub(crate) struct Monitor {
    status: watch::Sender<ServerStatus>,
    warnings: Mutex<BTreeMap<Source, Vec<String>>>,
    /// The server's part in a move.
    pub(crate) stage: watch::Sender<Option<Stage>>,
}

impl Monitor {
    pub(crate) fn subscribe(&self) -> watch::Receiver<ServerStatus> {
        self.status.subscribe()
    }

    pub(crate) fn set_has_copies(&self, has_them: bool) {
        self.status.send_modify(|it| it.has_copies = has_them);
    }

    /// Replaces the warnings from one source.
    pub(crate) fn warn(&self, source: Source, warnings: impl IntoIterator<Item = String>) {
        let mut all = self.warnings.lock().unwrap_or_else(PoisonError::into_inner);
        all.insert(source, warnings.into_iter().collect());
        let all: Vec<String> = all.values().flatten().cloned().collect();
        self.status
            .send_if_modified(|status| std::mem::replace(&mut status.warnings, all.clone()) != all);
    }

    /// Reports a full disk and the failures of the storage. Never returns.
    pub(crate) async fn watch_disk(
        &self,
        directory: PathBuf,
        mut storage: watch::Receiver<Option<String>>,
    ) {
        loop {
            let refused = storage.borrow_and_update().clone();
            let full = is_full(&directory).then(|| {
                format!(
                    "cannot store changes: the disk of the data directory {} is full; free space \
                     on it, and the server resumes without a restart",
                    directory.display()
                )
            });
            let failure = full.or(refused);
            if self.status.borrow().failure != failure {
                match &failure {
                    Some(failure) => tracing::error!("the server is not ready: {failure}"),
                    None => tracing::info!("the server is ready again"),
                }
                self.status.send_modify(|status| status.failure = failure);
            }
            tokio::select! {
                Ok(()) = storage.changed() => {}
                () = tokio::time::sleep(DISK_CHECK_INTERVAL) => {}
            }
        }
    }
}

fn is_full(directory: &Path) -> bool {
    rustix::fs::statvfs(directory).is_ok_and(|disk| {
        let free = match rustix::process::geteuid().is_root() {
            true => disk.f_bfree,
            false => disk.f_bavail,
        };
        // A file system without a size limit reports no blocks at all.
        disk.f_blocks > 0 && free.saturating_mul(disk.f_frsize) < MIN_FREE_BYTES
    })
}
