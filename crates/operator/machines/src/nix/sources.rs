//! The sources of a flake on the operator's disk, and the reference under which Nix finds them.
//!
//! They are a copy of a commit and no repository, for files may lie beside them that Git does not
//! know. So Nix is told what it would else read from Git: the commit, and when that was made.

use std::ffi::OsStr;
use std::fs::{self, File};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use nico_api::names::{CommitId, GitUrl};
use nico_git::Credentials;
use rustix::fs::{AtFlags, CWD, Timespec, Timestamps, utimensat};

use super::error::NixError;

/// The sources of a flake on the operator's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tree<'a> {
    /// The whole tree, which the flake may use. Its directory has the [time](set_time) of the
    /// commit.
    pub root: &'a Path,
    /// Directory of `flake.nix` below it; empty for the root.
    pub directory: &'a str,
    /// A directory that belongs to this tree alone, for a flake that leads to it.
    pub entry: &'a Path,
    /// What it is a copy of.
    pub provenance: &'a Provenance,
}

/// What a tree is a copy of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Provenance {
    /// What tells the tree, with all that was put into it, from every other.
    pub digest: String,
    /// The commit, which is `self.rev` in the flake.
    pub commit: CommitId,
    /// How many commits lead to it, which is `self.revCount`, when that is known.
    pub revisions: Option<u64>,
    /// The repository.
    pub repository: GitUrl,
    /// What to log in to its server with, also for inputs.
    pub credentials: Credentials,
}

impl Tree<'_> {
    /// The reference under which Nix finds the outputs.
    ///
    /// Nix 2.8 does not take `path:…?dir=…`, but it does take such an input of another flake.
    pub(super) async fn flake_url(&self) -> Result<String, NixError> {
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

    /// When the commit was made, in seconds since 1970.
    ///
    /// Nix before 2.25 and Lix find that out by themselves, from the latest time in the tree, and
    /// refuse another one. Determinate Nix knows only what it is told.
    fn time(&self) -> Result<u64, NixError> {
        let modified = fs::metadata(self.root).and_then(|root| root.modified());
        let modified = modified.map_err(storage(self.root))?;
        let since = modified.duration_since(UNIX_EPOCH).unwrap_or_default();
        Ok(since.as_secs())
    }
}

/// Makes `time` that of a tree: its directory gets it, and everything below the earliest that
/// there is, so that nothing shows when it was written to this disk.
///
/// # Errors
/// What the operating system says.
pub fn set_time(tree: &Path, time: SystemTime) -> io::Result<()> {
    for entry in fs::read_dir(tree)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            set_time(&entry.path(), UNIX_EPOCH)?;
        } else {
            // A link of the repository may lead anywhere.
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

/// A string literal of the Nix language that stands for exactly `text`.
pub(super) fn nix_string(text: &str) -> String {
    let escaped = text
        .replace('\\', r"\\")
        .replace('"', "\\\"")
        .replace("${", r"\${");
    format!("\"{escaped}\"")
}

fn percent_encode(path: &Path) -> String {
    let bytes = AsRef::<OsStr>::as_ref(path).as_bytes();
    bytes
        .iter()
        .map(|byte| match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'/' | b'.' | b'-' | b'_' => {
                char::from(*byte).to_string()
            }
            _ => format!("%{byte:02X}"),
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_in_a_path_changes_the_meaning_of_the_url() {
        let path = percent_encode(Path::new("/var/lib/nico 1/a&b#c?d=%2e"));
        assert_eq!(path, "/var/lib/nico%201/a%26b%23c%3Fd%3D%252e");
    }

    #[test]
    fn nothing_in_a_directory_name_ends_the_string() {
        assert_eq!(nix_string(r#"a"b\c${d}"#), r#""a\"b\\c\${d}""#);
    }

    #[test]
    fn no_file_of_a_tree_is_later_than_the_tree() {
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
