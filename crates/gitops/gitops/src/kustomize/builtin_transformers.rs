//! `transformers` with `apiVersion: builtin`. They change the fields of their `fieldSpecs`, and no others by default.

use crate::catalogue::{BLD001, BLD002};
use crate::finding::Finding;
use crate::yaml::Node;

use super::accumulate::{Builder, Found, entries};
use super::configurations::{change, paths};
use super::field_paths::{at_path, split};
use super::object::{Object, text_at};
use super::{images, known_kinds, labels, name_affixes};

impl Builder<'_> {
    /// Runs the entries of `transformers`: files, kustomizations and inline YAML.
    pub(super) fn run_builtin_transformers(
        &mut self,
        root: &Node,
        folder: &str,
        objects: &mut Vec<Object>,
    ) {
        for entry in entries(root, "transformers") {
            for transformer in self.transformers_of(entry, folder) {
                self.run_builtin(&transformer, folder, objects);
            }
        }
    }

    fn transformers_of(&mut self, entry: &Node, folder: &str) -> Vec<Node> {
        let Some(text) = entry.text() else {
            return Vec::new();
        };
        if text.contains('\n') || text.starts_with('{') {
            return self.patches_in(entry, false);
        }
        match self.resolve(text, folder, entry.at) {
            Some(Found::File(file)) => self.documents_of(file).cloned().collect(),
            Some(Found::Kustomization(file, folder)) => self
                .take_in(file, &folder)
                .into_iter()
                .map(|object| object.node)
                .collect(),
            None => Vec::new(),
        }
    }

    fn run_builtin(&mut self, config: &Node, folder: &str, objects: &mut Vec<Object>) {
        let specs = self.valid_specs(config.items_of("fieldSpecs"));
        let kind = config.text_of("kind").unwrap_or_default();
        let is_builtin = config.text_of("apiVersion") == Some("builtin");
        let transform: Transform = match kind.strip_suffix("Transformer").filter(|_| is_builtin) {
            Some("Patch") => return self.patch(config, true, folder, objects),
            Some("PatchJson6902") => {
                let mut entry = config.clone();
                if let Some(operations) = config.get("jsonOp") {
                    entry.set(&["patch"], operations.clone());
                }
                return self.patch(&entry, false, folder, objects);
            }
            Some("PatchStrategicMerge") => {
                let patches = entries(config, "paths").chain(config.get("patches"));
                return patches.for_each(|patch| self.patch_by_text(patch, folder, objects));
            }
            Some("Replacement") => return self.replace_values(config, folder, objects),
            Some("ImageTag") => {
                let image = config.get("imageTag").unwrap_or(config);
                if let Err(message) = objects
                    .iter_mut()
                    .try_for_each(|object| images::set_image(object, image, &specs))
                {
                    self.report(Finding::new(&BLD001, image.at, message));
                }
                return;
            }
            Some("Label" | "Annotations") => set_pairs,
            Some("Namespace") => set_namespace,
            Some("Prefix" | "Suffix" | "PrefixSuffix") => add_affixes,
            Some("ReplicaCount") => set_replicas,
            _ => {
                let message = format!("the transformer {kind:?} is not supported here");
                return self.report(Finding::new(&BLD002, config.at, message));
            }
        };
        for object in objects {
            transform(object, config, &specs);
        }
    }
}

/// Changes an object by the configuration of a transformer and its field specs.
type Transform = fn(&mut Object, &Node, &[&Node]);

fn set_pairs(object: &mut Object, config: &Node, specs: &[&Node]) {
    if let Some(pairs) = config.get("labels").or(config.get("annotations")) {
        labels::add(object, &paths(specs, object), pairs);
    }
}

fn set_namespace(object: &mut Object, config: &Node, specs: &[&Node]) {
    let namespace = config.path(&["metadata", "namespace"]);
    let Some((namespace, name)) = namespace.zip(namespace.and_then(Node::text)) else {
        return;
    };
    let may_change =
        |old: Option<&str>| !config.is_set("unsetOnly") || old.is_none_or(str::is_empty);
    object.remember();
    if !known_kinds::is_cluster_scoped(object.api_version(), object.kind())
        && may_change(Some(object.namespace()))
    {
        object.move_to(name, namespace.at);
    }
    if matches!(object.kind(), "RoleBinding" | "ClusterRoleBinding") {
        at_path(&mut object.node, &split("subjects"), None, &mut |subject| {
            let is_meant = match config.text_of("setRoleBindingSubjects") {
                Some("none") => false,
                Some("allServiceAccounts") => subject.text_of("kind") == Some("ServiceAccount"),
                _ => subject.text_of("name") == Some("default"),
            };
            if is_meant && may_change(subject.text_of("namespace")) {
                subject.set(&["namespace"], namespace.clone());
            }
        });
    }
    let others = without(
        specs,
        &["metadata/namespace", "subjects", "subjects/namespace"],
    );
    change(object, &others, &mut |node| {
        if may_change(node.text()) {
            *node = namespace.clone();
        }
    });
}

fn add_affixes(object: &mut Object, config: &Node, specs: &[&Node]) {
    const NAME: &str = "metadata/name";
    let [prefix, suffix] = ["prefix", "suffix"].map(|key| config.text_of(key).unwrap_or_default());
    if paths(specs, object).iter().any(|(path, _)| *path == NAME) {
        name_affixes::prefix(object, prefix, config.at);
        name_affixes::suffix(object, suffix, config.at);
    }
    change(object, &without(specs, &[NAME]), &mut |node| {
        let text = node.scalar_text().unwrap_or_default();
        *node = text_at(format!("{prefix}{text}{suffix}"), node.at);
    });
}

fn set_replicas(object: &mut Object, config: &Node, specs: &[&Node]) {
    let name = config.path(&["replica", "name"]).and_then(Node::text);
    let is_meant = object.identities().any(|known| Some(&*known.name) == name);
    if let Some(count) = config.path(&["replica", "count"]).filter(|_| is_meant) {
        change(object, specs, &mut |node| *node = count.clone());
    }
}

fn without<'a>(specs: &[&'a Node], paths: &[&str]) -> Vec<&'a Node> {
    let is_other = |spec: &&Node| !paths.contains(&spec.text_of("path").unwrap_or_default());
    specs.iter().copied().filter(is_other).collect()
}
