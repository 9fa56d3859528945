//! The new HelmRelease after the build, in which the kustomizations above it may have changed it.

use std::collections::BTreeMap;

use nico_gitops::Repository;
use nico_gitops::graph::{Graph, HELM_GROUP, Kustomization};
use nico_gitops::kustomize::Object;
use nico_gitops::source::Location;
use nico_gitops::yaml::Node;
use nico_versions::{Constraint, Version};

use crate::request::AppName;
use crate::survey::app_of;

/// A repository before and after an app is added.
pub(crate) struct Built<'a> {
    pub(crate) before: &'a Repository,
    pub(crate) after: &'a Repository,
}

impl Built<'_> {
    /// The new release and its Flux Kustomization, if a cluster has them.
    pub(crate) fn release<'g>(&self, graph: &'g Graph) -> Option<(&'g Kustomization, &'g Object)> {
        let mut objects = graph.objects();
        objects
            .find(|(_, it)| it.is(HELM_GROUP, "HelmRelease") && self.old_file(it.node.at).is_none())
    }

    /// The file of a location, unless it is a new one.
    fn old_file(&self, at: Location) -> Option<&str> {
        Some(self.after.path(at.file)).filter(|path| self.before.exists(path))
    }

    /// A sentence about a release that has another name or version than it was given.
    pub(crate) fn mistake(
        &self,
        release: &Object,
        app: &AppName,
        version: &Version,
    ) -> Option<String> {
        if app_of(release) != *app {
            let metadata = release
                .node
                .get("metadata")
                .into_iter()
                .flat_map(Node::children);
            let mut fields = release
                .spec(&["targetNamespace"])
                .into_iter()
                .chain(metadata);
            let file = fields.find_map(|it| it.text().and(self.old_file(it.at)));
            return Some(format!(
                "{} would turn {app} into {}; use that namespace, or let each app set its own",
                file.unwrap_or("a parent kustomization"),
                app_of(release)
            ));
        }
        let pin = release.spec(&["chart", "spec", "version"])?;
        let (file, range) = (self.old_file(pin.at)?, pin.scalar_text()?);
        let is_outside = Constraint::parse(range).is_ok_and(|range| !range.matches(version));
        is_outside.then(|| {
            format!(
                "a patch in {file} would replace the version {version} with {range}; add a `name` \
                 to the patch's `target`"
            )
        })
    }

    /// A sentence for each file whose patches reach the chart or the values. They are mostly meant for another app.
    pub(crate) fn patches(&self, release: &Object) -> Vec<String> {
        let mut by_file: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        let tops = ["values", "chartRef", "chart"].into_iter();
        let mut open =
            Vec::from_iter(tops.filter_map(|key| Some((key.to_owned(), release.spec(&[key])?))));
        while let Some((path, node)) = open.pop() {
            let fields = node.fields().iter().rev();
            open.extend(fields.map(|field| (format!("{path}.{}", field.key), &field.node)));
            if let Some(file) = self.old_file(node.at).filter(|_| node.fields().is_empty()) {
                by_file.entry(file).or_default().push(format!("`{path}`"));
            }
        }
        let sentence = |(file, paths): (&str, Vec<String>)| {
            format!(
                "A patch in {file} also applies to this app, and sets {}.",
                paths.join(", ")
            )
        };
        by_file.into_iter().map(sentence).collect()
    }
}
