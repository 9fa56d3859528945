//! `nico init --upgrade`: merges the current version of the generated files with the user's edits.
//!
//! Only the working tree is read and written, so uncommitted edits are kept like any others, and Git is not needed.

mod merge;
mod origin;
mod plan;
mod repairs;
#[cfg(test)]
mod tests;

use std::fs;
use std::path::{Path, PathBuf};

use super::distribution::{self, Distribution};
use super::files::write;
use super::template::{Files, VERSIONS};
use crate::error::Error;
pub use plan::{Change, Plan};

/// The number of directory levels that are searched for a flake or a renamed file.
const DEPTH: usize = 5;

/// A flake from `nico init`, and the changes that upgrade it.
#[derive(Debug)]
pub struct Upgrade {
    /// The directory of `flake.nix`.
    pub directory: PathBuf,
    /// The changes to make.
    pub plan: Plan,
}

impl Upgrade {
    /// Plans the upgrade of the generated flake in `start`. If there is none, uses the only one in a subdirectory, or
    /// else the one that contains `start`. Changes nothing.
    ///
    /// # Errors
    /// If there is no generated flake or more than one, a file cannot be read, or a newer NICO generated the flake.
    pub fn find(start: &Path) -> Result<Self, Error> {
        let start = start.canonicalize().map_err(Error::file(start))?;
        if let Some(upgrade) = Self::of(&start)? {
            return Ok(upgrade);
        }
        let mut found = Vec::new();
        for directory in list(&start).flakes {
            found.extend(Self::of(&directory)?);
        }
        for directory in start.ancestors().take_while(|it| !it.join(".git").exists()) {
            if found.is_empty()
                && let Some(parent) = directory.parent()
            {
                found.extend(Self::of(parent)?);
            }
        }
        let cause = match found.len() {
            1 => return Ok(found.remove(0)),
            0 => "it has no flake that `nico init` generated; name the directory that has flake.nix and modules/".to_owned(),
            _ => {
                let names: Vec<_> = found.iter().map(|it| it.directory.to_string_lossy()).collect();
                format!("it has several generated flakes; name one of {}", names.join(", "))
            }
        };
        let start = start.display();
        Err(Error::Refused(format!("cannot upgrade {start}: {cause}")))
    }

    pub(super) fn of(directory: &Path) -> Result<Option<Self>, Error> {
        if !directory.join("flake.nix").exists() {
            return Ok(None);
        }
        let directory = directory.to_owned();
        let plan = plan::plan(&VERSIONS, &read(&directory)?)?;
        Ok(plan.map(|plan| Self { directory, plan }))
    }

    /// Makes the changes. Each file is replaced atomically, and a new upgrade completes an interrupted one.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn apply(&self) -> Result<(), Error> {
        for change in &self.plan.changes {
            let file = self.directory.join(&change.path);
            match &change.after {
                None => fs::remove_file(&file),
                Some(text) => write(&file, text),
            }
            .map_err(Error::file(&file))?;
        }
        Ok(())
    }
}

/// Returns the distribution of the flake in `directory`. If there is no flake yet, that is the `requested` one, or k3s.
///
/// # Errors
/// If the flake has another distribution than the requested one, or a generated file cannot be read.
pub fn distribution_of(
    directory: &Path,
    requested: Option<&Distribution>,
) -> Result<Distribution, Error> {
    let mut files = Files::new();
    let modules = Distribution::NAMES.map(|it| format!("modules/{it}.nix"));
    for path in [distribution::FILE, "flake.nix"]
        .map(str::to_owned)
        .into_iter()
        .chain(modules)
    {
        let file = directory.join(&path);
        if file.exists() {
            let content = fs::read(&file).map_err(Error::file(&file))?;
            files.insert(path, String::from_utf8_lossy(&content).into_owned());
        }
    }
    Distribution::choose(requested, Distribution::of(&files))
}

/// Returns advice for the user if the flake in `directory` has generated modules of an earlier version.
pub fn outdated(directory: &Path) -> Option<String> {
    let upgrade = Upgrade::of(directory).ok()??;
    let advice = "the generated modules are older than this release of NICO; to update them and keep your edits, \
                  run `nico init --upgrade`";
    upgrade.plan.is_outdated.then(|| advice.to_owned())
}

#[derive(Default)]
struct Listing {
    /// The files that have the extension or the name of a generated file.
    files: Vec<PathBuf>,
    /// The subdirectories that have their own flake. Their files are not listed.
    flakes: Vec<PathBuf>,
}

/// Lists `root`, except for hidden and unreadable directories, and links to directories such as Nix's `result`.
fn list(root: &Path) -> Listing {
    let mut listing = Listing::default();
    let mut pending = vec![(root.to_owned(), 0)];
    while let Some((directory, depth)) = pending.pop() {
        for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
            let (path, name) = (entry.path(), entry.file_name());
            let name = name.to_string_lossy();
            let is_directory = entry.file_type().is_ok_and(|it| it.is_dir())
                || depth == 0 && name == "modules" && path.is_dir();
            if name.starts_with('.') {
                continue;
            } else if is_directory && path.join("flake.nix").exists() {
                listing.flakes.push(path);
            } else if is_directory && depth < DEPTH {
                pending.push((path, depth + 1));
            } else if [".nix", ".sh", ".md", "flake.lock", "renovate.json"]
                .iter()
                .any(|it| name.ends_with(it))
                && path.is_file()
            {
                listing.files.push(path);
            }
        }
    }
    listing.flakes.sort();
    listing
}

/// Reads the files in `directory` that may be generated ones.
fn read(directory: &Path) -> Result<Files, Error> {
    let mut files = Files::new();
    for file in list(directory).files {
        let path = file.strip_prefix(directory).unwrap_or(&file);
        let path = path.to_string_lossy().into_owned();
        match fs::read_to_string(&file) {
            Ok(text) => drop(files.insert(path, text)),
            // Ignoring this file would make it look deleted.
            Err(error) if VERSIONS.iter().any(|it| it.contains_key(&path)) => {
                return Err(Error::file(&file)(error));
            }
            Err(_) => {}
        }
    }
    Ok(files)
}
