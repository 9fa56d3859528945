//! Durable storage in a directory.
//!
//! Reads, watches and the history are those of [`Memory`]; every write is in the database, and
//! on the disk, before anybody sees it. One thread writes: what comes in while it waits for the
//! disk is written together next time, so that many writers do not wait in turn. The exception are
//! [heartbeats](Durable::open_with).
//!
//! After a failed write, such as on a full disk, all writes are refused until the disk has room and
//! the database has been reopened. Reads continue meanwhile.
//!
//! The revision goes on where it was. The history does not outlive the process: a watch from an
//! older revision than the last one gets [`StorageError::Compacted`].

use std::collections::{HashMap, HashSet};
use std::error::Error;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use async_trait::async_trait;
use bytes::Bytes;
use tokio::sync::{oneshot, watch};

use super::database::{Database, OpenError};
use super::memory::HISTORY;
use super::{Changes, Cipher, Expected, Memory, Page, Revision, Storage, StorageError, Stored};

/// How many writes are put on the disk together at most.
const BATCH: usize = 1024;
/// The time between two attempts to recover from a failed write.
const RECOVERY_INTERVAL: Duration = Duration::from_secs(1);
/// Writes resume once this many bytes fit on the disk. Without a margin, small writes would succeed
/// and large ones fail in turn.
const RECOVERY_SPACE: u64 = 1024 * 1024;
/// The time for which heartbeats stay in memory alone.
const FLUSH_INTERVAL: Duration = Duration::from_mins(30);
/// The database counts this many revisions ahead, so that those of lost heartbeats are never used again.
const RESERVE: Revision = 100_000;

/// Takes a key, its old value and its new one.
type IsHeartbeat = fn(&str, &[u8], &[u8]) -> bool;

/// Keeps everything in memory, and every write in a directory as well.
#[derive(Debug)]
pub struct Durable {
    memory: Arc<Memory>,
    /// None while it is dropped.
    queue: Option<mpsc::Sender<Write>>,
    writer: Option<JoinHandle<()>>,
    failure: watch::Receiver<Option<String>>,
}

/// A write that waits for its turn.
#[derive(Debug)]
struct Write {
    key: String,
    expected: Expected,
    value: Option<Bytes>,
    done: oneshot::Sender<Result<Revision, StorageError>>,
}

impl Durable {
    /// Opens a directory, or makes it. Only its owner can read it afterwards, as there are
    /// Secrets in it.
    ///
    /// # Errors
    /// If the directory is in use, holds something else, or cannot be read.
    pub fn open(directory: &Path) -> Result<Self, OpenError> {
        Self::open_with(directory, HISTORY, None, None)
    }

    /// Makes a directory with these entries, in one transaction. `revision` is the newest one there. The values are
    /// encrypted if there is a cipher.
    ///
    /// # Errors
    /// As [`Self::open`].
    pub fn import(
        directory: &Path,
        revision: Revision,
        entries: &[Stored],
        cipher: Option<Arc<dyn Cipher>>,
    ) -> Result<(), OpenError> {
        let (database, _) = Database::open(directory, cipher)?;
        let stored = database.replace(revision, &[], entries);
        stored.map_err(|source| OpenError::Directory {
            directory: directory.to_owned(),
            source: io::Error::other(source),
        })
    }

    /// As [`Self::open`], and remembers `history` changes for watches and old reads. A directory that was created with a
    /// cipher needs the same one.
    ///
    /// An update for which `is_heartbeat(key, old, new)` holds is acknowledged before it is on the
    /// disk, so a crash may lose it. Each value that can have heartbeats therefore gets a new revision here.
    ///
    /// # Errors
    /// As [`Self::open`].
    pub fn open_with(
        directory: &Path,
        history: usize,
        cipher: Option<Arc<dyn Cipher>>,
        is_heartbeat: Option<IsHeartbeat>,
    ) -> Result<Self, OpenError> {
        let (database, mut content) = Database::open(directory, cipher.clone())?;
        if let Some((revision, is_heartbeat)) = content.revision.as_mut().zip(is_heartbeat) {
            for entry in content
                .entries
                .iter_mut()
                .filter(|it| is_heartbeat(&it.key, &it.value, &it.value))
            {
                *revision += 1;
                entry.revision = *revision;
            }
        }
        let memory = Arc::new(Memory::restored(content.revision, content.entries, history));
        let (queue, writes) = mpsc::channel();
        let writer = Writer {
            directory: directory.to_owned(),
            cipher,
            database: Some(database),
            memory: memory.clone(),
            failure: watch::Sender::new(None),
            is_heartbeat,
            reserved: 0,
            unsaved: HashSet::new(),
            flushed: Instant::now(),
        };
        let failure = writer.failure.subscribe();
        let writer = std::thread::Builder::new()
            .name("storage".to_owned())
            .spawn(move || writer.run(&writes))
            .map_err(|source| OpenError::Directory {
                directory: directory.to_owned(),
                source,
            })?;
        Ok(Self {
            memory,
            queue: Some(queue),
            writer: Some(writer),
            failure,
        })
    }

    /// Returns the reason why writes are refused, or `None` while they work.
    pub fn failure(&self) -> watch::Receiver<Option<String>> {
        self.failure.clone()
    }
}

impl Drop for Durable {
    /// Waits for the last writes, and gives the directory free.
    fn drop(&mut self) {
        self.queue = None;
        if let Some(writer) = self.writer.take()
            && writer.join().is_err()
        {
            tracing::error!("the thread that writes to the data directory has panicked");
        }
    }
}

/// The state of the thread that writes.
struct Writer {
    directory: PathBuf,
    cipher: Option<Arc<dyn Cipher>>,
    /// `None` if it could not be reopened.
    database: Option<Database>,
    memory: Arc<Memory>,
    failure: watch::Sender<Option<String>>,
    is_heartbeat: Option<IsHeartbeat>,
    /// The newest revision that a heartbeat may have.
    reserved: Revision,
    /// The keys whose last heartbeat may be missing on the disk.
    unsaved: HashSet<String>,
    flushed: Instant,
}

impl Writer {
    /// Writes until nobody can ask any more.
    fn run(mut self, writes: &mpsc::Receiver<Write>) {
        let mut attempted = Instant::now();
        loop {
            let has_failed = self.failure.borrow().is_some();
            let first = match has_failed {
                true => writes.recv_timeout(RECOVERY_INTERVAL),
                false => writes.recv().map_err(Into::into),
            };
            if has_failed && attempted.elapsed() >= RECOVERY_INTERVAL {
                attempted = Instant::now();
                match self.recover() {
                    Ok(()) => {
                        self.failure.send_replace(None);
                        tracing::info!("the data directory accepts writes again");
                    }
                    Err(error) => tracing::debug!(?error, "cannot reopen the database"),
                }
            }
            match first {
                Ok(first) => {
                    let batch = std::iter::once(first).chain(writes.try_iter());
                    self.write(batch.take(BATCH).collect());
                    if self.flushed.elapsed() > FLUSH_INTERVAL {
                        self.flush();
                    }
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return self.flush(),
            }
        }
    }

    fn write(&mut self, batch: Vec<Write>) {
        let mut found: HashMap<String, Expected> = HashMap::new();
        let mut revision = self.memory.newest();
        let (mut accepted, mut refused) = (Vec::new(), Vec::new());
        for write in batch {
            let is = found.get(&write.key).copied();
            if is.unwrap_or_else(|| self.memory.found(&write.key)) != write.expected {
                refused.push(write);
                continue;
            }
            revision += 1;
            let becomes = match write.value {
                Some(_) => Expected::Revision(revision),
                None => Expected::Absent,
            };
            found.insert(write.key.clone(), becomes);
            accepted.push((revision, write));
        }
        let failure = self.commit(&accepted);
        for (_, write) in accepted {
            let result = match &failure {
                None => self
                    .memory
                    .write_now(&write.key, write.expected, write.value),
                Some(why) => Err(StorageError::Unavailable(why.clone())),
            };
            // Who asked may have gone.
            write.done.send(result).ok();
        }
        // Only now can the others read what disturbed them.
        for write in refused {
            write.done.send(Err(StorageError::Changed)).ok();
        }
    }

    /// Stores writes, or returns the reason why that is not possible.
    fn commit(&mut self, writes: &[(Revision, Write)]) -> Option<String> {
        let (newest, _) = writes.last()?;
        let is_heartbeat = |it: &Write| {
            Some(self.is_heartbeat?(
                &it.key,
                &self.memory.entry(&it.key)?.value,
                it.value.as_ref()?,
            ))
        };
        if *newest <= self.reserved && writes.iter().all(|it| is_heartbeat(&it.1) == Some(true)) {
            self.unsaved
                .extend(writes.iter().map(|it| it.1.key.clone()));
            return None;
        }
        self.store(
            *newest,
            writes
                .iter()
                .map(|(revision, it)| (&*it.key, *revision, it.value.as_deref())),
        )
    }

    /// Stores the last heartbeats. After a failure, the recovery does that.
    fn flush(&mut self) {
        self.flushed = Instant::now();
        let entries = Vec::from_iter(self.unsaved.drain().filter_map(|it| self.memory.entry(&it)));
        if !entries.is_empty() {
            self.store(
                self.memory.newest(),
                entries
                    .iter()
                    .map(|it| (&*it.key, it.revision, Some(&*it.value))),
            );
        }
    }

    fn store<'a>(
        &mut self,
        newest: Revision,
        values: impl Iterator<Item = (&'a str, Revision, Option<&'a [u8]>)>,
    ) -> Option<String> {
        let failure = self.failure.borrow().clone();
        let (None, Some(database)) = (&failure, &self.database) else {
            return failure;
        };
        self.reserved = newest + self.is_heartbeat.map_or(0, |_| RESERVE);
        let error = database.store(self.reserved, values).err()?;
        // Heartbeats fail too from now on, so that a leader that can record nothing pauses.
        self.reserved = 0;
        let cause = match error {
            redb::Error::Io(error) => error.to_string(),
            other => other.to_string(),
        };
        let failure = format!(
            "cannot write to the data directory {}: {cause}; free space on that disk or repair it, \
             and writes resume without a restart",
            self.directory.display()
        );
        tracing::error!("{failure}");
        self.failure.send_replace(Some(failure.clone()));
        Some(failure)
    }

    /// Reopens the database, which refuses all transactions after an I/O error.
    fn recover(&mut self) -> Result<(), Box<dyn Error>> {
        let mut probe = tempfile::tempfile_in(&self.directory)?;
        // Random bytes, because a file system may compress others.
        io::copy(
            &mut File::open("/dev/urandom")?.take(RECOVERY_SPACE),
            &mut probe,
        )?;
        probe.sync_all()?;
        drop(probe);
        self.database = None;
        let (database, found) = Database::open(&self.directory, self.cipher.clone())?;
        // The failed transaction may have reached the disk, although its writers were told otherwise.
        database.replace(self.memory.newest(), &found.entries, &self.memory.entries())?;
        self.database = Some(database);
        Ok(())
    }
}

#[async_trait]
impl Storage for Durable {
    async fn revision(&self) -> Result<Revision, StorageError> {
        self.memory.revision().await
    }

    async fn get(&self, key: &str) -> Result<Option<Stored>, StorageError> {
        self.memory.get(key).await
    }

    async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        at: Option<Revision>,
        limit: Option<usize>,
    ) -> Result<Page, StorageError> {
        self.memory.list(prefix, after, at, limit).await
    }

    async fn write(
        &self,
        key: &str,
        expected: Expected,
        value: Option<Bytes>,
    ) -> Result<Revision, StorageError> {
        let gone = || StorageError::Unavailable("the data directory is closed".to_owned());
        let (done, result) = oneshot::channel();
        let write = Write {
            key: key.to_owned(),
            expected,
            // Without the spare room of the buffer that it was serialised into.
            value: value.as_deref().map(Bytes::copy_from_slice),
            done,
        };
        let queue = self.queue.as_ref().ok_or_else(gone)?;
        queue.send(write).map_err(|_| gone())?;
        result.await.map_err(|_| gone())?
    }

    async fn changes(&self, prefix: &str, after: Revision) -> Result<Changes, StorageError> {
        self.memory.changes(prefix, after).await
    }
}
