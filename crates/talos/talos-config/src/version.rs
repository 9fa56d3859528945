//! Versions of Talos and of Kubernetes.

use std::cmp::Ordering;
use std::fmt;
use std::str::FromStr;

use serde::{Serialize, Serializer};

/// A version of Talos or Kubernetes. A pre-release comes before its release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Version {
    /// The first number.
    pub major: u32,
    /// The second number.
    pub minor: u32,
    /// The third number.
    pub patch: u32,
    /// The `rc.1` of `1.14.0-rc.1`.
    pub pre_release: Option<PreRelease>,
}

/// A pre-release, with its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PreRelease {
    /// `alpha.N`
    Alpha(u32),
    /// `beta.N`
    Beta(u32),
    /// `rc.N`
    Candidate(u32),
}

/// A minor version with all its patches, such as 1.13.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Series {
    /// The first number.
    pub major: u32,
    /// The second number.
    pub minor: u32,
}

/// A text that is no version.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a valid version; use three numbers, such as v1.13.2 or 1.14.0-rc.1")]
pub struct VersionError(String);

impl Version {
    /// A release.
    pub const fn new(major: u32, minor: u32, patch: u32) -> Self {
        Self {
            major,
            minor,
            patch,
            pre_release: None,
        }
    }

    /// The minor version that it belongs to.
    pub const fn series(self) -> Series {
        Series::new(self.major, self.minor)
    }

    /// True from the first pre-release of 1.`minor` on.
    pub(crate) fn is_from(self, minor: u32) -> bool {
        self.series() >= Series::new(1, minor)
    }

    fn read(text: &str) -> Option<Self> {
        let text = text.strip_prefix(['v', 'V']).unwrap_or(text);
        let text = text.split('+').next()?;
        let mut parts = text.split('-');
        let mut numbers = parts.next()?.split('.').map(|number| number.parse().ok());
        let mut version = Self::new(numbers.next()??, numbers.next()??, numbers.next()??);
        let mut rest: Vec<&str> = parts.collect();
        // Builds between two tags call themselves v1.14.0-alpha.1-12-gabcdef0-dirty.
        rest.pop_if(|last| *last == "dirty");
        if let [.., commits, hash] = rest[..]
            && commits.parse::<u32>().is_ok()
            && hash.starts_with('g')
        {
            rest.truncate(rest.len() - 2);
        }
        version.pre_release = match rest[..] {
            [] => None,
            [pre_release] => Some(match pre_release.split_once('.')? {
                ("alpha", number) => PreRelease::Alpha(number.parse().ok()?),
                ("beta", number) => PreRelease::Beta(number.parse().ok()?),
                ("rc", number) => PreRelease::Candidate(number.parse().ok()?),
                _ => return None,
            }),
            _ => return None,
        };
        numbers.next().is_none().then_some(version)
    }
}

impl Series {
    /// A minor version.
    pub const fn new(major: u32, minor: u32) -> Self {
        Self { major, minor }
    }
}

impl Ord for Version {
    fn cmp(&self, other: &Self) -> Ordering {
        let key = |version: &Self| {
            let pre_release = version.pre_release;
            (
                version.series(),
                version.patch,
                pre_release.is_none(),
                pre_release,
            )
        };
        key(self).cmp(&key(other))
    }
}

impl PartialOrd for Version {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl FromStr for Version {
    type Err = VersionError;

    fn from_str(text: &str) -> Result<Self, VersionError> {
        Self::read(text.trim()).ok_or_else(|| VersionError(text.to_owned()))
    }
}

impl fmt::Display for Version {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pre_release = match self.pre_release {
            None => String::new(),
            Some(PreRelease::Alpha(number)) => format!("-alpha.{number}"),
            Some(PreRelease::Beta(number)) => format!("-beta.{number}"),
            Some(PreRelease::Candidate(number)) => format!("-rc.{number}"),
        };
        formatter.pad(&format!("{}.{}{pre_release}", self.series(), self.patch))
    }
}

impl fmt::Display for Series {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.major, self.minor)
    }
}

impl Serialize for Version {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl Serialize for Series {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pre_releases_come_before_their_release_and_numbers_are_not_texts() {
        let texts =
            "1.9.6 1.10.0 1.14.0-alpha.2 1.14.0-alpha.10 1.14.0-beta.0 1.14.0-rc.1 1.14.0 1.14.1";
        let versions: Vec<Version> = texts.split(' ').map(|text| text.parse().unwrap()).collect();
        assert!(versions.is_sorted_by(|left, right| left < right));
        let shown: Vec<String> = versions.iter().map(Version::to_string).collect();
        assert_eq!(shown.join(" "), texts);
    }

    #[test]
    fn a_prefix_and_the_marks_of_a_build_are_read() {
        for (text, expected) in [
            (" v1.12.6\n", "1.12.6"),
            ("v1.33.1+k3s1", "1.33.1"),
            ("v1.14.0-alpha.1-12-gabcdef0-dirty", "1.14.0-alpha.1"),
        ] {
            assert_eq!(text.parse::<Version>().unwrap().to_string(), expected);
        }
        for text in ["", "latest", "1.12", "1.2.3.4", "1.2.x", "1.2.3-fat"] {
            assert!(text.parse::<Version>().is_err(), "{text}");
        }
    }
}
