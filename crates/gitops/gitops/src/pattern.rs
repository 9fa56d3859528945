//! Regular expressions from untrusted input, compiled with a size limit and cached. Go's syntax (RE2) means nearly
//! the same here.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use regex::{Regex, RegexBuilder};

/// Size limit of a compiled expression; `\w{1000}` and the like exceed it.
const MAX_BYTES: usize = 1024 * 1024;

/// Size limit of the cache. The same few expressions occur again and again, and compiling one takes long.
const MAX_KEPT: usize = 256;

/// Compiles an expression; none if it is invalid or too large. Its users share it, because a copy starts with
/// empty search caches.
pub(crate) fn compile(text: &str) -> Option<Arc<Regex>> {
    static KNOWN: LazyLock<Mutex<HashMap<String, Option<Arc<Regex>>>>> =
        LazyLock::new(Mutex::default);
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(pattern) = known.get(text) {
        return pattern.clone();
    }
    if known.len() >= MAX_KEPT {
        known.clear();
    }
    let pattern = RegexBuilder::new(text)
        .size_limit(MAX_BYTES)
        .build()
        .ok()
        .map(Arc::new);
    known.insert(text.to_owned(), pattern.clone());
    pattern
}

/// Compiles an expression of this program.
pub(crate) fn regex(text: &str) -> Regex {
    Regex::new(text).expect("a valid expression")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expression_that_is_none_or_too_large_is_refused() {
        assert!(compile("^a+$").is_some_and(|pattern| pattern.is_match("aa")));
        assert!(compile("(").is_none());
        assert!(compile(r"(\w{1000}){1000}").is_none());
    }
}
