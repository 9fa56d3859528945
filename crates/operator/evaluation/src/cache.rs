//! Keeps results on disk, so that a restart does not repeat evaluations.
//!
//! A result is the file `KEY.json` and the garbage collector root `KEY`, which protects its derivations. The root is
//! registered again whenever the result is read, which fails if the derivations are gone. A file that is missing
//! or damaged only causes another evaluation.

use std::fs::{self, DirBuilder, File};
use std::io::{self};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use nico_files::write_private;
use nico_process::Redactor;
use sha2::{Digest, Sha256};

use crate::program::Program;
use crate::request::Entry;

/// Time for which an unused result is kept.
const MAX_AGE: Duration = Duration::from_secs(7 * 24 * 3600);

/// The number of results that are kept, most recently used first.
const MAX_ENTRIES: usize = 10_000;

const SALT: &str = "salt";

pub(crate) struct Cache {
    directory: PathBuf,
    /// Salts every key. Root names are world-readable, so an unsalted key would let local users test guesses of a
    /// flake's secrets.
    salt: String,
}

/// Returns a hash of `fields` in hexadecimal digits.
pub(crate) fn hash(fields: &[&str]) -> String {
    let mut hash = Sha256::new();
    for field in fields {
        hash.update((field.len() as u64).to_le_bytes());
        hash.update(field);
    }
    hex::encode(hash.finalize())
}

impl Cache {
    pub(crate) fn open(directory: PathBuf) -> Self {
        let stored = fs::read_to_string(directory.join(SALT)).ok();
        let stored = stored.filter(|it| it.len() == 32);
        let salt = stored.unwrap_or_else(|| format!("{:032x}", rand::random::<u128>()));
        Self { directory, salt }
    }

    fn root(&self, flake: &str, output: &str) -> PathBuf {
        self.directory.join(hash(&[&self.salt, flake, output]))
    }

    pub(crate) fn contains(&self, flake: &str, output: &str) -> bool {
        self.root(flake, output).with_extension("json").exists()
    }

    /// Returns a result whose derivations are in the store, and marks it as used.
    pub(crate) async fn get(&self, nix: &Program, flake: &str, output: &str) -> Option<Entry> {
        let root = self.root(flake, output);
        let file = root.with_extension("json");
        let entry = serde_json::from_slice(&fs::read(&file).ok()?).ok();
        match entry {
            Some(entry) if protect(nix, &entry, &root).await.is_ok() => {
                let touched = File::open(&file).and_then(|it| it.set_modified(SystemTime::now()));
                touched.ok();
                Some(entry)
            }
            _ => {
                fs::remove_file(file).ok();
                None
            }
        }
    }

    pub(crate) async fn put(&self, nix: &Program, flake: &str, output: &str, entry: &Entry) {
        let root = self.root(flake, output);
        let stored = async {
            let mut builder = DirBuilder::new();
            let directory = builder.recursive(true).mode(0o700);
            directory.create(&self.directory)?;
            let salt = self.directory.join(SALT);
            if fs::read(&salt).ok().as_deref() != Some(self.salt.as_bytes()) {
                write_private(&salt, self.salt.as_bytes())?;
            }
            write_private(&root.with_extension("json"), &serde_json::to_vec(entry)?)?;
            protect(nix, entry, &root).await
        };
        if let Err(error) = stored.await {
            tracing::warn!(output, %error, "cannot cache an evaluation");
        }
    }

    /// Removes old results, and the remains of interrupted writes. Must not run concurrently with `put`.
    pub(crate) fn prune(&self) {
        self.prune_to(MAX_ENTRIES, SystemTime::now() - MAX_AGE);
    }

    fn prune_to(&self, entries: usize, oldest: SystemTime) {
        let files = fs::read_dir(&self.directory).into_iter().flatten();
        let files = files.flatten().filter(|it| it.file_name() != SALT);
        let mut files: Vec<_> = files
            .map(|it| {
                let result = it.path().with_extension("json");
                let used = fs::metadata(&result).and_then(|it| it.modified()).ok();
                (std::cmp::Reverse(used), result, it.path())
            })
            .collect();
        files.sort();
        for (index, entry) in files.chunk_by(|a, b| a.1 == b.1).enumerate() {
            for (used, _, path) in entry {
                if index >= entries || used.0.is_none_or(|used| used < oldest) {
                    fs::remove_file(path).ok();
                }
            }
        }
    }
}

async fn protect(nix: &Program, entry: &Entry, root: &Path) -> io::Result<()> {
    let mut command = nix.environment.command("nix-store");
    command.args(["--option", "substitute", "false", "--realise"]);
    command.args([&entry.holder, "--indirect", "--add-root"]);
    command.arg(root);
    let protected = nix.run(command, None, &Redactor::default()).await;
    protected.map(drop).map_err(io::Error::other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_and_surplus_results_are_pruned_with_their_roots() {
        let directory = tempfile::tempdir().unwrap();
        let (path, now) = (directory.path(), SystemTime::now());
        for (key, days) in [("a", 1), ("b", 0), ("c", 2), ("d", 9)] {
            let file = File::create(path.join(key).with_extension("json")).unwrap();
            let used = now - Duration::from_secs(days * 24 * 3600);
            file.set_modified(used).unwrap();
            std::os::unix::fs::symlink("/nix/store/holder", path.join(key)).unwrap();
        }
        for other in [SALT, ".tmpAbc"] {
            fs::write(path.join(other), "").unwrap();
        }
        let remaining = || {
            let names = fs::read_dir(path).unwrap();
            let names = names.map(|it| it.unwrap().file_name().into_string().unwrap());
            let mut names: Vec<_> = names.collect();
            names.sort();
            names.join(" ")
        };
        let cache = Cache::open(path.to_owned());
        cache.prune();
        assert_eq!(remaining(), "a a.json b b.json c c.json salt");
        cache.prune_to(2, now - MAX_AGE);
        assert_eq!(remaining(), "a a.json b b.json salt");
    }
}
