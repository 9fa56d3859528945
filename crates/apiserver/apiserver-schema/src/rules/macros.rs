//! CEL macros that the parser lacks: comprehensions with two variables, `sortBy`, and those of
//! optional values. As in cel-go, they become loops.

use std::cmp::Ordering;
use std::sync::Arc;

use kube_cel::cel::common::ast::{
    CallExpr, ComprehensionExpr, Expr, IdedExpr, ListExpr, LiteralValue, MapExpr, operators,
};
use kube_cel::cel::objects::Key;
use kube_cel::cel::{ExecutionError, ResolveResult, Value};

use super::evaluation::failure;
use super::expression::children;
use super::{lists, optionals};

// Names that no expression can use.
/// What a loop has collected so far, also in the macros that the parser knows.
pub(super) const RESULT: &str = "@result";
const TARGET: &str = "@target";
const UNUSED: &str = "@unused";
/// Adds to a map.
pub(super) const INSERT: &str = "@insert";
const SORT: &str = "@sortByKeys";
const PRESENT: &str = "@present";
const OPTIONAL: &str = "@optional";

/// Expands the macros in an expression.
///
/// # Errors
/// What is wrong with their arguments.
pub(super) fn expand(tree: &mut IdedExpr) -> Result<(), String> {
    for child in children(&mut tree.expr) {
        expand(child)?;
    }
    if let Expr::Call(call) = &mut tree.expr
        && is_macro(call)
    {
        tree.expr = expansion(std::mem::take(call))?;
    }
    Ok(())
}

/// Whether an expanded macro goes over what an optional value has in it.
pub(super) fn is_present(range: &IdedExpr) -> bool {
    matches!(&range.expr, Expr::Call(call) if call.func_name == PRESENT)
}

fn is_macro(call: &CallExpr) -> bool {
    call.target.is_some()
        && matches!(
            (call.func_name.as_str(), call.args.len()),
            ("all" | "exists" | "existsOne" | "exists_one", 3)
                | (
                    "transformList" | "transformMap" | "transformMapEntry",
                    3 | 4
                )
                | ("optMap" | "optFlatMap" | "sortBy", 2)
        )
}

fn expansion(call: CallExpr) -> Result<Expr, String> {
    let name = call.func_name.as_str();
    let target = *call.target.unwrap_or_default();
    let mut arguments = call.args.into_iter();
    let mut next = || arguments.next().unwrap_or_default();
    let first = variable(next())?;
    match name {
        "optMap" | "optFlatMap" => return Ok(of_optional(name, target, first, next())),
        "sortBy" => return Ok(sorted(target, first, next())),
        _ => {}
    }
    let second = variable(next())?;
    let (condition, body) = match (next(), arguments.next()) {
        (condition, Some(body)) => (Some(condition), body),
        (body, None) => (None, body),
    };
    let mut looping = loop_of(name, &first, body);
    if let Some(condition) = condition {
        let step = std::mem::take(&mut looping.loop_step);
        let either = vec![condition, step, identifier(RESULT)];
        looping.loop_step = operation(operators::CONDITIONAL, either);
    }
    Ok(Expr::Comprehension(Box::new(ComprehensionExpr {
        iter_range: target,
        iter_var: first,
        iter_var2: Some(second),
        ..looping
    })))
}

/// The loop of a macro with two variables, without what it goes over.
fn loop_of(name: &str, first: &str, body: IdedExpr) -> ComprehensionExpr {
    let result = || identifier(RESULT);
    let while_not_false = |value| operation(operators::NOT_STRICTLY_FALSE, vec![value]);
    match name {
        "all" => ComprehensionExpr {
            loop_cond: while_not_false(result()),
            ..collecting(
                boolean(true),
                operation(operators::LOGICAL_AND, vec![result(), body]),
            )
        },
        "exists" => ComprehensionExpr {
            loop_cond: while_not_false(operation(operators::LOGICAL_NOT, vec![result()])),
            ..collecting(
                boolean(false),
                operation(operators::LOGICAL_OR, vec![result(), body]),
            )
        },
        "transformList" => collecting(list(Vec::new()), append(body)),
        "transformMap" => {
            let step = operation(INSERT, vec![result(), identifier(first), body]);
            collecting(node(Expr::Map(MapExpr::default())), step)
        }
        "transformMapEntry" => {
            let step = operation(INSERT, vec![result(), body]);
            collecting(node(Expr::Map(MapExpr::default())), step)
        }
        _ => {
            let more = operation(operators::ADD, vec![result(), integer(1)]);
            let step = operation(operators::CONDITIONAL, vec![body, more, result()]);
            ComprehensionExpr {
                result: operation(operators::EQUALS, vec![result(), integer(1)]),
                ..collecting(integer(0), step)
            }
        }
    }
}

/// A list in the order of what `key` gives for its items.
fn sorted(target: IdedExpr, item: String, key: IdedExpr) -> Expr {
    let keys = ComprehensionExpr {
        iter_range: identifier(TARGET),
        iter_var: item,
        ..collecting(list(Vec::new()), append(key))
    };
    let keys = node(Expr::Comprehension(Box::new(keys)));
    bind(
        TARGET,
        target,
        operation(SORT, vec![identifier(TARGET), keys]),
    )
    .expr
}

/// Something is done with an optional value if there is one: a loop over it.
fn of_optional(name: &str, target: IdedExpr, variable: String, body: IdedExpr) -> Expr {
    let step = match name {
        "optMap" => list(vec![body]),
        _ => operation(PRESENT, vec![body]),
    };
    let mapped = ComprehensionExpr {
        iter_range: operation(PRESENT, vec![target]),
        iter_var: variable,
        ..collecting(list(Vec::new()), step)
    };
    let mapped = node(Expr::Comprehension(Box::new(mapped)));
    operation(OPTIONAL, vec![mapped]).expr
}

/// Evaluates `body` with a variable: in a loop over nothing, as cel-go does.
fn bind(name: &str, value: IdedExpr, body: IdedExpr) -> IdedExpr {
    node(Expr::Comprehension(Box::new(ComprehensionExpr {
        iter_range: list(Vec::new()),
        iter_var: UNUSED.to_owned(),
        iter_var2: None,
        accu_var: name.to_owned(),
        accu_init: value,
        loop_cond: boolean(false),
        loop_step: identifier(name),
        result: body,
    })))
}

/// A loop to the end that gives what it has collected.
fn collecting(start: IdedExpr, step: IdedExpr) -> ComprehensionExpr {
    ComprehensionExpr {
        accu_var: RESULT.to_owned(),
        accu_init: start,
        loop_cond: boolean(true),
        loop_step: step,
        result: identifier(RESULT),
        ..ComprehensionExpr::default()
    }
}

/// What was collected, and one more.
fn append(item: IdedExpr) -> IdedExpr {
    operation(operators::ADD, vec![identifier(RESULT), list(vec![item])])
}

fn variable(argument: IdedExpr) -> Result<String, String> {
    match argument.expr {
        Expr::Ident(name) => Ok(name),
        _ => Err("argument must be a simple name".to_owned()),
    }
}

fn node(expr: Expr) -> IdedExpr {
    IdedExpr { id: 0, expr }
}

fn identifier(name: &str) -> IdedExpr {
    node(Expr::Ident(name.to_owned()))
}

fn boolean(value: bool) -> IdedExpr {
    node(Expr::Literal(LiteralValue::Boolean(value.into())))
}

fn integer(value: i64) -> IdedExpr {
    node(Expr::Literal(LiteralValue::Int(value.into())))
}

fn list(elements: Vec<IdedExpr>) -> IdedExpr {
    node(Expr::List(ListExpr::new(elements)))
}

fn operation(name: &str, operands: Vec<IdedExpr>) -> IdedExpr {
    node(Expr::Call(CallExpr {
        func_name: name.to_owned(),
        target: None,
        args: operands,
    }))
}

/// Calls a function that only expanded macros name.
///
/// # Errors
/// If there is no such function, or it is not for such arguments.
pub(super) fn call(name: &str, arguments: &[Value]) -> ResolveResult {
    match (name, arguments) {
        (SORT, [items, keys]) => match (lists::items(items), lists::items(keys)) {
            (Some(items), Some(keys)) => sort(items, keys),
            _ => Err(ExecutionError::NoSuchOverload),
        },
        (PRESENT, [value]) => {
            let content = optionals::content(value)?.cloned();
            Ok(Vec::from_iter(content).into())
        }
        (OPTIONAL, [Value::List(items)]) => Ok(optionals::optional(items.first().cloned())),
        _ => Err(ExecutionError::NoSuchOverload),
    }
}

/// Adds a key with its value to a map, or the entries of another map, whose keys must be new.
pub(super) fn insert(arguments: Vec<Value>) -> ResolveResult {
    let mut arguments = arguments.into_iter();
    let Some(Value::Map(mut map)) = arguments.next() else {
        return Err(ExecutionError::NoSuchOverload);
    };
    let entries = Arc::make_mut(&mut map.map);
    match (arguments.next(), arguments.next()) {
        (Some(key), Some(value)) => {
            let key: Key = key.try_into().map_err(ExecutionError::UnsupportedKeyType)?;
            entries.insert(key, value);
        }
        (Some(Value::Map(added)), None) => {
            for (key, value) in added.map.iter() {
                if entries.insert(key.clone(), value.clone()).is_some() {
                    return Err(failure(format!("insert failed: key {key} already exists")));
                }
            }
        }
        _ => return Err(ExecutionError::NoSuchOverload),
    }
    Ok(Value::Map(map))
}

/// Sorts a list by the keys of its items.
fn sort(items: &[Value], keys: &[Value]) -> ResolveResult {
    let comparable = keys
        .windows(2)
        .all(|pair| pair[0].partial_cmp(&pair[1]).is_some());
    if !comparable {
        return Err(ExecutionError::NoSuchOverload);
    }
    let mut pairs: Vec<(&Value, &Value)> = keys.iter().zip(items.iter()).collect();
    pairs.sort_by(|(a, _), (b, _)| a.partial_cmp(b).unwrap_or(Ordering::Equal));
    let sorted: Vec<Value> = pairs.into_iter().map(|(_, item)| item.clone()).collect();
    Ok(Value::List(sorted.into()))
}

#[cfg(test)]
mod tests {
    use super::super::evaluation::value_of;
    use super::super::expression::Expression;

    #[test]
    fn macros_that_the_parser_does_not_know_mean_what_they_mean_in_kubernetes() {
        for source in [
            "[1, 2].all(i, v, v == i + 1)",
            "!{'a': 1}.all(k, v, k == 'a' && v == 2)",
            "['a', 'b'].exists(i, v, i == 1 && v == 'b')",
            "!['a', 'b'].exists(i, v, i == 0 && v == 'b')",
            "{'a': 1, 'b': 2}.existsOne(k, v, v > 1)",
            "![5, 6].exists_one(i, v, v > 1)",
            "[10, 20].transformList(i, v, v + i) == [10, 21]",
            "[10, 20].transformList(i, v, i > 0, v) == [20]",
            "{'a': 1, 'b': 2}.transformMap(k, v, v * 2) == {'a': 2, 'b': 4}",
            "{'a': 1, 'b': 2}.transformMap(k, v, k != 'a', v) == {'b': 2}",
            "['x', 'y'].transformMapEntry(i, v, {v: i}) == {'x': 0, 'y': 1}",
            "[[1, 2], [3]].all(i, list, list.all(j, v, v == 2 * i + j + 1))",
            "[3, 1, 2].sortBy(x, -x) == [3, 2, 1]",
            "['bb', 'a'].sortBy(x, size(x)) == ['a', 'bb']",
            "optional.of(2).optMap(x, x + 1).value() == 3",
            "!optional.none().optMap(x, x + 1).hasValue()",
            "optional.of(2).optFlatMap(x, optional.of(x * 2)).orValue(0) == 4",
        ] {
            assert_eq!(value_of(source), Ok(true.into()), "{source}");
        }
    }

    #[test]
    fn variables_are_simple_names() {
        for source in ["[1].all(i, 'v', true)", "[1].sortBy(x.y, 1)"] {
            let error = Expression::parse(source).unwrap_err();
            assert_eq!(error, "argument must be a simple name", "{source}");
        }
    }
}
