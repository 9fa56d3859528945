//! Applies the changes between two versions of the manifests to a copy of a cluster's state.
//!
//! Only the fields that differ between the versions are written, so a field that was set in another way keeps its
//! value.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kube::ResourceExt;
use nico_api::names::MachineName;
use nico_api::{KubernetesCluster, Machine, MachineStatus};
use nico_cluster_plan::observed::Observed;
use nico_yaml::Manifest;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::error::Error;

/// The effect of the changed manifests.
#[derive(Debug, Default)]
pub(crate) struct Applied {
    /// A description of the change to the cluster.
    pub(crate) cluster: Option<String>,
    /// A description of the change to each Machine.
    pub(crate) machines: BTreeMap<MachineName, String>,
    /// The Machines that do not exist yet.
    pub(crate) added: BTreeSet<MachineName>,
    /// Whether the cluster's manifest is removed.
    pub(crate) is_removed: bool,
}

/// Returns the manifests of one kind in a namespace, by name.
pub(crate) fn of_kind<'a>(
    manifests: &'a [Manifest],
    kind: &str,
    namespace: &str,
) -> BTreeMap<&'a str, &'a Manifest> {
    let named = manifests.iter().filter_map(|manifest| {
        let (object, metadata) = (&manifest.object, &manifest.object["metadata"]);
        let own = metadata["namespace"].as_str().filter(|it| !it.is_empty());
        let is_nico = object["apiVersion"].as_str()?.contains(".homystack.com/");
        let matches = is_nico && object["kind"] == kind && own.is_none_or(|it| it == namespace);
        matches.then_some((metadata["name"].as_str()?, manifest))
    });
    named.collect()
}

/// Returns the cluster that a manifest would create.
pub(crate) fn new_cluster(
    manifest: &Manifest,
    namespace: &str,
) -> Result<KubernetesCluster, Error> {
    let mut cluster: KubernetesCluster = parse(manifest.object.clone(), manifest)?;
    cluster.metadata.namespace = Some(namespace.to_owned());
    cluster.metadata.uid = Some("preview".to_owned());
    cluster.status = None;
    Ok(cluster)
}

/// Changes the cluster and the Machines in `observed` as their manifests change from `old` to `new`.
pub(crate) fn apply(
    observed: &mut Observed,
    old: &[Manifest],
    new: &[Manifest],
) -> Result<Applied, Error> {
    let (name, mut applied) = (observed.name(), Applied::default());
    let namespace = observed.cluster.namespace().unwrap_or_default();
    let [before, after] = [old, new].map(|it| of_kind(it, "KubernetesCluster", &namespace));
    let before = before.get(&*name).copied();
    match after.get(&*name) {
        Some(after) => {
            let fields = update(&mut observed.cluster, before, after)?;
            applied.cluster = fields.map(|it| format!("KubernetesCluster {name}: {it}"));
        }
        None => applied.is_removed = before.is_some(),
    }
    let [before, after] = [old, new].map(|it| of_kind(it, "Machine", &namespace));
    for (text, manifest) in after {
        let name: MachineName = text.parse().map_err(|error| invalid(manifest, &error))?;
        let before = before.get(text).copied();
        let change = match observed.machines.get_mut(&name) {
            Some(machine) => update(Arc::make_mut(machine), before, manifest)?,
            // A Machine that was in the manifests before has been deleted on purpose, or is not managed by them.
            None if before.is_some() => None,
            None => {
                let mut machine: Machine = parse(manifest.object.clone(), manifest)?;
                machine.metadata.namespace = Some(namespace.clone());
                machine.status = Some(MachineStatus {
                    discoverable: Some(true),
                    hardware_facts: json!({"os": {"id": "nixos"}}).as_object().cloned(),
                    ..MachineStatus::default()
                });
                observed.machines.insert(name.clone(), Arc::new(machine));
                applied.added.insert(name.clone());
                Some("added".to_owned())
            }
        };
        (applied.machines).extend(change.map(|it| (name, format!("Machine {text}: {it}"))));
    }
    Ok(applied)
}

/// Returns the list of the fields that changed, if there are any.
fn update<T: Serialize + DeserializeOwned>(
    object: &mut T,
    old: Option<&Manifest>,
    new: &Manifest,
) -> Result<Option<String>, Error> {
    let (mut live, mut fields) = (json!(object), Vec::new());
    let old = old.map_or(&Value::Null, |it| &it.object);
    merge(
        &mut live["spec"],
        &old["spec"],
        &new.object["spec"],
        "spec",
        &mut fields,
    );
    let [before, after] = [old, &new.object].map(|it| &it["metadata"]["labels"]);
    if before != after {
        let labels = &mut live["metadata"]["labels"];
        merge(labels, before, after, "metadata.labels", &mut fields);
    }
    *object = parse(live, new)?;
    Ok((!fields.is_empty()).then(|| fields.join(", ")))
}

fn merge(live: &mut Value, old: &Value, new: &Value, path: &str, changed: &mut Vec<String>) {
    if !live.is_object() {
        *live = json!({});
    }
    let keys = [old, new].into_iter().filter_map(Value::as_object);
    for key in BTreeSet::from_iter(keys.flat_map(|it| it.keys())) {
        let (before, after, path) = (&old[key], &new[key], format!("{path}.{key}"));
        if before == after || live.get(key).unwrap_or(&Value::Null) == after {
            continue;
        }
        if after.is_object() {
            merge(&mut live[key], before, after, &path, changed);
            continue;
        }
        match live.as_object_mut() {
            Some(fields) if after.is_null() => drop(fields.remove(key)),
            _ => live[key] = after.clone(),
        }
        changed.push(path);
    }
}

fn parse<T: DeserializeOwned>(object: Value, manifest: &Manifest) -> Result<T, Error> {
    serde_json::from_value(object).map_err(|error| invalid(manifest, &error))
}

fn invalid(manifest: &Manifest, error: &dyn std::fmt::Display) -> Error {
    Error::Other(format!("{}: invalid manifest: {error}", manifest.origin))
}

#[cfg(test)]
mod tests {
    use nico_cluster_plan::fixtures::{World, name};

    use super::*;

    fn manifests(spec: &str, machines: &[&str]) -> Vec<Manifest> {
        let mut text = format!(
            "apiVersion: nico.homystack.com/v1alpha1\nkind: KubernetesCluster\nmetadata: {{name: home}}\nspec: {spec}\n"
        );
        for metadata in machines {
            text += &format!(
                "---\napiVersion: nio.homystack.com/v1alpha1\nkind: Machine\nmetadata: {metadata}\nspec: {{}}\n"
            );
        }
        nico_yaml::read_manifests(text.as_bytes(), "home.yaml").unwrap()
    }

    #[test]
    fn only_the_fields_that_change_in_git_are_applied() {
        let mut observed = World::of_one_control_plane_and_one_worker()
            .applied()
            .observed;
        observed.cluster.spec.configuration_subdir = Some("by-hand".to_owned());
        let old = manifests(
            "{configurationSubdir: stale, dataPlane: {machines: [w-01]}}",
            &["{name: w-01, labels: {role: w}}"],
        );
        let unchanged = apply(&mut observed, &old, &old).unwrap();
        assert!(unchanged.cluster.is_none() && unchanged.machines.is_empty());

        let new = manifests(
            "{configurationSubdir: stale, rollout: {reboot: IfNeeded}}",
            &[
                "{name: w-01}",
                "{name: w-02}",
                "{name: w-03, namespace: other}",
            ],
        );
        let applied = apply(&mut observed, &old, &new).unwrap();
        assert_eq!(
            applied.cluster.unwrap(),
            "KubernetesCluster home: spec.dataPlane, spec.rollout.reboot"
        );
        assert_eq!(
            Vec::from_iter(applied.machines.into_values()),
            ["Machine w-01: metadata.labels.role", "Machine w-02: added"]
        );
        let spec = &observed.cluster.spec;
        assert_eq!(spec.configuration_subdir.as_deref(), Some("by-hand"));
        assert_eq!(spec.data_plane, None);
        let claim = observed.machines[&name("w-01")].label(nico_api::labels::CLUSTER);
        assert_eq!(claim, Some("home"));

        let broken = manifests("{controlPlane: {count: three}}", &[]);
        let error = apply(&mut observed, &old, &broken).unwrap_err().to_string();
        assert!(
            error.starts_with("home.yaml:1: invalid manifest"),
            "{error}"
        );
    }
}
