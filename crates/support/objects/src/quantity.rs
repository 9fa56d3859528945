//! Quantities such as `100m` or `1Gi`.

use std::cmp::Ordering;
use std::fmt;

/// Kubernetes knows nothing smaller than a billionth.
const UNIT: i128 = 1_000_000_000;
/// Nor does it know more than this; larger amounts become it.
const MOST: i128 = i64::MAX as i128 * UNIT;
/// Suffixes of powers of 1000, from the billionth on.
const DECIMAL: [&str; 10] = ["n", "u", "m", "", "k", "M", "G", "T", "P", "E"];
/// Suffixes of powers of 1024, from 1 on.
const BINARY: [&str; 7] = ["", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei"];

/// An amount.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quantity {
    /// In billionths.
    value: i128,
    notation: Notation,
}

/// How an amount is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Notation {
    /// `1k`
    Decimal,
    /// `1e3`
    Exponent,
    /// `1Ki`
    Binary,
}

impl Quantity {
    /// Reads an amount; none if the text is something else.
    pub fn parse(text: &str) -> Option<Self> {
        let (negative, text) = match text.strip_prefix('-') {
            Some(rest) => (true, rest),
            None => (false, text.strip_prefix('+').unwrap_or(text)),
        };
        let end = text
            .find(|c: char| !c.is_ascii_digit() && c != '.')
            .unwrap_or(text.len());
        let (number, suffix) = text.split_at(end);
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        if whole.len() + fraction.len() == 0 || fraction.contains('.') {
            return None;
        }
        let (notation, power, factor) = unit(suffix)?;
        let digits = format!("{whole}{fraction}");
        let places = power
            .saturating_add(9)
            .saturating_sub(i32::try_from(fraction.len()).ok()?);
        let value = match digits.trim_start_matches('0') {
            "" => 0,
            digits => scaled(digits, places, factor),
        };
        let value = if negative { -value } else { value };
        Some(Self { value, notation })
    }

    /// Whether it has no fraction.
    pub fn is_whole(&self) -> bool {
        self.value % UNIT == 0
    }

    /// The next amount in whole thousandths, away from zero.
    pub fn in_thousandths(self) -> Self {
        let step = UNIT / 1000;
        let rest = self.value % step;
        let missing = if rest == 0 {
            0
        } else {
            step * rest.signum() - rest
        };
        Self {
            value: self.value + missing,
            ..self
        }
    }

    /// Mantissa and exponent, the latter a multiple of three and as large as it can be.
    fn decimal(&self) -> (i128, usize) {
        let (mut mantissa, mut step) = (self.value, 0);
        while step + 1 < DECIMAL.len() && mantissa % 1000 == 0 {
            mantissa /= 1000;
            step += 1;
        }
        (mantissa, step)
    }
}

/// The canonical form: without a fraction, with the largest suffix that allows that.
impl fmt::Display for Quantity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.value == 0 {
            return f.write_str("0");
        }
        if self.notation == Notation::Binary && self.is_whole() && self.value.abs() >= 1024 * UNIT {
            let (mut mantissa, mut step) = (self.value / UNIT, 0);
            while step + 1 < BINARY.len() && mantissa % 1024 == 0 {
                mantissa /= 1024;
                step += 1;
            }
            return write!(f, "{mantissa}{}", BINARY[step]);
        }
        let (mantissa, step) = self.decimal();
        match (self.notation, DECIMAL[step]) {
            (Notation::Exponent, suffix) if !suffix.is_empty() => {
                let exponent = 3 * i32::try_from(step).unwrap_or_default() - 9;
                write!(f, "{mantissa}e{exponent}")
            }
            (_, suffix) => write!(f, "{mantissa}{suffix}"),
        }
    }
}

/// How two amounts compare; none if one is no amount.
pub fn compare(left: &str, right: &str) -> Option<Ordering> {
    Some(
        Quantity::parse(left)?
            .value
            .cmp(&Quantity::parse(right)?.value),
    )
}

/// An amount as a number, roughly; none if it is no amount.
pub fn number(text: &str) -> Option<f64> {
    Some(Quantity::parse(text)?.value as f64 / UNIT as f64)
}

/// Whether an amount has no fraction; not if it is no amount.
pub fn is_whole(text: &str) -> bool {
    Quantity::parse(text).is_some_and(|quantity| quantity.is_whole())
}

/// The notation of a suffix, its power of ten, and the factor of one that is binary.
fn unit(suffix: &str) -> Option<(Notation, i32, i128)> {
    let position = |suffixes: &[&str]| suffixes.iter().position(|known| *known == suffix);
    if let Some(step) = position(&DECIMAL) {
        return Some((Notation::Decimal, 3 * i32::try_from(step).ok()? - 9, 1));
    }
    if let Some(step) = position(&BINARY) {
        return Some((Notation::Binary, 0, 1 << (10 * step)));
    }
    let exponent = suffix.strip_prefix(['e', 'E'])?.parse().ok()?;
    Some((Notation::Exponent, exponent, 1))
}

/// Digits that do not begin with 0, moved by a number of places, times a factor. Rounded up, since
/// whoever wants something wants more than nothing.
fn scaled(digits: &str, places: i32, factor: i128) -> i128 {
    // More digits than this are beyond the largest amount, or far below the smallest.
    let kept = &digits[..digits.len().min(36)];
    let dropped = i32::try_from(digits.len() - kept.len()).unwrap_or(i32::MAX);
    let places = places.saturating_add(dropped);
    let number = kept
        .parse::<i128>()
        .ok()
        .and_then(|number| number.checked_mul(factor));
    let power = 10_i128.checked_pow(places.unsigned_abs());
    let value = match (number, power) {
        (Some(number), Some(power)) if places < 0 => Some((number + power - 1) / power),
        (Some(_), None) if places < 0 => Some(1),
        (Some(number), Some(power)) => number.checked_mul(power),
        _ => None,
    };
    value.map_or(MOST, |value| value.min(MOST))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amounts_compare_across_their_suffixes() {
        for (left, right, order) in [
            ("1500m", "1", Ordering::Greater),
            ("1Ki", "1024", Ordering::Equal),
            ("1G", "1Gi", Ordering::Less),
            ("1e3", "1k", Ordering::Equal),
            ("-1", "0", Ordering::Less),
        ] {
            assert_eq!(compare(left, right), Some(order), "{left} {right}");
        }
        assert_eq!(compare("x", "1"), None);
    }

    #[test]
    fn amounts_are_written_without_fractions_and_with_the_largest_suffix() {
        for (given, written) in [
            ("1", "1"),
            ("1000m", "1"),
            ("1500m", "1500m"),
            ("0.5", "500m"),
            (".5", "500m"),
            ("1000", "1k"),
            ("1500", "1500"),
            ("1200000", "1200k"),
            ("1e3", "1e3"),
            ("100e1", "1e3"),
            ("1E", "1E"),
            ("1024", "1024"),
            ("1024Ki", "1Mi"),
            ("1024Mi", "1Gi"),
            ("1000Mi", "1000Mi"),
            ("1.5Gi", "1536Mi"),
            ("0.5Ki", "512"),
            ("0.1Ki", "102400m"),
            ("0Gi", "0"),
            ("-1000m", "-1"),
            ("+2", "2"),
            ("0.0000000001", "1n"),
            ("1e100", "9223372036854775807"),
            ("8Ei", "9223372036854775807"),
        ] {
            let quantity = Quantity::parse(given).map(|quantity| quantity.to_string());
            assert_eq!(quantity.as_deref(), Some(written), "{given}");
        }
        for wrong in ["", "x", "1.2.3", "1 Gi", "1gi", "e3", "--1", "1e", "."] {
            assert_eq!(Quantity::parse(wrong), None, "{wrong:?}");
        }
    }
}
