//! Rename detection: removed and added objects of one kind with nearly the same content.

use std::cmp::Reverse;
use std::collections::HashSet;

use crate::yaml::Node;

use super::snapshot::Entry;

/// The share of equal values that makes a rename, in percent.
const THRESHOLD: usize = 75;

/// With more combinations of removed and added objects, no renames are looked for.
const MAX_COMBINATIONS: usize = 4_000_000;

/// Kinds whose removal deletes other objects or data. "Renamed" would hide that loss.
const HOLDING_DATA: [(&str, &str); 4] = [
    ("", "Namespace"),
    ("", "PersistentVolume"),
    ("", "PersistentVolumeClaim"),
    ("apiextensions.k8s.io", "CustomResourceDefinition"),
];

/// An object before and after; one side may be missing.
type Pair<'a> = (Option<&'a Entry>, Option<&'a Entry>);

/// Pairs the most similar objects. The others stand alone.
pub(super) fn pair<'a>(removed: Vec<&'a Entry>, added: Vec<&'a Entry>) -> Vec<Pair<'a>> {
    let mut candidates = Vec::new();
    if removed.len() * added.len() <= MAX_COMBINATIONS {
        let news: Vec<_> = added.iter().map(|entry| Content::of(entry)).collect();
        for (from, old) in removed.iter().map(|entry| Content::of(entry)).enumerate() {
            let scored = news
                .iter()
                .enumerate()
                .map(|(to, new)| (Reverse(old.similarity(new)), from, to));
            candidates.extend(scored.filter(|(Reverse(score), ..)| *score >= THRESHOLD));
        }
    }
    candidates.sort_unstable();
    let mut pairs: Vec<Pair<'a>> = removed.into_iter().map(|old| (Some(old), None)).collect();
    let mut added: Vec<_> = added.into_iter().map(Some).collect();
    for (_, from, to) in candidates {
        if pairs[from].1.is_none() {
            pairs[from].1 = added[to].take();
        }
    }
    pairs.extend(added.into_iter().flatten().map(|new| (None, Some(new))));
    pairs
}

struct Content<'a> {
    entry: &'a Entry,
    /// Paths and values of its scalars, without its name.
    values: HashSet<(String, &'a str)>,
}

impl<'a> Content<'a> {
    fn of(entry: &'a Entry) -> Self {
        let mut content = Self {
            entry,
            values: HashSet::new(),
        };
        content.add(&entry.object.node, "");
        content
    }

    fn add(&mut self, node: &'a Node, path: &str) {
        if matches!(
            path,
            ".apiVersion" | ".kind" | ".metadata.name" | ".metadata.namespace"
        ) {
            return;
        }
        self.values
            .extend(node.scalar_text().map(|text| (path.to_owned(), text)));
        for field in node.fields() {
            self.add(&field.node, &format!("{path}.{}", field.key));
        }
        for item in node.items() {
            self.add(item, path);
        }
    }

    /// In percent; above 100 where the name tells.
    fn similarity(&self, other: &Self) -> usize {
        let (old, new) = (&self.entry.object, &other.entry.object);
        if self.entry.scope != other.entry.scope || !old.is(new.group(), new.kind()) {
            return 0;
        }
        if HOLDING_DATA.iter().any(|(group, kind)| old.is(group, kind)) {
            return 0;
        }
        let is_same_file = self.entry.file == other.entry.file;
        // A hash, an affix or a namespace of the build.
        if is_same_file
            && old.written_name() == new.written_name()
            && self.entry.applied_by == other.entry.applied_by
        {
            return 200;
        }
        // Labels and references follow the name.
        let is_kept = |value: &&(String, &str)| {
            other.values.contains(*value)
                || value.1 == old.name() && other.values.contains(&(value.0.clone(), new.name()))
        };
        let equal = self.values.iter().filter(is_kept).count();
        match (200 * equal).checked_div(self.values.len() + other.values.len()) {
            Some(share) => share + usize::from(old.name() == new.name()),
            None if is_same_file => THRESHOLD,
            None => 0,
        }
    }
}
