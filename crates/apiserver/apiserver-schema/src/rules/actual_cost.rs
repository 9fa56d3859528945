//! Cost of evaluated expressions, as kube-apiserver counts it.

use kube_cel::cel::Value;
use kube_cel::cel::common::ast::{
    CallExpr, EntryExpr, Expr, IdedExpr, ListExpr, MapExpr, operators,
};

use super::{conversions, lists, optionals};

/// Looking at this many characters of a text costs 1.
const CHARACTERS_PER_COST: u64 = 10;
/// This many characters of a pattern cost 1 for each unit of the text that it is looked for in.
const PATTERN_PER_COST: u64 = 4;
/// How long the patterns of formats for names are at most.
const NAME_PATTERN: u64 = 60;
/// What making a list costs.
const LIST: u64 = 10;
/// What making a map costs.
const MAP: u64 = 30;

/// What making a list costs, without its items.
pub(super) fn of_list(list: &ListExpr) -> u64 {
    let is_constant = list.elements.iter().all(is_constant);
    if is_constant { 0 } else { LIST }
}

/// What making a map costs, without its entries.
pub(super) fn of_map(map: &MapExpr) -> u64 {
    let is_constant = map.entries.iter().all(|entry| match &entry.expr {
        EntryExpr::MapEntry(entry) => is_constant(&entry.key) && is_constant(&entry.value),
        EntryExpr::StructField(_) => false,
    });
    if is_constant { 0 } else { MAP }
}

/// What a call costs, without its arguments.
pub(super) fn of_call(function: &str, arguments: &[Value]) -> u64 {
    let size = |index: usize| arguments.get(index).map_or(0, size_of);
    let is_text = matches!(arguments.first(), Some(Value::String(_) | Value::Bytes(_)));
    match function {
        operators::EQUALS | operators::NOT_EQUALS => scan(size(0).min(size(1))),
        operators::LESS
        | operators::LESS_EQUALS
        | operators::GREATER
        | operators::GREATER_EQUALS
            if is_text =>
        {
            scan(size(0).min(size(1)))
        }
        operators::ADD if is_text => scan(size(0) + size(1)),
        operators::IN if arguments.get(1).and_then(lists::items).is_some() => size(1),
        "startsWith" | "endsWith" => scan(size(1)),
        "contains" => scan(size(0)) * scan(size(1)),
        "matches" | "find" | "findAll" => scan(size(0) + 1) * size(1).div_ceil(PATTERN_PER_COST),
        "validate" => scan(size(1) + 1) * NAME_PATTERN.div_ceil(PATTERN_PER_COST),
        "bytes" | "cidr" | "format" | "ip" | "isCIDR" | "isIP" | "isQuantity" | "isSemver"
        | "lowerAscii" | "quantity" | "semver" | "strings.quote" | "substring" | "trim"
        | "upperAscii" | "url" => scan(size(0)),
        "replace" | "split" | "ip.isCanonical" => scan(2 * size(0)),
        "join" => scan(2 * joined(arguments)),
        "indexOf" | "isSorted" | "lastIndexOf" | "max" | "min" | "sum" => {
            arguments.first().map_or(0, traversal)
        }
        "distinct" | "sort" => 1 + LIST + 2 * size(0) * size(0),
        "flatten" | "reverse" | "slice" => 1 + LIST + size(0),
        "sets.contains" | "sets.intersects" => 1 + size(0) * size(1),
        "sets.equivalent" => 1 + 2 * size(0) * size(1),
        "lists.range" => match arguments {
            [Value::Int(count)] => 1 + LIST + u64::try_from(*count).unwrap_or_default(),
            _ => 1,
        },
        _ => 1,
    }
}

fn scan(characters: u64) -> u64 {
    characters.div_ceil(CHARACTERS_PER_COST)
}

/// Characters, items or entries. Anything else counts as one.
fn size_of(value: &Value) -> u64 {
    if let Some(items) = lists::items(value) {
        return items.len() as u64;
    }
    match value {
        Value::String(text) => text.chars().count() as u64,
        Value::Bytes(bytes) => bytes.len() as u64,
        Value::Map(map) => map.map.len() as u64,
        _ => match optionals::content(value) {
            Ok(Some(content)) => size_of(content),
            _ => 1,
        },
    }
}

/// What it costs to look at everything in a value.
fn traversal(value: &Value) -> u64 {
    if let Some(items) = lists::items(value) {
        return items.iter().map(traversal).sum();
    }
    match value {
        Value::String(text) => text.len() as u64 / CHARACTERS_PER_COST,
        Value::Map(map) => map.map.values().map(|value| 1 + traversal(value)).sum(),
        _ => 1,
    }
}

/// How long the text is that joining a list gives.
fn joined(arguments: &[Value]) -> u64 {
    let items = arguments.first().and_then(lists::items);
    let texts: u64 = items.map_or(0, |items| items.iter().map(size_of).sum());
    let separators = items.map_or(0, |items| items.len().saturating_sub(1) as u64);
    texts + separators * arguments.get(1).map_or(0, size_of)
}

/// Whether an expression goes from a variable or another value to a part of it, for which
/// kube-apiserver counts the beginning once.
pub(super) fn is_path(tree: &IdedExpr) -> bool {
    match &tree.expr {
        Expr::Ident(_) => true,
        Expr::Select(select) => !select.test,
        Expr::Call(call) => matches!(
            call.func_name.as_str(),
            operators::INDEX | operators::OPT_INDEX | operators::OPT_SELECT
        ),
        _ => false,
    }
}

/// Whether kube-apiserver knows the value before it evaluates anything.
fn is_constant(tree: &IdedExpr) -> bool {
    match &tree.expr {
        Expr::Literal(_) => true,
        Expr::List(list) => of_list(list) == 0,
        Expr::Map(map) => of_map(map) == 0,
        Expr::Call(call) => is_constant_conversion(call),
        _ => false,
    }
}

fn is_constant_conversion(call: &CallExpr) -> bool {
    matches!(call.args.as_slice(), [value] if is_constant(value))
        && call.target.is_none()
        && conversions::is_conversion(&call.func_name)
}

/// Whether a call costs nothing but its arguments: one that is constant, or looks for something in
/// a constant list.
pub(super) fn is_free(call: &CallExpr) -> bool {
    match (call.func_name.as_str(), call.args.as_slice()) {
        (operators::IN, [_, list]) => matches!(&list.expr, Expr::List(_)) && is_constant(list),
        _ => is_constant_conversion(call),
    }
}
