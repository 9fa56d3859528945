//! The values that the templates of a chart read, found without running them.
//!
//! `with` and variables are followed. A mapping that goes into a function or another template may be read in any way.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::LazyLock;

use regex::Regex;

use crate::tree::{self, Path};

/// An action, or a comment.
pub(crate) static ACTION: LazyLock<Regex> =
    LazyLock::new(|| expression(r"(?s)\{\{-? ?/\*.*?\*/ ?-?\}\}|\{\{-?(.*?)-?\}\}"));

/// A string, a variable or dot with its fields, a word, or a sign that matters.
static TOKEN: LazyLock<Regex> = LazyLock::new(|| {
    expression(r#""(?:[^"\\]|\\.)*"|[$.][A-Za-z0-9_.]*|[A-Za-z0-9_]+|:?=|\)\.[A-Za-z0-9_.]+"#)
});

/// Functions that use every key of a mapping.
const COPYING: [&str; 10] = [
    "keys",
    "merge",
    "mergeOverwrite",
    "mustMergeOverwrite",
    "range",
    "toJson",
    "toPrettyJson",
    "toRawJson",
    "toToml",
    "toYaml",
];

/// Functions that pick keys which are no fields of their argument.
const PICKING: [&str; 6] = ["dig", "get", "include", "index", "pluck", "tpl"];

/// The use of a value, in ascending order of what it says about the keys below it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Use {
    /// Tested, or given a shorter name: the keys that are read below it are known.
    Followed,
    /// Printed, or handed to a function or template.
    Handed,
    /// Copied with all of its keys.
    Copied,
}

/// The uses of values in some templates.
#[derive(Debug, Default)]
pub(crate) struct Reads {
    paths: BTreeMap<Path, Use>,
    /// The names of all fields, and all strings.
    words: BTreeSet<String>,
}

/// The values that the dot and the variables stand for.
#[derive(Default)]
struct Scope<'a> {
    dots: Vec<Option<Path>>,
    variables: HashMap<&'a str, Path>,
}

impl Reads {
    /// Adds the uses in a template.
    pub(crate) fn add(&mut self, template: &str) {
        let mut scope = Scope::default();
        for action in ACTION.captures_iter(template).filter_map(|all| all.get(1)) {
            let tokens = TOKEN.find_iter(action.as_str()).map(|token| token.as_str());
            self.action(&tokens.collect::<Vec<_>>(), &mut scope);
        }
    }

    /// True if this value, or one below it, is read.
    pub(crate) fn names(&self, path: &[String]) -> bool {
        self.names_from(path.to_vec(), path)
    }

    /// True if a key below this value is read.
    pub(crate) fn names_below(&self, path: &[String]) -> bool {
        self.names_from(tree::child(path, ""), path)
    }

    fn names_from(&self, first: Path, path: &[String]) -> bool {
        let mut from = self.paths.range(first..);
        from.next().is_some_and(|(read, _)| read.starts_with(path))
    }

    /// The strongest use of a mapping above this value. A copy of all values is a checksum, or for a library.
    pub(crate) fn above(&self, path: &[String]) -> Option<Use> {
        let uses = (0..path.len()).filter_map(|length| {
            let found = *self.paths.get(&path[..length])?;
            Some(found.min(if length == 0 { Use::Handed } else { found }))
        });
        uses.max()
    }

    /// True if any field or string has this name.
    pub(crate) fn has_word(&self, word: &str) -> bool {
        self.words.contains(word)
    }

    fn action<'a>(&mut self, tokens: &[&'a str], scope: &mut Scope<'a>) {
        let (is_else, tokens) = match tokens {
            ["else", rest @ ..] => (true, rest),
            _ => (false, tokens),
        };
        if is_else || tokens == ["end"] {
            scope.dots.pop();
        }
        let keyword = tokens.first().copied().unwrap_or_default();
        let (variable, pipeline) = match &tokens[usize::from(keyword == "with")..] {
            [variable, ":=" | "=", pipeline @ ..] => (Some(*variable), pipeline),
            pipeline => (None, pipeline),
        };
        let only = match pipeline {
            [only] if keyword == "with" || variable.is_some() => scope.resolve(only),
            _ => None,
        };
        let has = |names: &[&str]| tokens.iter().any(|token| names.contains(token));
        let has_late_field = tokens.iter().any(|token| token.starts_with(')'));
        let is_assigned_again = tokens.contains(&"=")
            || variable.is_some_and(|variable| scope.variables.contains_key(variable));
        let usage = if has(&COPYING) || tokens.iter().any(|token| token.contains("tplvalues")) {
            Use::Copied
        } else if only.is_some() && !is_assigned_again
            || keyword == "if" && !has(&PICKING) && !has_late_field
        {
            Use::Followed
        } else {
            Use::Handed
        };
        for (index, token) in pipeline.iter().enumerate() {
            if token.starts_with(['"', '.', '$', ')']) {
                let words = token.trim_matches('"').split('.');
                self.words.extend(words.map(str::to_owned));
            }
            let Some(mut path) = scope.resolve(token) else {
                continue;
            };
            if index > 0 && ["get", "hasKey", "index"].contains(&pipeline[index - 1]) {
                let keys = pipeline[index + 1..].iter();
                let keys = keys.map_while(|key| key.strip_prefix('"')?.strip_suffix('"'));
                path.extend(keys.map(str::to_owned));
            }
            let known = self.paths.entry(path).or_insert(usage);
            *known = usage.max(*known);
        }
        // After `=` in a branch, a variable may still have its first value.
        if let (Some(variable), Some(path)) = (variable, &only)
            && !tokens.contains(&"=")
        {
            scope.variables.insert(variable, path.clone());
        }
        match keyword {
            "with" => scope.dots.push(only),
            "block" | "define" | "range" => scope.dots.push(None),
            _ if is_else || keyword == "if" => scope.dots.push(scope.dot()),
            _ => {}
        }
    }
}

impl Scope<'_> {
    fn dot(&self) -> Option<Path> {
        self.dots.last().cloned().flatten()
    }

    /// The value that a token names.
    fn resolve(&self, token: &str) -> Option<Path> {
        if !token.starts_with(['.', '$', ')']) {
            return None;
        }
        let (head, fields) = token.split_once('.').unwrap_or((token, ""));
        let fields = tree::split(fields);
        if let Some(index) = fields.iter().position(|field| field == "Values") {
            return Some(fields[index + 1..].to_vec());
        }
        let base = match head {
            "" => self.dot()?,
            variable => self.variables.get(variable)?.clone(),
        };
        Some([base, fields].concat())
    }
}

/// Compiles an expression of this crate.
pub(crate) fn expression(text: &str) -> Regex {
    Regex::new(text).expect("a valid expression")
}
