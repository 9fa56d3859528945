//! The Kubernetes distribution of a generated flake, and the files that belong to it. No I/O.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use super::template::Files;
use crate::error::Error;

/// The file of a flake that names its distribution.
pub(super) const FILE: &str = "distribution.nix";

/// A Kubernetes distribution: the name of its module in the flake. An existing flake may name a module of its own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Distribution(String);

impl Distribution {
    /// The distributions for which `nico init` has a module. The first one is the default.
    pub const NAMES: [&str; 4] = ["k3s", "rke2", "k0s", "kubeadm"];

    /// Returns the paths that have to survive a reboot, besides the host keys. A restore keeps its fence in `system.control`.
    pub(crate) fn persistent_paths(&self) -> Vec<&'static str> {
        let own = nico_distribution::Distribution::parse(&self.0).map_or(
            &["/var/lib"][..],
            nico_distribution::Distribution::data_directories,
        );
        let common = [
            "/etc/machine-id",
            "/etc/systemd/system.control",
            "/var/lib/kubelet",
            "/var/lib/nio",
        ];
        Vec::from_iter(BTreeSet::from_iter(common.iter().chain(own).copied()))
    }

    /// Returns the distribution that the text of [`FILE`] names, if that is a plain string.
    fn named_in(text: &str) -> Option<Self> {
        let code = code(text);
        let name = code.trim().strip_prefix('"')?.strip_suffix('"')?;
        (!name.is_empty() && !name.contains(['"', '$'])).then(|| Self(name.to_owned()))
    }

    /// Returns the distribution of the flake that has these files. Flakes from earlier releases have no [`FILE`], so
    /// their modules tell, or `flake.nix` if the user has moved the module.
    pub(super) fn of(files: &Files) -> Option<Self> {
        let flake = code(files.get("flake.nix").map_or("", String::as_str));
        let module = |name: &str| format!("modules/{name}.nix");
        let by_module = || {
            let names = Self::NAMES.into_iter();
            let present = names.clone().filter(|it| files.contains_key(&module(it)));
            let name = present.min_by_key(|it| !flake.contains(&module(it)));
            let name = name.or_else(|| names.clone().find(|it| flake.contains(it)))?;
            Some(Self(name.to_owned()))
        };
        (files.get(FILE).and_then(|it| Self::named_in(it))).or_else(by_module)
    }

    /// Returns the distribution to use if the user has `requested` one, and the flake has an `existing` one.
    pub(super) fn choose(requested: Option<&Self>, existing: Option<Self>) -> Result<Self, Error> {
        match (requested, existing) {
            (Some(requested), Some(existing)) if *requested != existing => {
                Err(Error::Refused(format!(
                    "cannot change the distribution from {existing} to {requested}: a cluster cannot be converted, and \
                     all clusters of a flake use the same one; omit --distribution, or create the {requested} cluster \
                     in a new directory"
                )))
            }
            (requested, existing) => Ok(existing.or(requested.cloned()).unwrap_or_default()),
        }
    }

    /// Returns whether a flake of this distribution gets the generated file at `path`.
    pub(super) fn has(&self, path: &str) -> bool {
        let module = path.strip_prefix("modules/").unwrap_or_default();
        let owner = match module.split_once('/') {
            Some((directory, _)) => directory,
            None => module.strip_suffix(".nix").unwrap_or_default(),
        };
        owner == self.0 || !Self::NAMES.contains(&owner)
    }

    /// Returns the generated file at `path` as a flake of this distribution has it.
    pub(super) fn adapt(&self, path: &str, text: &str) -> String {
        let default = format!("\"{}\"\n", Self::default());
        let adapt = |line: &str| match path == FILE && line == default {
            true => format!("\"{self}\"\n"),
            false => line.to_owned(),
        };
        text.split_inclusive('\n').map(adapt).collect()
    }

    /// Returns the generated files of a flake of this distribution.
    pub(super) fn select(&self, files: &Files) -> Files {
        let own = files.iter().filter(|(path, _)| self.has(path));
        own.map(|(path, text)| (path.clone(), self.adapt(path, text)))
            .collect()
    }

    /// Returns whether a second control plane node can join only a cluster that was created with an endpoint.
    pub(super) fn needs_endpoint(&self) -> bool {
        self.0 == "kubeadm"
    }

    /// Returns the port at which nodes join through the endpoint, if it is not that of the API.
    pub(super) fn join_port(&self) -> Option<u16> {
        (self.0 == "rke2").then_some(9345)
    }
}

/// Removes the line comments from Nix code.
fn code(text: &str) -> String {
    let lines = text.lines().filter_map(|line| line.split('#').next());
    Vec::from_iter(lines).join("\n")
}

impl Default for Distribution {
    fn default() -> Self {
        Self(Self::NAMES[0].to_owned())
    }
}

impl fmt::Display for Distribution {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl FromStr for Distribution {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match Self::NAMES.contains(&text) {
            true => Ok(Self(text.to_owned())),
            false => Err(format!("expected one of {}", Self::NAMES.join(", "))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::init::template::{VERSIONS, current};

    #[test]
    fn a_flake_gets_the_shared_files_and_only_its_own_distribution() {
        for name in Distribution::NAMES {
            let distribution: Distribution = name.parse().unwrap();
            let files = current(&distribution);
            assert_eq!(Distribution::named_in(&files[FILE]), Some(distribution));
            assert!(files.contains_key(&format!("modules/{name}.nix")), "{name}");
            for path in VERSIONS.last().unwrap().keys() {
                let is_foreign = |other: &&str| *other != name && path.contains(other);
                let is_foreign = Distribution::NAMES.iter().any(is_foreign);
                assert_eq!(files.contains_key(path), !is_foreign, "{name}: {path}");
            }
        }
    }

    #[test]
    fn the_distribution_of_a_flake_is_the_named_one_or_else_that_of_its_module() {
        let (k3s, rke2) = (("modules/k3s.nix", ""), ("modules/rke2.nix", ""));
        let own_flake = ("flake.nix", "# ./modules/k3s.nix\n./modules/rke2.nix");
        for (files, expected) in [
            (&[][..], None),
            (&[("flake.nix", "{ }")], None),
            (&[k3s], Some("k3s")),
            (&[("flake.nix", "./nix/k3s.nix")], Some("k3s")),
            (&[k3s, rke2], Some("k3s")),
            (&[k3s, rke2, own_flake], Some("rke2")),
            (&[k3s, (FILE, "# \"k3s\"\r\n\"k0s\" # !\r\n")], Some("k0s")),
            (&[k3s, (FILE, "\"mine\"\n")], Some("mine")),
            (&[rke2, (FILE, "\"k\" + \"3s\"\n")], Some("rke2")),
        ] {
            let files = Files::from_iter(files.iter().map(|it| (it.0.into(), it.1.into())));
            let found = Distribution::of(&files).map(|it| it.0);
            assert_eq!(found.as_deref(), expected, "{files:?}");
        }
    }

    #[test]
    fn an_existing_flake_keeps_its_distribution() {
        for (requested, existing, expected) in [
            (None, None, Some("k3s")),
            (Some("k0s"), None, Some("k0s")),
            (None, Some("rke2"), Some("rke2")),
            (Some("rke2"), Some("rke2"), Some("rke2")),
            (Some("k3s"), Some("rke2"), None),
        ] {
            let parse = |name: Option<&str>| name.map(|it| it.parse::<Distribution>().unwrap());
            let chosen = Distribution::choose(parse(requested).as_ref(), parse(existing));
            assert_eq!(chosen.ok(), parse(expected), "{requested:?} {existing:?}");
        }
    }
}
