//! Schemas of Kubernetes objects: the merge types of built-in kinds, and the structural schemas of
//! custom resources.

mod builtin;
mod cause;
#[cfg(test)]
mod conformance;
mod custom;
mod defaulting;
mod embedded;
mod formats;
mod internet_formats;
mod keywords;
mod list_rules;
mod list_types;
mod merge_type;
mod node;
mod numbers;
mod path;
mod pattern;
mod pruning;
mod rules;
mod structural;
mod validation;

pub use cause::{Cause, CauseReason, Judgement};
pub use custom::Schema;
pub use formats::{is_duration, is_recognized as is_recognized_format};
pub use merge_type::{Expected, ListKey, ListType, MergeType, PatchStrategy, UndeclaredFields};
pub use rules::Predicate;
