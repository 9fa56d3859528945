//! Validation of a value by its schema: types, bounds, required fields.
//!
//! On update, what has not changed is not complained about (ratcheting), so that objects
//! stay writable when their schema gets stricter.

use std::collections::HashSet;

use serde_json::{Map, Value};

use super::cause::Cause;
use super::node::{Limits, Node};
use super::{formats, numbers, path};

/// The field of causes for which Kubernetes has no name.
pub(super) const NO_FIELD: &str = "<nil>";

/// What was found in a value.
#[derive(Default)]
struct Findings {
    causes: Vec<Cause>,
    /// How much was looked at without the value being given up. Of several alternatives that do
    /// not hold, the one that got furthest explains best what is wrong.
    checks: usize,
}

impl Findings {
    /// Adds what was found in a part or an alternative.
    fn add(&mut self, other: Self) {
        self.causes.extend(other.causes);
        self.checks += other.checks;
    }

    /// A value and its alternatives may complain about the same; it is said once.
    fn say_once(&mut self) {
        let mut said = HashSet::new();
        self.causes
            .retain(|cause| said.insert((cause.field.clone(), cause.message.clone())));
    }
}

/// Checks a value. `old` is what it was before an update.
pub(super) fn validate(node: &Node, value: &Value, old: Option<&Value>) -> Vec<Cause> {
    examine(node, value, old, "").causes
}

/// Checks the value at the path `at` as kube-openapi does it: a text is given up at the first bound
/// that it breaks, everything else is looked at as a whole.
fn examine(node: &Node, value: &Value, old: Option<&Value>, at: &str) -> Findings {
    let mut found = Findings::default();
    if old == Some(value) {
        return found;
    }
    check_type(node, value, at, &mut found);
    if value.is_null() {
        check_enumeration(&node.limits, value, at, &mut found.causes);
        return found;
    }
    check_branches(node, value, at, &mut found);
    let limits = &node.limits;
    match value {
        Value::String(text) => check_string(node, text, at, &mut found),
        Value::Number(number) => {
            numbers::check(node, number, at, &mut found.causes);
            found.checks += 1;
        }
        Value::Array(items) => {
            if let Some(item_node) = &node.items {
                for (position, item) in items.iter().enumerate() {
                    let old = node.same_item(item, old);
                    found.add(examine(item_node, item, old, &path::index(at, position)));
                }
            }
            let bounds = (limits.min_items, limits.max_items);
            check_count(items.len(), bounds, "items", at, &mut found.causes);
            found.checks += 1;
        }
        Value::Object(fields) => {
            let bounds = (limits.min_properties, limits.max_properties);
            check_count(fields.len(), bounds, "properties", at, &mut found.causes);
            check_fields(node, fields, old, at, &mut found);
        }
        Value::Null | Value::Bool(_) => {}
    }
    check_enumeration(limits, value, at, &mut found.causes);
    // The alternatives, the enumeration, what belongs to the type of the value, and the value.
    found.checks += if value.is_boolean() { 3 } else { 4 };
    if node.has_branches() {
        found.say_once();
    }
    found
}

fn check_fields(
    node: &Node,
    fields: &Map<String, Value>,
    old: Option<&Value>,
    at: &str,
    found: &mut Findings,
) {
    for (name, value) in fields {
        if let Some(field) = node.field(name) {
            let old = old.and_then(|old| old.get(name));
            found.add(examine(field, value, old, &path::child(at, name)));
        }
    }
    for name in &node.limits.required {
        if !fields.contains_key(name) {
            let cause = Cause::required(path::child(at, name), "");
            found.causes.push(cause);
        }
    }
}

/// The type that a JSON value has in a schema.
fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if numbers::is_whole(number) => "integer",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}

/// The format of a value, if Kubernetes knows it for the type.
fn format_of(node: &Node) -> Option<&str> {
    let value_type = node.value_type.filter(|_| !node.int_or_string);
    let value_type = value_type.map_or("", |known| known.as_str());
    let format = node.limits.format.as_deref();
    format.filter(|format| formats::is_recognized(value_type, format))
}

fn check_type(node: &Node, value: &Value, at: &str, found: &mut Findings) {
    let format = format_of(node);
    let wanted = match node.value_type {
        _ if node.int_or_string => "integer,string",
        Some(wanted) => wanted.as_str(),
        // A format alone is that of a text.
        None if format.is_some() && !value.is_null() => "string",
        None => return,
    };
    let given = type_name(value);
    let fits = wanted.split(',').any(|wanted| wanted == given)
        || (wanted == "number" && given == "integer")
        || (value.is_null() && node.nullable);
    // That there is a type to check counts, whatever comes of it.
    found.checks += usize::from(fits) + usize::from(!value.is_null());
    if fits {
        return;
    }
    // The format stands for the type, and so does that of the value, if it can have one.
    let (wanted, given) = match (format, value) {
        (Some(format), Value::Number(number)) if number.is_f64() => (format, "float64"),
        (Some(format), Value::Number(_)) => (format, "int64"),
        (Some(format), Value::Bool(_) | Value::Object(_)) => (format, ""),
        _ => (wanted, given),
    };
    let detail = format!("{} must be of type {wanted}: {given:?}", in_body(at));
    found.causes.push(Cause::type_invalid(at, given, detail));
}

fn check_string(node: &Node, text: &str, at: &str, found: &mut Findings) {
    found.causes.extend(broken_bound(&node.limits, text, at));
    let format = format_of(node);
    let Some((format, check)) = format.and_then(|name| Some((name, formats::check_of(name)?)))
    else {
        return;
    };
    found.checks += 1;
    if !check(text) {
        let detail = format!("{} must be of type {format}: {text:?}", in_body(at));
        found.causes.push(Cause::type_invalid(at, text, detail));
    }
}

/// The first bound that a text breaks.
fn broken_bound(limits: &Limits, text: &str, at: &str) -> Option<Cause> {
    let length = || text.chars().count() as u64;
    if let Some(most) = limits.max_length.filter(|most| length() > *most) {
        return Some(Cause::too_long(at, most));
    }
    let detail = if let Some(least) = limits.min_length.filter(|least| length() < *least) {
        format!("should be at least {least} chars long")
    } else {
        let pattern = limits.pattern.as_ref()?;
        if pattern.is_match(text) {
            return None;
        }
        format!("should match '{}'", pattern.text)
    };
    let detail = format!("{} {detail}", in_body(at));
    Some(Cause::invalid(at, &Value::from(text), detail))
}

/// Checks how many items or properties there are. `bounds` are the least and the most.
fn check_count(
    count: usize,
    bounds: (Option<u64>, Option<u64>),
    what: &str,
    at: &str,
    causes: &mut Vec<Cause>,
) {
    let (least, most) = bounds;
    if let Some(least) = least.filter(|least| (count as u64) < *least) {
        let detail = format!("{} should have at least {least} {what}", in_body(at));
        causes.push(Cause::invalid(at, &Value::from(count), detail));
    }
    if let Some(most) = most.filter(|most| count as u64 > *most) {
        causes.push(Cause::too_many(at, count, most));
    }
}

fn check_enumeration(limits: &Limits, value: &Value, at: &str, causes: &mut Vec<Cause>) {
    let allowed = limits.enumeration.as_deref().unwrap_or_default();
    if allowed.is_empty() || allowed.iter().any(|allowed| is_same(value, allowed)) {
        return;
    }
    let name = |value: &Value| {
        let text = value.as_str().map(str::to_owned);
        text.unwrap_or_else(|| value.to_string())
    };
    let names: Vec<String> = allowed.iter().map(name).collect();
    causes.push(Cause::not_supported(at, value, &names));
}

/// Whether a value is one that an enumeration has. Null never is.
fn is_same(value: &Value, allowed: &Value) -> bool {
    match (value, allowed) {
        (Value::Null, _) => false,
        (Value::Number(value), Value::Number(allowed)) => numbers::is_same(value, allowed),
        _ => value == allowed,
    }
}

/// The alternatives of a value: all, any, exactly one or none of them must hold. They are about the
/// value as a whole, so that what has not changed in it counts as well.
fn check_branches(node: &Node, value: &Value, at: &str, found: &mut Findings) {
    let check = |branch: &Node| examine(branch, value, None, at);
    let holds = |branch: &Findings| branch.causes.is_empty();
    if !node.any_of.is_empty() {
        let branches: Vec<_> = node.any_of.iter().map(check).collect();
        if !branches.iter().any(holds) {
            found
                .causes
                .push(unnamed(at, "must validate at least one schema (anyOf)"));
        }
        found.add(most_telling(branches));
    }
    if !node.one_of.is_empty() {
        let branches: Vec<_> = node.one_of.iter().map(check).collect();
        let held = branches.iter().filter(|branch| holds(branch)).count();
        if held != 1 {
            let count = match held {
                0 => "none valid".to_owned(),
                several => format!("{several} valid alternatives"),
            };
            let detail = format!("must validate one and only one schema (oneOf). Found {count}");
            found.causes.push(unnamed(at, &detail));
        }
        if held < 2 {
            found.add(most_telling(branches));
        }
    }
    if !node.all_of.is_empty() {
        let mut held = 0;
        for branch in node.all_of.iter().map(check) {
            held += usize::from(holds(&branch));
            found.add(branch);
        }
        if held < node.all_of.len() {
            let none = if held == 0 { ". None validated" } else { "" };
            let detail = format!("must validate all the schemas (allOf){none}");
            found.causes.push(unnamed(at, &detail));
        }
    }
    if let Some(not) = &node.not
        && holds(&check(not))
    {
        found
            .causes
            .push(unnamed(at, "must not validate the schema (not)"));
    }
    found.checks += 1;
}

/// The first alternative that holds, or else the first of those that got furthest.
fn most_telling(branches: Vec<Findings>) -> Findings {
    let rank = |branch: &Findings| (branch.causes.is_empty(), branch.checks);
    let better = |best: Findings, next: Findings| match (rank(&best), rank(&next)) {
        ((true, _), _) => best,
        (best_rank, next_rank) if next_rank > best_rank => next,
        _ => best,
    };
    branches.into_iter().reduce(better).unwrap_or_default()
}

/// A complaint about the value at `at` for which Kubernetes has no field name.
fn unnamed(at: &str, detail: &str) -> Cause {
    Cause::invalid(NO_FIELD, &Value::from(""), format!("{at:?} {detail}"))
}

/// How the validation library names a field.
pub(super) fn in_body(at: &str) -> String {
    format!("{at} in body")
}
