//! The transformers `labels`, `commonLabels` and `commonAnnotations`.

use crate::source::Location;
use crate::yaml::{Field, Node, Value};

use super::field_paths::{at_places, split};
use super::limits::check_path;
use super::object::{Object, text_at};
use super::{configurations, linked_labels, pointer};

/// The places for labels besides `metadata.labels`.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Reach {
    pub(super) selectors: bool,
    pub(super) templates: bool,
}

/// Sets the labels `pairs` (a mapping of strings), also at `fields`: entries of the field `fields`.
pub(super) fn set_labels(object: &mut Object, pairs: &Node, reach: Reach, fields: &[&Node]) {
    let mut paths = vec![("metadata/labels", true)];
    if reach.templates || reach.selectors {
        paths.extend(templates(object));
    }
    if reach.selectors {
        paths.extend(selectors(object));
    }
    paths.extend(configurations::paths(fields, object));
    add(object, &paths, pairs);
}

/// Validates the path of an entry of `fields`.
pub(super) fn check_field(field: &Node) -> Result<(), String> {
    check_path(&split(field.text_of("path").unwrap_or_default()))
}

/// Sets the annotations `pairs`, also in Pod templates and at `fields`.
pub(super) fn set_annotations(object: &mut Object, pairs: &Node, fields: &[&Node]) {
    let templates: &[&str] = match (object.kind(), object.group()) {
        ("CronJob", "batch") => &[
            "spec/jobTemplate/metadata/annotations",
            "spec/jobTemplate/spec/template/metadata/annotations",
        ],
        ("StatefulSet", _) => &["spec/template/metadata/annotations"],
        _ if has_template(object) => &["spec/template/metadata/annotations"],
        _ => &[],
    };
    let paths = ["metadata/annotations"].iter().chain(templates);
    let paths: Vec<_> = paths
        .map(|path| (*path, true))
        .chain(configurations::paths(fields, object))
        .collect();
    add(object, &paths, pairs);
}

/// True if the object has a Pod template in `spec.template`. As in kustomize, the API group matters for some kinds
/// only.
fn has_template(object: &Object) -> bool {
    match object.kind() {
        "Deployment" | "ReplicaSet" | "DaemonSet" => true,
        "ReplicationController" => object.version() == "v1",
        "StatefulSet" => object.group() == "apps",
        "Job" => object.group() == "batch",
        _ => false,
    }
}

fn templates(object: &Object) -> Vec<(&'static str, bool)> {
    match (object.kind(), object.group()) {
        ("CronJob", "batch") => vec![
            ("spec/jobTemplate/metadata/labels", true),
            ("spec/jobTemplate/spec/template/metadata/labels", true),
        ],
        ("StatefulSet", "apps") => vec![
            ("spec/template/metadata/labels", true),
            ("spec/volumeClaimTemplates[]/metadata/labels", true),
        ],
        _ if has_template(object) => vec![("spec/template/metadata/labels", true)],
        _ => Vec::new(),
    }
}

fn selectors(object: &Object) -> Vec<(&'static str, bool)> {
    const AFFINITIES: [&str; 4] = [
        "spec/template/spec/affinity/podAffinity/preferredDuringSchedulingIgnoredDuringExecution/podAffinityTerm/labelSelector/matchLabels",
        "spec/template/spec/affinity/podAffinity/requiredDuringSchedulingIgnoredDuringExecution/labelSelector/matchLabels",
        "spec/template/spec/affinity/podAntiAffinity/preferredDuringSchedulingIgnoredDuringExecution/podAffinityTerm/labelSelector/matchLabels",
        "spec/template/spec/affinity/podAntiAffinity/requiredDuringSchedulingIgnoredDuringExecution/labelSelector/matchLabels",
    ];
    const SPREAD: &str = "spec/template/spec/topologySpreadConstraints/labelSelector/matchLabels";
    let with_affinities = || {
        let mut paths = vec![("spec/selector/matchLabels", true), (SPREAD, false)];
        paths.extend(AFFINITIES.map(|path| (path, false)));
        paths
    };
    match (object.kind(), object.group()) {
        // Also those of Knative.
        ("Service" | "ReplicationController", _) if object.version() == "v1" => {
            vec![("spec/selector", true)]
        }
        ("Deployment" | "StatefulSet", "apps") => with_affinities(),
        ("Deployment" | "ReplicaSet" | "DaemonSet", _) => vec![("spec/selector/matchLabels", true)],
        ("Job", "batch") | ("PodDisruptionBudget", "policy") => {
            vec![("spec/selector/matchLabels", false)]
        }
        ("CronJob", "batch") => vec![("spec/jobTemplate/spec/selector/matchLabels", false)],
        ("NetworkPolicy", "networking.k8s.io") => vec![
            ("spec/podSelector/matchLabels", false),
            ("spec/ingress/from/podSelector/matchLabels", false),
            ("spec/egress/to/podSelector/matchLabels", false),
        ],
        _ => Vec::new(),
    }
}

/// Sets the pairs at each path. The flag of a path creates it if it is missing.
pub(super) fn add(object: &mut Object, paths: &[(&str, bool)], pairs: &Node) {
    let pairs_at = pairs.at;
    let pairs = pairs.fields().iter();
    let new_places = pairs
        .clone()
        .map(|pair| add_one(object, paths, pair, pairs_at));
    let new_places: Vec<_> = new_places.collect();
    linked_labels::settle(object);
    for (pair, new_places) in pairs.zip(new_places) {
        linked_labels::bind(object, text_of(pair), new_places);
    }
}

/// Sets one pair at each path. Returns the places that did not have it before.
fn add_one(
    object: &mut Object,
    paths: &[(&str, bool)],
    pair: &Field,
    created_at: Location,
) -> Vec<String> {
    let mut new_places = Vec::new();
    let mut set = |labels: &mut Node, place: &str| {
        if labels.get(&pair.key).is_none() {
            new_places.push(pointer::to_field(place, &pair.key));
        }
        labels.set(&[&*pair.key], text_at(text_of(pair), pair.node.at));
    };
    for (path, create) in paths {
        let create = create.then_some(created_at);
        at_places(&mut object.node, &split(path), create, &mut set);
    }
    new_places
}

fn text_of(pair: &Field) -> &str {
    pair.node.scalar_text().unwrap_or_default()
}

/// Converts all labels or annotations to strings; `field` is `labels` or `annotations`. An empty field is removed.
/// kustomize rewrites them without the quotes of their keys.
pub(super) fn write_as_texts(object: &mut Node, field: &str) {
    let path = ["metadata", field];
    let Some(pairs) = object.path(&path) else {
        return;
    };
    if pairs.fields().is_empty() {
        object.remove_at(&path);
        return;
    }
    let is_written = |pair: &Field| !pair.is_quoted && pair.node.text().is_some();
    if pairs.fields().iter().all(is_written) {
        return;
    }
    if let Some(Value::Mapping(pairs)) = object.path_mut(&path).map(|node| &mut node.value) {
        for Field {
            node, is_quoted, ..
        } in pairs
        {
            let text = node.scalar_text().unwrap_or(match node.value {
                Value::Null if !node.is_blank() => "null",
                _ => "",
            });
            node.value = Value::Text(text.into());
            *is_quoted = false;
        }
    }
}
