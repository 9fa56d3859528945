//! Lists names in a message.

use std::fmt::Display;

/// The maximum number of names that a message lists.
const SHOWN: usize = 5;

/// The first names, and the number of the others.
pub(crate) fn list(names: &[impl Display]) -> String {
    let shown = Vec::from_iter(names.iter().take(SHOWN).map(ToString::to_string)).join(", ");
    match names.len().saturating_sub(SHOWN) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}
