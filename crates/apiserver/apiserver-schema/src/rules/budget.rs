//! The cost budget of an evaluation, so that no object keeps the server busy.

use std::cell::Cell;

use kube_cel::cel::ExecutionError;

use super::evaluation::failure;

/// The most that all rules may cost for one object.
const OBJECT_LIMIT: u64 = 10_000_000;
/// The most that one rule may cost for one value.
const CALL_LIMIT: u64 = 1_000_000;

/// Counts what one evaluation costs.
#[derive(Debug)]
pub(super) struct Meter {
    spent: Cell<u64>,
    limit: u64,
}

impl Meter {
    /// One that stops the evaluation at a limit.
    pub(super) fn new(limit: u64) -> Self {
        Self {
            spent: Cell::new(0),
            limit,
        }
    }

    /// What it has cost so far.
    pub(super) fn spent(&self) -> u64 {
        self.spent.get()
    }

    /// Counts what something costs.
    ///
    /// # Errors
    /// If there is not enough left, now or before.
    pub(super) fn charge(&self, cost: u64) -> Result<(), ExecutionError> {
        self.spent.set(self.spent().saturating_add(cost));
        if self.spent() > self.limit {
            return Err(failure("operation cancelled: actual cost limit exceeded"));
        }
        Ok(())
    }

    /// Makes what comes next cheaper.
    pub(super) fn discount(&self, cost: u64) {
        self.spent.set(self.spent().saturating_sub(cost));
    }
}

/// What one evaluation cost too much for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Exceeded {
    /// One rule.
    Call,
    /// One object.
    Object,
}

/// What is left for the rules of an object.
#[derive(Debug)]
pub(super) struct Budget(u64);

impl Budget {
    /// That of a new object.
    pub(super) fn new() -> Self {
        Self(OBJECT_LIMIT)
    }

    /// Evaluates something, and pays for what that costs.
    ///
    /// # Errors
    /// If there is not enough left.
    pub(super) fn pay<T>(&mut self, evaluate: impl FnOnce(&Meter) -> T) -> Result<T, Exceeded> {
        let limit = self.0.min(CALL_LIMIT);
        let meter = Meter::new(limit);
        let result = evaluate(&meter);
        if meter.spent() <= limit {
            self.0 -= meter.spent();
            return Ok(result);
        }
        self.0 = 0;
        Err(if limit == CALL_LIMIT {
            Exceeded::Call
        } else {
            Exceeded::Object
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::Schema;

    /// So many lists of at most so many numbers, each of which is compared with each.
    fn schema(lists: usize, length: usize) -> Schema {
        let rule = "self.all(x, self.all(y, x != y || true))";
        let list = json!({
            "type": "array", "maxItems": length, "items": {"type": "integer"},
            "x-kubernetes-validations": [{"rule": rule}],
        });
        let fields: serde_json::Map<String, Value> = (0..lists)
            .map(|index| (format!("l{index:03}"), list.clone()))
            .collect();
        Schema::parse(&json!({"type": "object", "properties": fields})).expect("a schema")
    }

    fn object(lists: usize, length: usize) -> Value {
        let list: Vec<usize> = (0..length).collect();
        let fields: serde_json::Map<String, Value> = (0..lists)
            .map(|index| (format!("l{index:03}"), json!(list)))
            .collect();
        Value::Object(fields)
    }

    fn messages(schema: &Schema, object: &Value) -> Vec<String> {
        let causes = schema.validate(object, None).causes.into_iter();
        causes
            .map(|cause| format!("{}: {}", cause.field, cause.message))
            .collect()
    }

    #[test]
    fn a_rule_that_costs_too_much_is_stopped() {
        let found = messages(&schema(1, 1000), &object(1, 1000));
        assert_eq!(found.len(), 1, "{found:?}");
        assert!(
            found[0].contains(
                "no further validation rules will be run due to call cost exceeds limit for rule"
            ),
            "{found:?}"
        );
    }

    #[test]
    fn rules_that_together_cost_too_much_are_stopped() {
        assert!(messages(&schema(1, 200), &object(1, 200)).is_empty());
        let found = messages(&schema(100, 200), &object(100, 200));
        assert_eq!(found.len(), 1, "{found:?}");
        assert!(
            found[0].contains(
                "validation failed due to running out of cost budget, no further validation rules \
                 will be run"
            ),
            "{found:?}"
        );
    }
}
