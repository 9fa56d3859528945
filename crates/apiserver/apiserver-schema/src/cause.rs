//! Field errors, worded as Kubernetes does (`field.Error`).

use std::fmt;

use serde_json::Value;

use super::path;
use super::validation::NO_FIELD;

/// One thing that is wrong with one field: an entry of `Status.details.causes`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cause {
    /// The path of the field, for example `spec.ports[0].name`; `<nil>` where Kubernetes
    /// cannot name one.
    pub field: String,
    /// The kind of mistake.
    pub reason: CauseReason,
    /// The words, beginning with those of the kind: `Required value: must be set`.
    pub message: String,
}

/// What is wrong with an object.
#[derive(Debug, Default)]
pub struct Judgement {
    /// Why it is refused.
    pub causes: Vec<Cause>,
    /// Broken rules that are no reason to refuse an update, as it does not touch what they are
    /// about. The writer is warned of them.
    pub tolerated: Vec<Cause>,
}

impl From<Vec<Cause>> for Judgement {
    fn from(causes: Vec<Cause>) -> Self {
        Self {
            causes,
            tolerated: Vec::new(),
        }
    }
}

/// As in a message: `spec.size: Invalid value: 3: must be even`.
impl fmt::Display for Cause {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}", self.field, self.message)
    }
}

/// The kind of mistake (`CauseType` of the Kubernetes API).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CauseReason {
    /// The value is not allowed.
    FieldValueInvalid,
    /// A value is missing.
    FieldValueRequired,
    /// The value is none of those that are listed.
    FieldValueNotSupported,
    /// The value is there already and must be unique.
    FieldValueDuplicate,
    /// The value has the wrong type or format.
    FieldValueTypeInvalid,
    /// The text is too long.
    FieldValueTooLong,
    /// The list or map has too many entries.
    FieldValueTooMany,
    /// The field may not be set.
    FieldValueForbidden,
    /// The server cannot tell.
    InternalError,
}

impl CauseReason {
    /// The reason as it stands in a `Status`.
    pub fn as_str(self) -> &'static str {
        match self {
            CauseReason::FieldValueInvalid => "FieldValueInvalid",
            CauseReason::FieldValueRequired => "FieldValueRequired",
            CauseReason::FieldValueNotSupported => "FieldValueNotSupported",
            CauseReason::FieldValueDuplicate => "FieldValueDuplicate",
            CauseReason::FieldValueTypeInvalid => "FieldValueTypeInvalid",
            CauseReason::FieldValueTooLong => "FieldValueTooLong",
            CauseReason::FieldValueTooMany => "FieldValueTooMany",
            CauseReason::FieldValueForbidden => "FieldValueForbidden",
            CauseReason::InternalError => "InternalError",
        }
    }
}

impl Cause {
    /// `Invalid value: <value>: <detail>`
    pub fn invalid(field: impl Into<String>, value: &Value, detail: impl AsRef<str>) -> Self {
        let message = format!("Invalid value: {}: {}", show(value), detail.as_ref());
        Self {
            field: field.into(),
            reason: CauseReason::FieldValueInvalid,
            message,
        }
    }

    /// `Invalid value: <detail>`, for values that are not worth showing.
    pub(crate) fn invalid_object(field: impl Into<String>, detail: impl AsRef<str>) -> Self {
        let message = format!("Invalid value: {}", detail.as_ref());
        Self {
            field: field.into(),
            reason: CauseReason::FieldValueInvalid,
            message,
        }
    }

    /// As [`Cause::invalid`], for values of the wrong type or format.
    pub(crate) fn type_invalid(
        field: impl Into<String>,
        value: &str,
        detail: impl AsRef<str>,
    ) -> Self {
        Self {
            reason: CauseReason::FieldValueTypeInvalid,
            ..Self::invalid(field, &Value::from(value), detail)
        }
    }

    /// `Required value: <detail>`; the detail may be empty.
    pub fn required(field: impl Into<String>, detail: impl AsRef<str>) -> Self {
        let message = match detail.as_ref() {
            "" => "Required value".to_owned(),
            detail => format!("Required value: {detail}"),
        };
        Self {
            field: field.into(),
            reason: CauseReason::FieldValueRequired,
            message,
        }
    }

    /// `Forbidden: <detail>`
    pub fn forbidden(field: impl Into<String>, detail: impl AsRef<str>) -> Self {
        let message = format!("Forbidden: {}", detail.as_ref());
        Self {
            field: field.into(),
            reason: CauseReason::FieldValueForbidden,
            message,
        }
    }

    /// `Internal error: <detail>`
    pub fn internal(field: impl Into<String>, detail: impl AsRef<str>) -> Self {
        let message = format!("Internal error: {}", detail.as_ref());
        Self {
            field: field.into(),
            reason: CauseReason::InternalError,
            message,
        }
    }

    /// `Duplicate value: <value>`
    pub fn duplicate(field: impl Into<String>, value: &Value) -> Self {
        let message = format!("Duplicate value: {}", show(value));
        Self {
            field: field.into(),
            reason: CauseReason::FieldValueDuplicate,
            message,
        }
    }

    /// `Unsupported value: <value>: supported values: "a", "b"`
    pub fn not_supported(field: impl Into<String>, value: &Value, supported: &[String]) -> Self {
        let supported: Vec<String> = supported.iter().map(|value| format!("{value:?}")).collect();
        let message = format!(
            "Unsupported value: {}: supported values: {}",
            show(value),
            supported.join(", ")
        );
        Self {
            field: field.into(),
            reason: CauseReason::FieldValueNotSupported,
            message,
        }
    }

    /// `Too long: may not be more than <bytes> bytes`
    pub(crate) fn too_long(field: impl Into<String>, most: u64) -> Self {
        let bytes = if most == 1 { "byte" } else { "bytes" };
        let message = format!("Too long: may not be more than {most} {bytes}");
        Self {
            field: field.into(),
            reason: CauseReason::FieldValueTooLong,
            message,
        }
    }

    /// `Too many: <got>: must have at most <most> items`
    pub fn too_many(field: impl Into<String>, got: usize, most: u64) -> Self {
        let items = if most == 1 { "item" } else { "items" };
        let message = format!("Too many: {got}: must have at most {most} {items}");
        Self {
            field: field.into(),
            reason: CauseReason::FieldValueTooMany,
            message,
        }
    }

    /// What was found in a value, as something that is wrong with the object that has the value at
    /// `parent`.
    pub(super) fn within(mut self, parent: &str) -> Self {
        self.field = match self.field.as_str() {
            "" | NO_FIELD => parent.to_owned(),
            field => path::child(parent, field),
        };
        self
    }
}

/// A value as Go prints it in an error: JSON, but for fractions.
fn show(value: &Value) -> String {
    match value.as_f64() {
        Some(number) if value.is_f64() => show_fraction(number),
        _ => value.to_string(),
    }
}

/// A number as Go prints a `float64`: with an exponent if it is very small or has more than six
/// digits before the point.
pub(super) fn show_fraction(number: f64) -> String {
    let scientific = format!("{number:e}");
    let (digits, exponent) = scientific.split_once('e').unwrap_or((&scientific, "0"));
    match exponent.parse::<i32>() {
        Ok(exponent) if !(-4..=5).contains(&exponent) => {
            let sign = if exponent < 0 { '-' } else { '+' };
            format!("{digits}e{sign}{:02}", exponent.abs())
        }
        _ => number.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fractions_are_shown_as_go_shows_them() {
        for (number, shown) in [
            (2.5, "2.5"),
            (-0.0001, "-0.0001"),
            (0.00001, "1e-05"),
            (123_456.5, "123456.5"),
            (1_234_567.5, "1.2345675e+06"),
            (1e21, "1e+21"),
            (-1e100, "-1e+100"),
        ] {
            assert_eq!(show_fraction(number), shown);
        }
    }

    #[test]
    fn causes_within_a_value_are_found_in_the_object_around_it() {
        for (field, expected) in [("", "status"), (NO_FIELD, "status"), ("a", "status.a")] {
            let cause = Cause::required(field, "").within("status");
            assert_eq!(cause.field, expected);
        }
    }
}
