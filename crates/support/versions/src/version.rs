//! Versions of charts, read as Helm and Flux read them (Masterminds/semver).

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::str::FromStr;

use nico_terminal::text::printable;
use semver::{BuildMetadata, Prerelease};

/// A version, such as `1.2.3`, `v1.2` or `2024.01.5-rc.1+build`.
///
/// It is shown as it was written, and compared by precedence: `v1.2` equals `1.2.0+build`.
#[derive(Clone, Debug)]
pub struct Version {
    /// Without build metadata, which has no precedence.
    pub(crate) precedence: semver::Version,
    text: String,
}

/// A text is no version, or no range of versions.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VersionError {
    /// It should be one version.
    #[error("`{}` is not a version such as 1.2.3", printable(.0))]
    Version(String),
    /// It should be a range.
    #[error("`{}` is not a version range such as 1.x or >=1.2.0 <2.0.0", printable(.0))]
    Constraint(String),
}

/// A version that a source offers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listed {
    /// The version as the chart writes it.
    pub version: Version,
    /// Its name at the source. In an OCI registry, `_` stands for `+`.
    pub tag: String,
    /// True if an index, or an unpacked chart, says so. Tags and names of archives do not tell.
    pub deprecated: bool,
}

impl Version {
    /// Reads a version. A `v` before it, leading zeros and missing numbers are accepted.
    ///
    /// # Errors
    /// When it is none.
    pub fn parse(text: &str) -> Result<Self, VersionError> {
        let read = || {
            let (numbers, pre) = split(text)?;
            let mut precedence = semver::Version::new(0, 0, 0);
            let semver::Version {
                major,
                minor,
                patch,
                ..
            } = &mut precedence;
            for (place, digits) in [major, minor, patch].into_iter().zip(numbers) {
                *place = digits.parse().ok()?;
            }
            precedence.pre = pre;
            Some(precedence)
        };
        let precedence = read().ok_or_else(|| VersionError::Version(text.to_owned()))?;
        Ok(Self {
            precedence,
            text: text.to_owned(),
        })
    }

    /// The text that it was read from.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// The first number.
    pub fn major(&self) -> u64 {
        self.precedence.major
    }

    /// The second number; 0 if it is left out.
    pub fn minor(&self) -> u64 {
        self.precedence.minor
    }

    /// True for `1.0.0-rc.1`.
    pub fn is_prerelease(&self) -> bool {
        !self.precedence.pre.is_empty()
    }

    /// The version with all three numbers, and without `v`.
    pub fn normalized(&self) -> String {
        let metadata = self.text.find('+').map_or("", |at| &self.text[at..]);
        format!("{}{metadata}", self.precedence)
    }

    /// The count of numbers that were written, 1 to 3.
    pub fn numbers(&self) -> usize {
        split(&self.text).map_or(0, |(numbers, _)| numbers.len())
    }
}

/// The one to three places of a version, not yet read as numbers, and its pre-release.
pub(crate) fn split(text: &str) -> Option<(Vec<&str>, Prerelease)> {
    let mut rest = text.strip_prefix('v').unwrap_or(text);
    if let Some((before, build)) = rest.split_once('+') {
        BuildMetadata::new(build).ok().filter(|it| !it.is_empty())?;
        rest = before;
    }
    let mut pre = Prerelease::EMPTY;
    if let Some((before, after)) = rest.split_once('-') {
        pre = Prerelease::new(after).ok().filter(|it| !it.is_empty())?;
        rest = before;
    }
    let places = Vec::from_iter(rest.split('.'));
    (places.len() <= 3).then_some((places, pre))
}

impl FromStr for Version {
    type Err = VersionError;

    fn from_str(text: &str) -> Result<Self, VersionError> {
        Self::parse(text)
    }
}

impl fmt::Display for Version {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(&self.text)
    }
}

impl Ord for Version {
    fn cmp(&self, other: &Self) -> Ordering {
        self.precedence.cmp(&other.precedence)
    }
}

impl PartialOrd for Version {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Version {
    fn eq(&self, other: &Self) -> bool {
        self.precedence == other.precedence
    }
}

impl Eq for Version {}

impl Hash for Version {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.precedence.hash(state);
    }
}

impl Listed {
    /// True if `reference` is this version, however it is written. Build metadata must be equal if
    /// the reference has any.
    pub fn is(&self, reference: &str) -> bool {
        let build = |text: &str| text.split_once('+').map(|(_, build)| build.to_owned());
        Version::parse(reference).is_ok_and(|version| version == self.version)
            && (build(reference).is_none() || build(reference) == build(self.version.as_str()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(text: &str) -> Version {
        text.parse().unwrap()
    }

    #[test]
    fn a_version_is_compared_by_its_numbers_and_shown_as_written() {
        for text in ["v1.2", "1.02.0", "1.2.0+build.7"] {
            assert_eq!(version(text), version("1.2.0"));
            assert_eq!(version(text).to_string(), text);
        }
        let rising = [
            "1.9",
            "1.10.0-2",
            "1.10.0-10",
            "v1.10.0-rc.1",
            "1.10.0",
            "2",
        ];
        assert!(rising.map(version).is_sorted_by(|low, high| low < high));
    }

    #[test]
    fn other_texts_are_no_versions() {
        let texts = "latest V1 1.x 1..2 1.2.3.4 1.2.3- 1.2.3+ 1.2.3-01 +1 -1 1.2.3_4 sha256-1a.sig";
        for text in texts.split(' ').chain(["", " 1", "99999999999999999999"]) {
            assert!(Version::parse(text).is_err(), "{text}");
        }
    }
}
