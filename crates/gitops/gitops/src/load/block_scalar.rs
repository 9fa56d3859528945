//! Block scalars (`|` and `>`) as Go's YAML library reads and writes them.

use std::collections::HashMap;

use crate::source::Location;
use crate::yaml::{Node, Value};

/// Folded scalars by location, each with the text that kustomize makes of it.
#[derive(Debug, Default)]
pub(crate) struct Folded(pub(super) HashMap<Location, String>);

impl Folded {
    /// Changes the texts of an object or a strategic merge patch. Annotations lose their style before.
    pub(crate) fn rewrite(&self, object: &mut Node) {
        const ANNOTATIONS: [&str; 2] = ["metadata", "annotations"];
        if self.0.is_empty() || object.get("kind").is_none() || !self.is_in(object) {
            return;
        }
        let annotations = object.path(&ANNOTATIONS).cloned();
        self.visit(object);
        if let Some(annotations) = annotations {
            object.set(&ANNOTATIONS, annotations);
        }
    }

    fn is_in(&self, node: &Node) -> bool {
        match node.text() {
            Some(_) => self.0.contains_key(&node.at),
            None => node.children().any(|child| self.is_in(child)),
        }
    }

    fn visit(&self, node: &mut Node) {
        if let Some(text) = node.text().and(self.0.get(&node.at)) {
            node.value = Value::Text(text.as_str().into());
        }
        node.for_each_child(&mut |child| self.visit(child));
    }
}

/// The text of a folded scalar after it was written and read again; none if it stays. To tell whether a line break
/// must be doubled, `yaml_emitter_write_folded_scalar` looks at the first line instead of the next one
/// (yaml/go-yaml#337).
pub(super) fn refolded(text: &str) -> Option<String> {
    // Such texts are written in quotes.
    if text.contains(" \n") || text.ends_with(' ') || text.contains(|letter| letter > '\u{ffff}') {
        return None;
    }
    let is_flush = |line: &str| line.starts_with(|letter| !matches!(letter, ' ' | '\t' | '\n'));
    let is_doubled = is_flush(text.trim_start_matches('\n'));
    let mut written = String::new();
    let mut rest = text;
    while let Some((line, after)) = rest.split_once('\n') {
        written += line;
        let is_folded = || is_flush(after.trim_start_matches('\n'));
        written += if !is_flush(line) || after.is_empty() || is_doubled == is_folded() {
            "\n"
        } else if is_doubled {
            "\n\n"
        } else if after.starts_with('\n') {
            ""
        } else {
            " "
        };
        rest = after;
    }
    Some(written + rest).filter(|written| written != text)
}
