//! A boolean CEL expression over an object without a schema, with the functions and limits of a rule.

use std::collections::HashMap;

use kube_cel::cel::objects::Key;
use kube_cel::cel::{ExecutionError, Value as CelValue};
use serde_json::Value;

use super::budget::Budget;
use super::evaluation::{Variable, failure};
use super::expression::Expression;
use super::type_check::check_untyped;
use super::values::to_cel;
use crate::node::Node;

/// The whole object, and those of its fields that are variables of their own.
const VARIABLES: [&str; 7] = [
    "object",
    "apiVersion",
    "kind",
    "metadata",
    "spec",
    "status",
    "data",
];

/// A compiled expression.
#[derive(Debug)]
pub struct Predicate(Expression);

impl Predicate {
    /// Compiles an expression.
    ///
    /// # Errors
    /// The first error in one line, with its position if it has one.
    pub fn parse(source: &str) -> Result<Self, String> {
        let expression = Expression::parse(source).map_err(|error| {
            let first = error.lines().next().unwrap_or_default();
            let located = first.strip_prefix("ERROR: <input>:").and_then(|it| {
                let (line, rest) = it.split_once(':')?;
                let (column, cause) = rest.split_once(": ")?;
                let cause = cause
                    .split(" expecting {")
                    .next()?
                    .replace("Syntax error", "syntax error");
                Some(format!("line {line}, column {column}: {cause}"))
            });
            located.unwrap_or_else(|| first.to_owned())
        })?;
        let checked = expression.with_stack(|| check_untyped(expression.tree(), &VARIABLES));
        checked.map_err(|error| locate(source, error.trim_end_matches(" (in container '')")))?;
        Ok(Self(expression))
    }

    /// Evaluates the expression for an object.
    ///
    /// # Errors
    /// The reason why it has no value, such as a missing field.
    pub fn holds(&self, object: &Value) -> Result<bool, String> {
        self.holds_within(object, &VARIABLES, None)
    }

    fn holds_within(
        &self,
        object: &Value,
        names: &[&str],
        outer: Option<&Variable<'_>>,
    ) -> Result<bool, String> {
        if let [name, rest @ ..] = names {
            let value = if *name == "object" {
                Some(object)
            } else {
                object.get(name)
            };
            let value = value.filter(|_| self.0.uses(name)).map(untyped);
            let value = value.ok_or_else(|| failure(format!("no such key: {name}")));
            return self.holds_within(object, rest, Some(&Variable::new(name, value, outer)));
        }
        match Budget::new().pay(|meter| self.0.evaluate(outer, meter)) {
            Ok(Ok(CelValue::Bool(holds))) => Ok(holds),
            Ok(Ok(_)) => Err("the result is neither true nor false".to_owned()),
            Ok(Err(ExecutionError::FunctionError { message, .. })) => Err(message),
            Ok(Err(_)) => Err("an operator or function does not accept these values".to_owned()),
            Err(_) => Err("the evaluation takes too long".to_owned()),
        }
    }
}

/// Unlike in a rule, field names are not escaped, because any object may be a map such as `labels`.
fn untyped(value: &Value) -> CelValue {
    match value {
        Value::Array(items) => CelValue::List(Vec::from_iter(items.iter().map(untyped)).into()),
        Value::Object(fields) => {
            let fields = fields
                .iter()
                .map(|(name, value)| (Key::from(name.clone()), untyped(value)));
            HashMap::<Key, CelValue>::from_iter(fields).into()
        }
        scalar => to_cel(&Node::default(), scalar, None),
    }
}

/// Adds the position of the name or operator that a type error quotes.
fn locate(source: &str, error: &str) -> String {
    let name = error
        .split('\'')
        .nth(1)
        .unwrap_or_default()
        .trim_matches(['_', '@']);
    let is_part_of_name = |it: char| it.is_alphanumeric() || it == '_';
    let is_whole = |at: &usize| {
        !name.starts_with(is_part_of_name)
            || !source[..*at].ends_with(is_part_of_name)
                && !source[at + name.len()..].starts_with(is_part_of_name)
    };
    let place = source
        .match_indices(name)
        .map(|(at, _)| at)
        .find(is_whole)
        .unwrap_or(0);
    let lines = Vec::from_iter(source[..place].split('\n'));
    let column = lines.last().map_or(0, |it| it.chars().count()) + 1;
    format!("line {}, column {column}: {error}", lines.len())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_error_has_its_position() {
        for (source, expected) in [
            ("status.a = 1", "line 1, column 10: syntax error"),
            (
                "status.a == 1 &&\n  (spec.b",
                "line 2, column 10: syntax error",
            ),
            (
                "status.a == 1 &&\n  stat.b",
                "line 2, column 3: undeclared reference to 'stat'",
            ),
            (
                "status.a.startswith('x')",
                "line 1, column 10: undeclared reference to 'startswith'",
            ),
            ("'1' == 1", "line 1, column 5: found no matching overload"),
            (
                "size(status.a)",
                "line 1, column 1: the result must be true or false",
            ),
        ] {
            let error = Predicate::parse(source).unwrap_err();
            assert!(
                error.starts_with(expected) && !error.contains('\n'),
                "{source}: {error}"
            );
        }
        assert!(Predicate::parse("").is_err());
    }

    #[test]
    fn an_expression_sees_the_fields_as_they_are_written() {
        let metadata = json!({"namespace": "shop", "labels": {"example.com/a-b": "c"}});
        let object = json!({"metadata": metadata, "status": {"ready": 2, "ok": true, "list": [1, 2]}, "other": 1});
        for (source, expected) in [
            ("status.ok", Ok(true)),
            ("status.ready > 2.5", Ok(false)),
            (
                "metadata.labels['example.com/a-b'] == 'c' && metadata.namespace == 'shop'",
                Ok(true),
            ),
            ("!has(object.spec) && object.other in status.list", Ok(true)),
            ("status.?missing.orValue(0) == 0", Ok(true)),
            ("spec.replicas == 1", Err("no such key: spec")),
            ("status.missing == 1", Err("no such key: missing")),
            ("status.ready", Err("the result is neither true nor false")),
        ] {
            let result = Predicate::parse(source).unwrap().holds(&object);
            assert_eq!(result, expected.map_err(str::to_owned), "{source}");
        }
    }
}
