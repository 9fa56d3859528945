//! Optional values in CEL: `self.?name.orValue('none')`.

use std::sync::Arc;

use kube_cel::cel::objects::OptionalValue;
use kube_cel::cel::{ExecutionError, ResolveResult, Value};

use super::evaluation::failure;

/// An optional value with this content, or without one.
pub(super) fn optional(content: Option<Value>) -> Value {
    let optional = content.map_or_else(OptionalValue::none, OptionalValue::of);
    Value::Opaque(Arc::new(optional))
}

/// What an optional value has in it.
///
/// # Errors
/// If the value is not optional.
pub(super) fn content(value: &Value) -> Result<Option<&Value>, ExecutionError> {
    match value {
        Value::Opaque(opaque) => opaque.downcast_ref::<OptionalValue>(),
        _ => None,
    }
    .map(OptionalValue::value)
    .ok_or(ExecutionError::NoSuchOverload)
}

/// What an optional value must have in it.
pub(super) fn value(optional: &Value) -> ResolveResult {
    let content = content(optional)?.cloned();
    content.ok_or_else(|| failure("optional.none() dereference"))
}
