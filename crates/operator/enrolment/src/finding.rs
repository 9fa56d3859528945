//! The result type of the checks that `nico preflight` and `nico init` share.

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(tag = "result", content = "message", rename_all = "lowercase")]
pub enum Finding {
    /// The check passed.
    Passed(String),
    /// The check was inconclusive, or found something that may be unintended.
    Warning(String),
    /// The check found a problem that must be fixed.
    Failed(String),
}
