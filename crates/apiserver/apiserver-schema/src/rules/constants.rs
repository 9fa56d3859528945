//! Validation of constants in rules that would fail in every evaluation: patterns, times, numbers
//! in texts and format strings. What is not a plain constant is let through.

use std::sync::LazyLock;

use kube_cel::cel::common::ast::{Expr, IdedExpr, LiteralValue};
use regex::Regex;

use super::static_type::Type;
use crate::pattern::Pattern;

/// A duration as Go writes it.
static DURATION: LazyLock<Regex> =
    LazyLock::new(|| constant(r"^[-+]?(0|(([0-9]+\.?[0-9]*|\.[0-9]+)(ns|us|µs|μs|ms|s|m|h))+)$"));
/// A moment of RFC 3339.
static TIMESTAMP: LazyLock<Regex> = LazyLock::new(|| {
    let date = "[0-9]{4}-(0[1-9]|1[0-2])-(0[1-9]|[12][0-9]|3[01])";
    let time = r"([01]?[0-9]|2[0-3]):[0-5][0-9]:[0-5][0-9]([.,][0-9]+)?";
    constant(&format!("^{date}T{time}(Z|[-+][0-9]{{2}}:[0-9]{{2}})$"))
});

fn constant(pattern: &str) -> Regex {
    Regex::new(pattern).expect("a constant pattern is valid")
}

/// Texts that are truth values.
const TRUTH_VALUES: [&str; 12] = [
    "0", "1", "F", "FALSE", "False", "T", "TRUE", "True", "f", "false", "t", "true",
];

/// Checks the constants among the operands of a function or method. What a method is called on
/// comes first.
///
/// # Errors
/// What is wrong with the constant.
pub(super) fn check(name: &str, operands: &[&IdedExpr]) -> Result<(), String> {
    let text = |position: usize| match operands.get(position).map(|operand| &operand.expr) {
        Some(Expr::Literal(LiteralValue::String(text))) => Some(text.inner()),
        _ => None,
    };
    let is_right = match name {
        "matches" | "find" | "findAll" => {
            text(1).is_none_or(|pattern| Pattern::parse(pattern).is_ok())
        }
        "duration" => text(0).is_none_or(|text| DURATION.is_match(text)),
        "timestamp" => text(0).is_none_or(|text| TIMESTAMP.is_match(text)),
        "bool" => text(0).is_none_or(|text| TRUTH_VALUES.contains(&text)),
        // Rust does not read numbers with an exponent of two.
        "double" => text(0).is_none_or(|text| text.parse::<f64>().is_ok() || text.contains("0x")),
        "int" => text(0).is_none_or(|text| text.parse::<i64>().is_ok()),
        "uint" => {
            text(0).is_none_or(|text| text.parse::<u64>().is_ok())
                && !operands.first().is_some_and(|operand| is_negative(operand))
        }
        _ => true,
    };
    if is_right {
        return Ok(());
    }
    Err(format!("invalid {name} argument"))
}

fn is_negative(operand: &IdedExpr) -> bool {
    match &operand.expr {
        Expr::Literal(LiteralValue::Int(number)) => *number.inner() < 0,
        Expr::Literal(LiteralValue::Double(number)) => *number.inner() <= -1.0,
        _ => false,
    }
}

/// Checks a text with clauses such as `%d` against the types of what is put in their place.
///
/// # Errors
/// Which clause is wrong, or that there are too few or too many values.
pub(super) fn check_format(format: &str, values: &[Type<'_>]) -> Result<(), String> {
    let mut rest = format;
    let mut taken = 0;
    while let Some((_, clause)) = rest.split_once('%') {
        if let Some(behind) = clause.strip_prefix('%') {
            rest = behind;
            continue;
        }
        let value = values.get(taken);
        let value = value.ok_or_else(|| format!("index {taken} out of range"))?;
        taken += 1;
        let clause = match clause.strip_prefix('.') {
            Some(precision) => precision.trim_start_matches(|digit: char| digit.is_ascii_digit()),
            None => clause,
        };
        let mut letters = clause.chars();
        let letter = letters.next().ok_or("unexpected end of string")?;
        rest = letters.as_str();
        if !takes(letter, value)? {
            return Err(format!("clause '%{letter}' cannot be used on {value}"));
        }
    }
    if taken < values.len() {
        let given = values.len();
        return Err(format!(
            "too many arguments supplied to string.format (expected {taken}, got {given})"
        ));
    }
    Ok(())
}

/// Whether a clause can show values of this type.
fn takes(clause: char, value: &Type<'_>) -> Result<bool, String> {
    let names: &[&str] = match clause {
        's' => {
            return Ok(match value {
                Type::Plain(name) => !name.contains('.'),
                Type::Object(_) | Type::Optional(_) => false,
                _ => true,
            });
        }
        'd' | 'o' => &["int", "uint"],
        'f' | 'e' => &["double", "string"],
        'b' => &["bool", "int", "uint"],
        'x' | 'X' => &["bytes", "int", "string", "uint"],
        _ => return Err(format!("unrecognized formatting clause \"{clause}\"")),
    };
    Ok(match value {
        Type::Plain(name) => names.contains(name),
        Type::Dyn | Type::Variable(_) => true,
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use super::super::expression::Expression;
    use super::super::static_type::{INT, STRING};
    use super::*;

    /// Checks a call of a function with constants.
    fn verdict(source: &str) -> Result<(), String> {
        let expression = Expression::parse(source).unwrap();
        let Expr::Call(call) = &expression.tree().expr else {
            panic!("{source} is no call");
        };
        let operands: Vec<&IdedExpr> = call
            .target
            .as_deref()
            .into_iter()
            .chain(&call.args)
            .collect();
        check(&call.func_name, &operands)
    }

    #[test]
    fn constants_that_can_be_read_are_let_through() {
        for source in [
            "'a'.matches('^[a-z]{1,63}$')",
            "'a'.matches('(' + 'a)')",
            "duration('1h1m1.5s')",
            "duration('-.5h')",
            "duration('0')",
            "duration('1µs')",
            "timestamp('2020-02-28T23:59:59.123456789Z')",
            "timestamp('2020-01-01T00:00:00+02:00')",
            "timestamp(1700000000)",
            "int('-12')",
            "int(1.5)",
            "uint('3')",
            "uint(3)",
            "double('1e3')",
            "double('inf')",
            "bool('True')",
        ] {
            assert_eq!(verdict(source), Ok(()), "{source}");
        }
    }

    #[test]
    fn constants_that_cannot_be_read_are_refused() {
        for source in [
            "'a'.matches('(')",
            "matches('a', '(')",
            "'a'.find('(?=a)')",
            "'a'.findAll('[')",
            "duration('1d')",
            "duration('1')",
            "duration('')",
            "timestamp('2020-01-01')",
            "timestamp('2020-13-01T00:00:00Z')",
            "timestamp('2020-01-01T00:00:00')",
            "int('x')",
            "int('1.5')",
            "uint('-1')",
            "uint(-1)",
            "double('x')",
            "bool('yes')",
        ] {
            assert!(verdict(source).is_err(), "{source}");
        }
    }

    #[test]
    fn formats_fit_their_values() {
        for (format, values, is_right) in [
            ("%s is %d", vec![STRING, INT], true),
            ("%.2f%%", vec![Type::Plain("double")], true),
            ("%x %X %o %b %e", vec![INT, STRING, INT, INT, STRING], true),
            ("%d %d", vec![Type::Dyn, Type::Variable(0)], true),
            ("%s", vec![Type::List(Box::new(INT))], true),
            ("plain", vec![], true),
            ("%d", vec![STRING], false),
            ("%f", vec![INT], false),
            ("%s", vec![Type::Plain("kubernetes.Quantity")], false),
            ("%s %s", vec![STRING], false),
            ("%s", vec![STRING, STRING], false),
            ("%5d", vec![INT], false),
            ("%", vec![INT], false),
        ] {
            assert_eq!(check_format(format, &values).is_ok(), is_right, "{format}");
        }
    }
}
