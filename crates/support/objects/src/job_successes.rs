//! Validation of the success policy of indexed Jobs (`successPolicy`).

use serde_json::Value;

use crate::Cause;

use super::values::{items, text};

const MOST_RULES: usize = 20;

/// Problems of the policy of a Job with this spec; `path` leads to the policy.
pub(crate) fn validate(spec: &Value, path: &str) -> Vec<Cause> {
    let policy = &spec["successPolicy"];
    if policy.is_null() {
        return Vec::new();
    }
    let (rules, field) = (&policy["rules"], format!("{path}.rules"));
    let count = items(rules).count();
    let mut causes = Vec::new();
    if count == 0 {
        let why = "at least one rules must be specified when the successPolicy is specified";
        causes.push(Cause::required(field.as_str(), why));
    }
    if count > MOST_RULES {
        causes.push(Cause::too_many(field.as_str(), count, MOST_RULES));
    }
    let completions = spec["completions"].as_i64().unwrap_or_default();
    for (index, rule) in items(rules).enumerate() {
        causes.extend(validate_rule(
            rule,
            completions,
            &format!("{field}[{index}]"),
        ));
    }
    causes
}

/// A rule names Pods, or how many of them, or how many of those that it names.
fn validate_rule(rule: &Value, completions: i64, path: &str) -> Vec<Cause> {
    let (count, indexes) = (&rule["succeededCount"], &rule["succeededIndexes"]);
    let mut causes = Vec::new();
    if count.is_null() && indexes.is_null() {
        let why = "at least one of succeededCount or succeededIndexes must be specified";
        causes.push(Cause::required(path, why));
    }
    let named = count_indexes(text(indexes), completions);
    if let Err(why) = &named {
        let why = format!("error parsing succeededIndexes: {why}");
        causes.push(Cause::invalid(
            format!("{path}.succeededIndexes"),
            indexes,
            why,
        ));
    }
    let Some(wanted) = count.as_i64() else {
        return causes;
    };
    let mut refuse = |why: String| {
        causes.push(Cause::invalid(format!("{path}.succeededCount"), count, why));
    };
    if wanted < 0 {
        refuse("must be greater than or equal to 0".to_owned());
    }
    if wanted > completions {
        refuse(format!(
            "must be less than or equal to {completions} (the number of specified completions)"
        ));
    }
    let named = named.unwrap_or_default();
    if !indexes.is_null() && wanted > named {
        refuse(format!(
            "must be less than or equal to {named} (the number of indexes in the specified \
             succeededIndexes field)"
        ));
    }
    causes
}

/// How many indexes a text such as `0,2-4` names: in their order, and all below `completions`.
fn count_indexes(text: &str, completions: i64) -> Result<i64, String> {
    let index = |text: &str| match text.parse::<i64>() {
        Err(_) => Err(format!(
            "cannot convert string to integer for index: {text:?}"
        )),
        Ok(index) if index >= completions => Err(format!("too large index: {text:?}")),
        Ok(index) => Ok(index),
    };
    let mut count = 0;
    let mut previous = None;
    for interval in text.split(',').filter(|_| !text.is_empty()) {
        let (first, last) = match interval.split_once('-') {
            None => (index(interval)?, None),
            Some((first, last)) => (index(first)?, Some(index(last)?)),
        };
        for next in std::iter::once(first).chain(last) {
            if let Some(previous) = previous.filter(|previous| *previous >= next) {
                return Err(format!(
                    "non-increasing order, previous: {previous}, current: {next}"
                ));
            }
            previous = Some(next);
        }
        count += last.unwrap_or(first) - first + 1;
    }
    Ok(count)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn indexes_are_named_in_their_order() {
        for (text, count) in [
            ("", Some(0)),
            ("0", Some(1)),
            ("0,2-4", Some(4)),
            ("5", None),
            ("x", None),
            ("1-2-3", None),
            ("2,1", None),
            ("2-2", None),
            ("1,,2", None),
        ] {
            assert_eq!(count_indexes(text, 5).ok(), count, "{text}");
        }
    }

    #[test]
    fn a_rule_asks_for_pods_that_there_are() {
        for (rule, wrong) in [
            (
                json!({"succeededIndexes": "0-1", "succeededCount": 2}),
                &[][..],
            ),
            (json!({}), &[""]),
            (json!({"succeededCount": 4}), &[".succeededCount"]),
            (json!({"succeededCount": -1}), &[".succeededCount"]),
            (json!({"succeededIndexes": "x"}), &[".succeededIndexes"]),
            (
                json!({"succeededIndexes": "1", "succeededCount": 2}),
                &[".succeededCount"],
            ),
        ] {
            let spec = json!({"completions": 3, "successPolicy": {"rules": [rule]}});
            let causes = validate(&spec, "p");
            let fields = causes.iter().map(|cause| cause.field.as_str());
            let found: Vec<&str> = fields
                .map(|field| field.trim_start_matches("p.rules[0]"))
                .collect();
            assert_eq!(found, wrong, "{rule}");
        }
        let many = json!({"completions": 1, "successPolicy": {
            "rules": vec![json!({"succeededCount": 1}); 21]}});
        assert_eq!(validate(&many, "p")[0].reason, "FieldValueTooMany");
    }
}
