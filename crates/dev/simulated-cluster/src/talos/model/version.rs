//! Versions of Talos and Kubernetes, and which go together (`pkg/machinery/compatibility`).

use std::fmt;
use std::ops::RangeInclusive;

/// Version 1.`minor`.`patch` of Talos or of Kubernetes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Version {
    pub minor: u32,
    pub patch: u32,
}

/// The minor versions of Talos that are modelled, each with the patch that it means by itself.
const RELEASES: [(u32, u32); 5] = [(10, 9), (11, 6), (12, 7), (13, 9), (14, 1)];

impl Version {
    /// From `1.13.9` or `v1.13.9`; a suffix such as `-fat` is ignored.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let core = text.strip_prefix('v').unwrap_or(text).split('-').next()?;
        let (minor, patch) = core.strip_prefix("1.")?.split_once('.')?;
        Some(Self {
            minor: minor.parse().ok()?,
            patch: patch.parse().ok()?,
        })
    }

    /// A modelled version of Talos, with or without its patch.
    pub(crate) fn of_talos(text: &str) -> Option<Self> {
        let bare = text.strip_prefix('v').unwrap_or(text);
        let whole = Self::parse(text);
        RELEASES.iter().find_map(|&(minor, patch)| match whole {
            Some(whole) => (whole.minor == minor).then_some(whole),
            None => (bare == format!("1.{minor}")).then_some(Self { minor, patch }),
        })
    }

    /// From the tag of an image.
    pub(crate) fn of_image(image: &str) -> Option<Self> {
        Self::parse(image.split('@').next()?.rsplit_once(":v")?.1)
    }

    /// With the `v`.
    pub(crate) fn tag(self) -> String {
        format!("v{self}")
    }

    /// The minor versions of Kubernetes that this Talos supports.
    pub(crate) fn kubernetes_minors(self) -> RangeInclusive<u32> {
        self.minor + 18..=self.minor + 23
    }

    /// Whether this Talos supports a Kubernetes.
    pub(crate) fn supports(self, kubernetes: Self) -> Result<(), String> {
        let minors = self.kubernetes_minors();
        let too = match kubernetes.minor {
            minor if minor < *minors.start() => "old",
            minor if minor > *minors.end() => "new",
            _ => return Ok(()),
        };
        Err(format!(
            "version of Kubernetes {kubernetes} is too {too} to be used with Talos {self}"
        ))
    }

    /// Whether the installer of this Talos works on a host: two minors up, or one down.
    pub(crate) fn installs_over(self, host: Self) -> Result<(), String> {
        let too = match host.minor {
            minor if minor + 2 < self.minor => "old to upgrade",
            minor if minor >= self.minor + 2 => "new to downgrade",
            _ => return Ok(()),
        };
        Err(format!("host version {host} is too {too} to Talos {self}"))
    }

    /// The minor version of the etcd that this Talos brings.
    pub(crate) fn etcd_minor(self) -> u32 {
        match self.minor {
            ..=10 => 5,
            11..=13 => 6,
            _ => 7,
        }
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "1.{}.{}", self.minor, self.patch)
    }
}
