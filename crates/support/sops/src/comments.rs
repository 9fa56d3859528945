//! The places of a text's comments in its documents.
//!
//! SOPS encrypts a comment if it encrypts the list or the map that has it. Go's parser decides that by blank lines
//! and indentation. Here, a comment that could be of two goes into the one that is encrypted.

use nico_yaml::{Comment, Node, Style, Value};

use crate::fields::line;
use crate::metadata::Selection;

/// Puts the comments of `text` into the documents that were read from it, as nodes of [`Style::Comment`].
pub(crate) fn insert(documents: &mut [Node], text: &str, selection: &Selection) {
    let mut placer = Placer {
        text,
        lines: text.lines().collect(),
        waiting: nico_yaml::comments(text),
        selection,
        path: Vec::new(),
    };
    placer.waiting.reverse();
    let starts: Vec<usize> = documents.iter().map(line).collect();
    for (index, document) in documents.iter_mut().enumerate() {
        let end = starts.get(index + 1).map_or(usize::MAX, |next| {
            let before = placer.lines.get(..*next).unwrap_or_default();
            let marker = before.iter().rposition(|line| line.starts_with("---"));
            marker.map_or(*next, |index| index + 1)
        });
        placer.visit(document, end);
    }
}

struct Placer<'a> {
    text: &'a str,
    lines: Vec<&'a str>,
    /// The comments that have no place yet, the next one last.
    waiting: Vec<Comment>,
    selection: &'a Selection,
    /// The keys above the current list or map.
    path: Vec<String>,
}

impl Placer<'_> {
    /// `end` is the line of whatever follows this list or map.
    fn visit(&mut self, node: &mut Node, end: usize) {
        let is_map = node.is_map();
        let entries: Vec<(String, Node)> = match &mut node.value {
            Value::Map(fields) => std::mem::take(fields),
            Value::List(items) => items.drain(..).map(|item| (String::new(), item)).collect(),
            _ => return,
        };
        let is_encrypted = self.selection.encrypts(&self.path);
        let lines: Vec<usize> = entries.iter().map(|(_, value)| line(value)).collect();
        let mut placed = Vec::new();
        for (index, (key, mut value)) in entries.into_iter().enumerate() {
            let own = lines[index];
            // Merged fields have the lines of their anchor, further up.
            let next = lines.get(index + 1).filter(|next| **next >= own);
            let next = next.copied().unwrap_or(end);
            self.take(&mut placed, &|comment| comment.line < own);
            if is_encrypted || value.text().is_some() || value.is_null() {
                self.take(&mut placed, &|comment| comment.line == own);
            }
            self.path.extend(is_map.then(|| key.clone()));
            if !value.children().is_empty() {
                self.visit(&mut value, next);
            } else if value.text().is_none() && !is_encrypted && self.selection.encrypts(&self.path)
            {
                // An empty value that is encrypted has no room for its comments. SOPS loses them, too.
                let indent = self.indent(own);
                self.take(&mut Vec::new(), &|it| it.line < next && it.column > indent);
            }
            self.path.truncate(self.path.len() - usize::from(is_map));
            placed.push((key, value));
        }
        if self.path.is_empty() {
            self.take(&mut placed, &|comment| comment.line < end);
        } else if is_encrypted {
            let own = lines.first().map_or(0, |first| self.indent(*first));
            let least = own.min(self.indent(end) + 1);
            let between = self.waiting.iter().rev().take_while(|it| it.line < end);
            let last = between.filter(|it| it.column >= least).last();
            let last = last.map_or(0, |comment| comment.line);
            self.take(&mut placed, &|comment| comment.line <= last);
        }
        node.value = if is_map {
            Value::Map(placed)
        } else {
            Value::List(placed.into_iter().map(|(_, item)| item).collect())
        };
    }

    /// Moves the next comments to `placed`, as long as the test holds.
    fn take(&mut self, placed: &mut Vec<(String, Node)>, test: &dyn Fn(&Comment) -> bool) {
        while let Some(comment) = self.waiting.pop_if(|comment| test(comment)) {
            let text = self.text.get(comment.bytes).unwrap_or_default();
            let mut node = Node::from(text.strip_prefix('#').unwrap_or(text));
            node.style = Style::Comment;
            placed.push((String::new(), node));
        }
    }

    fn indent(&self, line: usize) -> usize {
        let text = self.lines.get(line.saturating_sub(1)).unwrap_or(&"");
        text.len() - text.trim_start().len()
    }
}
