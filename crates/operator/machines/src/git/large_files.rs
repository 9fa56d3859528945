//! Replaces the Git LFS pointers in an export with their content.
//!
//! This module detects pointers and manages the fetched content, which `git lfs` stores in the
//! mirror's `lfs` directory. All communication with the server is left to `git lfs`.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use nico_api::names::{CommitId, GitUrl};
use nico_git::{Git, LargeFileError};

use super::error::MirrorError;
use super::mirror::{Mirror, storage};
use super::submodules;

/// Pointer files are smaller than this many bytes.
const MAX_POINTER_BYTES: u64 = 1024;

/// The version lines with which a pointer may begin. The second dates from before the first release
/// of `git lfs`, which still accepts it.
const VERSIONS: [&str; 2] = [
    "version https://git-lfs.github.com/spec/v1",
    "version https://hawser.github.com/spec/v1",
];

/// A parsed Git LFS pointer.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Pointer {
    /// SHA-256 of the content, as hexadecimal digits.
    object: String,
    /// Length of the content in bytes.
    size: u64,
    /// Whether an LFS extension transformed the content before it was stored.
    is_extended: bool,
}

/// A pointer file in a tree.
#[derive(Clone, Debug, PartialEq, Eq)]
struct LargeFile {
    /// The path, relative to the tree.
    path: PathBuf,
    pointer: Pointer,
}

impl Pointer {
    /// Parses a pointer according to the
    /// [specification](https://github.com/git-lfs/git-lfs/blob/main/docs/spec.md). Returns `None`
    /// for any other file. Unknown keys are allowed.
    fn read(text: &[u8]) -> Option<Self> {
        let text = std::str::from_utf8(text).ok()?;
        let mut lines = text.lines();
        let version = lines.next()?;
        if !VERSIONS.contains(&version) {
            return None;
        }
        let (mut object, mut size, mut is_extended) = (None, None, false);
        for (key, value) in lines.filter_map(|line| line.split_once(' ')) {
            match key {
                "oid" => object = value.strip_prefix("sha256:").filter(|it| is_sha256(it)),
                "size" => size = value.parse().ok(),
                _ => is_extended |= key.starts_with("ext-"),
            }
        }
        Some(Self {
            object: object?.to_owned(),
            size: size?,
            is_extended,
        })
    }

    /// Returns the path of the content in the LFS storage `directory`.
    fn stored_in(&self, directory: &Path) -> PathBuf {
        let (first, second) = (&self.object[..2], &self.object[2..4]);
        directory
            .join("objects")
            .join(first)
            .join(second)
            .join(&self.object)
    }

    /// Returns whether the content is stored completely. The size check rejects files truncated by
    /// a power loss. Empty content is never stored, so it always counts as present.
    fn is_stored_in(&self, directory: &Path) -> bool {
        let content = self.stored_in(directory).metadata();
        self.size == 0 || content.is_ok_and(|content| content.len() == self.size)
    }
}

fn is_sha256(text: &str) -> bool {
    let is_digit = |byte: u8| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte);
    text.len() == 64 && text.bytes().all(is_digit)
}

/// Collects all pointers under `directory` in `tree`.
fn find(tree: &Path, directory: &Path, found: &mut Vec<LargeFile>) -> io::Result<()> {
    for entry in fs::read_dir(tree.join(directory))? {
        let entry = entry?;
        let path = directory.join(entry.file_name());
        let kind = entry.file_type()?;
        if kind.is_dir() {
            find(tree, &path, found)?;
        } else if kind.is_file() && (1..MAX_POINTER_BYTES).contains(&entry.metadata()?.len()) {
            let mut text = Vec::new();
            File::open(entry.path())?.read_to_end(&mut text)?;
            found.extend(Pointer::read(&text).map(|pointer| LargeFile { path, pointer }));
        }
    }
    Ok(())
}

/// Overwrites the pointer files with their content, keeping their permissions.
fn replace(tree: &Path, files: &[LargeFile], lfs: &Path) -> Result<(), MirrorError> {
    for file in files {
        let (from, to) = (file.pointer.stored_in(lfs), tree.join(&file.path));
        let replaced = || {
            let mut pointer = OpenOptions::new().write(true).truncate(true).open(&to)?;
            if file.pointer.size == 0 {
                return Ok(0);
            }
            let mut content = File::open(&from)?;
            // The modification time records the last use, which delays the removal of the content.
            // Setting it can fail if the content comes from a local repository that belongs to
            // another user. That is harmless, because that repository still has the content.
            let _ = content.set_modified(SystemTime::now());
            io::copy(&mut content, &mut pointer)
        };
        replaced().map_err(storage(&to))?;
    }
    Ok(())
}

/// Removes the LFS objects in `directory` that have not been used for `age`.
pub(super) fn remove_unused(directory: &Path, age: Duration) -> io::Result<()> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    for entry in entries {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            remove_unused(&entry.path(), age)?;
        } else if entry.metadata()?.modified()?.elapsed().unwrap_or_default() >= age {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// Lists the first few files, for messages.
fn names(files: &[LargeFile]) -> String {
    nico_terminal::text::list(files.iter().map(|file| file.path.display()), 3)
}

impl Mirror {
    /// Replaces the pointers in a commit's tree with their content. The tree must contain exactly
    /// the files in `index`.
    ///
    /// Pointers are replaced even without `filter=lfs` in `.gitattributes`, because a missing
    /// attribute usually means that the author forgot to commit it and sees the real content
    /// locally. To keep a pointer as text, give it the attribute `-filter`.
    pub(super) async fn fetch_large_files(
        &self,
        commit: &CommitId,
        tree: &Path,
        index: &Path,
    ) -> Result<(), MirrorError> {
        let root = tree.to_owned();
        let search = move || {
            let mut found = Vec::new();
            find(&root, Path::new(""), &mut found)?;
            found.sort_by(|one, other| one.path.cmp(&other.path));
            Ok(found)
        };
        let found = tokio::task::spawn_blocking(search).await;
        let mut files = found
            .map_err(|_| MirrorError::ShuttingDown)?
            .map_err(storage(tree))?;
        if files.is_empty() {
            return Ok(());
        }
        let mut command = self.git_in(&self.path());
        command
            .env("GIT_INDEX_FILE", index)
            .env("GIT_WORK_TREE", tree)
            .current_dir(tree)
            .args(["ls-files", "-z", "--", ":(attr:-filter)"]);
        let texts = self.run("list a commit of", command).await?;
        let texts: Vec<&[u8]> = texts.split(|byte| *byte == 0).collect();
        files.retain(|file| !texts.contains(&file.path.as_os_str().as_bytes()));
        let extended = files.iter().filter(|file| file.pointer.is_extended);
        let extended: Vec<LargeFile> = extended.cloned().collect();
        if !extended.is_empty() {
            return Err(MirrorError::LargeFileExtension {
                url: self.display_url(),
                files: names(&extended),
            });
        }

        let lfs = self.large_files();
        let missing = |files: &[LargeFile]| -> Vec<LargeFile> {
            let missing = files.iter().filter(|file| !file.pointer.is_stored_in(&lfs));
            missing.cloned().collect()
        };
        let needed = missing(&files);
        if !needed.is_empty() {
            let server = self.large_file_server(commit, tree).await?;
            let fetched = self.fetch_objects(commit, server.as_ref()).await;
            // `git lfs` also tries to fetch the content of pointers that are kept as text, which
            // may not exist. A fetch error therefore matters only if needed content is still
            // missing.
            let missing = missing(&needed);
            if !missing.is_empty() {
                return Err(MirrorError::LargeFiles {
                    url: self.display_url(),
                    files: names(&missing),
                    source: fetched.err().unwrap_or(LargeFileError::ContentMissing),
                });
            }
        }
        let root = tree.to_owned();
        tokio::task::spawn_blocking(move || replace(&root, &files, &lfs))
            .await
            .unwrap_or(Err(MirrorError::ShuttingDown))
    }

    /// Returns the LFS storage directory of this mirror.
    pub(super) fn large_files(&self) -> PathBuf {
        self.path().join("lfs")
    }

    /// Returns the separate LFS server that `.lfsconfig` specifies, if any.
    async fn large_file_server(
        &self,
        commit: &CommitId,
        tree: &Path,
    ) -> Result<Option<GitUrl>, MirrorError> {
        let file = fs::symlink_metadata(tree.join(".lfsconfig"));
        if !file.is_ok_and(|file| file.is_file()) {
            return Ok(None);
        }
        let blob = format!("{commit}:.lfsconfig");
        let mut command = self.git_in(&self.path());
        command.args(["config", "--blob", &blob, "-z", "--list"]);
        let settings = self.run("read .lfsconfig from", command).await?;
        let settings = String::from_utf8_lossy(&settings);
        let mut settings = settings.split('\0').filter_map(|it| it.split_once('\n'));
        let Some((_, named)) = settings.find(|(key, _)| *key == "lfs.url") else {
            return Ok(None);
        };
        let server: GitUrl = named
            .parse()
            .map_err(|source| MirrorError::LargeFileServer {
                url: self.display_url(),
                source,
            })?;
        if server.is_file() && !self.settings.allow_file_urls {
            return Err(MirrorError::FileUrlNotAllowed {
                url: server.to_string(),
            });
        }
        Ok(Some(server))
    }

    /// Fetches the LFS objects of a commit. The repository's credentials are used only if the LFS
    /// server is the same as the Git server.
    async fn fetch_objects(
        &self,
        commit: &CommitId,
        server: Option<&GitUrl>,
    ) -> Result<(), LargeFileError> {
        let endpoint = server.unwrap_or(&self.url);
        let credentials = submodules::credentials(&self.url, endpoint, &self.credentials);
        let git = Git::new(endpoint, &credentials).await?;
        let (mirror, timeout) = (self.path(), self.settings.fetch_timeout);
        git.fetch_large_files(&mirror, commit, &self.url, server, timeout)
            .await
    }
}

#[cfg(test)]
mod server_tests;

#[cfg(test)]
mod tests {
    use super::*;

    const OBJECT: &str = "4d7a214614ab2935c943f9e0ff69d22eadbb8f32b1258daaa5e2ca24d17e2393";

    #[test]
    fn pointers_are_parsed_according_to_the_specification() {
        let oid = format!("oid sha256:{OBJECT}");
        let version = VERSIONS[0];
        for (text, is_pointer) in [
            (format!("{version}\n{oid}\nsize 12345\n"), true),
            (format!("{}\n{oid}\nsize 12345\n", VERSIONS[1]), true),
            (format!("{version}\n{oid}\nsize 12345\nx-new 1\n"), true),
            (format!("{oid}\nsize 12345\n{version}\n"), false),
            (format!("# {version}\n{oid}\nsize 12345\n"), false),
            (format!("{version}\n{oid}\n"), false),
            (format!("{version}\noid sha256:../../x\nsize 1\n"), false),
            (format!("{version}\noid md5:{OBJECT}\nsize 1\n"), false),
            (format!("{version}\n{oid}\nsize many\n"), false),
            (String::new(), false),
        ] {
            let read = Pointer::read(text.as_bytes());
            let expected = Pointer {
                object: OBJECT.to_owned(),
                size: 12345,
                is_extended: false,
            };
            assert_eq!(read, is_pointer.then_some(expected), "{text}");
        }
        assert_eq!(Pointer::read(b"\xff\xfe"), None);
        let extended = format!("{version}\next-0-x sha256:{OBJECT}\n{oid}\nsize 1\n");
        assert!(Pointer::read(extended.as_bytes()).unwrap().is_extended);
    }

    #[test]
    fn only_the_first_few_files_are_named() {
        let file = |name: &str| LargeFile {
            path: name.into(),
            pointer: Pointer {
                object: OBJECT.to_owned(),
                size: 1,
                is_extended: false,
            },
        };
        let files = ["a", "b", "c", "d", "e"].map(file);
        assert_eq!(names(&files[..2]), "a, b");
        assert_eq!(names(&files), "a, b, c and 2 more");
    }
}
