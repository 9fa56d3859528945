//! Validation of CEL rules and defaults when a schema is registered.

use serde_json::{Map, Value};

use super::described::Described;
use super::static_type::Type;
use super::{Rule, RuleError, evaluate};
use super::{cost, value_sizes};
use crate::cause::{Cause, Judgement};
use crate::node::{Additional, Node};
use crate::path::{child, index, key};
use crate::{embedded, pruning, validation};

/// The reasons that a rule may give.
const REASONS: [&str; 4] = [
    "FieldValueDuplicate",
    "FieldValueForbidden",
    "FieldValueInvalid",
    "FieldValueRequired",
];

/// Compiles the rules of a structural schema and of all that lies under it, but for those that
/// stand above something else that is wrong.
pub(crate) fn check_rules(schema: &Value, wrong: &[Cause]) -> Vec<Cause> {
    let mut found = Found {
        wrong,
        causes: Vec::new(),
        costs: Vec::new(),
    };
    let root = Reach {
        uncorrelatable: None,
        count: Some(1),
    };
    check_rules_of(schema, "", &root, &mut found);
    found.check_total();
    found.causes
}

/// What is wrong with the rules, and what they cost.
struct Found<'a> {
    /// What is wrong with the schema beside its rules.
    wrong: &'a [Cause],
    causes: Vec<Cause>,
    /// The fields of the rules, and what each costs.
    costs: Vec<(String, u64)>,
}

impl Found<'_> {
    /// Whether nothing is wrong with the schema at `at` and what is in it.
    fn is_right(&self, at: &str) -> bool {
        let is_within = |field: &str| {
            let rest = field.strip_prefix(at);
            rest.is_some_and(|rest| {
                at.is_empty() || rest.is_empty() || rest.starts_with(['.', '['])
            })
        };
        !self.wrong.iter().any(|cause| is_within(&cause.field))
    }

    /// All rules together must not cost too much.
    fn check_total(&mut self) {
        let total = self.costs.iter().map(|(_, cost)| *cost);
        let total = total.fold(0, u64::saturating_add);
        if total <= cost::SCHEMA_LIMIT {
            return;
        }
        self.costs.sort_by_key(|(_, cost)| std::cmp::Reverse(*cost));
        for (field, _) in self.costs.iter().take(MOST_EXPENSIVE) {
            let detail = "contributed to estimated rule cost total exceeding cost limit for \
                          entire OpenAPIv3 schema";
            self.causes.push(Cause::forbidden(field, detail));
        }
        let what = "x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema";
        let detail = too_expensive(what, total, cost::SCHEMA_LIMIT);
        self.causes.push(Cause::forbidden("", detail));
    }
}

/// What a message may not have in it, nor a rule without a message.
const LINE_BREAKS: [char; 2] = ['\n', '\r'];

/// How many rules are named if all together cost too much.
const MOST_EXPENSIVE: usize = 4;

fn too_expensive(what: &str, cost: u64, limit: u64) -> String {
    let factor = match cost as f64 / limit as f64 {
        factor if factor > 100.0 => "more than 100x".to_owned(),
        factor if factor < 1.5 => format!("{factor:.6}x"),
        factor => format!("{factor:.1}x"),
    };
    format!(
        "{what} exceeds budget by factor of {factor} (try simplifying the rule, or adding \
         maxItems, maxProperties, and maxLength where arrays, maps, and strings are declared)"
    )
}

/// How the values of a part of a schema are reached from the root.
#[derive(Clone)]
struct Reach {
    /// The part of the schema whose values cannot be found again in the old object, if there is
    /// one on the way.
    uncorrelatable: Option<String>,
    /// How many values there can be; none if nothing limits them.
    count: Option<u64>,
}

impl Reach {
    /// The items or entries of a value, of which it has `limit`.
    fn within(&self, limit: &Value) -> Self {
        let limit = limit.as_u64();
        let count = |count: u64| Some(count.saturating_mul(limit?));
        Self {
            uncorrelatable: self.uncorrelatable.clone(),
            count: self.count.and_then(count),
        }
    }
}

fn check_rules_of(schema: &Value, at: &str, reach: &Reach, found: &mut Found<'_>) {
    let rules = schema
        .get("x-kubernetes-validations")
        .and_then(Value::as_array);
    if let Some(rules) = rules.filter(|_| found.is_right(at)) {
        let place = Place {
            node: Node::read(schema),
            root: at.is_empty(),
            reach: reach.clone(),
        };
        let at = child(at, "x-kubernetes-validations");
        if !rules.is_empty() && Type::of(place.value()).is_none() {
            let detail = "internal error: failed to construct type information for \
                          x-kubernetes-validations rules: unable to convert structural schema to \
                          CEL declarations";
            found.causes.push(Cause::internal(at, detail));
        } else {
            for (position, rule) in rules.iter().enumerate() {
                check_rule(rule, &place, &index(&at, position), found);
            }
        }
    }
    let fields = schema.get("properties").and_then(Value::as_object);
    for (name, property) in fields.into_iter().flatten() {
        let at = key(&child(at, "properties"), name);
        check_rules_of(property, &at, reach, found);
    }
    if let Some(values @ Value::Object(_)) = schema.get("additionalProperties") {
        let reach = reach.within(&schema["maxProperties"]);
        check_rules_of(values, &child(at, "additionalProperties"), &reach, found);
    }
    if let Some(items) = schema.get("items") {
        let mut reach = reach.within(&schema["maxItems"]);
        if schema["x-kubernetes-list-type"] != "map" {
            reach.uncorrelatable.get_or_insert_with(|| at.to_owned());
        }
        check_rules_of(items, &child(at, "items"), &reach, found);
    }
}

/// The part of a schema that a rule stands in.
struct Place {
    node: Node,
    root: bool,
    reach: Reach,
}

impl Place {
    /// The value that the rule is for.
    fn value(&self) -> Described<'_> {
        Described::new(&self.node, self.root)
    }
}

/// Checks what rules say beside their expressions.
pub(crate) fn check_words(schema: &Map<String, Value>, at: &str, causes: &mut Vec<Cause>) {
    let rules = schema
        .get("x-kubernetes-validations")
        .and_then(Value::as_array);
    for (position, rule) in rules.into_iter().flatten().enumerate() {
        let at = index(&child(at, "x-kubernetes-validations"), position);
        check_words_of(rule, schema, &at, causes);
    }
}

fn check_words_of(rule: &Value, schema: &Map<String, Value>, at: &str, causes: &mut Vec<Cause>) {
    let text = |name: &str| rule.get(name).and_then(Value::as_str);
    let expression = text("rule").unwrap_or_default();
    if expression.trim().is_empty() {
        causes.push(Cause::required(child(at, "rule"), "rule is not specified"));
    } else {
        check_message(expression, text("message"), at, causes);
    }
    if text("messageExpression")
        .is_some_and(|message| !message.is_empty() && message.trim().is_empty())
    {
        let detail = "messageExpression must be non-empty if specified";
        causes.push(Cause::required(child(at, "messageExpression"), detail));
    }
    if let Some(reason) = text("reason")
        && !REASONS.contains(&reason)
    {
        let known = REASONS.map(str::to_owned);
        causes.push(Cause::not_supported(
            child(at, "reason"),
            &reason.into(),
            &known,
        ));
    }
    if let Some(path) = text("fieldPath") {
        check_field_path(path, schema, at, causes);
    }
}

fn check_rule(rule: &Value, place: &Place, at: &str, found: &mut Found<'_>) {
    let Found { causes, costs, .. } = found;
    let compiled = Rule::read(rule).and_then(|compiled| {
        let costs = compiled.check(place.value())?;
        Ok((compiled, costs))
    });
    match compiled {
        Err(RuleError::Rule(error)) => {
            let detail = format!("compilation failed: {error}");
            causes.push(Cause::invalid(child(at, "rule"), rule, detail));
        }
        Err(RuleError::MessageExpression(error)) => {
            let detail = format!("messageExpression compilation failed: {error}");
            causes.push(Cause::invalid(child(at, "messageExpression"), rule, detail));
        }
        Ok((compiled, own)) => {
            if !compiled.uses_old_self() {
                if let Some(set) = rule.get("optionalOldSelf") {
                    let detail = "may not be set if oldSelf is not used in rule";
                    causes.push(Cause::invalid(child(at, "optionalOldSelf"), set, detail));
                }
            } else if let Some(part) = &place.reach.uncorrelatable {
                let detail = format!(
                    "oldSelf cannot be used on the uncorrelatable portion of the schema within \
                     {part}"
                );
                causes.push(Cause::invalid(child(at, "rule"), &rule["rule"], detail));
            }
            let count = place.reach.count;
            let count = count.unwrap_or_else(|| value_sizes::most_in_a_request(&place.node));
            let cost = own.rule.saturating_mul(count);
            for (name, what, cost) in [
                ("rule", "estimated rule cost", Some(cost)),
                (
                    "messageExpression",
                    "estimated messageExpression cost",
                    own.message,
                ),
            ] {
                let Some(cost) = cost else { continue };
                if cost > cost::RULE_LIMIT {
                    let detail = too_expensive(what, cost, cost::RULE_LIMIT);
                    causes.push(Cause::forbidden(child(at, name), detail));
                }
                costs.push((child(at, name), cost));
            }
        }
    }
}

fn check_message(expression: &str, message: Option<&str>, at: &str, causes: &mut Vec<Cause>) {
    let field = child(at, "message");
    match message {
        Some(message) if !message.is_empty() && message.trim().is_empty() => {
            let detail = "message must be non-empty if specified";
            causes.push(Cause::invalid(field, &message.into(), detail));
        }
        Some(message) if message.trim().contains(LINE_BREAKS) => {
            let detail = "message must not contain line breaks";
            causes.push(Cause::invalid(field, &message.into(), detail));
        }
        None | Some("") if expression.trim().contains(LINE_BREAKS) => {
            let detail = "message must be specified if rule contains line breaks";
            causes.push(Cause::required(field, detail));
        }
        _ => {}
    }
}

/// A field path must lead to a field of the schema.
fn check_field_path(path: &str, schema: &Map<String, Value>, at: &str, causes: &mut Vec<Cause>) {
    if path.is_empty() {
        return;
    }
    let target = split_field_path(path).filter(|names| follow(schema, names).is_some());
    for (is_wrong, detail) in [
        (path.trim().is_empty(), "must be non-empty if specified"),
        (path.contains(LINE_BREAKS), "must not contain line breaks"),
        (target.is_none(), "must be a valid path"),
    ] {
        if is_wrong {
            causes.push(Cause::invalid(child(at, "fieldPath"), &path.into(), detail));
        }
    }
}

/// Splits `.a['b'].c` into names; nothing if it is not of that form.
pub(super) fn split_field_path(path: &str) -> Option<Vec<String>> {
    let mut names = Vec::new();
    let mut rest = path.trim();
    while !rest.is_empty() {
        let name = if let Some(quoted) = rest.strip_prefix("['") {
            let end = quoted.find("']")?;
            rest = &quoted[end + 2..];
            &quoted[..end]
        } else {
            let plain = rest.strip_prefix('.')?;
            let end = plain.find(['.', '[']).unwrap_or(plain.len());
            rest = &plain[end..];
            &plain[..end]
        };
        names.push(name.to_owned());
    }
    Some(names)
}

fn follow<'a>(schema: &'a Map<String, Value>, names: &[String]) -> Option<&'a Map<String, Value>> {
    names.iter().try_fold(schema, |schema, name| {
        let part = match schema.get("properties") {
            Some(fields) => fields.get(name),
            None => schema.get("additionalProperties"),
        };
        part?.as_object()
    })
}

/// Checks that defaults fit the schema that they are part of.
pub(crate) fn check_defaults(root: &Node) -> Vec<Cause> {
    let mut causes = Vec::new();
    if root.default.is_some() {
        causes.push(Cause::forbidden("default", "must not be set at the root"));
    }
    check_defaults_under(root, "", &mut causes);
    causes
}

fn check_defaults_under(node: &Node, at: &str, causes: &mut Vec<Cause>) {
    for (name, property) in &node.properties {
        let at = key(&child(at, "properties"), name);
        check_default(property, &at, causes);
        check_defaults_under(property, &at, causes);
    }
    if let Some(Additional::Values(values)) = &node.additional_properties {
        let at = child(at, "additionalProperties");
        check_default(values, &at, causes);
        check_defaults_under(values, &at, causes);
    }
    if let Some(items) = &node.items {
        let at = child(at, "items");
        check_default(items, &at, causes);
        check_defaults_under(items, &at, causes);
    }
}

fn check_default(node: &Node, at: &str, causes: &mut Vec<Cause>) {
    let Some(default) = &node.default else {
        return;
    };
    let field = child(at, "default");
    if !pruning::is_pruned(node, default) {
        let detail = "must not have unknown fields";
        causes.push(Cause::invalid(&field, default, detail));
    }
    // What one of them finds would mislead those behind it.
    let checks: [fn(&Node, &Value) -> Vec<Cause>; 3] = [
        embedded::problems,
        |node, default| validation::validate(node, default, None),
        broken_rules,
    ];
    let mut found = checks.iter().map(|check| check(node, default));
    let found = found.find(|found| !found.is_empty()).unwrap_or_default();
    causes.extend(found.into_iter().map(|cause| cause.within(&field)));
}

/// The rules that a default breaks, if it was there before or if there was nothing.
fn broken_rules(node: &Node, default: &Value) -> Vec<Cause> {
    let Judgement { causes, tolerated } = evaluate(node, default, Some(default));
    let broken = [causes, tolerated].concat();
    if broken.is_empty() {
        return evaluate(node, default, None).causes;
    }
    broken
}
