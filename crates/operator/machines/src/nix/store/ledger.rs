//! Records which store paths the operator added.
//!
//! Nix does not record who added a path. A path counts as the operator's if it is in the closure of
//! something that the operator evaluated or built, and was created while the operator was doing so.
//! Only the periods and the top-level paths are recorded at that time; a collection expands them.
//! A lost or damaged record can only keep a path from being deleted.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::time::{SystemTime, UNIX_EPOCH};

use nico_api::names::StorePath;
use rustix::fs::{AtFlags, CWD, StatxFlags, statx};

use super::lock;

/// Nanoseconds since the Unix epoch.
pub(super) type Time = u128;

/// A file with the lines `wrote SINCE UNTIL PATH…` and `own CREATED PATH`.
pub(super) struct Ledger {
    file: PathBuf,
    /// The lines that could not be written yet, usually because the disk is full.
    unwritten: Mutex<String>,
}

/// The content of the ledger.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Records {
    pub(super) periods: Vec<RangeInclusive<Time>>,
    /// The paths whose closures may have been added in one of the periods.
    pub(super) written: BTreeSet<String>,
    /// The operator's paths with their creation times. A path with another creation time has been
    /// deleted and added again, possibly by someone else.
    pub(super) own: BTreeMap<String, Time>,
    /// The number of bytes that were read.
    length: usize,
}

impl Ledger {
    pub(super) fn new(file: PathBuf) -> Self {
        Self {
            file,
            unwritten: Mutex::default(),
        }
    }

    pub(super) fn record(&self, since: SystemTime, until: SystemTime, paths: &[String]) {
        let time = |it: SystemTime| it.duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos();
        let mut unwritten = lock(&self.unwritten);
        // The leading line break ends a line that an earlier write left incomplete.
        let (since, until, paths) = (time(since), time(until), paths.join(" "));
        unwritten.push_str(&format!("\nwrote {since} {until} {paths}"));
        let append = || {
            let mut file = OpenOptions::new()
                .create(true)
                .append(true)
                .open(&self.file)?;
            let length = file.metadata()?.len();
            let written = file.write_all(unwritten.as_bytes());
            written.or_else(|error| file.set_len(length).and(Err(error)))
        };
        if append().is_ok() {
            unwritten.clear();
        }
    }

    pub(super) fn read(&self) -> io::Result<Records> {
        let bytes = self.content(&lock(&self.unwritten))?;
        let mut records = Records {
            length: bytes.len(),
            ..Records::default()
        };
        let is_path = |word: &&str| word.parse::<StorePath>().is_ok();
        for line in String::from_utf8_lossy(&bytes).lines() {
            match &line.split(' ').collect::<Vec<_>>()[..] {
                ["wrote", since, until, paths @ ..] => {
                    if let (Ok(since), Ok(until)) = (since.parse(), until.parse()) {
                        records.periods.push(since..=until);
                        let paths = paths.iter().copied().filter(is_path);
                        records.written.extend(paths.map(str::to_owned));
                    }
                }
                ["own", created, path] if is_path(path) => {
                    let created = created.parse().ok();
                    records
                        .own
                        .extend(created.map(|it| ((*path).to_owned(), it)));
                }
                _ => {}
            }
        }
        Ok(records)
    }

    /// Replaces the lines that `records` was read from with its own paths. Later lines are kept.
    pub(super) fn replace(&self, records: &Records) -> io::Result<()> {
        let mut unwritten = lock(&self.unwritten);
        let content = self.content(&unwritten)?;
        let own = records.own.iter();
        let own: String = own.map(|(path, at)| format!("\nown {at} {path}")).collect();
        let later = content.get(records.length..).unwrap_or_default();
        nico_files::write_private(&self.file, &[own.as_bytes(), later].concat())?;
        unwritten.clear();
        Ok(())
    }

    fn content(&self, unwritten: &str) -> io::Result<Vec<u8>> {
        let mut bytes = match fs::read(&self.file) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            bytes => bytes?,
        };
        bytes.extend(unwritten.as_bytes());
        Ok(bytes)
    }
}

/// Returns the time at which a file was created. If the file system does not record that, returns
/// the time of the last status change, which is the same for a store path unless it was optimized.
pub(super) fn creation_time(path: &Path) -> Option<Time> {
    let fields = StatxFlags::BTIME | StatxFlags::CTIME;
    let status = statx(CWD, path, AtFlags::SYMLINK_NOFOLLOW, fields).ok()?;
    let time = match status.stx_mask & StatxFlags::BTIME.bits() {
        0 => status.stx_ctime,
        _ => status.stx_btime,
    };
    Some(Time::try_from(time.tv_sec).ok()? * 1_000_000_000 + Time::from(time.tv_nsec))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn records_survive_a_torn_line_a_failed_write_and_a_concurrent_replacement() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("missing/ledger");
        let ledger = Ledger::new(file.clone());
        let path = |name: &str| format!("/nix/store/{}-{name}", "a".repeat(32));
        let time = |nanos| UNIX_EPOCH + Duration::from_nanos(nanos);
        ledger.record(time(1), time(2), &[path("a")]);
        fs::create_dir(file.parent().unwrap()).unwrap();
        fs::write(&file, "\nwrote 7 8 /nix/sto").unwrap();
        let mut records = ledger.read().unwrap();
        assert_eq!(records.periods, [7..=8, 1..=2]);
        assert_eq!(records.written, [path("a")].into());

        ledger.record(time(3), time(4), &[path("b")]);
        records.own.insert(path("a"), 2);
        ledger.replace(&records).unwrap();
        let after = Ledger::new(file).read().unwrap();
        assert_eq!(after.periods, Vec::from_iter(Some(3..=4)));
        assert_eq!(after.written, [path("b")].into());
        assert_eq!(after.own, records.own);
    }
}
