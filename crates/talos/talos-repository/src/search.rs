//! Search for the file that declares a cluster, and for the top of its repository.

use std::fs;
use std::path::{Path, PathBuf};

use crate::error::Error;

const NAMES: [&str; 4] = ["talconfig.yaml", "talconfig.yml", "topf.yaml", "topf.yml"];

/// Where repositories keep these files. `*` is any folder.
const PLACES: [&str; 5] = [
    "talos",
    "talos/*",
    "*/talos",
    "*/*/talos",
    "kubernetes/*/bootstrap/talos",
];

/// The places that count outside of a repository, where other folders have nothing to do with each other.
const NEAR_PLACES: [&str; 2] = ["talos", "talos/*"];

/// Folders in which `*` finds nothing that is in use.
const NOT_IN_USE: [&str; 3] = ["template", "templates", "archive"];

/// The file that declares a cluster.
pub(crate) struct Declaration {
    pub(crate) file: PathBuf,
    pub(crate) root: PathBuf,
    pub(crate) is_topf: bool,
}

/// Finds the file that is nearest to `start`, which may be the file itself.
pub(crate) fn declaration(start: &Path) -> Result<Declaration, Error> {
    let start = absolute(start)?;
    let file = if start.is_file() {
        start
    } else {
        nearest(&start)?
    };
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    Ok(Declaration {
        is_topf: name.contains("topf"),
        root: root_of(file.parent().unwrap_or(&file)),
        file,
    })
}

fn nearest(start: &Path) -> Result<PathBuf, Error> {
    let top = marked_root(start);
    for folder in upwards(start, top.unwrap_or(start)) {
        let mut found = declarations_in(folder);
        if found.is_empty() {
            let places = places_below(folder, top.is_some());
            found = places
                .iter()
                .flat_map(|place| declarations_in(place))
                .collect();
            found.sort();
            found.dedup();
        }
        if found.len() > 1 {
            let names = found.iter().map(|file| {
                let short = file.strip_prefix(start).unwrap_or(file);
                short.display().to_string()
            });
            return Err(Error::Several(names.collect()));
        }
        if let Some(file) = found.pop() {
            return Ok(file);
        }
    }
    Err(Error::NotFound(start.to_owned()))
}

/// The usual places below a folder. In a repository, those of another Git repository within it are left out.
fn places_below(folder: &Path, is_in_repository: bool) -> Vec<PathBuf> {
    let expanded = |place: &&str| expand(folder, place);
    if !is_in_repository {
        return NEAR_PLACES.iter().flat_map(expanded).collect();
    }
    let is_own = |place: &PathBuf| {
        let mut between = place.ancestors().take_while(|above| *above != folder);
        !between.any(|above| above.join(".git").exists())
    };
    PLACES.iter().flat_map(expanded).filter(is_own).collect()
}

fn declarations_in(folder: &Path) -> Vec<PathBuf> {
    let files = NAMES.iter().map(|name| folder.join(name));
    files.filter(|file| file.is_file()).collect()
}

fn expand(folder: &Path, place: &str) -> Vec<PathBuf> {
    let mut found = vec![folder.to_owned()];
    for part in place.split('/') {
        found = if part == "*" {
            let entries = found.iter().flat_map(fs::read_dir).flatten().flatten();
            let in_use = entries.filter(|entry| {
                let name = entry.file_name();
                let name = name.to_string_lossy();
                !name.starts_with('.') && !NOT_IN_USE.contains(&&*name)
            });
            in_use.map(|entry| entry.path()).collect()
        } else {
            found.iter().map(|folder| folder.join(part)).collect()
        };
    }
    found
}

/// The top of a Git repository, or of a copy of one, which still has its `.sops.yaml`.
fn marked_root(folder: &Path) -> Option<&Path> {
    let with = |name: &str| folder.ancestors().find(|top| top.join(name).exists());
    with(".git").or_else(|| with(".sops.yaml"))
}

/// The top of the repository that has this folder.
pub(crate) fn root_of(folder: &Path) -> PathBuf {
    let above_talos = || {
        let mut near = folder.ancestors().take(2);
        near.find(|folder| folder.ends_with("talos"))?.parent()
    };
    let root = marked_root(folder).or_else(above_talos);
    root.unwrap_or(folder).to_owned()
}

/// A folder and those above it, up to the root.
pub(crate) fn upwards<'a>(folder: &'a Path, root: &'a Path) -> impl Iterator<Item = &'a Path> {
    folder
        .ancestors()
        .take_while(move |folder| folder.starts_with(root))
}

/// The path without links and dots. It must exist.
pub(crate) fn absolute(path: &Path) -> Result<PathBuf, Error> {
    path.canonicalize().map_err(|reason| Error::Unreadable {
        file: path.display().to_string(),
        reason,
    })
}
