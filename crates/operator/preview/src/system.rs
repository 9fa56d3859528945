//! The facts about a NixOS system that evaluation provides.

use std::collections::BTreeMap;

use nico_distribution::Distribution;
use nico_distribution::settings::Files;
use serde::Deserialize;

use crate::derivations::{Graph, Packages};

/// The Nix function that returns a [`System`].
pub(crate) const DETAILS: &str = include_str!("system.nix");

/// An evaluated system.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct System {
    /// The store path.
    pub(crate) path: String,
    pub(crate) boot: Boot,
    /// The identity of the other parts that decide whether a change is harmless.
    pub(crate) parts: BTreeMap<String, Option<String>>,
    /// The store paths of `environment.systemPackages`.
    pub(crate) programs: Vec<String>,
    pub(crate) systemd: Systemd,
    /// The source, mode and owner of each entry in `/etc`, by relative path.
    pub(crate) etc: BTreeMap<String, String>,
    /// The files that may configure Kubernetes.
    pub(crate) texts: Files,
    #[serde(skip)]
    pub(crate) packages: Packages,
}

impl System {
    /// Adds the units of Kubernetes to `texts`, and the files that they name, or that a derivation writes for `/etc`.
    pub(crate) fn complete_texts(&mut self, graph: &Graph) {
        let units = Distribution::ALL.map(Distribution::units).concat();
        for name in units.iter().map(|it| format!("{it}.service")) {
            let unit = self
                .systemd
                .units
                .as_ref()
                .and_then(|it| it.get(&name))
                .filter(|it| it.enable);
            self.texts.extend(
                unit.and_then(|it| Some((format!("/etc/systemd/system/{name}"), it.text.clone()?))),
            );
        }
        // A unit may name a script, which names a file.
        for _ in 0..2 {
            let words = self
                .texts
                .values()
                .flat_map(|it| it.split([' ', '\n', '=', '"', '\'']));
            let named =
                Vec::from_iter(words.filter_map(|it| Some((it.to_owned(), graph.text(it)?))));
            self.texts.extend(named);
        }
        let written = self
            .etc
            .iter()
            .filter_map(|(path, source)| Some((format!("/etc/{path}"), graph.text(source)?)));
        self.texts.extend(written);
    }
}

/// The parts of a system that only a reboot replaces.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Boot {
    pub(crate) kernel: Option<String>,
    pub(crate) kernel_version: Option<String>,
    pub(crate) initrd: Option<String>,
    pub(crate) modules: Option<String>,
    pub(crate) parameters: Vec<String>,
    pub(crate) init_interface: Option<u64>,
    /// `system.switch.inhibitors`.
    pub(crate) inhibitors: BTreeMap<String, String>,
}

/// The configuration of systemd.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Systemd {
    /// The store path of systemd.
    pub(crate) package: Option<String>,
    /// The store paths of other packages that contain units.
    pub(crate) packages: Vec<String>,
    /// The script that fills `/etc/systemd/system`.
    pub(crate) script: Option<String>,
    pub(crate) default_unit: String,
    /// The units by name; `None` if the system has no option `systemd.units`.
    pub(crate) units: Option<BTreeMap<String, Unit>>,
    pub(crate) fstab: Option<String>,
}

/// An entry of `systemd.units`.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Unit {
    /// False if the unit is masked.
    pub(crate) enable: bool,
    pub(crate) text: Option<String>,
    /// The store path of a unit without text.
    pub(crate) file: Option<String>,
    pub(crate) wanted_by: Vec<String>,
    pub(crate) required_by: Vec<String>,
}

/// Splits a name such as `k3s-1.35.6+k3s1` at the first dash that a digit follows.
pub(crate) fn split_version(name: &str) -> Option<(&str, &str)> {
    let mut dashes = name.match_indices('-').map(|(at, _)| at);
    let at = dashes.find(|at| name[at + 1..].starts_with(|it: char| it.is_ascii_digit()))?;
    Some((&name[..at], &name[at + 1..]))
}

/// Returns `k3s` for `/nix/store/…-k3s-1.35.6`.
pub(crate) fn package_name(path: &str) -> &str {
    let file = path.rsplit('/').next().unwrap_or(path);
    let name = file.split_once('-').map_or(file, |(_, name)| name);
    split_version(name).map_or(name, |(name, _)| name)
}
