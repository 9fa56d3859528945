//! Defaults of FlowSchemas and PriorityLevelConfigurations.

use serde_json::{Value, json};

use super::values::set_default;

/// A schema is neither asked first nor last.
pub(crate) fn schema_defaults(schema: &mut Value) {
    set_default(schema, "spec", json!({}));
    let precedence = &mut schema["spec"]["matchingPrecedence"];
    if precedence.as_i64().unwrap_or_default() == 0 {
        *precedence = 1000.into();
    }
}

/// A level has a share, lends none of it, and may have queues.
pub(crate) fn level_defaults(level: &mut Value) {
    for (kind, share) in [("exempt", 0), ("limited", 30)] {
        let part = &mut level["spec"][kind];
        if part.is_object() {
            set_default(part, "nominalConcurrencyShares", share.into());
            set_default(part, "lendablePercent", 0.into());
        }
    }
    let queuing = level.pointer_mut("/spec/limited/limitResponse/queuing");
    if let Some(queuing) = queuing.filter(|queuing| queuing.is_object()) {
        for (field, value) in [("handSize", 8), ("queues", 64), ("queueLengthLimit", 50)] {
            if queuing[field].as_i64().unwrap_or_default() == 0 {
                queuing[field] = value.into();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_not_said_is_shared_out_evenly() {
        let mut schema = json!({"spec": {"matchingPrecedence": 0}});
        schema_defaults(&mut schema);
        assert_eq!(schema["spec"]["matchingPrecedence"], 1000);
        let limited = json!({"limitResponse": {"type": "Queue", "queuing": {"queues": 1}}});
        let mut level = json!({"spec": {"type": "Limited", "limited": limited}});
        level_defaults(&mut level);
        let limited = &level["spec"]["limited"];
        assert_eq!(limited["nominalConcurrencyShares"], 30);
        assert_eq!(limited["lendablePercent"], 0);
        let queuing = json!({"queues": 1, "handSize": 8, "queueLengthLimit": 50});
        assert_eq!(limited["limitResponse"]["queuing"], queuing);
    }
}
