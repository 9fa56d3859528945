//! The regular expressions with which kustomize selects objects and images.
//!
//! Nearly all of them are plain names, and compiling one takes longer than most builds.

use std::sync::Arc;

use regex::Regex;

use crate::pattern;

/// A regular expression for a whole name.
#[derive(Debug)]
pub(super) enum NamePattern {
    /// Its only special character is the dot.
    Plain(String),
    Compiled(Arc<Regex>),
}

impl NamePattern {
    /// None if the expression is invalid or too large.
    pub(super) fn new(text: &str) -> Option<Self> {
        if is_plain(text) {
            return Some(Self::Plain(text.to_owned()));
        }
        pattern::compile(&format!("^(?:{text})$")).map(Self::Compiled)
    }

    pub(super) fn is_match(&self, name: &str) -> bool {
        match self {
            Self::Plain(text) => after_plain(text, name) == Some(""),
            Self::Compiled(pattern) => pattern.is_match(name),
        }
    }
}

/// True for an expression whose only special character is the dot.
pub(super) fn is_plain(text: &str) -> bool {
    let mut bytes = text.bytes();
    bytes.all(|byte| byte.is_ascii_alphanumeric() || b"-_./:".contains(&byte))
}

/// The rest of a name whose start matches a plain expression.
pub(super) fn after_plain<'a>(plain: &str, name: &'a str) -> Option<&'a str> {
    let mut rest = name.chars();
    let mut fits = |wanted: char| {
        let found = rest.next();
        found.is_some_and(|found| found == wanted || wanted == '.' && found != '\n')
    };
    let is_match = plain.chars().all(&mut fits);
    is_match.then_some(rest.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plain_name_matches_what_its_regular_expression_matches() {
        let names = ["", "a", "a.b", "a-b", "aéb", "a\nb", "a.bc", "A.b", "a/b:1"];
        for text in ["a", "a.b", "a-b", "...", "a/b:1", "a.*", "a|a.b"] {
            let regex = pattern::regex(&format!("^(?:{text})$"));
            let pattern = NamePattern::new(text).unwrap();
            for name in names {
                assert_eq!(
                    pattern.is_match(name),
                    regex.is_match(name),
                    "{text} {name}"
                );
            }
        }
    }
}
