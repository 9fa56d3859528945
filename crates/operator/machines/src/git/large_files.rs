//! Files in Git LFS: the content that a tree has only pointers to.
//!
//! Owns what is a pointer, and the content that was fetched, which is kept beside the mirror where
//! `git lfs` puts it. Who talks to the server is `git lfs`.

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

/// Pointers are smaller than this.
const LARGEST_POINTER: u64 = 1024;

/// What the first line of a pointer may be, as `git lfs` reads it; the second is older than its
/// first release.
const VERSIONS: [&str; 2] = [
    "version https://git-lfs.github.com/spec/v1",
    "version https://hawser.github.com/spec/v1",
];

/// What a pointer says about the content.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Pointer {
    /// SHA-256 of the content, as hexadecimal digits.
    object: String,
    /// Length of the content in bytes.
    size: u64,
    /// Whether a program of the user has changed the content before it was stored.
    is_extended: bool,
}

/// A pointer in a tree.
#[derive(Clone, Debug, PartialEq, Eq)]
struct LargeFile {
    /// Where it is in the tree.
    path: PathBuf,
    pointer: Pointer,
}

impl Pointer {
    /// Reads a file by the [specification](https://github.com/git-lfs/git-lfs/blob/main/docs/spec.md);
    /// `None` when it is no pointer. Keys that nobody knows are allowed.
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

    /// Where `git lfs` keeps the content below its directory.
    fn stored_in(&self, directory: &Path) -> PathBuf {
        let (first, second) = (&self.object[..2], &self.object[2..4]);
        directory
            .join("objects")
            .join(first)
            .join(second)
            .join(&self.object)
    }

    /// Whether the content is there. What a loss of power left of it is not; of nothing, nothing
    /// is stored.
    fn is_stored_in(&self, directory: &Path) -> bool {
        let content = self.stored_in(directory).metadata();
        self.size == 0 || content.is_ok_and(|content| content.len() == self.size)
    }
}

fn is_sha256(text: &str) -> bool {
    let is_digit = |byte: u8| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte);
    text.len() == 64 && text.bytes().all(is_digit)
}

/// All pointers below a directory of a tree.
fn find(tree: &Path, directory: &Path, found: &mut Vec<LargeFile>) -> io::Result<()> {
    for entry in fs::read_dir(tree.join(directory))? {
        let entry = entry?;
        let path = directory.join(entry.file_name());
        let kind = entry.file_type()?;
        if kind.is_dir() {
            find(tree, &path, found)?;
        } else if kind.is_file() && (1..LARGEST_POINTER).contains(&entry.metadata()?.len()) {
            let mut text = Vec::new();
            File::open(entry.path())?.read_to_end(&mut text)?;
            found.extend(Pointer::read(&text).map(|pointer| LargeFile { path, pointer }));
        }
    }
    Ok(())
}

/// Puts the content in the place of the pointers, with the permissions that they have.
fn replace(tree: &Path, files: &[LargeFile], lfs: &Path) -> Result<(), MirrorError> {
    for file in files {
        let (from, to) = (file.pointer.stored_in(lfs), tree.join(&file.path));
        let replaced = || {
            let mut pointer = OpenOptions::new().write(true).truncate(true).open(&to)?;
            if file.pointer.size == 0 {
                return Ok(0);
            }
            let mut content = File::open(&from)?;
            // Its time is that of its last use. A copy of a repository on this machine may belong
            // to somebody else, who keeps it.
            let _ = content.set_modified(SystemTime::now());
            io::copy(&mut content, &mut pointer)
        };
        replaced().map_err(storage(&to))?;
    }
    Ok(())
}

/// Removes what was not used for so long of what `git lfs` keeps in a directory.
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

/// The first few files, for people.
fn names(files: &[LargeFile]) -> String {
    const SHOWN: usize = 3;
    let shown = files.iter().take(SHOWN);
    let shown: Vec<String> = shown.map(|file| file.path.display().to_string()).collect();
    let shown = shown.join(", ");
    match files.len().saturating_sub(SHOWN) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

impl Mirror {
    /// Replaces the pointers in the tree of a commit by what they point to. The tree has been
    /// written from `index`, and nothing else is in it.
    ///
    /// Every pointer counts, also where no `.gitattributes` says `filter=lfs`: mostly somebody
    /// forgot to commit that, and has the content in front of him. One that is to stay as it is
    /// has the attribute `-filter`.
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
            .map_err(|_| MirrorError::Ended)?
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
                url: self.shown_url(),
                files: names(&extended),
            });
        }

        let lfs = self.large_files();
        let missing = |files: &[LargeFile]| -> Vec<LargeFile> {
            let missing = files.iter().filter(|file| !file.pointer.is_stored_in(&lfs));
            missing.cloned().collect()
        };
        let wanted = missing(&files);
        if !wanted.is_empty() {
            let server = self.large_file_server(commit, tree).await?;
            let fetched = self.fetch_objects(commit, server.as_ref()).await;
            // It also fetches for pointers that are to stay, which nobody needs.
            let missing = missing(&wanted);
            if !missing.is_empty() {
                return Err(MirrorError::LargeFiles {
                    url: self.shown_url(),
                    files: names(&missing),
                    source: fetched.err().unwrap_or(LargeFileError::ContentMissing),
                });
            }
        }
        let root = tree.to_owned();
        tokio::task::spawn_blocking(move || replace(&root, &files, &lfs))
            .await
            .unwrap_or(Err(MirrorError::Ended))
    }

    /// Where the content is kept that was fetched.
    pub(super) fn large_files(&self) -> PathBuf {
        self.path().join("lfs")
    }

    /// The server that `.lfsconfig` names, for a repository whose large files are elsewhere.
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
                url: self.shown_url(),
                source,
            })?;
        if server.is_file() && !self.settings.allow_file_urls {
            return Err(MirrorError::FileUrlNotAllowed {
                url: server.to_string(),
            });
        }
        Ok(Some(server))
    }

    /// Fetches what the pointers of a commit point to, with the credentials of the repository when
    /// it is on the same server.
    async fn fetch_objects(
        &self,
        commit: &CommitId,
        server: Option<&GitUrl>,
    ) -> Result<(), LargeFileError> {
        let asked = server.unwrap_or(&self.url);
        let credentials = submodules::credentials(&self.url, asked, &self.credentials);
        let git = Git::new(asked, &credentials).await?;
        let (mirror, deadline) = (self.path(), self.settings.fetch_deadline);
        git.fetch_large_files(&mirror, commit, &self.url, server, deadline)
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
    fn a_pointer_is_what_the_specification_says() {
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
    fn of_many_files_a_few_are_named() {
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
