//! The values of the inputs by their paths, and the mistakes found in them so far.

use std::collections::{BTreeMap, BTreeSet};
use std::str::FromStr;

use nico_yaml::Origin;
use serde_json::Value as Json;

use crate::error::Mistake;

/// Paths have dots, and numbers for the nodes: `nodes[0].name`.
#[derive(Default)]
pub(super) struct Values {
    /// A wrong value is left out, so that it causes no second mistake.
    pub(super) data: Json,
    pub(super) places: BTreeMap<String, Origin>,
    pub(super) wrong: BTreeSet<String>,
    pub(super) mistakes: Vec<Mistake>,
}

impl Values {
    pub(super) fn get(&self, path: &str) -> Option<&Json> {
        self.data.pointer(&pointer(path))
    }

    /// None for an empty text too.
    pub(super) fn text(&self, path: &str) -> Option<&str> {
        self.get(path)?.as_str().filter(|text| !text.is_empty())
    }

    pub(super) fn parsed<T: FromStr>(&self, path: &str) -> Option<T> {
        self.text(path)?.parse().ok()
    }

    pub(super) fn is_true(&self, path: &str) -> bool {
        self.get(path) == Some(&Json::Bool(true))
    }

    /// True if the field has no value, and that is not because a wrong one was written.
    pub(super) fn is_unset(&self, path: &str) -> bool {
        let is_wrong = |wrong: &String| path == wrong || path.starts_with(&format!("{wrong}."));
        self.get(path).is_none_or(|value| value == "") && !self.wrong.iter().any(is_wrong)
    }

    /// The paths of one field of all nodes.
    pub(super) fn of_nodes(&self, field: &str) -> Vec<String> {
        let count = self.data["nodes"].as_array().map_or(0, Vec::len);
        (0..count)
            .map(|index| format!("nodes[{index}].{field}"))
            .collect()
    }

    /// Sets a field, if its table is there.
    pub(super) fn set(&mut self, path: &str, value: Json) {
        let pointer = pointer(path);
        if let Some((table, name)) = pointer.rsplit_once('/')
            && let Some(Json::Object(table)) = self.data.pointer_mut(table)
        {
            table.insert(name.to_owned(), value);
        }
    }

    pub(super) fn set_default(&mut self, path: &str, value: Json) {
        if self.is_unset(path) {
            self.set(path, value);
        }
    }

    /// Notes a mistake at the line of a field or, if it was not written, at that of the nearest table that was.
    pub(super) fn report(&mut self, path: &str, message: impl Into<String>) {
        let ends = path.rmatch_indices(['.', '[']).map(|(end, _)| &path[..end]);
        let mut tables = [path].into_iter().chain(ends).chain([""]);
        let place = tables.find_map(|table| self.places.get(table));
        let (file, line) = place.map_or(("", 0), |place| (&place.file, place.line));
        self.mistakes.push(Mistake::new(file, line, path, message));
    }
}

fn pointer(path: &str) -> String {
    format!("/{}", path.replace(['.', '['], "/").replace(']', ""))
}
