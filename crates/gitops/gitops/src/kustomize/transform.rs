//! Generators and transformers of a kustomization: patches, labels, names, images, replacements.

use std::collections::HashSet;

use crate::catalogue::{BLD001, BLD002, FLX021};
use crate::finding::Finding;
use crate::load::{Unread, parse};
use crate::source::Location;
use crate::yaml::{Node, Value};

use super::accumulate::{Builder, Found, entries, join};
use super::generate::{Behavior, Generated, Usage, generate, merge_into, sources};
use super::identity::Identity;
use super::labels::Reach;
use super::object::{Object, text_at};
use super::patches::{Options, Patch, Target};
use super::replacements::Problem;
use super::{
    checkout, configurations, images, labels, limits, name_affixes, namespace, patches, remote,
    replacements,
};

impl Builder<'_> {
    /// Runs `configMapGenerator` and `secretGenerator`.
    pub(super) fn run_generators(&mut self, root: &Node, folder: &str, objects: &mut Vec<Object>) {
        let kinds = [
            ("configMapGenerator", "ConfigMap"),
            ("secretGenerator", "Secret"),
        ];
        if kinds.iter().all(|(field, _)| root.get(field).is_none()) {
            return;
        }
        let mut known: HashSet<Identity> = objects.iter().flat_map(Object::identities).collect();
        let common = root.get("generatorOptions");
        for (url, at) in sources(root).filter(|(path, _)| remote::is_one(path)) {
            self.report(remote::finding(url, at));
        }
        for (field, kind) in kinds {
            for entry in entries(root, field) {
                let (repository, spent) = (self.repository, &self.builds.spent);
                let mut unavailable = Vec::new();
                let mut read = |path: &str, usage: Usage| {
                    // The object exists, whatever its content.
                    if remote::is_one(path) {
                        return Ok(Vec::new());
                    }
                    let target = join(folder, path)
                        .ok_or_else(|| format!("{path} leads out of the repository"))?;
                    let bytes = repository.bytes(&target);
                    let finding = match (&bytes, usage) {
                        (Err(Unread::Missing), _) => {
                            checkout::ignored(repository, path, &target, entry.at)
                        }
                        (Ok(bytes), Usage::Variables) => checkout::encrypted(path, bytes, entry.at),
                        _ => None,
                    };
                    if let Some(finding) = finding {
                        unavailable.push(finding);
                        return Ok(Vec::new());
                    }
                    let bytes = bytes.map_err(|reason| match reason {
                        Unread::Missing => format!("{path} does not exist"),
                        reason => format!("{path}: {reason}"),
                    })?;
                    let limit = limits::GENERATED_BYTES;
                    let is_within = spent.generated_bytes.add(bytes.len(), limit);
                    is_within
                        .then_some(bytes)
                        .ok_or_else(|| format!("all generators read more than {limit} bytes"))
                };
                let generated = generate(kind, entry, common, &mut read);
                self.is_incomplete |= generated.is_err() || !unavailable.is_empty();
                for finding in unavailable {
                    self.report(finding);
                }
                match generated {
                    Err(message) => self.report(Finding::new(&FLX021, entry.at, message)),
                    Ok(Generated {
                        object,
                        behavior: Behavior::Create,
                    }) => {
                        if known.contains(&object.identity()) {
                            let name = object.display_name();
                            let message =
                                format!("{name} is, or was, there before it is generated");
                            let fix = "set `behavior` to merge or replace, or take another name";
                            self.report(Finding::new(&BLD001, entry.at, message).fix(fix));
                        } else {
                            self.append(objects, &mut known, vec![object], entry.at);
                        }
                    }
                    Ok(generated) => self.change_by(generated, objects, entry.at),
                }
            }
        }
    }

    /// Merges or replaces the one object that a generator refers to, by its current or an earlier name.
    fn change_by(&mut self, generated: Generated, objects: &mut [Object], at: Location) {
        let Generated { object, behavior } = generated;
        let identity = object.identity();
        let mut meant = objects
            .iter_mut()
            .filter(|known| known.identities().any(|known| known == identity));
        let (kind, name) = (object.kind(), object.name());
        let message = match (meant.next(), meant.next()) {
            (Some(known), None) => return merge_into(known, object, behavior),
            (None, _) if self.is_incomplete => return,
            (None, _) => format!("there is no {kind} {name} that could be changed"),
            (Some(_), Some(_)) => {
                format!("there are several {kind}s {name} that could be changed")
            }
        };
        self.report(Finding::new(&BLD001, at, message));
    }

    /// Runs the transformers in kustomize's order, which is not that of the file.
    pub(super) fn run_transformers(
        &mut self,
        root: &Node,
        folder: &str,
        objects: &mut Vec<Object>,
    ) {
        for entry in entries(root, "patchesStrategicMerge") {
            self.patch_by_text(entry, folder, objects);
        }
        for entry in entries(root, "patches") {
            self.patch(entry, true, folder, objects);
        }
        if let Some((name, at)) = text_of(root, "namespace").filter(|(name, _)| !name.is_empty()) {
            let specs = self.configurations.of("namespace");
            for object in objects.iter_mut() {
                namespace::set(object, name, at);
                configurations::change(object, &specs, &mut |node| *node = text_at(name, at));
            }
            self.check_unique(objects, Some(at));
        }
        if let Some((text, at)) = text_of(root, "namePrefix") {
            objects
                .iter_mut()
                .for_each(|object| name_affixes::prefix(object, text, at));
        }
        if let Some((text, at)) = text_of(root, "nameSuffix") {
            objects
                .iter_mut()
                .for_each(|object| name_affixes::suffix(object, text, at));
        }
        self.set_labels(root, objects);
        if let Some(pairs) = root.get("commonAnnotations") {
            objects.iter_mut().for_each(|object| {
                labels::set_annotations(
                    object,
                    pairs,
                    &self.configurations.of("commonAnnotations"),
                );
            });
        }
        for entry in entries(root, "patchesJson6902") {
            self.patch(entry, false, folder, objects);
        }
        for entry in entries(root, "replicas") {
            let changed = objects
                .iter_mut()
                .map(|object| images::set_replicas(object, entry));
            if changed.filter(|changed| *changed).count() == 0 && !self.is_incomplete {
                let message = "no object with replicas has this name";
                self.report(Finding::new(&BLD001, entry.at, message));
            }
        }
        for entry in entries(root, "images").chain(entries(root, "imageTags")) {
            let outcome = objects.iter_mut().try_for_each(|object| {
                images::set_image(object, entry, &self.configurations.of("images"))
            });
            if let Err(message) = outcome {
                self.report(Finding::new(&BLD001, entry.at, message));
            }
        }
        self.replace_values(root, folder, objects);
    }

    fn set_labels(&mut self, root: &Node, objects: &mut [Object]) {
        for entry in entries(root, "labels") {
            let is_true = |key: &str| entry.get(key).and_then(Node::scalar_text) == Some("true");
            let reach = Reach {
                selectors: is_true("includeSelectors"),
                templates: is_true("includeTemplates"),
            };
            let mut fields = self.valid_specs(entry.items_of("fields"));
            if reach.selectors {
                fields.extend(self.configurations.of("commonLabels"));
            }
            if let Some(pairs) = entry.get("pairs") {
                objects
                    .iter_mut()
                    .for_each(|object| labels::set_labels(object, pairs, reach, &fields));
            }
        }
        if let Some(pairs) = root.get("commonLabels") {
            let reach = Reach {
                selectors: true,
                templates: true,
            };
            let specs = self.configurations.of("commonLabels");
            for object in objects {
                labels::set_labels(object, pairs, reach, &specs);
            }
        }
    }

    /// Runs `replacements`, the last step.
    pub(super) fn replace_values(&mut self, root: &Node, folder: &str, objects: &mut [Object]) {
        for entry in entries(root, "replacements") {
            let Some(path) = entry.get("path") else {
                self.replace_value(entry, entry.at, objects);
                continue;
            };
            let found = path
                .text()
                .and_then(|text| self.resolve(text, folder, path.at));
            if let Some(Found::File(file)) = found {
                for document in self.documents_of(file) {
                    match &document.value {
                        Value::Sequence(several) => {
                            for one in several {
                                self.replace_value(one, one.at, objects);
                            }
                        }
                        _ => self.replace_value(document, document.at, objects),
                    }
                }
            }
        }
    }

    fn replace_value(&mut self, replacement: &Node, at: Location, objects: &mut [Object]) {
        match replacements::replace(replacement, objects) {
            Ok(()) => {}
            Err(Problem::Unsupported(message)) => self.report(Finding::new(&BLD002, at, message)),
            Err(Problem::NoSource(_)) if self.is_incomplete => {}
            Err(Problem::NoSource(message) | Problem::Wrong(message)) => {
                self.report(Finding::new(&BLD001, at, message));
            }
        }
    }

    /// Applies an entry of `patches` or `patchesJson6902`. `remembers` keeps earlier names for references.
    pub(super) fn patch(
        &mut self,
        entry: &Node,
        remembers: bool,
        folder: &str,
        objects: &mut Vec<Object>,
    ) {
        let target = match entry.get("target").map(Target::parse).transpose() {
            Ok(target) => target,
            Err(message) => return self.report(Finding::new(&BLD002, entry.at, message)),
        };
        let text = |key| entry.get(key).filter(|node| !node.is_null());
        let (at, documents) = match (text("patch"), text("path")) {
            (Some(patch), None) => (patch.at, self.patches_in(patch, remembers)),
            (None, Some(path)) => (path.at, self.patches_of(path, folder)),
            // The form of the kustomization is reported already.
            _ if entry.scalar_text().is_some() && !entry.is_null() => return,
            _ => {
                let message = "a patch has either `patch` or `path`";
                return self.report(Finding::new(&BLD001, entry.at, message));
            }
        };
        let options = Options {
            remembers,
            is_copied: target.is_some(),
            ..Options::parse(entry.get("options"))
        };
        if target.is_some() && documents.len() > 1 {
            let message = "a patch with a target is one document, and this is several";
            return self.report(Finding::new(&BLD001, at, message));
        }
        for document in documents {
            self.apply(document, target.as_ref(), options, at, objects);
        }
    }

    /// Applies an entry of `patchesStrategicMerge`: a path, or the patch itself.
    pub(super) fn patch_by_text(&mut self, entry: &Node, folder: &str, objects: &mut Vec<Object>) {
        let is_patch = |text: &str| text.contains('\n') || text.starts_with('{');
        let documents = if entry.text().is_some_and(is_patch) {
            self.patches_in(entry, false)
        } else {
            self.patches_of(entry, folder)
        };
        let options = Options {
            is_copied: true,
            ..Options::default()
        };
        for document in documents {
            self.apply(document, None, options, entry.at, objects);
        }
    }

    /// The documents of a patch file.
    fn patches_of(&mut self, path: &Node, folder: &str) -> Vec<Node> {
        let found = path
            .text()
            .and_then(|text| self.resolve(text, folder, path.at));
        let Some(Found::File(file)) = found else {
            return Vec::new();
        };
        let text = &self.repository.sources.get(file).text;
        self.check_json(text, path.at);
        let mut documents: Vec<_> = self.documents_of(file).cloned().collect();
        for document in &mut documents {
            self.repository.folded.rewrite(document);
        }
        if !self.repository.is_broken(file) {
            self.check_any(&documents, text, path.at);
        }
        documents.into_iter().map(patches::read).collect()
    }

    /// kustomize accepts an empty text as a patch, but not a text with nothing but comments.
    fn check_any(&mut self, documents: &[Node], text: &str, at: Location) {
        if documents.is_empty() && !text.is_empty() {
            let message = "the patch has comments alone";
            self.report(Finding::new(&BLD001, at, message).fix("remove the patch"));
        }
    }

    fn check_json(&mut self, text: &str, at: Location) {
        if !patches::is_json_or_block(text) {
            let message = "a patch that begins with [ is JSON, and this is not";
            let fix = "write it as JSON, or as a list over several lines";
            self.report(Finding::new(&BLD001, at, message).fix(fix));
        }
    }

    /// Parses inline patches. All their nodes have the location of the text. kustomize trims those of `patches`.
    pub(super) fn patches_in(&mut self, text: &Node, is_trimmed: bool) -> Vec<Node> {
        self.check_json(text.text().unwrap_or_default(), text.at);
        let written = text.text().unwrap_or_default();
        let mut parsed = parse(
            text.at.file,
            if is_trimmed {
                written.trim_end()
            } else {
                written
            },
        );
        for document in &mut parsed.documents {
            parsed.folded.rewrite(document);
        }
        if parsed.findings.is_empty() {
            self.check_any(&parsed.documents, text.text().unwrap_or_default(), text.at);
        }
        for finding in parsed.findings {
            self.report(Finding {
                location: text.at,
                ..finding
            });
        }
        let documents = parsed.documents.into_iter().map(patches::read);
        let placed = documents.map(|mut document| {
            document.place_all(text.at);
            document
        });
        placed.collect()
    }

    fn apply(
        &mut self,
        document: Node,
        target: Option<&Target>,
        options: Options,
        at: Location,
        objects: &mut Vec<Object>,
    ) {
        let patch = match Patch::of(document) {
            Ok(patch) => patch.copied(options),
            Err(message) => return self.report(Finding::new(&BLD001, at, message)),
        };
        let named = patch.identity();
        let is_for = |object: &Object| match (target, &named) {
            (Some(target), _) => target.is_for(object),
            (None, Some(named)) => object.has_or_had(named),
            (None, None) => false,
        };
        let matched = objects.iter().filter(|object| is_for(object)).count();
        if target.is_none() && matched != 1 {
            let message = match (matched, &named) {
                (_, None) => "a JSON patch needs a target",
                (0, _) if self.is_incomplete => return,
                (0, _) => "no object of this build is the one that the patch names",
                _ => "several objects of this build may be the one that the patch names",
            };
            let fix = "correct the patch's kind, name or namespace, or give it a target";
            return self.report(Finding::new(&BLD001, at, message).fix(fix));
        }
        let mut problems = Vec::new();
        objects.retain_mut(|object| {
            !is_for(object)
                || patches::apply(object, &patch, options).unwrap_or_else(|problem| {
                    problems.push(format!("{}: {problem}", object.display_name()));
                    true
                })
        });
        for problem in problems {
            self.report(Finding::new(&BLD001, at, problem));
        }
    }

    /// Reports objects that have become one, at their names if not at `at`, the cause. One of each is kept, so that
    /// it is reported once.
    pub(super) fn check_unique(&mut self, objects: &mut Vec<Object>, at: Option<Location>) {
        let mut seen = HashSet::new();
        objects.retain(|object| {
            let is_new = seen.insert(object.identity());
            if !is_new {
                let message = format!("two objects become {}", object.display_name());
                let at = at.unwrap_or_else(|| object.name_at());
                self.report(Finding::new(&BLD001, at, message));
            }
            is_new
        });
    }
}

fn text_of<'a>(root: &'a Node, key: &str) -> Option<(&'a str, Location)> {
    let node = root.get(key)?;
    node.text().map(|text| (text, node.at))
}
