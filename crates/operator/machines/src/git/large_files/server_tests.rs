//! Tests Git LFS with the real `git lfs` and a server that requires a password.

use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use nico_git::Credentials;
use nico_git_server::GitServer;
use sha2::{Digest, Sha256};
use tempfile::TempDir;

use super::super::tests::{Origin, git_is_missing, open, settings};
use super::super::{Mirrors, Settings, Submodules};
use super::*;

const LOGIN: (&str, &str) = ("x-access-token", "t0ken");

/// Returns whether `git lfs` is missing, and if so reports the test as skipped.
fn git_lfs_is_missing() -> bool {
    let version = Command::new("git").args(["lfs", "version"]).output();
    let missing = !version.is_ok_and(|version| version.status.success());
    if missing {
        nico_requirements::skip("this test needs git-lfs in PATH");
    }
    missing || git_is_missing()
}

/// A password-protected repository and a set of mirrors.
struct Fixture {
    directory: TempDir,
    mirrors: Mirrors,
    origin: Origin,
    server: GitServer,
}

impl Fixture {
    /// Returns `None` if `git` or `git lfs` is missing.
    async fn new() -> Option<Self> {
        if git_lfs_is_missing() {
            return None;
        }
        let (directory, origin) = (TempDir::new().unwrap(), Origin::new());
        let server = GitServer::start(origin.0.path(), Some(LOGIN)).await;
        Some(Self {
            mirrors: open(settings(directory.path())),
            server: server.unwrap(),
            directory,
            origin,
        })
    }

    /// Reads a file from the export of a commit.
    async fn read(&self, commit: &CommitId, path: &str) -> Result<String, MirrorError> {
        let token = Credentials::Token(LOGIN.1.to_owned());
        let url = self.server.url(".git").parse().unwrap();
        let mirror = self.mirrors.get(&url, &token)?;
        let export = mirror.export(commit, Submodules::Fetch).await?;
        Ok(fs::read_to_string(export.path().join(path)).unwrap())
    }
}

/// Writes a pointer file into a repository and returns its object ID.
fn write_pointer(origin: &Origin, path: &str, content: &str) -> String {
    let object = hex::encode(Sha256::digest(content));
    let size = content.len();
    let pointer = format!("{}\noid sha256:{object}\nsize {size}\n", VERSIONS[0]);
    fs::write(origin.0.path().join(path), pointer).unwrap();
    object
}

/// Stores content in the LFS server's object directory.
fn upload(root: &Path, object: &str, content: &str) {
    let directory = root.join("lfs/objects").join(&object[..2]);
    let directory = directory.join(&object[2..4]);
    fs::create_dir_all(&directory).unwrap();
    fs::write(directory.join(object), content).unwrap();
}

#[tokio::test]
async fn content_is_fetched_once_with_the_credentials_of_the_repository() {
    let Some(fixture) = Fixture::new().await else {
        return;
    };
    let path = fixture.origin.0.path();
    fs::write(path.join(".gitattributes"), "*.bin filter=lfs -text\n").unwrap();
    let object = write_pointer(&fixture.origin, "dir/a b.bin", "large");
    upload(&path.join(".git"), &object, "large");
    // This pointer has no `filter=lfs` attribute.
    write_pointer(&fixture.origin, "unmarked", "large");
    let executable = fs::Permissions::from_mode(0o755);
    fs::set_permissions(path.join("unmarked"), executable).unwrap();
    write_pointer(&fixture.origin, "empty", "");
    let commit = fixture.origin.commit("pointers");
    assert_eq!(fixture.read(&commit, "empty").await.unwrap(), "");
    for file in ["dir/a b.bin", "unmarked", "dir/a b.bin"] {
        assert_eq!(fixture.read(&commit, file).await.unwrap(), "large");
    }
    assert_eq!(fixture.server.large_file_lookups(), 1);
    let next = fixture.origin.commit("the same pointers");
    assert_eq!(fixture.read(&next, "unmarked").await.unwrap(), "large");
    assert_eq!(fixture.server.large_file_lookups(), 1);
}

#[tokio::test]
async fn missing_content_is_reported_with_a_hint() {
    let Some(fixture) = Fixture::new().await else {
        return;
    };
    write_pointer(&fixture.origin, "forgotten.bin", "large");
    let commit = fixture.origin.commit("a pointer");
    let error = fixture.read(&commit, "forgotten.bin").await.unwrap_err();
    let message = error.to_string();
    assert!(
        message.contains("cannot fetch forgotten.bin of http"),
        "{message}"
    );
    assert!(message.contains("git lfs push"), "{message}");
    let url = fixture.server.url(".git");
    assert!(message.contains(&url), "{message}");

    // With `-filter`, the pointer is kept as text, for example in documentation about LFS.
    let attributes = fixture.origin.0.path().join(".gitattributes");
    fs::write(attributes, "forgotten.bin -filter\n").unwrap();
    let commit = fixture.origin.commit("a text");
    let text = fixture.read(&commit, "forgotten.bin").await.unwrap();
    assert!(text.starts_with(VERSIONS[0]), "{text}");
}

#[tokio::test]
async fn a_separate_lfs_server_gets_no_credentials() {
    let Some(fixture) = Fixture::new().await else {
        return;
    };
    let elsewhere = TempDir::new().unwrap();
    let object = write_pointer(&fixture.origin, "file.bin", "large");
    upload(&elsewhere.path().join("store"), &object, "large");
    for (login, is_fetched) in [(Some(LOGIN), false), (None, true)] {
        let other = GitServer::start(elsewhere.path(), login).await.unwrap();
        let config = format!("[lfs]\n\turl = {}\n", other.url("store/info/lfs"));
        fs::write(fixture.origin.0.path().join(".lfsconfig"), config).unwrap();
        let commit = fixture.origin.commit("another server");
        let read = fixture.read(&commit, "file.bin").await;
        assert_eq!(read.is_ok(), is_fetched, "{read:?}");
        assert_eq!(other.large_file_lookups(), usize::from(is_fetched));
    }
    assert_eq!(fixture.server.large_file_lookups(), 0);
}

#[tokio::test]
async fn lfsconfig_cannot_point_to_local_files_of_the_operator() {
    let Some(mut fixture) = Fixture::new().await else {
        return;
    };
    fixture.mirrors = open(Settings {
        allow_file_urls: false,
        ..settings(fixture.directory.path())
    });
    write_pointer(&fixture.origin, "file.bin", "large");
    let config = "[lfs]\n\turl = file:///etc\n";
    fs::write(fixture.origin.0.path().join(".lfsconfig"), config).unwrap();
    let commit = fixture.origin.commit("a file URL");
    let error = fixture.read(&commit, "file.bin").await.unwrap_err();
    assert!(
        matches!(error, MirrorError::FileUrlNotAllowed { .. }),
        "{error}"
    );
}

#[test]
fn unused_content_is_removed() {
    let directory = TempDir::new().unwrap();
    let lfs = directory.path().join("lfs");
    remove_unused(&lfs, Duration::ZERO).unwrap();
    let (old, new) = ("a1".repeat(32), "b2".repeat(32));
    for object in [&old, &new] {
        upload(directory.path(), object, "content");
    }
    let path = |object: &str| lfs.join("objects").join(&object[..2]).join(&object[2..4]);
    let file = File::open(path(&old).join(&old)).unwrap();
    let hour = Duration::from_secs(3600);
    file.set_modified(SystemTime::now() - 2 * hour).unwrap();
    remove_unused(&lfs, hour).unwrap();
    assert!(!path(&old).join(&old).exists());
    assert!(path(&new).join(&new).exists());
}
