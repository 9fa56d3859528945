//! Parses and compares Kubernetes versions.

/// A Kubernetes version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Version {
    major: u32,
    minor: u32,
    patch: u32,
}

impl Version {
    /// Parses a version such as `v1.31.4+k3s1`. The `v`, the patch version and the suffix are optional.
    pub(crate) fn read(text: &str) -> Option<Self> {
        let text = text.trim().trim_start_matches('v');
        let mut numbers = text.splitn(3, '.').map(|part| {
            let end = part
                .find(|character: char| !character.is_ascii_digit())
                .unwrap_or(part.len());
            part[..end].parse().ok()
        });
        Some(Self {
            major: numbers.next()??,
            minor: numbers.next()??,
            patch: numbers.next().flatten().unwrap_or(0),
        })
    }

    /// Whether this is the version `expected`, which may lack the patch version.
    pub(crate) fn satisfies(self, expected: &str) -> bool {
        Self::read(expected).is_none_or(|version| match expected.matches('.').count() {
            1 => version.minor() == self.minor(),
            _ => version == self,
        })
    }

    /// Major and minor version.
    pub(crate) fn minor(self) -> (u32, u32) {
        (self.major, self.minor)
    }
}

impl std::fmt::Display for Version {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "{}.{}.{}", self.major, self.minor, self.patch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_formats_of_distributions_are_parsed() {
        let read = |text| Version::read(text).map(|version| version.to_string());
        for (text, expected) in [
            ("v1.31.4+k3s1", Some("1.31.4")),
            ("1.31.4", Some("1.31.4")),
            ("v1.31.4-rc.1", Some("1.31.4")),
            ("v1.31", Some("1.31.0")),
            ("", None),
            ("unknown", None),
        ] {
            assert_eq!(read(text).as_deref(), expected, "{text}");
        }
    }
}
