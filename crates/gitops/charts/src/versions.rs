//! The newest patch, minor and major after a version, and the one that is proposed.

use std::str::FromStr;

use nico_versions::{Listed, Version};

/// The greatest step that is wanted, or one version.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Target {
    /// The newest that promises not to break: a minor, but before 1.0.0 a patch.
    #[default]
    Compatible,
    /// The newest with the same major and minor number.
    Patch,
    /// The newest with the same major number.
    Minor,
    /// The newest.
    Major,
    /// This one, also if it is older or a pre-release.
    Version(Version),
}

impl FromStr for Target {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.to_lowercase().as_str() {
            "patch" => Ok(Self::Patch),
            "minor" => Ok(Self::Minor),
            "major" => Ok(Self::Major),
            _ => Version::parse(text)
                .map(Self::Version)
                .map_err(|_| "expected patch, minor, major, or a version such as 1.2.3".to_owned()),
        }
    }
}

/// The newest version of each step, where there is one.
#[derive(Debug)]
pub(crate) struct Newer<'a> {
    pub(crate) patch: Option<&'a Listed>,
    pub(crate) minor: Option<&'a Listed>,
    pub(crate) major: Option<&'a Listed>,
}

impl<'a> Newer<'a> {
    /// Pre-releases count only after a pre-release.
    pub(crate) fn than(current: &Version, listed: &'a [Listed]) -> Self {
        let newest = |is_step: &dyn Fn(&Version) -> bool| {
            newest(current, listed, &|version| {
                version > current
                    && is_step(version)
                    && (current.is_prerelease() || !version.is_prerelease())
            })
        };
        let (major, minor) = (current.major(), current.minor());
        Self {
            patch: newest(&|version| (version.major(), version.minor()) == (major, minor)),
            minor: newest(&|version| version.major() == major && version.minor() > minor),
            major: newest(&|version| version.major() > major),
        }
    }
}

/// The version to go to; none if that is the current one. The error is a named version that does not exist.
pub(crate) fn proposed<'a, 't>(
    current: &Version,
    listed: &'a [Listed],
    target: &'t Target,
) -> Result<Option<&'a Listed>, &'t Version> {
    let Newer {
        patch,
        minor,
        major,
    } = Newer::than(current, listed);
    Ok(match target {
        Target::Patch => patch,
        Target::Compatible if current.major() == 0 => patch,
        Target::Compatible | Target::Minor => minor.or(patch),
        Target::Major => major.or(minor).or(patch),
        Target::Version(named) if named == current => None,
        Target::Version(named) => {
            Some(newest(current, listed, &|version| version == named).ok_or(named)?)
        }
    })
}

/// Of `1.2.3` and `v1.2.3`, that which is written like the current one.
fn newest<'a>(
    current: &Version,
    listed: &'a [Listed],
    is_meant: &dyn Fn(&Version) -> bool,
) -> Option<&'a Listed> {
    let has_prefix = current.as_str().starts_with('v');
    let meant = listed.iter().filter(|one| is_meant(&one.version));
    meant.max_by_key(|one| (&one.version, one.tag.starts_with('v') == has_prefix))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_proposal_is_the_newest_that_promises_not_to_break() {
        let tags =
            "0.1.0 0.1.4 0.2.0 1.0.0 1.0.9 1.0.10 v1.0.10 1.1.0 1.2.0-rc.1 2.0.0 2.1.0-beta.1";
        let listed = tags.split(' ').map(|tag| Listed {
            version: tag.parse().unwrap(),
            tag: tag.to_owned(),
            deprecated: false,
        });
        let listed: Vec<_> = listed.collect();
        for (current, target, expected) in [
            ("1.0.0", "", "1.1.0"),
            ("1.0.0", "patch", "1.0.10"),
            ("v1.0.0", "patch", "v1.0.10"),
            ("1.0.0", "MAJOR", "2.0.0"),
            ("1.1.0", "", "none"),
            ("0.1.0", "", "0.1.4"),
            ("0.1.4", "", "none"),
            ("0.1.0", "minor", "0.2.0"),
            ("1.2.0-rc.0", "", "1.2.0-rc.1"),
            ("1.1.0-rc.1", "patch", "1.1.0"),
            ("2.0.0", "major", "none"),
            ("2.0.0", "v2.1.0-beta.1", "2.1.0-beta.1"),
            ("2.0.0", "1.0.9", "1.0.9"),
            ("2.0.0", "2.0.0", "none"),
            ("2.0.0", "3.0.0", "missing"),
        ] {
            let wanted = target.parse().unwrap_or_default();
            let found = proposed(&current.parse().unwrap(), &listed, &wanted);
            let found = found.map_or("missing", |found| found.map_or("none", |one| &one.tag));
            assert_eq!(found, expected, "{current} {target}");
        }
    }
}
