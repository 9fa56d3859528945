//! Estimated cost of functions and operators, and the size of their results, as Kubernetes
//! estimates them.

use kube_cel::cel::common::ast::{Expr, IdedExpr, LiteralValue};

use super::cost::Estimate;
use super::signatures::Signature;
use super::static_type::Type;

/// Looking at this many bytes of a text costs 1.
const BYTES_PER_COST: u64 = 10;
/// A part of a pattern has about as many characters.
const PATTERN_PART: u64 = 4;
/// How many parts a pattern for names has at most.
const NAME_PATTERN_PARTS: u64 = 32;
/// What calling a function that makes a new list costs.
const NEW_LIST: u64 = 11;

/// What a function is given.
pub(super) struct Operand<'a, 'b> {
    pub(super) expression: &'b IdedExpr,
    pub(super) value_type: &'b Type<'b>,
    pub(super) estimate: Estimate<'a>,
}

impl Operand<'_, '_> {
    /// The value, if it is a constant number.
    fn number(&self) -> Option<u64> {
        match &self.expression.expr {
            Expr::Literal(LiteralValue::Int(number)) => Some(*number.inner() as u64),
            _ => None,
        }
    }

    /// The fewest characters of a text.
    fn least_length(&self) -> u64 {
        match &self.expression.expr {
            Expr::Literal(LiteralValue::String(_)) => self.estimate.size(),
            _ => 0,
        }
    }

    /// What comparing one item of a list costs; nothing if this is no list.
    fn item_cost(&self) -> Option<u64> {
        let Type::List(item) = self.value_type else {
            return None;
        };
        let is_text = matches!(**item, Type::Plain("string" | "bytes"));
        let text = if is_text {
            reading(self.item_size())
        } else {
            0
        };
        Some(text.saturating_add(1))
    }

    fn item_size(&self) -> u64 {
        self.estimate.place.item_size().unwrap_or(u64::MAX)
    }
}

/// What a call costs at most beside its operands, and the size of its result if that is known.
/// There are several signatures if the types of the operands are open.
pub(super) fn most(signatures: &[&Signature], operands: &[Operand<'_, '_>]) -> (u64, Option<u64>) {
    let each = signatures.iter().map(|known| cost_of(known, operands));
    let most =
        each.reduce(|(cost, size), (other, other_size)| (cost.max(other), size.max(other_size)));
    most.unwrap_or((1, None))
}

fn cost_of(signature: &Signature, operands: &[Operand<'_, '_>]) -> (u64, Option<u64>) {
    let size = |position: usize| {
        let operand = operands.get(position);
        operand.map_or(u64::MAX, |operand| operand.estimate.size())
    };
    let (first, second) = (size(0), size(1));
    let all = first.saturating_add(second);
    let product = first.saturating_mul(second);
    let taken = signature.operands.first();
    let takes = |name: &str| matches!(taken, Some(Type::Plain(known)) if *known == name);
    let takes_text = takes("string") || takes("bytes");
    let takes_list = matches!(taken, Some(Type::List(_)));
    // Reading a text and making another one of it.
    let rewriting = reading(first.saturating_mul(2));
    match signature.name {
        "_&&_" | "_||_" => (0, None),
        "_==_" if is_small(operands) => (1, None),
        "_==_" | "_!=_" => (reading(first.min(second)), None),
        "_<_" | "_<=_" | "_>_" | "_>=_" if takes_text => (reading(first.min(second)), None),
        "_+_" if takes_text => (reading(all), Some(all)),
        "_+_" if takes_list => (1, Some(all)),
        "@in" if matches!(signature.operands.last(), Some(Type::List(_))) => (second, None),
        "@present" => (1, Some(1)),
        "startsWith" | "endsWith" => (reading(second), None),
        "contains" => (reading(first).saturating_mul(reading(second)), None),
        "matches" => (matching(first, second), None),
        "find" | "findAll" => (matching(first, second), Some(first)),
        "isSorted" | "sum" | "min" | "max" | "indexOf" | "lastIndexOf" => {
            let item = operands.first().and_then(Operand::item_cost);
            let cost = item.map_or(reading(first), |item| first.saturating_mul(item));
            (cost, None)
        }
        "join" => {
            let separators = match operands.get(1) {
                Some(_) => first.saturating_sub(1).saturating_mul(second),
                None => 0,
            };
            let list = operands.first();
            let list = list.filter(|list| matches!(list.value_type, Type::List(_)));
            let item = list.map_or(0, Operand::item_size);
            let size = first.saturating_mul(item).saturating_add(separators);
            (reading(size), Some(size))
        }
        "replace" => {
            let replaced = operands.get(1).map_or(0, Operand::least_length);
            (rewriting, Some(size_of_replaced(first, replaced, size(2))))
        }
        "split" => {
            let limit = operands.get(2).and_then(Operand::number);
            (rewriting, Some(limit.unwrap_or(first)))
        }
        "lowerAscii" | "upperAscii" | "substring" | "trim" | "url" => (reading(first), Some(first)),
        "bytes" if takes("string") => (reading(first), Some(first.saturating_mul(4))),
        "string" if takes("bytes") => (reading(first), Some(first)),
        "strings.quote" => {
            let size = first.saturating_mul(2).saturating_add(2);
            (reading(first), Some(size))
        }
        "format" | "cidr" | "isIP" | "isCIDR" | "quantity" | "isQuantity" | "semver"
        | "isSemver" => (reading(first), None),
        "ip" if !signature.is_method => (reading(first), None),
        "ip.isCanonical" => (rewriting, None),
        "containsIP" | "containsCIDR" => {
            let is_text = signature.operands.last() == Some(&Type::Plain("string"));
            let text = if is_text { reading(second) } else { 0 };
            let own = if signature.name == "containsIP" { 4 } else { 7 };
            (text.saturating_add(own), None)
        }
        "validate" => (reading(second).saturating_mul(NAME_PATTERN_PARTS), None),
        "sets.contains" | "sets.intersects" => (product.saturating_add(1), None),
        "sets.equivalent" => (product.saturating_mul(2).saturating_add(1), None),
        "lists.range" => {
            let count = operands.first().and_then(Operand::number);
            new_list(count.unwrap_or(u64::MAX), 10)
        }
        "slice" => {
            let bound = |position: usize| operands.get(position).and_then(Operand::number);
            let end = bound(2).unwrap_or(first);
            new_list(end.saturating_sub(bound(1).unwrap_or(0)), 10)
        }
        "reverse" => new_list(first, 10),
        "flatten" => {
            let depth = match operands.get(1) {
                Some(depth) => depth.number().unwrap_or(u64::MAX),
                None => 1,
            };
            new_list(first, depth.saturating_mul(10))
        }
        "distinct" => {
            let item = operands.first().map(|list| list.value_type);
            new_list(first.saturating_mul(first), comparing(item))
        }
        "sort" => new_list(
            first.saturating_mul(first),
            comparing(signature.operands.first()),
        ),
        "@sortByKeys" => new_list(
            second.saturating_mul(second),
            comparing(signature.operands.last()),
        ),
        _ => (1, None),
    }
}

/// What reading a text of this size costs.
fn reading(size: u64) -> u64 {
    size.div_ceil(BYTES_PER_COST)
}

fn matching(text: u64, pattern: u64) -> u64 {
    reading(text.saturating_add(1)).saturating_mul(pattern.div_ceil(PATTERN_PART))
}

/// A new list, of which each item costs so many tenths.
fn new_list(size: u64, tenths: u64) -> (u64, Option<u64>) {
    let cost = size.saturating_mul(tenths).div_ceil(10);
    (cost.saturating_add(NEW_LIST), Some(size))
}

/// What comparing two items of a list costs, in tenths.
fn comparing(list: Option<&Type<'_>>) -> u64 {
    match list {
        Some(Type::List(item)) if matches!(**item, Type::Plain("string" | "bytes")) => 21,
        _ => 20,
    }
}

/// Whether both operands are of a type of Kubernetes' own that is compared at once.
fn is_small(operands: &[Operand<'_, '_>]) -> bool {
    operands
        .iter()
        .all(|operand| matches!(operand.value_type, Type::Plain(name) if name.contains('.')))
}

/// The size of a text of which parts with at least `replaced` characters were replaced.
fn size_of_replaced(text: u64, replaced: u64, by: u64) -> u64 {
    if replaced == 0 {
        // Something is put around each character.
        let added = text.saturating_add(1).saturating_mul(by);
        return text.saturating_add(added);
    }
    if by <= replaced {
        return text;
    }
    text.div_ceil(replaced).saturating_mul(by)
}
