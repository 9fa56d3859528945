//! Estimated cost of a rule, so that no rule can keep the server busy.
//!
//! Kubernetes estimates the cost from the bounds of the schema, or else from what fits into a
//! request, and refuses rules beyond a limit. This is its model, so that a rule that is accepted
//! here is accepted there: even where a size could be known, it is not known here if it is not
//! known there.

use kube_cel::cel::common::ast::{
    CallExpr, ComprehensionExpr, EntryExpr, Expr, IdedExpr, LiteralValue, MapExpr, SelectExpr,
    operators,
};

use super::described::Described;
use super::function_cost::{self, Operand};
use super::macros;
use super::static_type::Type;
use super::type_check::Checked;
use super::value_sizes::largest;

/// The most that one rule may cost, over all values that it is evaluated for.
pub(super) const RULE_LIMIT: u64 = 10_000_000;
/// The most that all rules of a schema may cost together.
pub(super) const SCHEMA_LIMIT: u64 = 100_000_000;
/// What making a list costs.
const LIST_COST: u64 = 10;
/// What making a map costs.
const MAP_COST: u64 = 30;

/// Where a value stands in the schema, from which its size is known.
#[derive(Clone, Copy)]
pub(super) enum Place<'a> {
    /// Nowhere: it was computed.
    Computed,
    At(Described<'a>),
    /// It is a key of a map.
    Key,
    /// Somewhere that the schema does not describe.
    Unknown,
}

/// A part of a value.
enum Part<'b> {
    Field(&'b str),
    /// An item of a list, or a value of a map.
    Element,
    Key,
    /// The position of an item.
    Position,
}

impl<'a> Place<'a> {
    /// Where a part of the value stands. Parts of what was computed count as if they were `root`,
    /// the value that the rule is for.
    fn part(self, part: &Part<'_>, root: Described<'a>) -> Self {
        let value = match self {
            Place::Computed => return Place::At(root),
            Place::At(value) => value,
            Place::Key | Place::Unknown => return Place::Unknown,
        };
        let found = match part {
            Part::Field(name) => value.field(name),
            Part::Element => value.element(),
            Part::Key if value.node.additional_properties.is_some() => return Place::Key,
            Part::Key | Part::Position => None,
        };
        found.map_or(Place::Unknown, Place::At)
    }

    fn size(self) -> Option<u64> {
        match self {
            Place::At(value) => Some(largest(value.node)),
            Place::Key => Some(0),
            Place::Computed | Place::Unknown => None,
        }
    }

    /// The size of an item, if the list stands in the schema.
    pub(super) fn item_size(self) -> Option<u64> {
        match self {
            Place::At(list) => list.element().and_then(|item| Place::At(item).size()),
            _ => None,
        }
    }
}

/// The sizes of what is in a list or map.
#[derive(Clone, Copy)]
struct Entries {
    key: u64,
    value: u64,
}

impl Entries {
    fn or_larger(self, other: Self) -> Self {
        Self {
            key: self.key.max(other.key),
            value: self.value.max(other.value),
        }
    }
}

/// What is known about the value of an expression.
#[derive(Clone, Copy)]
pub(super) struct Estimate<'a> {
    cost: u64,
    size: Option<u64>,
    entries: Option<Entries>,
    pub(super) place: Place<'a>,
}

impl Estimate<'_> {
    /// A computed value.
    fn computed(cost: u64, size: Option<u64>) -> Self {
        Self {
            cost,
            size,
            entries: None,
            place: Place::Computed,
        }
    }

    /// The size, which may be any if it is not known.
    pub(super) fn size(&self) -> u64 {
        self.size.unwrap_or(u64::MAX)
    }
}

/// The variables of loops that an expression sees.
struct Scope<'a, 'b> {
    name: &'b str,
    value: Estimate<'a>,
    outer: Option<&'b Scope<'a, 'b>>,
}

impl<'a> Scope<'a, '_> {
    fn find(&self, name: &str) -> Option<Estimate<'a>> {
        if self.name == name {
            return Some(self.value);
        }
        self.outer?.find(name)
    }
}

/// The most that evaluating a checked expression for one value costs.
pub(super) fn estimate(expression: &IdedExpr, checked: &Checked<'_>, value: Described<'_>) -> u64 {
    let estimator = Estimator {
        checked,
        root: value,
    };
    estimator.cost_of(expression, None).cost
}

struct Estimator<'a, 'c> {
    checked: &'c Checked<'c>,
    /// The value that the rule is for.
    root: Described<'a>,
}

impl<'a> Estimator<'a, '_> {
    fn cost_of(&self, expression: &IdedExpr, scope: Option<&Scope<'a, '_>>) -> Estimate<'a> {
        let mut found = match &expression.expr {
            Expr::Ident(name) => match scope.and_then(|scope| scope.find(name)) {
                Some(variable) => Estimate {
                    cost: 1,
                    size: variable.place.size().or(variable.size),
                    ..variable
                },
                None => self.of_root(),
            },
            Expr::Literal(literal) => Estimate::computed(0, Some(size_of_literal(literal))),
            Expr::Select(_) if matches!(self.checked.type_of(expression), Type::Named(_)) => {
                self.of_root()
            }
            Expr::Select(select) => self.cost_of_select(select, scope),
            Expr::Call(call) => self.cost_of_call(expression, call, scope),
            Expr::Comprehension(looping) => self.cost_of_loop(looping, scope),
            Expr::List(list) => {
                let elements = list.elements.iter();
                let elements = elements.map(|element| self.cost_of(element, scope));
                cost_of_container(LIST_COST, &[], &elements.collect::<Vec<_>>())
            }
            Expr::Map(map) => self.cost_of_map(map, scope),
            Expr::Struct(_) | Expr::Unspecified => Estimate::computed(MAP_COST, None),
        };
        let known = found.size.or_else(|| found.place.size());
        found.size = known.or_else(|| is_scalar(self.checked.type_of(expression)).then_some(1));
        found
    }

    /// `self`, `oldSelf`, or the name of a type, which counts as if it were one of them.
    fn of_root(&self) -> Estimate<'a> {
        Estimate {
            place: Place::At(self.root),
            ..Estimate::computed(1, None)
        }
    }

    fn cost_of_select(&self, select: &SelectExpr, scope: Option<&Scope<'a, '_>>) -> Estimate<'a> {
        if select.test {
            return Estimate::computed(0, None);
        }
        let operand = self.cost_of(&select.operand, scope);
        let has_fields = matches!(
            self.checked.type_of(&select.operand),
            Type::Map(_) | Type::Object(_)
        );
        Estimate {
            place: operand.place.part(&Part::Field(&select.field), self.root),
            ..Estimate::computed(operand.cost.saturating_add(u64::from(has_fields)), None)
        }
    }

    fn cost_of_map(&self, map: &MapExpr, scope: Option<&Scope<'a, '_>>) -> Estimate<'a> {
        let (mut keys, mut values) = (Vec::new(), Vec::new());
        for entry in &map.entries {
            if let EntryExpr::MapEntry(entry) = &entry.expr {
                keys.push(self.cost_of(&entry.key, scope));
                values.push(self.cost_of(&entry.value, scope));
            }
        }
        cost_of_container(MAP_COST, &keys, &values)
    }

    fn cost_of_call(
        &self,
        expression: &IdedExpr,
        call: &CallExpr,
        scope: Option<&Scope<'a, '_>>,
    ) -> Estimate<'a> {
        let signatures = self.checked.signatures_of(expression);
        // The prefix of a function is no value.
        let is_method = signatures.first().is_some_and(|known| known.is_method);
        let target = call.target.as_deref().filter(|_| is_method);
        let operands = target.into_iter().chain(&call.args).map(|operand| Operand {
            expression: operand,
            value_type: self.checked.type_of(operand),
            estimate: self.cost_of(operand, scope),
        });
        let operands: Vec<Operand<'a, '_>> = operands.collect();
        let estimates: Vec<Estimate<'a>> = operands.iter().map(|known| known.estimate).collect();
        let cost = sum(&estimates);
        let (own, size) = function_cost::most(signatures, &operands);
        let plain = Estimate::computed(cost.saturating_add(own), size);
        match (call.func_name.as_str(), estimates.as_slice()) {
            (operators::CONDITIONAL, [condition, yes, no]) => Estimate {
                entries: either(yes.entries, no.entries),
                ..Estimate::computed(
                    condition.cost.saturating_add(yes.cost.max(no.cost)),
                    Some(yes.size().max(no.size())),
                )
            },
            ("dyn", [value]) => Estimate {
                cost: plain.cost,
                place: Place::Computed,
                ..*value
            },
            (operators::ADD, [left, right]) => Estimate {
                entries: either(left.entries, right.entries),
                ..plain
            },
            (operators::INDEX, [container, _])
                if !matches!(operands[0].value_type, Type::Optional(_)) =>
            {
                Estimate {
                    size: container.entries.map(|entries| entries.value),
                    place: container.place.part(&Part::Element, self.root),
                    ..plain
                }
            }
            _ => plain,
        }
    }

    fn cost_of_loop(
        &self,
        looping: &ComprehensionExpr,
        scope: Option<&Scope<'a, '_>>,
    ) -> Estimate<'a> {
        let range = self.cost_of(&looping.iter_range, scope);
        let start = self.cost_of(&looping.accu_init, scope);
        let accumulator = Scope {
            name: &looping.accu_var,
            value: start,
            outer: scope,
        };
        let result = self.cost_of(&looping.result, Some(&accumulator));
        let cost = sum([&range, &start, &result]);
        if binds_only(looping) {
            return Estimate {
                cost,
                place: Place::Computed,
                ..result
            };
        }

        let is_list = matches!(self.checked.type_of(&looping.iter_range), Type::List(_));
        let variable = |part: &Part<'_>| {
            let sizes = range.entries.map(|entries| match part {
                Part::Element => entries.value,
                _ => entries.key,
            });
            let place = if macros::is_present(&looping.iter_range) {
                Place::Computed
            } else {
                range.place.part(part, self.root)
            };
            Estimate {
                place,
                ..Estimate::computed(0, sizes)
            }
        };
        let first = match (&looping.iter_var2, is_list) {
            (None, true) => Part::Element,
            (Some(_), true) => Part::Position,
            (_, false) => Part::Key,
        };
        let second = Scope {
            name: looping.iter_var2.as_deref().unwrap_or(""),
            value: variable(&Part::Element),
            outer: Some(&accumulator),
        };
        let inner = Scope {
            name: &looping.iter_var,
            value: variable(&first),
            outer: Some(&second),
        };
        let condition = self.cost_of(&looping.loop_cond, Some(&inner));
        let step = self.cost_of(&looping.loop_step, Some(&inner));
        let rounds = range.size();
        let looped = rounds.saturating_mul(condition.cost.saturating_add(step.cost));
        let collects = matches!(looping.accu_init.expr, Expr::List(_) | Expr::Map(_));
        Estimate {
            entries: step.entries.filter(|_| collects),
            ..Estimate::computed(cost.saturating_add(looped), collects.then_some(rounds))
        }
    }
}

/// What making a list or map costs; a list has no keys.
fn cost_of_container<'a>(own: u64, keys: &[Estimate<'a>], values: &[Estimate<'a>]) -> Estimate<'a> {
    let largest = |parts: &[Estimate<'a>]| parts.iter().map(Estimate::size).max();
    let entries = Entries {
        key: largest(keys).unwrap_or(1),
        value: largest(values).unwrap_or(0),
    };
    let cost = sum(keys.iter().chain(values)).saturating_add(own);
    Estimate {
        entries: Some(entries),
        ..Estimate::computed(cost, Some(values.len() as u64))
    }
}

/// Whether a loop goes over nothing and only gives a value a name.
fn binds_only(looping: &ComprehensionExpr) -> bool {
    let is_empty = matches!(&looping.iter_range.expr, Expr::List(list) if list.elements.is_empty());
    let condition = &looping.loop_cond.expr;
    is_empty && matches!(condition, Expr::Literal(LiteralValue::Boolean(go)) if !go.inner())
}

fn size_of_literal(literal: &LiteralValue) -> u64 {
    match literal {
        LiteralValue::String(text) => text.inner().chars().count() as u64,
        LiteralValue::Bytes(bytes) => bytes.inner().len() as u64,
        _ => 1,
    }
}

/// Whether all values of a type have the same size.
fn is_scalar(value_type: &Type<'_>) -> bool {
    match value_type {
        Type::Plain(name) => {
            ["bool", "double", "duration", "int", "timestamp", "uint"].contains(name)
        }
        Type::Optional(value) => is_scalar(value),
        _ => false,
    }
}

fn either(one: Option<Entries>, other: Option<Entries>) -> Option<Entries> {
    Some(one?.or_larger(other?))
}

fn sum<'a, 'b: 'a>(parts: impl IntoIterator<Item = &'a Estimate<'b>>) -> u64 {
    let costs = parts.into_iter().map(|part| part.cost);
    costs.fold(0, u64::saturating_add)
}

#[cfg(test)]
mod tests;
