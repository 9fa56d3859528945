//! Validation of numbers: type, format, bounds and multiples.

use serde_json::{Number, Value};

use super::cause::{Cause, show_fraction};
use super::node::{Node, ValueType};
use super::validation::{NO_FIELD, in_body};

/// One more than the largest number of 64 bits with a sign.
const INT64_END: f64 = 9_223_372_036_854_775_808.0;

/// Whether a number counts as an integer. Those with an exponent do as long as they are exact.
pub(super) fn is_whole(number: &Number) -> bool {
    const EXACT: f64 = 9_007_199_254_740_991.0;
    let exact = |number: f64| number.fract() == 0.0 && number.abs() <= EXACT;
    number.is_i64() || number.as_f64().is_some_and(exact)
}

/// Whether a number is one that an enumeration has. What stands behind the point counts only if
/// that one is no integer.
pub(super) fn is_same(number: &Number, allowed: &Number) -> bool {
    if !number.is_f64() && !allowed.is_f64() {
        return number == allowed;
    }
    let number = number.as_f64();
    let number = if allowed.is_f64() {
        number
    } else {
        number.map(f64::trunc)
    };
    number == allowed.as_f64()
}

/// Checks a number. For integers, what stands behind the point of a bound is cut off.
pub(super) fn check(node: &Node, number: &Number, at: &str, causes: &mut Vec<Cause>) {
    let Some(found) = number.as_f64() else {
        return;
    };
    let limits = &node.limits;
    // A bound that the type cannot hold lets no number pass.
    for (what, number) in [
        ("Checked", Some(number.clone())),
        (
            "Minimum boundary",
            limits.minimum.and_then(Number::from_f64),
        ),
        (
            "Maximum boundary",
            limits.maximum.and_then(Number::from_f64),
        ),
    ] {
        if let Some(holder) = number.and_then(|number| fails_to_hold(node, &number)) {
            let detail = format!("{what} value must be of type {holder} in {at}");
            causes.push(Cause::invalid(NO_FIELD, &Value::from(""), detail));
        }
    }
    let is_integer = !number.is_f64();
    let cut = |bound: f64| if is_integer { bound.trunc() } else { bound };
    let show = |bound: f64| {
        if is_integer && bound.fract() == 0.0 {
            format!("{bound:.0}")
        } else {
            show_fraction(bound)
        }
    };
    let mut refuse = |wanted: &str, bound: f64| {
        let detail = format!("{} should be {wanted} {}", in_body(at), show(bound));
        causes.push(Cause::invalid(at, &Value::Number(number.clone()), detail));
    };
    if let Some(factor) = limits.multiple_of
        && ((found / factor).round() - found / factor).abs() > 1e-9
    {
        refuse("a multiple of", factor);
    }
    match limits.minimum.map(cut) {
        Some(least) if limits.exclusive_minimum && found <= least => refuse("greater than", least),
        Some(least) if found < least => refuse("greater than or equal to", least),
        _ => {}
    }
    match limits.maximum.map(cut) {
        Some(most) if limits.exclusive_maximum && found >= most => refuse("less than", most),
        Some(most) if found > most => refuse("less than or equal to", most),
        _ => {}
    }
}

/// The type and format of a value, in words, if they cannot hold a number.
fn fails_to_hold(node: &Node, number: &Number) -> Option<&'static str> {
    let value_type = node.value_type.filter(|_| !node.int_or_string);
    let (holds, holder) = match (value_type?, node.limits.format.as_deref()) {
        (ValueType::Integer, Some("int32")) => (
            as_integer(number).is_some_and(|number| i32::try_from(number).is_ok()),
            "integer with format int32",
        ),
        (ValueType::Integer, Some("int64")) => {
            (as_integer(number).is_some(), "integer with format int64")
        }
        (ValueType::Integer, _) => (as_integer(number).is_some(), "integer (default format)"),
        (ValueType::Number, Some("float")) => (
            number
                .as_f64()
                .is_some_and(|number| (number as f32).is_finite()),
            "number with format float",
        ),
        _ => return None,
    };
    (!holds).then_some(holder)
}

/// The integer that a number is, if it has 64 bits at most.
fn as_integer(number: &Number) -> Option<i64> {
    let is_integer = |number: &f64| number.fract() == 0.0 && number.abs() < INT64_END;
    let fraction = || number.as_f64().filter(is_integer);
    number.as_i64().or_else(|| fraction().map(|it| it as i64))
}
