//! The identity of a client: user, groups and extra fields.

use std::collections::BTreeMap;

/// Who sends a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Identity {
    /// The user's name.
    pub user: String,
    /// What tells this user from others of the same name, before and after; empty if nothing does.
    pub uid: String,
    /// The user's groups.
    pub groups: Vec<String>,
    /// What else the credentials say.
    pub extra: BTreeMap<String, Vec<String>>,
}
