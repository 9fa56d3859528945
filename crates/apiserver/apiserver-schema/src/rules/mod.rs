//! Rules of custom resources in CEL (`x-kubernetes-validations`).
//!
//! The expressions and Kubernetes' function libraries are those of `kube-cel`. What is
//! evaluated where, and the words of the errors, follow kube-apiserver: items of lists are
//! compared with those of the same keys before, unchanged values are not complained about,
//! and `optionalOldSelf` gives an optional value.
//!
//! - When a definition is written, [`checks`] has the rules of its schemas compiled: [`type_check`]
//!   and [`constants`] find those that cannot work, [`cost`] those that could keep a server busy.
//! - When an object is written, [`evaluate`] has [`evaluation`] run them on its [`values`], with
//!   the [`functions`] that there are and within a [`budget`].

mod actual_cost;
mod budget;
mod checks;
mod constants;
mod conversions;
mod cost;
mod described;
mod evaluation;
mod expression;
mod format;
mod function_cost;
mod functions;
mod lists;
mod macros;
mod name_formats;
mod optionals;
mod predicate;
mod refusals;
mod signatures;
mod static_type;
mod times;
mod type_check;
mod value_sizes;
mod value_types;
mod values;

use std::collections::BTreeSet;

use kube_cel::cel::{ExecutionError, Value as CelValue};
use serde_json::Value;

use crate::cause::{Cause, CauseReason, Judgement};
use crate::node::Node;
use crate::{path, validation};
use budget::{Budget, Exceeded};
use described::Described;
use evaluation::Variable;
use expression::Expression;
use optionals::optional;
use values::to_cel;

pub(super) use checks::{check_defaults, check_rules, check_words};
pub use predicate::Predicate;

/// The longest message that an expression may give, in bytes.
const MAX_MESSAGE_LENGTH: usize = 10_240;

/// One rule, compiled.
#[derive(Debug)]
pub(super) struct Rule {
    source: kube_cel::Rule,
    expression: Expression,
    message_expression: Option<Expression>,
    /// Whether the rule compares with the value before.
    uses_old_self: bool,
    /// The fields of the value, present and before, that the rule and its message look at;
    /// nothing if they look at the whole.
    fields: Option<BTreeSet<String>>,
}

impl Rule {
    /// Reads the rules of a schema; those that do not compile have been refused before.
    pub(super) fn read_all(schema: &Value) -> Vec<Self> {
        let rules = schema
            .get("x-kubernetes-validations")
            .and_then(Value::as_array);
        rules
            .into_iter()
            .flatten()
            .filter_map(|rule| Self::read(rule).ok())
            .collect()
    }

    /// Reads and compiles one rule.
    pub(super) fn read(rule: &Value) -> Result<Self, RuleError> {
        let source: kube_cel::Rule = serde_json::from_value(rule.clone())
            .map_err(|error| RuleError::Rule(error.to_string()))?;
        let expression = Expression::parse(&source.rule).map_err(RuleError::Rule)?;
        let message_expression = source
            .message_expression
            .as_deref()
            .map(Expression::parse)
            .transpose()
            .map_err(RuleError::MessageExpression)?;
        let uses_old_self = expression.uses("oldSelf");
        let fields = std::iter::once(&expression)
            .chain(&message_expression)
            .flat_map(|part| [part.fields_of("self"), part.fields_of("oldSelf")])
            .collect::<Option<Vec<_>>>()
            .map(|fields| fields.into_iter().flatten().collect());
        Ok(Self {
            source,
            expression,
            message_expression,
            uses_old_self,
            fields,
        })
    }

    /// Whether the rule compares with the value before.
    pub(super) fn uses_old_self(&self) -> bool {
        self.uses_old_self
    }

    /// Checks the expressions against the schema of the value that they are for, and says what
    /// evaluating them costs at most.
    fn check(&self, value: Described<'_>) -> Result<Costs, RuleError> {
        let optional_old_self = self.source.optional_old_self == Some(true);
        let cost = |expression: &Expression, wanted: &str| {
            let tree = expression.tree();
            expression.with_stack(|| {
                let checked = type_check::check(tree, value, optional_old_self, wanted)?;
                Ok(cost::estimate(tree, &checked, value))
            })
        };
        let message = self.message_expression.as_ref();
        Ok(Costs {
            rule: cost(&self.expression, "bool").map_err(RuleError::Rule)?,
            message: message
                .map(|message| cost(message, "string").map_err(RuleError::MessageExpression))
                .transpose()?,
        })
    }

    /// What the rule says for people: its message, or else the rule itself.
    fn in_words(&self) -> &str {
        match self.source.message.as_deref().map(str::trim) {
            Some(message) if !message.is_empty() => message,
            _ => self.source.rule.trim(),
        }
    }
}

/// What evaluating a rule for one value costs at most.
pub(super) struct Costs {
    pub(super) rule: u64,
    /// The expression that gives its message, if it has one.
    pub(super) message: Option<u64>,
}

/// Which part of a rule does not compile, and why.
pub(super) enum RuleError {
    /// The rule itself.
    Rule(String),
    /// The expression that gives its message.
    MessageExpression(String),
}

/// Evaluates all rules of an object. `old` is what it was before an update.
pub(super) fn evaluate(root: &Node, object: &Value, old: Option<&Value>) -> Judgement {
    let mut evaluation = Evaluation {
        budget: Budget::new(),
        stopped: false,
        found: Judgement::default(),
    };
    evaluation.value(root, object, Before::default().of(object, old), "");
    evaluation.found
}

/// What a value was before an update.
#[derive(Clone, Copy, Default)]
struct Before<'a> {
    /// The value itself, if it was there and can be told from others.
    value: Option<&'a Value>,
    /// The value, or else the nearest one around it that was there: as it is and as it was.
    nearest: Option<(&'a Value, &'a Value)>,
}

impl<'a> Before<'a> {
    /// What a part of the value was; `value` is what it is.
    fn of(self, value: &'a Value, old: Option<&'a Value>) -> Self {
        Self {
            value: old.filter(|old| !old.is_null()),
            nearest: old.map(|old| (value, old)).or(self.nearest),
        }
    }

    /// Whether the update has nothing to do with the value.
    fn is_unchanged(&self) -> bool {
        self.nearest.is_some_and(|(value, old)| value == old)
    }
}

/// The evaluation of the rules of one object.
struct Evaluation {
    budget: Budget,
    /// A rule cost too much, and no other is evaluated.
    stopped: bool,
    found: Judgement,
}

impl Evaluation {
    fn value(&mut self, node: &Node, value: &Value, before: Before<'_>, at: &str) {
        if !node.has_rules || self.stopped || value.is_null() {
            return;
        }
        if !node.rules.is_empty() {
            self.rules(node, value, before, at);
        }
        match value {
            Value::Object(fields) => {
                for (name, value) in fields {
                    let old = before.value.and_then(|old| old.get(name));
                    let before = before.of(value, old);
                    if let Some(property) = node.properties.get(name) {
                        let at = path::child(at, name);
                        self.value(property, value, before, &at);
                    } else if let Some(values) = node.field(name) {
                        let at = path::key(at, name);
                        self.value(values, value, before, &at);
                    }
                }
            }
            Value::Array(items) => {
                if let Some(item_node) = &node.items {
                    for (position, item) in items.iter().enumerate() {
                        let before = before.of(item, node.same_item(item, before.value));
                        let at = path::index(at, position);
                        self.value(item_node, item, before, &at);
                    }
                }
            }
            _ => {}
        }
    }

    fn rules(&mut self, node: &Node, value: &Value, before: Before<'_>, at: &str) {
        let old = before.value;
        let looked_at = node
            .rules
            .iter()
            .map(|rule| rule.fields.as_ref())
            .collect::<Option<Vec<_>>>()
            .map(|fields| fields.into_iter().flatten().map(String::as_str).collect());
        let convert = |value| to_cel(node, value, looked_at.as_ref());
        let this = Variable::new("self", Ok(convert(value)), None);
        let compared = node.rules.iter().any(|rule| rule.uses_old_self);
        let old_self = old.filter(|_| compared).map(convert);
        let optional_old = Variable::new("oldSelf", Ok(optional(old_self.clone())), Some(&this));
        let plain_old = old_self.map(|old| Variable::new("oldSelf", Ok(old), Some(&this)));
        let plain = plain_old.as_ref().unwrap_or(&this);
        for rule in &node.rules {
            let takes_optional = rule.source.optional_old_self == Some(true);
            if rule.uses_old_self && old.is_none() && !takes_optional {
                continue;
            }
            let variables = if takes_optional { &optional_old } else { plain };
            let evaluate = |meter: &_| rule.expression.evaluate(Some(variables), meter);
            let paid = self.budget.pay(evaluate);
            let detail = match paid {
                Ok(Ok(CelValue::Bool(true))) => continue,
                Ok(Ok(_)) => {
                    let field = field_of(rule, node, at);
                    let message = self.message(rule, plain);
                    let failure = failure(rule, value, field_name(&field), message);
                    if !rule.uses_old_self && before.is_unchanged() {
                        self.found.tolerated.push(failure);
                    } else {
                        self.found.causes.push(failure);
                    }
                    continue;
                }
                Ok(Err(error)) => describe(&error, rule),
                Err(exceeded) => {
                    self.stopped = true;
                    too_costly(exceeded, rule)
                }
            };
            let value = Value::from(node.value_type.map_or("", |known| known.as_str()));
            let cause = Cause::invalid(field_name(at), &value, detail);
            self.found.causes.push(cause);
            if self.stopped {
                return;
            }
        }
    }

    /// The message that the rule's expression gives, if it gives a usable one. To it, the value
    /// before is never optional.
    fn message(&mut self, rule: &Rule, variables: &Variable<'_>) -> Option<String> {
        let expression = rule.message_expression.as_ref()?;
        let evaluate = |meter: &_| expression.evaluate(Some(variables), meter);
        match self.budget.pay(evaluate) {
            Ok(Ok(CelValue::String(message))) => {
                let message = message.trim();
                let usable = !message.is_empty()
                    && message.len() <= MAX_MESSAGE_LENGTH
                    && !message.contains('\n');
                usable.then(|| message.to_owned())
            }
            _ => None,
        }
    }
}

/// What is said about the rule that used up what there was to spend.
fn too_costly(exceeded: Exceeded, rule: &Rule) -> String {
    match exceeded {
        Exceeded::Call => format!(
            "'operation cancelled: actual cost limit exceeded': no further validation rules will \
             be run due to call cost exceeds limit for rule: {}",
            rule.in_words()
        ),
        Exceeded::Object => "validation failed due to running out of cost budget, no further \
                             validation rules will be run"
            .to_owned(),
    }
}

/// A path as errors name it.
fn field_name(at: &str) -> &str {
    if at.is_empty() {
        validation::NO_FIELD
    } else {
        at
    }
}

/// The field that a rule is about: properties by their names, entries of maps by their keys.
fn field_of(rule: &Rule, node: &Node, at: &str) -> String {
    let names = rule.source.field_path.as_deref();
    let names = names.and_then(checks::split_field_path);
    let mut inner = String::new();
    let mut node = Some(node);
    for name in names.unwrap_or_default() {
        let property = node.and_then(|node| node.properties.get(&name));
        inner = match property {
            Some(_) => path::child(&inner, &name),
            None => path::key(&inner, &name),
        };
        let values = node.and_then(|node| node.additional_properties.as_ref()?.values());
        node = property.or(values);
    }
    if inner.is_empty() {
        return at.to_owned();
    }
    path::child(at, &inner)
}

/// What is said about a rule that does not hold.
fn failure(rule: &Rule, value: &Value, field: &str, computed: Option<String>) -> Cause {
    let detail = computed.unwrap_or_else(|| match &rule.source.message {
        Some(message) if !message.is_empty() => message.trim().to_owned(),
        _ => format!("failed rule: {}", rule.source.rule.trim()),
    });
    // Objects and lists are not shown.
    let is_composite = value.is_object() || value.is_array();
    match rule.source.reason.as_deref() {
        Some("FieldValueForbidden") => Cause::forbidden(field, detail),
        Some("FieldValueRequired") => Cause::required(field, detail),
        Some("FieldValueDuplicate") if is_composite => Cause {
            field: field.to_owned(),
            reason: CauseReason::FieldValueDuplicate,
            message: "Duplicate value".to_owned(),
        },
        Some("FieldValueDuplicate") => Cause::duplicate(field, value),
        _ if is_composite => Cause::invalid_object(field, detail),
        _ => Cause::invalid(field, value, detail),
    }
}

/// An error while a rule was evaluated, in the words of kube-apiserver.
fn describe(error: &ExecutionError, rule: &Rule) -> String {
    let cause = match error {
        ExecutionError::FunctionError { message, .. } => message,
        ExecutionError::DivisionByZero(_) => "division by zero",
        ExecutionError::RemainderByZero(_) => "modulus by zero",
        ExecutionError::Overflow(_, CelValue::UInt(_), _) => "unsigned integer overflow",
        ExecutionError::Overflow(_, CelValue::Timestamp(_), _) => "timestamp overflow",
        ExecutionError::Overflow(_, CelValue::Duration(_), _) => "duration overflow",
        ExecutionError::Overflow(..) => "integer overflow",
        // All others say in some way that the function is not for such values.
        _ => {
            return format!(
                "'no such overload': call arguments did not match a supported operator, \
                 function or macro signature for rule: {}",
                rule.in_words()
            );
        }
    };
    format!("{cause} evaluating rule: {}", rule.in_words())
}
