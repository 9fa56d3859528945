//! Compares the configuration of a node with the repository's. Pure.

use std::collections::BTreeMap;

use nico_talos_config::{Component, Configuration, Difference, Effect, Version, compare, edits};
use nico_talos_plan::cluster::{Drift, NextBoot, is_same_host};
use nico_talos_plan::removals;
use nico_talos_repository::{Node, Repository};

use crate::machine::Reading;

/// The result of a comparison, with the configurations that an action needs.
#[derive(Clone, Debug)]
pub(crate) struct Comparison {
    pub(crate) drift: Drift,
    /// The versions of Kubernetes in the active configuration.
    pub(crate) components: BTreeMap<Component, Version>,
    pub(crate) active: Configuration,
    /// The repository's, for the Talos and the Kubernetes that run. `None` if it cannot be made
    /// for them. This is what `apply` sends.
    pub(crate) wanted: Option<Configuration>,
}

/// # Errors
/// If the node's own configuration cannot be read.
pub(super) fn of(
    repository: &Repository,
    node: &Node,
    reading: &Reading,
    active: &str,
) -> Result<Comparison, nico_yaml::Error> {
    let talos = reading.host.version;
    let active = Configuration::parse(active, "the active configuration")?;
    let next_boot = reading.next_boot();
    let next_boot = next_boot.map(|it| Configuration::parse(it, "the staged configuration"));
    let is_equal =
        |one: &Configuration, other: &Configuration| compare(one, other, talos).is_empty();
    let next_boot = next_boot.transpose()?.filter(|it| !is_equal(&active, it));
    let mut components = reading.host.components.clone();
    components.extend(
        Component::ALL
            .into_iter()
            .filter_map(|it| Some((it, active.version(it)?))),
    );
    let mut drift = Drift {
        removed: removed(&active, &components, repository.kubernetes),
        kernel_arguments: active.kernel_argument_names(),
        ..Drift::default()
    };
    let generated = repository.configuration(node, talos);
    let wanted = match generated.map(|wanted| wanted.known_to(talos)) {
        // The rest has defaults where the documents were, so only its secrets can be compared.
        Ok((rest, postponed)) if !postponed.is_empty() => {
            drift.postponed = postponed;
            drift.edits = edits(&active, &rest, talos);
            drift
                .edits
                .retain(|it| it.difference.effect == Effect::ClusterSecrets);
            None
        }
        Ok((wanted, _)) => {
            let mut wanted = wanted.keeping_retired_fields(&active, talos);
            // Only `upgrade-k8s` changes these, in its order.
            let lowest = components.values().min().copied();
            for component in Component::ALL {
                let running = components.get(&component).copied().or(lowest);
                if let Some(running) = running.filter(|_| wanted.image(component).is_some()) {
                    wanted.set_version(component, running);
                }
            }
            drift.errors = wanted
                .validate(talos)
                .iter()
                .map(ToString::to_string)
                .collect();
            if next_boot.is_some()
                || !compare(&active, &wanted, talos)
                    .iter()
                    .all(is_installer_image)
            {
                drift.edits = edits(&active, &wanted, talos);
                drift.changes_link_form = active.changes_link_form(&wanted);
            }
            drift.new_hostname = new_hostname(&active, &wanted, &reading.host.hostname);
            Some(wanted)
        }
        Err(error) => {
            drift.errors.push(nico_runtime::causes::chain(&error));
            None
        }
    };
    drift.next_boot = next_boot.as_ref().map(|it| {
        match wanted.as_ref().is_some_and(|wanted| is_equal(it, wanted)) {
            true => NextBoot::Wanted,
            false => NextBoot::Other,
        }
    });
    Ok(Comparison {
        drift,
        components,
        active,
        wanted,
    })
}

/// The installer image lags behind after every upgrade, and an installed node never reads it. It is
/// no reason to send a configuration, and is updated along with the next change.
fn is_installer_image(difference: &Difference) -> bool {
    difference.effect == Effect::Install && difference.path.ends_with(".image")
}

/// A name that is dropped from the configuration is replaced by one that Talos makes up.
fn new_hostname(active: &Configuration, wanted: &Configuration, running: &str) -> Option<String> {
    match wanted.hostname() {
        Some(wanted) => (!running.is_empty() && !is_same_host(&wanted, running)).then_some(wanted),
        None => active.hostname().map(|_| "a generated name".to_owned()),
    }
}

fn removed(
    active: &Configuration,
    components: &BTreeMap<Component, Version>,
    wanted: Version,
) -> Vec<String> {
    let older = components.iter().filter(|(_, it)| it.minor < wanted.minor);
    let of_component = |(&component, _): (&Component, _)| {
        let mut arguments = active.extra_arguments(component);
        if component == Component::Kubelet {
            arguments.extend(kubelet_gates(active).map(|it| ("feature-gates".to_owned(), it)));
        }
        removals::arguments(wanted.minor, component, &arguments)
    };
    older.flat_map(of_component).collect()
}

/// The feature gates in the kubelet's own configuration, before Talos 1.14 and since.
fn kubelet_gates(active: &Configuration) -> impl Iterator<Item = String> {
    active.documents().into_iter().flat_map(|document| {
        let path = match document["kind"].as_str() {
            Some("KubeletConfig") => "/config/featureGates",
            _ => "/machine/kubelet/extraConfig/featureGates",
        };
        let gates = document.pointer(path).and_then(|it| it.as_object());
        Vec::from_iter(gates.into_iter().flat_map(|gates| gates.keys().cloned()))
    })
}

#[cfg(test)]
mod tests;
