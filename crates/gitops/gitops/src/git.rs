//! The files of a commit, by the program `git`. The working tree and the index stay as they are.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use nico_process::{Command, Runner};
use tempfile::TempDir;

/// Errors of Git.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The program cannot be run.
    #[error("cannot run git")]
    Failed(#[from] io::Error),
    /// Git refuses.
    #[error("git: {0}")]
    Refused(String),
    /// A revision names no commit.
    #[error("there is no commit {0:?}; a shallow clone has to fetch it first")]
    NoCommit(String),
}

/// A folder in a Git repository.
#[derive(Debug)]
pub struct Git {
    top: PathBuf,
    /// The way from there to the folder.
    prefix: String,
}

/// The files of a commit in a temporary folder, which only its owner can read.
#[derive(Debug)]
pub struct Checkout {
    _folder: TempDir,
    /// The folder of the [`Git`] in that commit; empty if it did not exist.
    pub root: PathBuf,
}

impl Git {
    /// Finds the repository around a folder.
    pub fn around(folder: &Path) -> Result<Self, Error> {
        let answer = run(git(folder).args(["rev-parse", "--show-toplevel", "--show-prefix"]))?;
        let (top, prefix) = answer.split_once('\n').unwrap_or((&answer, ""));
        Ok(Self {
            top: top.into(),
            prefix: prefix.to_owned(),
        })
    }

    /// The identifier of the commit that a revision names.
    pub fn commit(&self, revision: &str) -> Result<String, Error> {
        let commit = format!("{revision}^{{commit}}");
        run(git(&self.top).args(["rev-parse", "--verify", "--end-of-options", &commit]))
            .map_err(|_| Error::NoCommit(revision.to_owned()))
    }

    /// The commit at which `branch` left `base`; `base` itself where a shallow clone does not have that.
    pub fn merge_base(&self, base: &str, branch: &str) -> Result<String, Error> {
        let (base, branch) = (self.commit(base)?, self.commit(branch)?);
        Ok(run(git(&self.top).args(["merge-base", &base, &branch])).unwrap_or(base))
    }

    /// Writes the files of a revision, with the line ends of a working tree.
    pub fn checkout(&self, revision: &str) -> Result<Checkout, Error> {
        let commit = self.commit(revision)?;
        let folder = tempfile::Builder::new()
            .permissions(Permissions::from_mode(0o700))
            .tempdir()?;
        let files = folder.path().join("files");
        fs::create_dir(&files)?;
        for arguments in [["read-tree", &commit], ["checkout-index", "--all"]] {
            run(git(&self.top)
                .env("GIT_INDEX_FILE", folder.path().join("index"))
                .env("GIT_WORK_TREE", &files)
                .env("GIT_LFS_SKIP_SMUDGE", "1")
                .args([
                    "-c",
                    "core.sparseCheckout=false",
                    "-c",
                    "submodule.recurse=false",
                ])
                .args(arguments))?;
        }
        let root = files.join(&self.prefix);
        fs::create_dir_all(&root)?;
        Ok(Checkout {
            _folder: folder,
            root,
        })
    }
}

fn git(folder: &Path) -> Command {
    let mut command = Command::new("git");
    command.current_dir(folder);
    command
}

fn run(command: &mut Command) -> Result<String, Error> {
    let output = Runner::foreground().output_blocking(command)?;
    let text = |bytes| {
        String::from_utf8_lossy(bytes)
            .trim_end_matches('\n')
            .to_owned()
    };
    if output.status.success() {
        Ok(text(&output.stdout))
    } else {
        Err(Error::Refused(text(&output.stderr)))
    }
}
