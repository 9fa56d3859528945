//! The images that exist, and what an installer image holds.

use std::collections::BTreeMap;

use super::version::Version;

/// A Talos in a boot slot, on boot media or in an installer image.
#[derive(Clone, Debug)]
pub(crate) struct System {
    pub version: Version,
    pub schematic: Option<String>,
    /// Such as `metal`.
    pub platform: String,
    /// It is signed for SecureBoot.
    pub is_signed: bool,
    /// The kernel arguments that its installer has added.
    pub arguments: Vec<String>,
    /// Which installation of this machine wrote it; 0 for the one that the sandbox began with.
    pub serial: usize,
    /// Its kubelet is never healthy.
    pub ill: bool,
}

/// Where a node keeps an image: the two daemons of containerd, and the namespaces of the second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Store {
    /// In memory.
    System,
    CriSystem,
    CriKubernetes,
}

/// All registries. An image exists unless it is an installer of an unknown version or schematic.
#[derive(Debug, Default)]
pub(crate) struct Registry {
    /// The extensions of each schematic.
    pub schematics: BTreeMap<String, Vec<String>>,
}

const FACTORY: &str = "factory.talos.dev/";
const PLAIN_INSTALLER: &str = "ghcr.io/siderolabs/installer";

impl Registry {
    pub(crate) fn has(&self, image: &str) -> bool {
        let is_installer = image.starts_with(FACTORY) || image.starts_with(PLAIN_INSTALLER);
        !is_installer || self.installer(image).is_some()
    }

    /// What an image installs.
    pub(crate) fn installer(&self, image: &str) -> Option<System> {
        let (repository, tag) = image.split('@').next()?.rsplit_once(":v")?;
        let version = Version::of_talos(tag).filter(|version| version.to_string() == tag)?;
        let schematic = match repository.strip_prefix(FACTORY) {
            Some(path) => {
                let (name, id) = path.split_once('/')?;
                let name = name.strip_suffix("-secureboot").unwrap_or(name);
                let known = name.ends_with("installer") && self.schematics.contains_key(id);
                Some(known.then(|| id.to_owned())?)
            }
            // It is no longer published.
            None if repository == PLAIN_INSTALLER && version.minor >= 14 => return None,
            None if repository.contains("installer") => None,
            None => return None,
        };
        let name = repository.rsplit('/').nth(1).unwrap_or_default();
        let unsigned = name.strip_suffix("-secureboot");
        let platform = unsigned.unwrap_or(name).strip_suffix("-installer");
        Some(System {
            version,
            schematic,
            platform: platform.unwrap_or("metal").to_owned(),
            is_signed: unsigned.is_some(),
            arguments: Vec::new(),
            serial: 0,
            ill: false,
        })
    }
}
