//! Files that are not applied on purpose: commented out in a kustomization, or archived.

use std::collections::HashSet;

use crate::api_groups::KUSTOMIZE_GROUP;
use crate::kustomize::{self, KUSTOMIZATION_FILES, Object};
use crate::load::Repository;

use super::paths::{folder_of, folders_above};

/// Names of folders for manifests that no cluster runs, also after a `.` or `_`.
const ARCHIVES: [&str; 14] = [
    "archive",
    "archived",
    "attic",
    "deprecated",
    "disabled",
    "docs",
    "examples",
    "github",
    "graveyard",
    "old",
    "retired",
    "taskfiles",
    "templates",
    "unused",
];

/// The paths of files and folders that are commented out.
#[derive(Clone, Debug, Default)]
pub(crate) struct CommentedOut(HashSet<String>);

impl CommentedOut {
    /// Collects the paths in the comments of kustomizations, and those of the Flux Kustomizations behind them.
    pub(super) fn of(repository: &Repository) -> Self {
        let mut paths = Self::default();
        for (_, file) in repository.sources.iter() {
            let (folder, name) = kustomize::split_path(&file.path);
            if KUSTOMIZATION_FILES.contains(&name) {
                let comments = file.text.lines().filter_map(|line| line.split_once('#'));
                let named = comments.flat_map(|(_, comment)| paths_in(comment));
                paths
                    .0
                    .extend(named.filter_map(|path| kustomize::join(folder, path)));
            }
        }
        for document in &repository.documents {
            if paths.has(repository.path(document.file))
                && let Some(object) = Object::new(document.root.clone())
                && object.is(KUSTOMIZE_GROUP, "Kustomization")
            {
                paths.0.extend(folder_of(&object).map(str::to_owned));
            }
        }
        paths
    }

    /// True if a file, or a folder around it, is commented out.
    pub(crate) fn has(&self, path: &str) -> bool {
        folders_above(path)
            .chain([path])
            .any(|path| self.0.contains(path))
    }
}

/// The words of a comment that are list items or look like paths. Prose switches nothing off.
fn paths_in(comment: &str) -> impl Iterator<Item = &str> {
    let comment = comment.trim_start_matches(['#', ' ', '\t']);
    let item = comment.strip_prefix('-');
    let words = item
        .unwrap_or(comment)
        .split(|letter: char| letter.is_whitespace() || ",'\"[]{}=#".contains(letter));
    let words = words
        .filter(|word| word.contains(char::is_alphanumeric))
        .enumerate();
    words.filter_map(move |(index, word)| {
        (index == 0 && item.is_some() || word.contains(['/', '.'])).then_some(word)
    })
}

/// True if a file is in a folder for archived manifests or examples.
pub(crate) fn is_archived(path: &str) -> bool {
    let (folder, _) = kustomize::split_path(path);
    let mut names = folder
        .split('/')
        .map(|name| name.trim_start_matches(['.', '_']));
    names.any(|name| {
        ARCHIVES
            .iter()
            .any(|known| known.eq_ignore_ascii_case(name))
    })
}
