//! Versions and their ranges, by the rules of Masterminds/semver, which Helm, Flux and sprig use.

mod constraint;
mod version;

pub use constraint::Constraint;
pub use version::{Listed, Version, VersionError};
