//! The comments of a `values.yaml`: those at a key, and keys that are commented out.

use std::collections::{BTreeMap, BTreeSet};

use crate::tree::{self, Path};

/// The comments of a file of values.
#[derive(Debug, Default)]
pub(crate) struct Comments {
    /// The comment above and behind each key, in one line.
    at_keys: BTreeMap<Path, String>,
    /// Keys in comments, under each mapping that they may belong to: the indentation of comments says little.
    examples: BTreeSet<Path>,
}

impl Comments {
    pub(crate) fn of(text: &str) -> Self {
        let mut comments = Self::default();
        let mut open: Vec<(usize, String)> = Vec::new();
        let mut above = String::new();
        for line in text.lines() {
            let content = line.trim_start();
            if content.starts_with('#') {
                let comment = content.trim_start_matches(['#', ' ', '\t']);
                if let Some(key) = key_of(comment) {
                    let paths = (0..=open.len()).map(|length| path_of(&open[..length]));
                    comments
                        .examples
                        .extend(paths.map(|path| tree::child(&path, key)));
                }
                above = format!("{above} {comment}");
                continue;
            }
            let before = std::mem::take(&mut above);
            let Some(key) = key_of(content) else {
                continue;
            };
            let indentation = line.len() - content.len();
            open.retain(|(outer, _)| *outer < indentation);
            open.push((indentation, key.to_owned()));
            let behind = content.split_once(" #").map_or("", |(_, comment)| comment);
            let comment = format!("{before} {behind}");
            let comment = comment.trim_matches([' ', '-']);
            if !comment.is_empty() {
                comments.at_keys.insert(path_of(&open), comment.to_owned());
            }
        }
        comments
    }

    /// The comment at a key.
    pub(crate) fn at(&self, path: &[String]) -> Option<&str> {
        self.at_keys.get(path).map(String::as_str)
    }

    /// True if a key is commented out.
    pub(crate) fn has_example(&self, path: &[String]) -> bool {
        self.examples.contains(path)
    }
}

fn path_of(open: &[(usize, String)]) -> Path {
    open.iter().map(|(_, key)| key.clone()).collect()
}

/// The key with which a line begins.
fn key_of(line: &str) -> Option<&str> {
    let (key, rest) = line.split_once(':')?;
    let key = key.trim_matches(['"', '\'']);
    let is_name = |letter: char| letter.is_alphanumeric() || "_-./".contains(letter);
    let is_key = !key.is_empty() && key.chars().all(is_name);
    (is_key && rest.chars().next().is_none_or(char::is_whitespace)).then_some(key)
}
