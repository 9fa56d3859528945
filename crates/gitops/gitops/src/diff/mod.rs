//! The objects that differ between two trees, after the build. Pure.
//!
//! A [`Snapshot`] has the objects of one tree. [`Diff::between`] pairs them by name, then by content, and redacts
//! their secrets.

pub mod images;
mod output;
mod redaction;
mod renames;
mod snapshot;

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::Serialize;
use similar::TextDiff;

use crate::kustomize::Object;

use redaction::Redaction;
use snapshot::Entry;
pub use snapshot::Snapshot;

/// The output of `nico gitops diff --output json`.
#[derive(Debug, Serialize, JsonSchema)]
#[schemars(title = "Output of nico gitops diff")]
pub struct Diff {
    /// The objects that differ, by scope, kind, namespace and name.
    pub changes: Vec<Change>,
    /// The images that come and go.
    pub images: Images,
    /// Errors of builds and charts that only the second tree has.
    pub errors: Vec<String>,
    /// Other parts that could not be compared.
    pub notes: Vec<String>,
}

/// An object that differs.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Change {
    /// The kind of the change.
    pub action: Action,
    /// The cluster where there are several; without Flux, the overlay. Otherwise empty.
    pub scope: String,
    /// `Kind namespace/name`.
    pub object: String,
    /// The same before the change, if it is renamed.
    pub renamed_from: Option<String>,
    /// The Kustomization or HelmRelease that applies it.
    pub applied_by: Option<String>,
    /// The file that has the object, or its generator or release.
    pub file: String,
    /// The changed lines of its YAML, as a unified diff. Each hunk names its field.
    pub diff: String,
}

/// The kind of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Action {
    /// Only the second tree has the object.
    Added,
    /// Both have it, with other content.
    Changed,
    /// It has another name or namespace. The cluster gets a new object, and loses the old one.
    Renamed,
    /// Only the first tree has it.
    Removed,
}

/// Container images.
#[derive(Debug, Serialize, JsonSchema)]
pub struct Images {
    /// Those that are new to a cluster.
    pub added: BTreeSet<String>,
    /// Those that a cluster no longer has.
    pub removed: BTreeSet<String>,
}

impl Diff {
    /// Compares two trees. An object that only moves to another file or Kustomization does not differ.
    pub fn between(mut old: Snapshot, mut new: Snapshot) -> Self {
        let secrets = redaction::known_secrets(old.objects().chain(new.objects()));
        old.align(&new);
        new.align(&old);
        let (before, after) = (old.by_name(), new.by_name());
        let removed = before
            .iter()
            .filter(|(name, entry)| !after.contains_key(name) && !old.is_unknown_in(&new, entry));
        let added = after
            .iter()
            .filter(|(name, entry)| !before.contains_key(name) && !new.is_unknown_in(&old, entry));
        let mut pairs = renames::pair(
            removed.map(|(_, entry)| *entry).collect(),
            added.map(|(_, entry)| *entry).collect(),
        );
        pairs.extend(before.iter().filter_map(|(name, old)| {
            let new = *after.get(name)?;
            let (before, after) = (&old.object.node, &new.object.node);
            (before != after && before.to_json() != after.to_json())
                .then_some((Some(*old), Some(new)))
        }));
        let mut changes: Vec<_> = pairs
            .iter()
            .filter_map(|(old, new)| change(*old, *new, &secrets))
            .collect();
        changes.sort_by(|a, b| (&a.scope, &a.object).cmp(&(&b.scope, &b.object)));
        let redacted = |images: BTreeSet<String>| {
            images
                .iter()
                .map(|image| Redaction::new(&secrets).text(image))
                .collect()
        };
        let images = Images {
            added: redacted(images::only_in(
                pairs.iter().filter_map(|pair| pair.1),
                &old.entries,
            )),
            removed: redacted(images::only_in(
                pairs.iter().filter_map(|pair| pair.0),
                &new.entries,
            )),
        };
        let lines = |lines: Vec<String>| {
            lines
                .iter()
                .map(|line| Redaction::new(&secrets).text(line))
                .collect()
        };
        Self {
            changes,
            images,
            errors: lines(new.errors.difference(&old.errors).cloned().collect()),
            notes: lines(notes(&old, &new)),
        }
    }
}

fn notes(old: &Snapshot, new: &Snapshot) -> Vec<String> {
    let mut notes = Vec::new();
    notes.extend(
        old.errors
            .iter()
            .map(|error| format!("did not build before: {error}")),
    );
    notes.extend(
        old.gaps
            .difference(&new.gaps)
            .map(|gap| format!("not compared, before: {gap}")),
    );
    notes.extend(
        new.gaps
            .difference(&old.gaps)
            .map(|gap| format!("not compared, after: {gap}")),
    );
    notes.extend(new.rendering.note());
    let missed = |snapshot: &Snapshot| snapshot.rendering.not_rendered.values().sum::<usize>();
    let is_lopsided = missed(old) > missed(new) && new.rendering.rendered > 0;
    notes.extend(
        old.rendering
            .note()
            .filter(|_| is_lopsided)
            .map(|note| format!("before, {note}")),
    );
    notes
}

fn change(old: Option<&Entry>, new: Option<&Entry>, secrets: &[String]) -> Option<Change> {
    let entry = new.or(old)?;
    let name = |entry: &Entry| entry.object.display_name().to_string();
    let renamed_from = old.map(name).filter(|old| *old != name(entry));
    let mut redaction = Redaction::new(secrets);
    let whole = [old, new].map(|side| side.map(|entry| entry.object.clone()));
    let brief = whole.clone().map(|side| side.map(without_sops_stamps));
    let json = |side: &Option<Object>| side.as_ref().map(|object| object.node.to_json());
    let shown = if json(&brief[0]) == json(&brief[1]) {
        whole
    } else {
        brief
    };
    let [before, after] = shown.map(|side| side.map_or_default(|object| redaction.yaml(&object)));
    Some(Change {
        action: match (old, new) {
            (None, _) => Action::Added,
            (_, None) => Action::Removed,
            _ if renamed_from.is_some() => Action::Renamed,
            _ => Action::Changed,
        },
        scope: entry.scope.clone(),
        object: redaction.text(&name(entry)),
        renamed_from: renamed_from.map(|name| redaction.text(&name)),
        applied_by: entry.applied_by.as_ref().map(ToString::to_string),
        file: entry.file.clone(),
        diff: unified(&before, &after),
    })
}

/// An object without the fields that SOPS rewrites at every edit.
fn without_sops_stamps(mut object: Object) -> Object {
    for key in ["lastmodified", "mac"] {
        object.node.remove_at(&["sops", key]);
    }
    object
}

fn unified(before: &str, after: &str) -> String {
    let [old, new] = [before, after].map(|side| side.lines().collect::<Vec<_>>());
    let diff = TextDiff::from_lines(before, after);
    let mut text = String::new();
    for hunk in diff.unified_diff().context_radius(2).iter_hunks() {
        let field =
            hunk.iter_changes()
                .find_map(|line| match (line.old_index(), line.new_index()) {
                    (Some(number), None) => Some(field_at(&old, number)),
                    (None, Some(number)) => Some(field_at(&new, number)),
                    _ => None,
                });
        text += format!("{} {}", hunk.header(), field.unwrap_or_default()).trim_end();
        text.push('\n');
        text.extend(
            hunk.iter_changes()
                .map(|line| format!("{}{}", line.tag(), line.value())),
        );
    }
    text
}

/// The keys above a line of YAML, as in `spec.template.spec.containers`.
fn field_at(lines: &[&str], number: usize) -> String {
    let content = |line: &str| line.trim_start_matches([' ', '-']).len();
    let mut depth = lines
        .get(number)
        .map_or(0, |line| line.len() - content(line));
    let mut keys = Vec::new();
    for line in lines[..number].iter().rev() {
        let indent = line.len() - content(line);
        if let Some((key, _)) = line[indent..].split_once(':').filter(|_| indent < depth) {
            keys.insert(0, key);
            depth = indent;
        }
    }
    keys.join(".")
}
