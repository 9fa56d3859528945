//! Lists names in a message.

use std::fmt::Display;

/// The maximum number of names that a message lists.
const SHOWN: usize = 5;

/// The first names, and the number of the others.
pub(crate) fn list(names: &[impl Display]) -> String {
    nico_terminal::text::list(names, SHOWN)
}
