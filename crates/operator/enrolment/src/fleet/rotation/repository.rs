//! Replaces the public key in the user's clone of the flake's repository.

use std::fs;
use std::path::{Path, PathBuf};

use super::keyring::{Key, Keyring};
use super::plan::RepositoryState;
use crate::error::Error;
use crate::programs::{AUTHOR, git};

/// The subject of the commit. A push is automatic only if every unpushed commit has it.
const SUBJECT: &str = "Rotate NICO's SSH key";

/// The files that can authorize a key. In others, such as `.sops.yaml`, the same key has another purpose.
const KEY_FILES: [&str; 4] = ["*authorized_keys*", "*.nix", "*.pub", "*.keys"];

/// A Git repository with a working tree.
pub(super) struct Repository {
    root: PathBuf,
}

impl Repository {
    /// Opens the repository that contains `directory`.
    pub(super) async fn open(directory: &Path) -> Result<Self, Error> {
        git(directory, &["rev-parse", "--verify", "HEAD"]).await?;
        let root = git(directory, &["rev-parse", "--show-toplevel"]).await?;
        Ok(Self { root: root.into() })
    }

    pub(super) fn root(&self) -> &Path {
        &self.root
    }

    pub(super) async fn state(&self, keys: &Keyring) -> Result<RepositoryState, Error> {
        let outdated = self.files_with(&keys.old).await?;
        if !outdated.is_empty() {
            return Ok(RepositoryState::Outdated(outdated));
        }
        if self
            .files_with(std::slice::from_ref(&keys.new))
            .await?
            .is_empty()
        {
            return Ok(RepositoryState::Absent);
        }
        let unpushed = [
            "log",
            "--no-show-signature",
            "--format=%s",
            "HEAD",
            "--not",
            "--remotes",
        ];
        let adds_key = format!("-S{}", keys.new.public());
        // NICO reads a repository that has no remote directly.
        if self.git(&["remote"]).await?.is_empty()
            || self
                .git(&[&unpushed[..], &[&adds_key]].concat())
                .await?
                .is_empty()
        {
            let head = self.git(&["rev-parse", "HEAD"]).await?;
            return Ok(RepositoryState::Published { head });
        }
        let is_alone = self.git(&unpushed).await?.lines().all(|it| it == SUBJECT);
        Ok(RepositoryState::Unpushed {
            is_pushable: is_alone && self.upstream().await.is_ok(),
        })
    }

    /// Replaces the old keys in `files` and commits those files. Other changes are not committed.
    pub(super) async fn commit(&self, files: &[String], keys: &Keyring) -> Result<(), Error> {
        let replace = |text: &str| {
            let old = keys.old.iter();
            old.fold(text.to_owned(), |text, old| {
                text.replace(&old.public(), &keys.new.public())
            })
        };
        let mut edits = Vec::new();
        for file in files {
            let path = self.root.join(file);
            let edited = replace(&fs::read_to_string(&path).map_err(Error::file(&path))?);
            let committed = self
                .git(&["cat-file", "blob", &format!("HEAD:{file}")])
                .await?;
            // The comparison ignores the key, which an interrupted run may have replaced already.
            if !edited.trim().lines().eq(replace(&committed).lines()) {
                return Err(Error::Refused(format!(
                    "{file} has uncommitted changes; commit or discard them"
                )));
            }
            edits.push((path, edited));
        }
        for (path, text) in edits {
            nico_files::write(&path, &text).map_err(Error::file(&path))?;
        }
        let identity = self.git(&["var", "GIT_COMMITTER_IDENT"]).await;
        let mut arguments = identity.map_or(AUTHOR.to_vec(), |_| Vec::new());
        let body = format!("The new key is {}.", keys.new.fingerprint());
        arguments.extend([
            "--literal-pathspecs",
            "commit",
            "-m",
            SUBJECT,
            "-m",
            &body,
            "--only",
            "--",
        ]);
        arguments.extend(files.iter().map(String::as_str));
        self.git(&arguments).await.map(drop)
    }

    /// Pushes the current branch, and no other, to its upstream.
    pub(super) async fn push(&self) -> Result<(), Error> {
        let (remote, reference) = self.upstream().await?;
        let refspec = format!("HEAD:{reference}");
        self.git(&["push", "--no-follow-tags", "--", &remote, &refspec])
            .await
            .map(drop)
    }

    /// Returns the remote and the reference that the current branch tracks.
    async fn upstream(&self) -> Result<(String, String), Error> {
        let branch = self.git(&["symbolic-ref", "--short", "HEAD"]).await?;
        let setting = async |name: &str| {
            self.git(&["config", &format!("branch.{branch}.{name}")])
                .await
        };
        Ok((setting("remote").await?, setting("merge").await?))
    }

    /// Returns the files of the last commit that contain one of `keys`.
    async fn files_with(&self, keys: &[Key]) -> Result<Vec<String>, Error> {
        let patterns = Vec::from_iter(keys.iter().map(|key| format!("-e{}", key.public())));
        let mut arguments = vec!["grep", "--no-color", "-lzIF"];
        arguments.extend(patterns.iter().map(String::as_str));
        arguments.extend(["HEAD", "--"].into_iter().chain(KEY_FILES));
        let found = match self.git(&arguments).await {
            // `git grep` fails silently if it finds nothing.
            Err(Error::Program { said, .. }) if said.is_empty() => String::new(),
            found => found?,
        };
        let files = found.split('\0').filter_map(|it| it.strip_prefix("HEAD:"));
        Ok(files.map(str::to_owned).collect())
    }

    async fn git(&self, arguments: &[&str]) -> Result<String, Error> {
        git(&self.root, arguments).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_the_key_is_committed_and_only_that_commit_is_pushed() {
        let directory = tempfile::tempdir().unwrap();
        let keys = Keyring {
            new: Key::generate(),
            old: vec![Key::generate()],
            is_stored: true,
        };
        let sh = |script: &str| {
            let output = std::process::Command::new("sh")
                .args(["-ec", script])
                .current_dir(directory.path())
                .envs([("OLD", keys.old[0].public()), ("NEW", keys.new.public())])
                .output()
                .unwrap();
            assert!(output.status.success(), "{script}: {output:?}");
        };
        sh(
            r#"git init -q --bare -b main origin && git init -q -b main clone && cd clone && mkdir 'a b'
            git config user.name test && git config user.email test@example.com && git config commit.gpgsign false
            printf '%s nico\r\n' "$OLD" >'a b/authorized_keys' && echo "[ \"$OLD\" ]" >keys.nix
            echo "age: $OLD" >.sops.yaml && git add . && git commit -qm first
            git remote add origin ../origin && git push -qu origin main
            echo '# mine' >>keys.nix && echo staged >other && git add other"#,
        );
        let repository = Repository::open(&directory.path().join("clone/a b"))
            .await
            .unwrap();
        let state = async || repository.state(&keys).await.unwrap();
        let files = ["a b/authorized_keys".to_owned(), "keys.nix".to_owned()];
        assert_eq!(state().await, RepositoryState::Outdated(files.to_vec()));
        let refusal = repository.commit(&files, &keys).await.unwrap_err();
        assert!(
            refusal
                .to_string()
                .starts_with("keys.nix has uncommitted changes")
        );

        // This is the state after an interruption between the edit and the commit.
        sh(r#"echo "[ \"$NEW\" ]" >clone/keys.nix"#);
        repository.commit(&files, &keys).await.unwrap();
        sh(
            r#"cd clone && [ "$(git status --porcelain)" = 'A  other' ] && grep -qF "$OLD" .sops.yaml
            printf '%s nico\r\n' "$NEW" | cmp - 'a b/authorized_keys'"#,
        );
        assert_eq!(
            state().await,
            RepositoryState::Unpushed { is_pushable: true }
        );
        sh("git -C clone commit -qm other");
        assert_eq!(
            state().await,
            RepositoryState::Unpushed { is_pushable: false }
        );
        repository.push().await.unwrap();
        assert!(matches!(state().await, RepositoryState::Published { .. }));
    }
}
