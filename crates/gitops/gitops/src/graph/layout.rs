//! The layout that `.nico.yaml` declares, for repositories whose manifests do not show it.
//!
//! It is read from the loaded files, so that each commit of a diff has its own. The module `config` validates it.

use crate::kustomize::join;
use crate::load::Repository;
use crate::source::Location;
use crate::yaml::Node;

/// The name of the configuration file.
pub(crate) const CONFIG_FILE: &str = ".nico.yaml";

/// The fields `clusters` and `sources`.
#[derive(Debug, Default)]
pub(super) struct Layout {
    /// The entry folders of the clusters.
    pub(super) clusters: Vec<(String, Location)>,
    /// Kind and name of sources, each with the folder that is its root.
    pub(super) sources: Vec<((String, String), String, Location)>,
}

impl Layout {
    pub(super) fn of(repository: &Repository) -> Self {
        let file = repository.sources.find(CONFIG_FILE);
        let Some(document) = file.and_then(|file| repository.documents_of(file).first()) else {
            return Self::default();
        };
        let clusters = document.root.items_of("clusters").iter();
        let clusters = clusters.filter_map(|node| Some((join(".", node.scalar_text()?)?, node.at)));
        let sources = document.root.get("sources").into_iter();
        let sources = sources.flat_map(Node::fields).filter_map(|field| {
            let (kind, name) = field.key.split_once(' ')?;
            let folder = join(".", field.node.scalar_text()?)?;
            Some(((kind.to_owned(), name.to_owned()), folder, field.node.at))
        });
        Self {
            clusters: clusters.collect(),
            sources: sources.collect(),
        }
    }

    /// All folders that it names.
    pub(super) fn folders(&self) -> impl Iterator<Item = (&str, Location)> {
        let clusters = self.clusters.iter().map(|(folder, at)| (&**folder, *at));
        clusters.chain(self.sources.iter().map(|(_, folder, at)| (&**folder, *at)))
    }
}
