//! The Nix files in a host's `/etc/nixos`.
//!
//! They can contain passwords, so the copy for the user is kept inside Git's own directory. A file in the working tree
//! could be committed, and Nix copies even ignored files to its store for a `path:` flake.

use std::fs::{DirBuilder, OpenOptions};
use std::io::Write;
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Component, Path};

use crate::error::Error;

/// The directory of the copies, relative to the repository.
pub(super) const DIRECTORY: &str = ".git/nico/etc-nixos";

/// Returns the path and text of each file in the output of `survey.sh`.
pub(super) fn read(survey: &str) -> Vec<(String, String)> {
    let mut files: Vec<(String, String)> = Vec::new();
    for line in survey.lines() {
        if let Some(path) = line.strip_prefix("file ") {
            files.push((path.to_owned(), String::new()));
        } else if let (Some(line), Some((_, text))) = (line.strip_prefix("text "), files.last_mut())
        {
            text.extend([line, "\n"]);
        }
    }
    let is_inside = |path: &str| {
        Path::new(path)
            .components()
            .all(|it| matches!(it, Component::Normal(_)))
    };
    files.retain(|(path, _)| !path.is_empty() && is_inside(path));
    files
}

/// Writes the files of the machine `name` to [`DIRECTORY`] in a Git repository, readable only by the user.
pub(in crate::init) fn keep_originals(
    repository: &Path,
    name: &str,
    files: &[(String, String)],
) -> Result<(), Error> {
    // In a worktree or a submodule, `.git` is a file that names Git's directory.
    let link = std::fs::read_to_string(repository.join(".git")).unwrap_or_default();
    let directory = match link.trim().strip_prefix("gitdir: ") {
        Some(git) => repository.join(DIRECTORY.replacen(".git", git, 1)),
        None => repository.join(DIRECTORY),
    };
    for (path, text) in files {
        let file = directory.join(name).join(path);
        let write = || {
            DirBuilder::new()
                .recursive(true)
                .mode(0o700)
                .create(file.parent().unwrap_or(&directory))?;
            let mut options = OpenOptions::new();
            options.write(true).create(true).truncate(true).mode(0o600);
            options.open(&file)?.write_all(text.as_bytes())
        };
        write().map_err(Error::file(&file))?;
    }
    Ok(())
}
