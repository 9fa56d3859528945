//! Evaluation of expressions, as cel-go does it, with their cost.
//!
//! The library's own evaluator does not count, gives up loops for errors that a later round makes
//! up for, and copies all that it looks at (cel 0.13). Its parser, values and functions are used.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::HashMap;

use kube_cel::cel::common::ast::{
    CallExpr, ComprehensionExpr, EntryExpr, Expr, IdedExpr, ListExpr, MapExpr, SelectExpr,
    operators,
};
use kube_cel::cel::objects::{Key, KeyRef};
use kube_cel::cel::{ExecutionError, ResolveResult, Value};

use super::budget::Meter;
use super::optionals::{self, optional};
use super::{actual_cost, functions, lists, macros, value_types, values};

/// A variable that an expression sees, and those around it.
pub(super) struct Variable<'a> {
    name: &'a str,
    value: RefCell<ResolveResult>,
    outer: Option<&'a Variable<'a>>,
}

impl<'a> Variable<'a> {
    /// A variable that hides others of the same name.
    pub(super) fn new(name: &'a str, value: ResolveResult, outer: Option<&'a Self>) -> Self {
        Self {
            name,
            value: RefCell::new(value),
            outer,
        }
    }
}

/// An error with the words of kube-apiserver.
pub(super) fn failure(message: impl Into<String>) -> ExecutionError {
    ExecutionError::FunctionError {
        function: String::new(),
        message: message.into(),
    }
}

/// Evaluates an expression that sees `variables`.
///
/// # Errors
/// Why it has no value; or that it costs too much, which `meter` knows.
pub(super) fn evaluate(
    tree: &IdedExpr,
    variables: Option<&Variable<'_>>,
    meter: &Meter,
) -> ResolveResult {
    Evaluator { variables, meter }.value(tree)
}

#[derive(Clone, Copy)]
struct Evaluator<'a> {
    variables: Option<&'a Variable<'a>>,
    meter: &'a Meter,
}

impl Evaluator<'_> {
    fn value(self, tree: &IdedExpr) -> ResolveResult {
        match &tree.expr {
            Expr::Literal(literal) => Value::try_from(literal.to_val().as_ref()),
            Expr::Ident(name) => {
                self.meter.charge(1)?;
                match self.variable(name) {
                    Some(variable) => variable.value.borrow().clone(),
                    None => value_types::find(name)
                        .ok_or_else(|| ExecutionError::undeclared_reference(name)),
                }
            }
            Expr::Select(select) => self.select(select),
            Expr::Call(call) => self.call(call),
            Expr::List(list) => self.list(list),
            Expr::Map(map) => self.map(map),
            Expr::Comprehension(looping) => self.fold(looping),
            Expr::Struct(_) | Expr::Unspecified => Err(ExecutionError::NoSuchOverload),
        }
    }

    fn variable(&self, name: &str) -> Option<&Variable<'_>> {
        std::iter::successors(self.variables, |variable| variable.outer)
            .find(|variable| variable.name == name)
    }

    /// `value.field` and `has(value.field)`.
    fn select(self, select: &SelectExpr) -> ResolveResult {
        let operand = self.value(&select.operand)?;
        let key = KeyRef::String(&select.field);
        let computed = u64::from(!actual_cost::is_path(&select.operand));
        if !select.test {
            self.meter.charge(1 + computed)?;
            return part(&operand, key, false);
        }
        self.meter.charge(computed)?;
        let found = match optionals::content(&operand) {
            Ok(None) => None,
            Ok(Some(content)) => entry(content, key)?,
            Err(_) => entry(&operand, key)?,
        };
        Ok(found.is_some().into())
    }

    fn call(self, call: &CallExpr) -> ResolveResult {
        let name = call.func_name.as_str();
        match (name, call.target.as_deref(), call.args.as_slice()) {
            (operators::CONDITIONAL, _, [condition, yes, no]) => self.choose(condition, yes, no),
            (operators::LOGICAL_AND, _, terms) => self.decide(terms, false),
            (operators::LOGICAL_OR, _, terms) => self.decide(terms, true),
            (operators::INDEX, _, [value, key]) => self.index(value, key, false),
            (operators::OPT_INDEX | operators::OPT_SELECT, _, [value, key]) => {
                self.index(value, key, true)
            }
            (operators::NOT_STRICTLY_FALSE, _, [value]) => {
                let refuted = matches!(self.value(value), Ok(Value::Bool(false)));
                self.meter.charge(1)?;
                Ok((!refuted).into())
            }
            ("or" | "orValue", Some(target), [other]) => {
                let first = self.value(target)?;
                match optionals::content(&first)? {
                    None => self.value(other),
                    Some(content) if name == "orValue" => Ok(content.clone()),
                    Some(_) => Ok(first),
                }
            }
            _ => self.function(call),
        }
    }

    fn choose(self, condition: &IdedExpr, yes: &IdedExpr, no: &IdedExpr) -> ResolveResult {
        let chosen = match self.value(condition)? {
            Value::Bool(true) => yes,
            Value::Bool(false) => no,
            _ => return Err(ExecutionError::NoSuchOverload),
        };
        if actual_cost::is_path(chosen) {
            self.meter.discount(1);
        }
        self.value(chosen)
    }

    /// `&&` and `||`: a term that decides does so even beside one that fails.
    fn decide(self, terms: &[IdedExpr], decisive: bool) -> ResolveResult {
        let mut result = Ok(Value::Bool(!decisive));
        for term in terms {
            let error = match self.value(term) {
                Ok(Value::Bool(value)) if value == decisive => return Ok(value.into()),
                Ok(Value::Bool(_)) => continue,
                Ok(_) => ExecutionError::NoSuchOverload,
                Err(error) => error,
            };
            result = result.and(Err(error));
        }
        result
    }

    fn index(self, value: &IdedExpr, key: &IdedExpr, optional: bool) -> ResolveResult {
        let operand = self.value(value)?;
        let index = self.value(key)?;
        let computed = |tree| u64::from(!actual_cost::is_path(tree));
        self.meter.charge(computed(value) + computed(key))?;
        let key = KeyRef::try_from(&index).map_err(|_| ExecutionError::NoSuchOverload)?;
        part(&operand, key, optional)
    }

    fn function(self, call: &CallExpr) -> ResolveResult {
        // What looks like a value may be the beginning of a name: `sets.contains`.
        let prefix = match call.target.as_deref().map(|target| &target.expr) {
            Some(Expr::Ident(name)) if self.variable(name).is_none() => Some(name),
            _ => None,
        };
        let name = match prefix {
            Some(prefix) => Cow::from(format!("{prefix}.{}", call.func_name)),
            None => Cow::from(&call.func_name),
        };
        let target = call.target.as_deref().filter(|_| prefix.is_none());
        let collects = matches!(&*name, operators::ADD | macros::INSERT);
        let arguments = target.into_iter().chain(&call.args);
        let arguments = arguments
            .map(|argument| match &argument.expr {
                Expr::Ident(variable) if collects => self.hand_over(variable),
                _ => self.value(argument),
            })
            .collect::<Result<Vec<Value>, _>>()?;
        if !actual_cost::is_free(call) {
            self.meter.charge(actual_cost::of_call(&name, &arguments))?;
        }
        functions::call(&name, target.is_some(), arguments)
    }

    /// The value of a variable. What a loop has collected is not copied, as its next round sees
    /// what becomes of it.
    fn hand_over(self, name: &str) -> ResolveResult {
        self.meter.charge(1)?;
        match self.variable(name) {
            Some(variable) if name == macros::RESULT => variable.value.replace(Ok(Value::Null)),
            Some(variable) => variable.value.borrow().clone(),
            None => Err(ExecutionError::undeclared_reference(name)),
        }
    }

    fn list(self, list: &ListExpr) -> ResolveResult {
        let mut items = Vec::with_capacity(list.elements.len());
        for (position, element) in list.elements.iter().enumerate() {
            let value = self.value(element)?;
            if list.optional_indices.contains(&position) {
                items.extend(optionals::content(&value)?.cloned());
            } else {
                items.push(value);
            }
        }
        self.meter.charge(actual_cost::of_list(list))?;
        Ok(Value::List(items.into()))
    }

    fn map(self, map: &MapExpr) -> ResolveResult {
        let mut entries: HashMap<Key, Value> = HashMap::new();
        for entry in &map.entries {
            let EntryExpr::MapEntry(entry) = &entry.expr else {
                return Err(ExecutionError::NoSuchOverload);
            };
            let key = self.value(&entry.key)?;
            let key: Key = key.try_into().map_err(ExecutionError::UnsupportedKeyType)?;
            let value = self.value(&entry.value)?;
            let value = if entry.optional {
                optionals::content(&value)?.cloned()
            } else {
                Some(value)
            };
            entries.extend(value.map(|value| (key, value)));
        }
        self.meter.charge(actual_cost::of_map(map))?;
        Ok(entries.into())
    }

    /// A loop, which all macros become. An error in one round is the result until another round
    /// makes something else of it.
    fn fold(self, looping: &ComprehensionExpr) -> ResolveResult {
        let range = self.value(&looping.iter_range)?;
        let start = self.value(&looping.accu_init);
        let result = Variable::new(&looping.accu_var, start, self.variables);
        let second_name = looping.iter_var2.as_deref();
        for (first, second) in rounds(&range, second_name.is_some())? {
            let first = Variable::new(&looping.iter_var, Ok(first), Some(&result));
            let second = Variable::new(second_name.unwrap_or_default(), Ok(second), Some(&first));
            let round = Evaluator {
                variables: Some(&second),
                meter: self.meter,
            };
            if matches!(round.value(&looping.loop_cond), Ok(Value::Bool(false))) {
                break;
            }
            let next = round.value(&looping.loop_step);
            *result.value.borrow_mut() = next;
            // Stops where nothing is left to spend.
            self.meter.charge(0)?;
        }
        let end = Evaluator {
            variables: Some(&result),
            meter: self.meter,
        };
        end.value(&looping.result)
    }
}

/// What a loop goes over: items, or keys; for two variables positions and items, or keys and
/// values.
fn rounds(range: &Value, pairs: bool) -> Result<Vec<(Value, Value)>, ExecutionError> {
    let rounds = match (lists::items(range), range) {
        (Some(items), _) if pairs => (0..).map(Value::Int).zip(items.iter().cloned()).collect(),
        (Some(items), _) => items
            .iter()
            .map(|item| (item.clone(), Value::Null))
            .collect(),
        (None, Value::Map(map)) => {
            let entries = map.map.iter();
            entries
                .map(|(key, value)| (key.into(), value.clone()))
                .collect()
        }
        _ => return Err(ExecutionError::NoSuchOverload),
    };
    Ok(rounds)
}

/// What stands under a key. Of what is optional, that is optional again.
fn part(value: &Value, key: KeyRef<'_>, wanted_optional: bool) -> ResolveResult {
    if let Ok(content) = optionals::content(value) {
        let found = content.map(|content| entry(content, key)).transpose()?;
        return Ok(optional(found.flatten()));
    }
    let found = entry(value, key)?;
    if wanted_optional {
        return Ok(optional(found));
    }
    found.ok_or_else(|| {
        let key = match key {
            KeyRef::Int(key) => key.to_string(),
            KeyRef::Uint(key) => key.to_string(),
            KeyRef::Bool(key) => key.to_string(),
            KeyRef::String(key) => key.to_owned(),
        };
        match value {
            Value::Map(_) => failure(format!("no such key: {key}")),
            _ => failure(format!("index out of bounds: {key}")),
        }
    })
}

/// The item or entry under a key, if there is one.
fn entry(value: &Value, key: KeyRef<'_>) -> Result<Option<Value>, ExecutionError> {
    if let Some(items) = lists::items(value) {
        let position = match key {
            KeyRef::Int(position) => usize::try_from(position).ok(),
            KeyRef::Uint(position) => usize::try_from(position).ok(),
            _ => return Err(ExecutionError::NoSuchOverload),
        };
        return Ok(position.and_then(|position| items.get(position)).cloned());
    }
    match value {
        Value::Map(map) => {
            let found = map.get(&key).filter(|value| !values::is_null_field(value));
            Ok(found.cloned())
        }
        _ => Err(ExecutionError::NoSuchOverload),
    }
}

/// The value of an expression that sees no variables.
#[cfg(test)]
pub(super) fn value_of(source: &str) -> ResolveResult {
    let expression = super::expression::Expression::parse(source).unwrap();
    expression.evaluate(None, &Meter::new(10_000))
}

#[cfg(test)]
mod tests {
    use super::super::expression::Expression;
    use super::*;

    #[test]
    fn what_is_not_evaluated_and_constants_cost_nothing() {
        for (source, cost) in [
            ("true || 1 / 0 == 1", 0),
            ("1 > 0 && 2 > 1", 2),
            ("{'a': 1}.a == 1", 3),
            ("has({'a': 1}.a)", 1),
            ("size([1, 2]) == 2", 2),
            ("size([1 + 1]) == 1", 13),
            // Each round: two for the condition, one for the result so far, and the body.
            ("[1, 2].all(x, x > 0)", 11),
            ("[1, 2].all(x, x > 0 || x / 0 > 1)", 11),
            ("[1, 2].all(x, x in [1, 2])", 9),
            ("[1, 2].all(x, x > 0 ? true : x > 9)", 11),
            ("[1, 2].exists_one(x, x == 1)", 8),
            ("[1, 2].map(x, x).size() == 2", 29),
            ("'abcdefghijk'.startsWith('ab')", 1),
            ("'abcdefghijk'.contains('ab')", 2),
            ("'abcdefghijk'.matches('^[a-z]+$')", 4),
            ("duration('1h') > duration('1m')", 1),
        ] {
            let meter = Meter::new(1000);
            let value = Expression::parse(source).unwrap().evaluate(None, &meter);
            assert_eq!((value, meter.spent()), (Ok(true.into()), cost), "{source}");
        }
    }

    #[test]
    fn an_error_counts_where_nothing_else_decides() {
        for (source, value) in [
            ("1 / 0 == 1 || true", Some(true)),
            ("1 / 0 == 1 && false", Some(false)),
            ("1 / 0 == 1 || false", None),
            ("[0, 2].exists(x, 4 / x == 2)", Some(true)),
            ("[0, 2].all(x, 4 / x == 1)", Some(false)),
            ("[0, 2].all(x, 4 / x == 2)", None),
            ("optional.of(1).orValue(1 / 0) == 1", Some(true)),
        ] {
            let found = value_of(source).ok();
            assert_eq!(found, value.map(Value::Bool), "{source}");
        }
    }

    #[test]
    fn parts_of_optional_values_are_optional() {
        for source in [
            "{'a': {'b': 1}}.?a.b.orValue(0) == 1",
            "!{'a': {'b': 1}}.?c.b.hasValue()",
            "{'a': 1}[?'b'].orValue(2) == 2",
            "[1, 2][?5].or([1, 2][?1]).value() == 2",
            "[?optional.none(), 1] == [1]",
            "{?'a': optional.none(), 'b': 1} == {'b': 1}",
        ] {
            assert_eq!(value_of(source), Ok(true.into()), "{source}");
        }
    }
}
