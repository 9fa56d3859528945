//! Defaults and validation of CustomResourceDefinitions.
//!
//! Whether a schema is structural, and whether its CEL rules compile, is for the caller of [`validate`] to judge.

mod conversion;
mod defaults;
mod manifest;
mod names;
mod rules;
mod status;
mod versions;

pub use defaults::defaults;
pub(crate) use manifest::as_written;
pub use names::{Approval, approval};
pub(crate) use rules::validate_stored_versions;
pub use rules::{SchemaCheck, validate};
pub use status::{before_create, before_update, is_established};
