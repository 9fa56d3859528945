//! Compiled regular expressions.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use regex::Regex;

/// Compiles an expression, or returns the compiled one. A clone of a `Regex` would lose its search cache.
pub(super) fn pattern(text: &str) -> Arc<Regex> {
    static KNOWN: LazyLock<Mutex<HashMap<String, Arc<Regex>>>> = LazyLock::new(Mutex::default);
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    let pattern = known.entry(text.to_owned());
    let new = || Arc::new(Regex::new(text).expect("a pattern"));
    Arc::clone(pattern.or_insert_with(new))
}
