//! Unapplied Kustomizations, unusual paths, and files that no kustomization references.
//!
//! References to missing files are reported by the build.

use std::collections::BTreeSet;

use crate::catalogue::{FLX014, FLX021};
use crate::certainty::Certainty;
use crate::finding::{Finding, Severity};
use crate::graph::{KUSTOMIZE_GROUP, SOURCE_GROUP, is_archived};
use crate::kustomize::{self, Object};
use crate::rules::sources::SRC001;
use crate::rules::{Context, Rule, Whole};
use crate::source::FileId;
use crate::yaml::Node;

/// A Kustomization that is never applied.
pub static FLX015: Rule = Rule {
    id: "FLX015",
    title: "a Kustomization below the path of another one is included by it",
    severity: Severity::Info,
    consequence: "neither the Kustomization nor anything of it is ever applied",
    fix: "list the file under `resources` of the kustomization above it",
    page: include_str!("../pages/FLX015.md"),
};

/// Kustomizations whose path does not follow the convention. Root Kustomizations are exempt.
pub(crate) fn unusual_paths(context: &Context<'_>) -> Vec<Finding> {
    let Some(convention) = &context.settings.conventions.path else {
        return Vec::new();
    };
    let kustomizations = context.graph.objects().map(|(_, object)| object);
    let kustomizations =
        kustomizations.filter(|object| object.is(KUSTOMIZE_GROUP, "Kustomization"));
    let unusual = kustomizations.filter_map(|object| {
        let path = object.spec(&["path"])?;
        let namespace = object.spec(&["targetNamespace"]).and_then(Node::text);
        let namespace = namespace.unwrap_or(object.namespace());
        if convention.fits(path.text()?, namespace, object.name()) {
            return None;
        }
        let message = format!("the path is not of the form {}", convention.pattern());
        Some(
            Finding::new(&FLX014, path.at, message)
                .about(object)
                .severity(Severity::Warning)
                .consequence("it may be the path of something else, copied")
                .fix("correct `spec.path`, or `conventions.path` in .nico.yaml"),
        )
    });
    unusual.collect()
}

/// True if a file is left out on purpose.
fn is_dormant(whole: &Whole<'_>, file: FileId) -> bool {
    let path = whole.repository.path(file);
    whole.clusters.commented_out.has(path) || is_archived(path)
}

/// Checks [`FLX015`].
pub(crate) fn unregistered(whole: &Whole<'_>) -> Vec<Finding> {
    let all = whole.clusters.iter().flat_map(|graph| {
        let is_known = |key| graph.kustomizations[key].certainty == Certainty::Proven;
        graph
            .unregistered
            .iter()
            .filter(move |it| is_known(&it.below))
    });
    let all = all.filter(|unregistered| !is_dormant(whole, unregistered.object.node.at.file));
    all.map(|unregistered| {
        let (namespace, name) = &unregistered.below;
        let message = format!(
            "the file lies below the path of Kustomization {namespace}/{name}, and no kustomization there takes it in"
        );
        let object = &unregistered.object;
        Finding::new(&FLX015, object.name_at(), message).about(object).warning_if_new()
    })
    .collect()
}

/// Unreferenced files with objects, beside a kustomization.
pub fn unused(whole: &Whole<'_>) -> Vec<Finding> {
    let Whole {
        repository,
        clusters,
    } = whole;
    let unregistered = clusters.iter().flat_map(|graph| &graph.unregistered);
    let unregistered: BTreeSet<FileId> = unregistered
        .map(|unregistered| unregistered.object.node.at.file)
        .collect();
    let folders: BTreeSet<String> = kustomize::folders(repository).into_iter().collect();
    let mut findings = Vec::new();
    let mut last = None;
    for document in &repository.documents {
        let is_known = [&clusters.taken_in, &unregistered]
            .iter()
            .any(|known| known.contains(&document.file));
        if is_known || last == Some(document.file) || is_dormant(whole, document.file) {
            continue;
        }
        let path = &repository.sources.get(document.file).path;
        let folder = path.rsplit_once('/').map_or(".", |(folder, _)| folder);
        let Some(object) = Object::new(document.root.clone()).filter(|_| folders.contains(folder))
        else {
            continue;
        };
        // Files beside a kustomization that Flux does not build may be for other users.
        let beside = kustomize::kustomization_file(repository, folder);
        if beside.is_some_and(|file| {
            clusters.applied.contains(&file) && !clusters.guessed.contains(&file)
        }) && !is_generator_source(whole, folder, path)
        {
            last = Some(document.file);
            findings.push(unused_file(&object));
        }
    }
    findings
}

fn is_generator_source(whole: &Whole<'_>, folder: &str, path: &str) -> bool {
    let root = kustomize::kustomization_of(whole.repository, folder);
    let mut sources = root.iter().flat_map(kustomize::generator_sources);
    sources.any(|(source, _)| kustomize::join(folder, source).as_deref() == Some(path))
}

fn unused_file(object: &Object) -> Finding {
    let message = "no kustomization takes in this file, and there is one in its folder";
    let rule = if object.group() == SOURCE_GROUP {
        &SRC001
    } else {
        &FLX021
    };
    let finding = Finding::new(rule, object.name_at(), message)
        .about(object)
        .warning_if_new();
    if object.group() == SOURCE_GROUP {
        return finding;
    }
    finding
        .consequence("the object is not applied")
        .fix("list the file under `resources`, or remove it")
}
