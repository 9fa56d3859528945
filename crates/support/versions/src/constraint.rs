//! Ranges of versions, with the meaning that they have for Helm and Flux.
//!
//! The rules are those of Masterminds/semver since 3.4 (`constraints.go`). They differ from Cargo's:
//! `1.2.3` is one version, `1.2` is `1.2.x`, and one pre-release in a range admits all of them.

use std::fmt;
use std::str::FromStr;

use crate::version::{self, Listed, Version, VersionError};

/// A range, such as `>=1.25.0-0`, `1.x`, `~1.2 || ^2` or `1.2 - 1.4`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Constraint {
    /// All comparisons of one alternative must hold.
    alternatives: Vec<Vec<Comparison>>,
    text: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Comparison {
    operator: Operator,
    /// With zeros for the open places.
    bound: semver::Version,
    /// The count of numbers before the first open place, 0 to 3.
    given: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Operator {
    Equal,
    NotEqual,
    Above,
    Below,
    AtLeast,
    AtMost,
    Tilde,
    Caret,
}

/// Longer spellings come first.
const OPERATORS: [(&str, Operator); 11] = [
    ("!=", Operator::NotEqual),
    (">=", Operator::AtLeast),
    ("=>", Operator::AtLeast),
    ("<=", Operator::AtMost),
    ("=<", Operator::AtMost),
    ("~>", Operator::Tilde),
    ("~", Operator::Tilde),
    ("^", Operator::Caret),
    (">", Operator::Above),
    ("<", Operator::Below),
    ("=", Operator::Equal),
];

impl Constraint {
    /// Reads a range.
    ///
    /// # Errors
    /// When it is none. An empty text is none; `*` stands for every release.
    pub fn parse(text: &str) -> Result<Self, VersionError> {
        let alternatives: Option<Vec<_>> = text.split("||").map(comparisons).collect();
        Ok(Self {
            alternatives: alternatives.ok_or_else(|| VersionError::Constraint(text.to_owned()))?,
            text: text.to_owned(),
        })
    }

    /// True if the version is in the range.
    pub fn matches(&self, version: &Version) -> bool {
        self.alternatives.iter().any(|all| {
            (!version.is_prerelease() || all.iter().any(|one| !one.bound.pre.is_empty()))
                && all.iter().all(|one| one.holds(&version.precedence))
        })
    }

    /// The version that Helm would take: the one that is written like the range, or else the highest
    /// in it.
    pub fn newest<'a>(&self, listed: &'a [Listed]) -> Option<&'a Listed> {
        let exact = listed.iter().find(|it| it.version.as_str() == self.text);
        let within = listed.iter().rev().filter(|it| self.matches(&it.version));
        exact.or_else(|| within.max_by_key(|it| &it.version))
    }
}

/// The comparisons of one alternative, which are separated by spaces or by a comma.
fn comparisons(text: &str) -> Option<Vec<Comparison>> {
    let mut all = Vec::new();
    for part in text.split(',') {
        let mut words = part.split_ascii_whitespace().peekable();
        words.peek()?;
        while let Some(word) = words.next() {
            let signed = OPERATORS
                .iter()
                .find_map(|(sign, operator)| Some((*operator, word.strip_prefix(sign)?)));
            match signed {
                Some((operator, "")) => all.push(Comparison::new(operator, words.next()?)?),
                Some((operator, bound)) => all.push(Comparison::new(operator, bound)?),
                None if words.next_if_eq(&"-").is_some() => {
                    all.push(Comparison::new(Operator::AtLeast, word)?);
                    all.push(Comparison::new(Operator::AtMost, words.next()?)?);
                }
                None => all.push(Comparison::new(Operator::Equal, word)?),
            }
        }
    }
    Some(all)
}

impl Comparison {
    fn new(operator: Operator, text: &str) -> Option<Self> {
        let (places, pre) = version::split(text)?;
        let (mut numbers, mut given) = ([0; 3], 0);
        for (index, place) in places.into_iter().enumerate() {
            if !matches!(place, "x" | "X" | "*") {
                let number = place.parse().ok()?;
                if given == index {
                    numbers[index] = number;
                    given += 1;
                }
            }
        }
        let mut bound = semver::Version::new(numbers[0], numbers[1], numbers[2]);
        bound.pre = pre;
        Some(Self {
            operator,
            bound,
            given,
        })
    }

    fn holds(&self, version: &semver::Version) -> bool {
        let (bound, given) = (&self.bound, self.given);
        let ours = [version.major, version.minor, version.patch];
        let theirs = [bound.major, bound.minor, bound.patch];
        let first = |count: usize| ours[..count].cmp(&theirs[..count]);
        match (self.operator, given) {
            // `^*` is documented as every version, but Helm takes only 0.0.0.
            (Operator::Equal, 3) | (Operator::Caret, 0) => version == bound,
            (Operator::NotEqual, 0 | 3) => version != bound,
            (Operator::NotEqual, 2) => first(2).is_ne() || version.pre != bound.pre,
            (Operator::NotEqual, _) => first(1).is_ne(),
            (Operator::Above, 0 | 3) => version > bound,
            (Operator::Above, _) => first(given).is_gt(),
            (Operator::Below, _) => version < bound,
            (Operator::AtLeast, _) => version >= bound,
            (Operator::AtMost, 3) => version <= bound,
            (Operator::AtMost, 1) => first(1).is_le(),
            (Operator::AtMost, _) => first(2).is_le(),
            // `~0.0.0` is every version.
            (Operator::Tilde, 3) if theirs == [0; 3] => version >= bound,
            (Operator::Equal | Operator::Tilde, _) => {
                version >= bound && first(given.min(2)).is_eq()
            }
            (Operator::Caret, _) => {
                let not_zero = theirs.iter().position(|number| *number > 0);
                let fixed = not_zero.map_or(given, |index| index + 1);
                version >= bound && first(fixed).is_eq()
            }
        }
    }
}

impl FromStr for Constraint {
    type Err = VersionError;

    fn from_str(text: &str) -> Result<Self, VersionError> {
        Self::parse(text)
    }
}

impl fmt::Display for Constraint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_has_the_versions_that_it_has_for_helm() {
        for (range, inside, outside) in [
            ("1.2.3", "v1.2.3 1.2.3+a", "1.2.4 1.2.3-rc.1"),
            ("1.2", "1.2.0 1.2.9", "1.3.0 1.1.9"),
            ("1.x", "1.0.0 1.9.0", "2.0.0 1.5.0-rc.1"),
            ("*", "0.0.0 9.0.0", "1.0.0-rc.1"),
            (">=1.25.0-0", "v1.25.0-eks.1 1.33.1", "1.24.9"),
            (">= 1.25.0", "1.25.0", "1.30.0-eks.1"),
            (">=1.0.0-0, <2", "1.5.0-rc.1 2.0.0-rc.1", "2.0.0"),
            (">1.2", "1.3.0", "1.2.9"),
            ("<=1.2", "1.2.9", "1.3.0"),
            ("~1.2.3", "1.2.9", "1.2.2 1.3.0"),
            ("^1.2.3", "1.9.0", "1.2.2 2.0.0"),
            ("^0.2.3", "0.2.9", "0.3.0"),
            ("^0.0.3", "0.0.3", "0.0.4"),
            ("1.2 - 1.4 || 3", "1.2.0 1.4.9 3.1.0", "1.5.0 2.0.0"),
            (">=1 !=1.4.x", "1.3.0 1.5.0", "1.4.2"),
        ] {
            let constraint = Constraint::parse(range).unwrap();
            for (versions, expected) in [(inside, true), (outside, false)] {
                for version in versions.split(' ') {
                    let found = constraint.matches(&version.parse().unwrap());
                    assert_eq!(found, expected, "{version} in {range}");
                }
            }
        }
    }

    #[test]
    fn other_texts_are_no_ranges() {
        for text in ["", "latest", ">=", "1 ||", "1,,2", "1 -", ">=1<2", "==1"] {
            assert!(Constraint::parse(text).is_err(), "{text}");
        }
    }
}
