//! Builds the flake reference for a source tree on the operator's disk.
//!
//! The tree is a plain copy of a commit, not a Git repository, because it can contain additional
//! files that Git does not track. The reference therefore passes the metadata that Nix would
//! otherwise read from Git: the commit hash and the commit time.

use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use nico_api::names::{CommitId, GitUrl};
use nico_evaluation::nix_string;
use nico_git::Credentials;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC};
use rustix::fs::{AtFlags, CWD, Timespec, Timestamps, utimensat};

use super::error::NixError;

/// The sources of a flake on the operator's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Tree<'a> {
    /// The root of the tree, all of which the flake can access. Its [modification time](set_time)
    /// is the commit time.
    pub root: &'a Path,
    /// Directory of `flake.nix`, relative to `root`; empty for the root itself.
    pub directory: &'a str,
    /// A private directory for the wrapper flake that is needed if `directory` is not empty.
    pub entry: &'a Path,
    /// The origin of the tree.
    pub provenance: &'a Provenance,
}

/// The origin of a source tree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Provenance {
    /// A hash that identifies the tree, including its additional files.
    pub digest: String,
    /// The commit, which is `self.rev` in the flake.
    pub commit: CommitId,
    /// The value of `self.revCount`, if it was computed.
    pub revisions: Option<u64>,
    /// The repository.
    pub repository: GitUrl,
    /// The credentials for the repository's server, which are also used for inputs.
    pub credentials: Credentials,
}

impl Tree<'_> {
    /// Returns the flake reference for this tree.
    ///
    /// Nix 2.8 rejects `path:…?dir=…` on the command line but accepts it as an input, so a flake in
    /// a subdirectory is wrapped in another flake.
    pub(crate) async fn flake_url(&self) -> Result<String, NixError> {
        let time = self.time()?;
        let commit = &self.provenance.commit;
        if self.directory.is_empty() {
            let path = percent_encode(self.root);
            let count = self.provenance.revisions;
            let count = count.map(|count| format!("&revCount={count}"));
            return Ok(format!(
                "path:{path}?lastModified={time}&rev={commit}{}",
                count.unwrap_or_default()
            ));
        }
        let file = self.entry.join("flake.nix");
        let written = async {
            tokio::fs::create_dir_all(self.entry).await?;
            tokio::fs::write(&file, self.entry_flake(time)).await
        };
        written.await.map_err(storage(&file))?;
        Ok(format!("path:{}", percent_encode(self.entry)))
    }

    fn entry_flake(&self, time: u64) -> String {
        let count = self.provenance.revisions;
        let count = count.map(|count| format!(" revCount = {count};"));
        format!(
            "{{\n  inputs.target = {{\n    type = \"path\"; path = {}; dir = {};\n    \
             rev = \"{}\"; lastModified = {time};{}\n  }};\n  \
             outputs = {{ target, ... }}: {{ inherit (target) nixosConfigurations; }};\n}}\n",
            nix_string(&self.root.to_string_lossy()),
            nix_string(self.directory),
            self.provenance.commit,
            count.unwrap_or_default(),
        )
    }

    /// Returns the commit time in seconds since the Unix epoch.
    ///
    /// Lix and Nix before 2.25 derive `lastModified` from the newest file in the tree and reject a
    /// flake reference with any other value. Determinate Nix uses only the value in the reference.
    /// Reading the time from the root, which is the newest entry in the tree, satisfies them all.
    fn time(&self) -> Result<u64, NixError> {
        let modified = fs::metadata(self.root).and_then(|root| root.modified());
        let modified = modified.map_err(storage(self.root))?;
        let since = modified.duration_since(UNIX_EPOCH).unwrap_or_default();
        Ok(since.as_secs())
    }
}

/// Sets the modification time of the root directory to `time`, and that of everything in it to the
/// Unix epoch, so that the tree does not reveal when it was written.
///
/// # Errors
/// Returns any I/O error.
pub(crate) fn set_time(tree: &Path, time: SystemTime) -> io::Result<()> {
    for entry in fs::read_dir(tree)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            set_time(&entry.path(), UNIX_EPOCH)?;
        } else {
            // Do not follow symbolic links, which can point outside the tree.
            let earliest = Timestamps {
                last_access: Timespec::default(),
                last_modification: Timespec::default(),
            };
            utimensat(CWD, entry.path(), &earliest, AtFlags::SYMLINK_NOFOLLOW)?;
        }
    }
    File::open(tree)?.set_modified(time)
}

fn storage(path: &Path) -> impl FnOnce(io::Error) -> NixError + '_ {
    move |source| NixError::Storage {
        path: path.display().to_string(),
        source,
    }
}

pub(super) fn percent_encode(path: &Path) -> String {
    const SPECIAL: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'/')
        .remove(b'.')
        .remove(b'-')
        .remove(b'_');
    percent_encoding::percent_encode(path.as_os_str().as_bytes(), SPECIAL).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn special_characters_in_a_path_are_percent_encoded() {
        let path = percent_encode(Path::new("/var/lib/nico 1/a&b#c?d=%2e"));
        assert_eq!(path, "/var/lib/nico%201/a%26b%23c%3Fd%3D%252e");
    }

    #[test]
    fn no_file_is_newer_than_the_root_of_the_tree() {
        let directory = tempfile::tempdir().unwrap();
        let tree = directory.path().join("tree");
        fs::create_dir_all(tree.join("a/b")).unwrap();
        fs::write(tree.join("a/b/file"), "").unwrap();
        let outside = directory.path().join("outside");
        fs::write(&outside, "").unwrap();
        std::os::unix::fs::symlink(&outside, tree.join("a/link")).unwrap();
        let time = UNIX_EPOCH + std::time::Duration::from_secs(1_706_933_106);
        set_time(&tree, time).unwrap();
        let modified = |path: &str| {
            let metadata = fs::symlink_metadata(tree.join(path)).unwrap();
            metadata.modified().unwrap()
        };
        assert_eq!(modified(""), time);
        for path in ["a", "a/b", "a/b/file", "a/link"] {
            assert_eq!(modified(path), UNIX_EPOCH, "{path}");
        }
        let untouched = fs::metadata(&outside).unwrap().modified().unwrap();
        assert_ne!(untouched, UNIX_EPOCH);
    }
}
