//! Finds the changed files that Kubernetes reads only when it starts. They change no unit, so NixOS restarts nothing for them.

use std::collections::BTreeSet;

use serde_json::Value;

use super::configuration::{config_path, parse, text};
use super::unit::Unit;
use super::{Files, drop_in_paths};
use crate::Distribution::{self, K0s, K3s, Kubeadm, Rke2};

/// These settings count only until a node has joined, and change with the cluster's members. A token has its own restart.
const JOIN_KEYS: [&str; 6] = ["cluster-init", "s", "server", "t", "token", "token-file"];

/// A restart of Kubernetes that the switch between two systems needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restart {
    /// The name of the service, without `.service`.
    pub unit: &'static str,
    /// The files that have changed.
    pub files: Vec<String>,
}

/// Returns the restart, if both systems run the same service and such a file differs.
pub fn restart(old: &Files, new: &Files) -> Option<Restart> {
    let services = Distribution::ALL.into_iter();
    let services = services.flat_map(|it| it.units().iter().map(move |unit| (it, *unit)));
    // kubeadm's etcd is a static Pod, or else no part of the cluster.
    services
        .filter(|it| it.1 != "etcd")
        .find_map(|(distribution, unit)| {
            let mut paths = read_at_start(old, distribution, unit)?;
            paths.extend(read_at_start(new, distribution, unit)?);
            paths.retain(|path| content(old, path) != content(new, path));
            let files = Vec::from_iter(paths);
            (!files.is_empty()).then_some(Restart { unit, files })
        })
}

/// Returns `None` if the system lacks the service.
fn read_at_start(
    files: &Files,
    distribution: Distribution,
    name: &str,
) -> Option<BTreeSet<String>> {
    let unit = Unit::read(files, name)?;
    let path = config_path(distribution, &unit);
    let mut paths = BTreeSet::from_iter(match distribution {
        K3s | Rke2 => drop_in_paths(files, &path, &[".yaml", ".yml"]),
        K0s if name == K0s.units()[0] => vec![path.clone()],
        K0s | Kubeadm => vec![],
    });
    let documents = paths.iter().map(|it| content(files, it).to_string());
    let flags = unit.flags.iter().filter(|it| !JOIN_KEYS.contains(&&*it.0));
    let values = flags
        .map(|it| it.1.clone())
        .chain(unit.environment_files.clone());
    let values = Vec::from_iter(values.chain(documents));
    let words = values.iter().flat_map(|it| it.split(['=', ',', '"', ' ']));
    // A path in the Nix store changes with its content, and with it whatever names it.
    let named = words.filter(|it| it.starts_with("/etc/") && files.contains_key(*it));
    paths.extend(named.map(str::to_owned));
    if matches!(distribution, K3s | Rke2) {
        paths.insert(format!("/etc/rancher/{distribution}/registries.yaml"));
        let templates = format!("/var/lib/rancher/{distribution}/agent/etc/");
        paths.extend(
            files
                .keys()
                .filter(|it| it.starts_with(&templates))
                .cloned(),
        );
    }
    paths.retain(|it| !it.starts_with("/nix/store/"));
    Some(paths)
}

/// What a file means to its reader, so that a comment or a key for joining restarts nothing.
fn content(files: &Files, path: &str) -> Value {
    let Some(source) = files.get(path) else {
        return Value::Null;
    };
    let is_yaml = [".yaml", ".yml"]
        .iter()
        .any(|it| path.to_lowercase().ends_with(it));
    match parse(source).filter(|_| is_yaml) {
        Some(Value::Object(mut keys)) => {
            keys.retain(|key, _| !JOIN_KEYS.contains(&&**key));
            Some(keys).filter(|it| !it.is_empty()).into()
        }
        Some(other) => Some(text(&other)).filter(|it| !it.is_empty()).into(),
        None => source.as_str().into(),
    }
}
