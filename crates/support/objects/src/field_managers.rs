//! Names of field managers.

use crate::Cause;

/// How long the name of a field manager may be, in bytes.
pub const LONGEST: usize = 128;

/// What is wrong with the name of a field manager.
pub fn problems(manager: &str, field: &str) -> Vec<Cause> {
    let mut causes = Vec::new();
    if manager.len() > LONGEST {
        causes.push(Cause::too_long(field, LONGEST));
    }
    if let Some((position, character)) = manager.char_indices().find(|(_, c)| c.is_control()) {
        let why = format!(
            "invalid character U+{:04X} (at position {position})",
            u32::from(character)
        );
        causes.push(Cause::invalid(field, &manager.into(), why));
    }
    causes
}
