//! References to images: Talos' installers, and the components of Kubernetes.

use std::fmt;
use std::str::FromStr;

use serde::{Serialize, Serializer};

use crate::version::Version;

/// The parts of `REPOSITORY[:TAG][@DIGEST]`.
pub(crate) struct Reference<'a> {
    repository: &'a str,
    tag: Option<&'a str>,
    digest: Option<&'a str>,
}

impl<'a> Reference<'a> {
    pub(crate) fn of(image: &'a str) -> Self {
        let (name, digest) = match image.split_once('@') {
            Some((name, digest)) => (name, Some(digest)),
            None => (image, None),
        };
        // A colon before a slash is that of a port.
        let (repository, tag) = match name.rsplit_once(':') {
            Some((repository, tag)) if !tag.contains('/') => (repository, Some(tag)),
            _ => (name, None),
        };
        Self {
            repository,
            tag,
            digest,
        }
    }

    /// The suffix of the kubelet's variants.
    fn variant(&self) -> &'static str {
        let is_in_tag = |suffix: &&str| self.tag.is_some_and(|tag| tag.ends_with(*suffix));
        ["-fat", "-slim"].into_iter().find(is_in_tag).unwrap_or("")
    }

    pub(crate) fn version(&self) -> Option<Version> {
        self.tag?.strip_suffix(self.variant())?.parse().ok()
    }

    /// The same image at a version. A digest would pin the old one, and goes.
    pub(crate) fn at(&self, version: Version) -> String {
        format!("{}:v{version}{}", self.repository, self.variant())
    }
}

/// The image that installs a version of Talos.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Installer(String);

/// A text that is no reference to an image.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} is not a valid image reference; use REGISTRY/NAME:TAG, such as \
     factory.talos.dev/metal-installer/SCHEMATIC:v1.13.2"
)]
pub struct InstallerError(String);

impl Installer {
    /// The registry of the public Image Factory.
    pub const FACTORY: &'static str = "factory.talos.dev";

    /// The installer of an Image Factory for a platform, such as `metal`.
    pub fn factory(
        registry: &str,
        platform: &str,
        secure_boot: bool,
        schematic: &str,
        version: Version,
    ) -> Self {
        let variant = if secure_boot { "-secureboot" } else { "" };
        Self(format!(
            "{registry}/{platform}-installer{variant}/{schematic}:v{version}"
        ))
    }

    /// The version of its tag; none without a tag or with one like `latest`.
    pub fn version(&self) -> Option<Version> {
        Reference::of(&self.0).version()
    }

    /// The id of its schematic; none if no Image Factory made it.
    pub fn schematic(&self) -> Option<&str> {
        let (_, last) = self.repository().rsplit_once('/')?;
        (last.len() == 64 && last.bytes().all(|byte| byte.is_ascii_hexdigit())).then_some(last)
    }

    /// True for an Image Factory's variant for Secure Boot.
    pub fn is_secure_boot(&self) -> bool {
        let mut parts = self.repository().split('/');
        parts.any(|part| part.ends_with("installer-secureboot"))
    }

    /// The platform that an Image Factory built it for, such as `metal`; none if its name has none.
    pub fn platform(&self) -> Option<&str> {
        self.schematic()?;
        let name = self.repository().rsplit('/').nth(1)?;
        name.strip_suffix("-secureboot")
            .unwrap_or(name)
            .strip_suffix("-installer")
    }

    /// The registry and the name, without tag and digest.
    pub fn repository(&self) -> &str {
        Reference::of(&self.0).repository
    }
}

impl FromStr for Installer {
    type Err = InstallerError;

    fn from_str(text: &str) -> Result<Self, InstallerError> {
        let consists_of = |text: &str, signs: &str| {
            let is_allowed = |sign: char| sign.is_ascii_alphanumeric() || signs.contains(sign);
            !text.is_empty() && text.chars().all(is_allowed)
        };
        let image = text.trim();
        let reference = Reference::of(image);
        let mut parts = reference.repository.split('/');
        let is_valid = parts.next().is_some_and(|host| consists_of(host, "._-:[]"))
            && parts.all(|part| consists_of(part, "._-"))
            && reference.tag.is_none_or(|tag| consists_of(tag, "._-"))
            && reference.digest.is_none_or(|digest| {
                let parts = digest.split_once(':');
                parts.is_some_and(|(kind, sum)| consists_of(kind, "") && consists_of(sum, ""))
            });
        if is_valid {
            Ok(Self(image.to_owned()))
        } else {
            Err(InstallerError(text.to_owned()))
        }
    }
}

impl fmt::Display for Installer {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(&self.0)
    }
}

impl Serialize for Installer {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_and_schematic_are_read_from_every_kind_of_installer() {
        let id = "ab".repeat(32);
        for (text, has_version, has_schematic, is_secure_boot) in [
            (
                "factory.talos.dev/metal-installer/ID:v1.13.2",
                true,
                true,
                false,
            ),
            (
                "factory.talos.dev/installer-secureboot/ID:v1.13.2",
                true,
                true,
                true,
            ),
            ("factory.talos.dev/installer/ID", false, true, false),
            (
                "ghcr.io/siderolabs/installer:v1.13.2@sha256:ID",
                true,
                false,
                false,
            ),
            (
                "ghcr.io/siderolabs/installer@sha256:ID",
                false,
                false,
                false,
            ),
            (
                "mirror:5000/talos/nocloud-installer/ID:v1.13.2",
                true,
                true,
                false,
            ),
            ("[fd00::1]:5000/installer", false, false, false),
            ("mirror:5000/installer:latest", false, false, false),
        ] {
            let text = text.replace("ID", &id);
            let installer: Installer = text.parse().unwrap();
            assert_eq!(installer.to_string(), text);
            let version = has_version.then_some(Version::new(1, 13, 2));
            assert_eq!(installer.version(), version, "{text}");
            assert_eq!(installer.schematic(), has_schematic.then_some(&*id));
            assert_eq!(installer.is_secure_boot(), is_secure_boot, "{text}");
        }
        for text in [
            "",
            "https://a/b:v1",
            "a/b:",
            "a//b",
            "a/${ID}:v1",
            "a/b:v1:v2",
            "a@b",
        ] {
            assert!(text.parse::<Installer>().is_err(), "{text}");
        }
    }
}
