//! The repository that a folder belongs to.

use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use nico_gitops::Repository;
use nico_gitops::disk::Reader;
use nico_gitops::graph::flux_paths;

/// A repository, and a folder of it.
pub(crate) struct Tree {
    /// The folder from which Flux reads the paths of Kustomizations.
    pub(crate) root: PathBuf,
    /// The way from there to the folder that somebody has named; `.` where that is the root.
    pub(crate) folder: String,
    pub(crate) repository: Repository,
}

impl Tree {
    /// The repository around a folder. Without a `root`, it is the folder itself, or the nearest one around it
    /// from which the path of a Kustomization exists: a repository may lie within another one, as examples do.
    /// Each file is read once.
    pub(crate) fn around(folder: &Path, root: Option<&Path>) -> anyhow::Result<Self> {
        let path = canonical(folder)?;
        let reader = Reader::default();
        if let Some(root) = root {
            return Self::at(&reader, &canonical(root)?, &path);
        }
        let advice = || {
            let folder = folder.display();
            format!("cannot check {folder}; specify the root of a repository")
        };
        let is_git = |folder: &&Path| folder.join(".git").exists();
        let git = path.ancestors().find(is_git);
        let Some(git) = git.filter(|git| *git != path) else {
            return Self::at(&reader, &path, &path).with_context(advice);
        };
        let own = reader.load_kustomizations(&path).map_err(Into::into);
        let own = own.and_then(|own| not_empty(own, &path));
        let mut paths = flux_paths(&own.with_context(advice)?);
        let within = |folder: &&Path| folder.starts_with(git);
        // The nearest Kustomizations tell. They may lie around the folder.
        for folder in path.ancestors().skip(1).take_while(within) {
            if !paths.is_empty() {
                break;
            }
            paths = flux_paths(&reader.load_kustomizations(folder)?);
        }
        let leads_somewhere = |root: &&Path| paths.iter().any(|path| root.join(path).is_dir());
        let mut around = path.ancestors().take_while(within);
        let root = around.find(leads_somewhere).unwrap_or(&path);
        Self::at(&reader, root, &path)
    }

    fn at(reader: &Reader, root: &Path, folder: &Path) -> anyhow::Result<Self> {
        Ok(Self {
            repository: not_empty(reader.load(root)?, root)?,
            root: root.to_owned(),
            folder: way_to(folder, root)?,
        })
    }
}

/// A folder without YAML is a wrong folder, and not one without mistakes.
fn not_empty(repository: Repository, root: &Path) -> anyhow::Result<Repository> {
    ensure!(
        !repository.sources.is_empty(),
        "no YAML files found in {}",
        root.display()
    );
    Ok(repository)
}

/// The whole path of a folder that is there.
pub(crate) fn canonical(path: &Path) -> anyhow::Result<PathBuf> {
    path.canonicalize()
        .with_context(|| format!("cannot read {}", path.display()))
}

/// The way to a folder from one around it; `.` where they are the same.
pub(crate) fn way_to(folder: &Path, root: &Path) -> anyhow::Result<String> {
    let Ok(way) = folder.strip_prefix(root) else {
        bail!("{} is not inside {}", folder.display(), root.display());
    };
    let way = way.to_str().context("the path is not valid UTF-8")?;
    Ok(if way.is_empty() { "." } else { way }.to_owned())
}
