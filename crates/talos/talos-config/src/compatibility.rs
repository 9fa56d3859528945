//! Upgrade paths, and the versions of Kubernetes and etcd that go with a version of Talos.
//!
//! The numbers are those of Talos' `pkg/machinery/compatibility`. A minor version that the table
//! lacks is unknown: nothing is guessed.

use std::ops::RangeInclusive;

use crate::version::{Series, Version};

/// The newest Talos of the table.
pub const NEWEST: Series = Series::new(1, 15);

/// The way from one version to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Path {
    /// The versions are equal.
    Same,
    /// A later patch, or the next minor version.
    Supported,
    /// Too far for one step: this minor version comes first.
    Via(Series),
    /// The target is older.
    Downgrade,
    /// Nothing is known of the target.
    Unknown,
}

/// Minor numbers; every major number is 1.
struct Row {
    kubernetes: RangeInclusive<u32>,
    /// Of etcd 3.
    etcd: Option<u32>,
}

fn row(talos: Version) -> Option<Row> {
    let (kubernetes, etcd) = match (talos.major, talos.minor) {
        (1, 3) => (24..=26, Some(5)),
        (1, 4) => (25..=27, Some(5)),
        (1, 5) => (26..=28, Some(5)),
        (1, 6) => (24..=29, Some(5)),
        (1, 7) => (25..=30, Some(5)),
        (1, 8) => (26..=31, Some(5)),
        (1, 9) => (27..=32, Some(5)),
        (1, 10) => (28..=33, Some(5)),
        (1, 11) => (29..=34, Some(6)),
        (1, 12) => (30..=35, Some(6)),
        (1, 13) => (31..=36, Some(6)),
        (1, 14) => (32..=37, Some(7)),
        (1, 15) => (33..=38, None),
        _ => return None,
    };
    Some(Row { kubernetes, etcd })
}

/// The way between two versions of Talos, which tests upgrades between neighbouring minors only.
pub fn upgrade(from: Version, to: Version) -> Path {
    match kubernetes_upgrade(from, to) {
        Path::Supported if from.series() != to.series() && row(to).is_none() => Path::Unknown,
        path => path,
    }
}

/// The way between two versions of Kubernetes, which skips no minor version.
pub fn kubernetes_upgrade(from: Version, to: Version) -> Path {
    if to == from {
        Path::Same
    } else if to < from {
        Path::Downgrade
    } else if to.major != from.major {
        Path::Unknown
    } else if to.minor - from.minor <= 1 {
        Path::Supported
    } else {
        Path::Via(Series::new(from.major, from.minor + 1))
    }
}

/// The versions of Kubernetes that a Talos runs.
pub fn kubernetes(talos: Version) -> Option<RangeInclusive<Series>> {
    let (oldest, newest) = row(talos)?.kubernetes.into_inner();
    Some(Series::new(1, oldest)..=Series::new(1, newest))
}

/// The etcd that a Talos runs unless its configuration names an image.
pub fn etcd(talos: Version) -> Option<Series> {
    row(talos)?.etcd.map(|minor| Series::new(3, minor))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(text: &str) -> Version {
        text.parse().unwrap()
    }

    #[test]
    fn an_upgrade_skips_no_minor_version() {
        for (from, to, expected) in [
            ("1.12.7", "1.12.7", Path::Same),
            ("1.12.7", "1.13.0-rc.1", Path::Supported),
            ("1.10.3", "1.13.9", Path::Via(Series::new(1, 11))),
            ("1.14.0", "1.14.0-rc.1", Path::Downgrade),
            ("1.15.1", "1.16.0", Path::Unknown),
            ("1.16.0", "1.16.1", Path::Supported),
            ("1.15.1", "2.0.0", Path::Unknown),
        ] {
            assert_eq!(upgrade(version(from), version(to)), expected, "{from} {to}");
        }
    }

    #[test]
    fn nothing_is_guessed_of_a_future_talos() {
        let newest = Version::new(NEWEST.major, NEWEST.minor, 0);
        let future = Version::new(NEWEST.major, NEWEST.minor + 1, 0);
        assert!(kubernetes(newest).unwrap().contains(&Series::new(1, 38)));
        assert_eq!(kubernetes(future), None);
        assert_eq!(etcd(future), None);
    }
}
