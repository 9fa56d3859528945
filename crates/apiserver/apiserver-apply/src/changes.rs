//! Changed fields of a write, in each version of the kind.

use std::borrow::Cow;

use serde_json::Value;

use super::compare::{Comparison, compare};
use super::field_set::FieldSet;
use super::types::TypeInfo;

/// What a write changes. Owners know the fields of the version in which they wrote.
#[derive(Debug)]
pub(super) struct Changes<'a> {
    old: Cow<'a, Value>,
    new: Cow<'a, Value>,
    types: &'a TypeInfo,
    reset: FieldSet,
    /// As the version sees it in which is written.
    pub(super) comparison: Comparison,
}

impl<'a> Changes<'a> {
    /// What makes `new` of `old`, but for the fields of `reset`, which the write does not set.
    pub(super) fn between(
        old: Cow<'a, Value>,
        new: Cow<'a, Value>,
        types: &'a TypeInfo,
        reset: FieldSet,
    ) -> Self {
        let comparison = compare(&old, &new, &types.merge_type).without(&reset);
        Self {
            old,
            new,
            types,
            reset,
            comparison,
        }
    }

    /// As those see it who have written in this version.
    pub(super) fn seen_from(&self, api_version: &str) -> Cow<'_, Comparison> {
        match self.types.in_other_version(api_version) {
            Some(other) => Cow::Owned(compare(&self.old, &self.new, other).without(&self.reset)),
            None => Cow::Borrowed(&self.comparison),
        }
    }
}
