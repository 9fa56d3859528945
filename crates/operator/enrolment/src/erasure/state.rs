//! Finds the machines that get a full install. No I/O.

use std::sync::Arc;

use kube::api::DynamicObject;
use kube::core::{Selector, SelectorExt};
use kube::{Resource, ResourceExt};
use nico_api::kubernetes_cluster::{InstallMode, Plane};
use nico_api::machine::Disk;
use nico_api::{KubernetesCluster, Machine, NixosConfiguration, labels};
use nico_cluster_plan::naming;
use nico_cluster_plan::plan::installation::{self, Installation};
use nico_terminal::text::{printable, size};
use serde::de::DeserializeOwned;
use serde_json::Value;

/// The condition of an erasure whose machine has not been inspected yet.
const IF_INSTALLER: &str = "if it turns out to run an installer";

/// A machine that gets a full install.
#[derive(Clone, Debug)]
pub struct Erasure {
    pub(super) machine: Machine,
    pub(super) cause: Cause,
    /// The condition on which the installation depends, if it is not certain.
    condition: Option<&'static str>,
}

/// The object that requests an installation.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Cause {
    /// A cluster, with its possible control plane nodes and workers.
    Cluster(Box<KubernetesCluster>, Arc<[Vec<Machine>; 2]>),
    Configuration(Box<NixosConfiguration>),
}

/// The disks in a machine's disk layout.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Disks {
    /// The layout's device paths.
    Known(Vec<String>),
    /// The layout was not evaluated, for the given reason.
    Unknown(String),
}

/// The objects of one namespace.
#[derive(Clone, Default)]
pub struct State {
    /// The Machines.
    pub machines: Vec<Machine>,
    /// The clusters.
    pub clusters: Vec<KubernetesCluster>,
    /// The configurations, including those of the clusters.
    pub configurations: Vec<NixosConfiguration>,
}

impl State {
    pub(super) fn is_affected_by(object: &DynamicObject) -> bool {
        is::<Machine>(object) || is::<KubernetesCluster>(object) || is::<NixosConfiguration>(object)
    }

    /// Returns the erasures that exist after applying `objects`, but not before.
    pub fn erasures_after(mut self, objects: &[&DynamicObject]) -> Vec<Erasure> {
        let before = self.erasures();
        for object in objects {
            apply(&mut self.machines, object, |old, new| {
                old.spec = new.spec;
            });
            apply(&mut self.clusters, object, |old, new| old.spec = new.spec);
            apply(&mut self.configurations, object, |old, new| {
                old.spec = new.spec;
            });
        }
        let mut after = self.erasures();
        after.retain(|new| {
            !before.iter().any(|old| {
                old.machine.name_any() == new.machine.name_any() && old.condition == new.condition
            })
        });
        after
    }

    fn erasures(&self) -> Vec<Erasure> {
        let of_clusters = self.clusters.iter().flat_map(|it| self.of_cluster(it));
        let standalone = (self.configurations.iter())
            .filter(|it| !it.labels().contains_key(labels::CLUSTER))
            .filter_map(|it| self.of_configuration(it));
        of_clusters.chain(standalone).collect()
    }

    fn of_cluster(&self, cluster: &KubernetesCluster) -> Vec<Erasure> {
        let spec = &cluster.spec;
        let own = naming::label_value(&cluster.name_any());
        let planes = [spec.control_plane.clone(), spec.data_plane()];
        let control_plane = self.candidates(cluster, &planes[0], &[]);
        let workers = self.candidates(cluster, &planes[1], &control_plane);
        let members = Arc::new([control_plane, workers]);
        let mut erasures = Vec::new();
        for (plane, machines) in planes.iter().zip(members.iter()) {
            for machine in machines {
                let configurations = || self.configurations_of(machine);
                if configurations().any(|it| it.labels().get(labels::CLUSTER) == Some(&own)) {
                    continue;
                }
                let is_in_use = is_of_another(machine, &own) || configurations().next().is_some();
                let condition = match installation::decide(spec.install_mode, machine, None) {
                    // Once it is released, such a machine runs NixOS, which only this mode erases.
                    Installation::Full if is_in_use && spec.install_mode == InstallMode::Always => {
                        Some("as soon as it is no longer in use")
                    }
                    _ if is_in_use => continue,
                    Installation::Full if machines.len() > plane.size() => {
                        Some("if the cluster selects it")
                    }
                    Installation::Full => None,
                    Installation::FactsMissing => Some(IF_INSTALLER),
                    Installation::OntoNixos | Installation::Refused => continue,
                };
                erasures.push(Erasure {
                    machine: machine.clone(),
                    cause: Cause::Cluster(Box::new(cluster.clone()), members.clone()),
                    condition,
                });
            }
        }
        erasures
    }

    /// Returns the machines that are in a plane or can be selected for it. Temporary obstacles, such as maintenance,
    /// are ignored, because the installation starts without another apply once they are gone.
    fn candidates(
        &self,
        cluster: &KubernetesCluster,
        plane: &Plane,
        taken: &[Machine],
    ) -> Vec<Machine> {
        let own = naming::label_value(&cluster.name_any());
        let selector = (plane.machine_selector.clone()).and_then(|it| Selector::try_from(it).ok());
        let is_requested = |machine: &Machine| match (plane.named_machines(), &selector) {
            (Some(names), _) => names.contains(&machine.name_any()),
            (None, selector) => (selector.as_ref()).is_some_and(|it| it.matches(machine.labels())),
        };
        let (mut members, free): (Vec<_>, Vec<_>) = (self.machines.iter())
            .filter(|it| is_requested(it) && !it.is_pending() && !taken.contains(it))
            .filter(|it| {
                cluster.spec.install_mode == InstallMode::Always || !is_of_another(it, &own)
            })
            .cloned()
            .partition(|it| it.label(labels::CLUSTER) == Some(own.as_str()));
        if members.len() < plane.size() {
            members.extend(free);
        }
        members
    }

    fn configurations_of(&self, machine: &Machine) -> impl Iterator<Item = &NixosConfiguration> {
        let name = machine.name_any();
        (self.configurations.iter()).filter(move |it| it.spec.machine_ref.name == name)
    }

    fn of_configuration(&self, configuration: &NixosConfiguration) -> Option<Erasure> {
        let name = &configuration.spec.machine_ref.name;
        let machine = self.machines.iter().find(|it| it.name_any() == *name)?;
        let status = configuration.status.clone().unwrap_or_default();
        let is_installed = status.applied_commit.is_some()
            || status.full_disk_install_completed == Some(true)
            || (machine.annotations()).contains_key(labels::FULL_INSTALLATION_APPLIED);
        let may_start = status.full_install_started_time.is_none()
            || (configuration.annotations()).contains_key(labels::REPEAT_FULL_INSTALL);
        (configuration.spec.full_install && may_start && !is_installed).then(|| Erasure {
            machine: machine.clone(),
            cause: Cause::Configuration(Box::new(configuration.clone())),
            condition: None,
        })
    }
}

/// Returns whether a cluster other than `cluster` has claimed the machine.
fn is_of_another(machine: &Machine, cluster: &str) -> bool {
    machine
        .label(labels::CLUSTER)
        .is_some_and(|name| name != cluster)
}

fn is<K: Resource<DynamicType = ()>>(object: &DynamicObject) -> bool {
    let types = object.types.as_ref();
    types.is_some_and(|it| it.kind == K::kind(&()) && it.api_version == K::api_version(&()))
}

/// Adds `object` to the objects of its kind, or updates the existing one. The API server rejects an invalid object
/// later, so it is skipped here.
fn apply<K>(objects: &mut Vec<K>, object: &DynamicObject, set_spec: impl FnOnce(&mut K, K))
where
    K: Resource<DynamicType = ()> + DeserializeOwned,
{
    let parsed = is::<K>(object).then(|| object.clone().try_parse::<K>());
    let Some(Ok(new)) = parsed else { return };
    match (objects.iter_mut()).find(|old| old.name_any() == new.name_any()) {
        Some(old) => {
            old.labels_mut().extend(new.labels().clone());
            old.annotations_mut().extend(new.annotations().clone());
            set_spec(old, new);
        }
        None => objects.push(new),
    }
}

impl Erasure {
    /// Returns the machine whose disks are erased.
    pub fn machine(&self) -> &Machine {
        &self.machine
    }

    /// Whether the machine has not been inspected yet, and is erased only if it turns out to run an installer.
    pub fn is_conditional_on_installer(&self) -> bool {
        self.condition == Some(IF_INSTALLER)
    }

    /// Describes the machine in the first line, and its affected disks in the others.
    pub fn describe(&self, layout: &Disks) -> Vec<String> {
        let machine = &self.machine;
        let system = machine.fact("os.name").and_then(Value::as_str);
        let details: Vec<&str> = (machine.address().into_iter().chain(system)).collect();
        let mut heading = format!("{} ({})", machine.name_any(), details.join(", "));
        heading.extend(self.condition.map(|condition| format!(", {condition}")));
        let disks: Vec<Disk<'_>> = machine.facts().disks().collect();
        let mut lines = vec![heading];
        match layout {
            Disks::Known(devices) => lines.extend(devices.iter().map(|device| {
                match disks.iter().find(|disk| is_device_of(device, disk)) {
                    Some(disk) => format!("  {device}: {}", describe_disk(disk)),
                    None => format!("  {device}"),
                }
            })),
            Disks::Unknown(reason) => {
                lines.push(format!("  the disks in its disk layout ({reason})"));
                let described = disks.iter().map(describe_disk);
                lines.extend(described.map(|disk| format!("  possibly {disk}")));
            }
        }
        lines.iter().map(|line| printable(line)).collect()
    }
}

/// Whether `device` is the disk's kernel name, or a link in `/dev/disk/by-id` that ends with its serial number.
fn is_device_of(device: &str, disk: &Disk<'_>) -> bool {
    let serial = disk.serial.filter(|it| !it.is_empty());
    device.strip_prefix("/dev/") == Some(disk.name)
        || serial.is_some_and(|serial| device.ends_with(&format!("_{serial}")))
}

fn describe_disk(disk: &Disk<'_>) -> String {
    let parts = [
        Some(disk.name.to_owned()),
        disk.size_bytes.map(size),
        disk.model.map(str::to_owned),
        disk.serial.map(|serial| format!("serial {serial}")),
    ];
    Vec::from_iter(parts.into_iter().flatten()).join(", ")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn machine(name: &str, labels: &Value, os: &Value) -> Machine {
        let disks = json!([
            {"name": "sda", "sizeBytes": 4_000_000_000_000_u64, "model": "Red", "serial": "12"},
            {"name": "nvme0n1", "sizeBytes": 500_000_000_000_u64, "model": "Evo", "serial": "S12"},
        ]);
        serde_json::from_value(json!({
            "metadata": {"name": name, "labels": labels},
            "spec": {"ipAddress": "192.0.2.1"},
            "status": {"hardwareFacts": {"os": os, "storage": {"disks": disks}}},
        }))
        .unwrap()
    }

    fn fleet() -> State {
        let installer = json!({"id": "nixos", "variantId": "installer", "name": "NixOS"});
        let pool = json!({"pool": "a"});
        let taken = json!({"pool": "a", labels::CLUSTER: "other"});
        State {
            machines: vec![
                machine("new-1", &pool, &installer),
                machine("new-2", &pool, &installer),
                machine("taken", &taken, &installer),
                machine("nixos", &json!({}), &json!({"id": "nixos"})),
                machine("debian", &json!({}), &json!({"id": "debian"})),
            ],
            ..State::default()
        }
    }

    fn object<K: Resource<DynamicType = ()>>(name: &str, spec: &Value) -> DynamicObject {
        serde_json::from_value(json!({
            "apiVersion": K::api_version(&()), "kind": K::kind(&()), "metadata": {"name": name}, "spec": spec,
        }))
        .unwrap()
    }

    fn cluster(mode: &str, plane: &Value) -> DynamicObject {
        object::<KubernetesCluster>("home", &json!({"installMode": mode, "controlPlane": plane}))
    }

    fn erased(state: State, objects: &[&DynamicObject]) -> Vec<String> {
        let erasures = state.erasures_after(objects).into_iter();
        let marked = |it: Erasure| it.machine.name_any() + it.condition.map_or("", |_| "?");
        erasures.map(marked).collect()
    }

    #[test]
    fn the_install_mode_and_the_selection_decide_which_machines_are_erased() {
        let named = json!({"machines": ["new-1", "nixos", "debian", "taken", "missing"]});
        let pool =
            |count| json!({"machineSelector": {"matchLabels": {"pool": "a"}}, "count": count});
        for (mode, plane, expected) in [
            ("Auto", &named, &["new-1"][..]),
            ("Never", &named, &[]),
            ("Always", &named, &["new-1", "taken?", "nixos", "debian"]),
            ("Auto", &pool(2), &["new-1", "new-2"]),
            ("Auto", &pool(1), &["new-1?", "new-2?"]),
        ] {
            let found = erased(fleet(), &[&cluster(mode, plane)]);
            assert_eq!(found, expected, "{mode} {plane}");
        }
    }

    #[test]
    fn only_erasures_that_this_apply_causes_are_listed() {
        let home = cluster("Auto", &json!({"machines": ["new-1", "late"]}));
        let mut state = fleet();
        state.clusters.push(home.clone().try_parse().unwrap());
        assert_eq!(erased(state.clone(), &[&home]), [""; 0]);

        let late = object::<Machine>("late", &json!({"hostname": "late"}));
        assert_eq!(erased(state.clone(), &[&late]), ["late?"]);

        // Applying a Machine again keeps its facts.
        let known = object::<Machine>("nixos", &json!({"hostname": "nixos"}));
        let larger = cluster("Auto", &json!({"machines": ["new-1", "new-2", "nixos"]}));
        assert_eq!(erased(state, &[&known, &larger]), ["new-2"]);
    }

    #[test]
    fn a_configuration_erases_its_machine_only_before_it_was_applied() {
        let spec = |full_install| json!({"flake": "#a", "machineRef": {"name": "debian"}, "fullInstall": full_install});
        let [plain, full] = [false, true].map(|it| object::<NixosConfiguration>("web", &spec(it)));
        assert_eq!(erased(fleet(), &[&plain]), [""; 0]);
        assert_eq!(erased(fleet(), &[&full]), ["debian"]);

        let mut applied: NixosConfiguration = plain.try_parse().unwrap();
        applied.status.get_or_insert_default().applied_commit = Some("abc".to_owned());
        let mut state = fleet();
        state.configurations.push(applied);
        assert_eq!(erased(state, &[&full]), [""; 0]);
    }

    #[test]
    fn a_description_names_the_disks_of_the_layout_or_else_all_disks() {
        let home = cluster("Auto", &json!({"machines": ["new-1"]}));
        let erasure = fleet().erasures_after(&[&home]).remove(0);
        let devices = ["/dev/disk/by-id/nvme-Evo_S12", "/dev/sdz"].map(str::to_owned);
        let (small, large) = (size(500_000_000_000), size(4_000_000_000_000));
        assert_eq!(
            erasure.describe(&Disks::Known(devices.into())),
            [
                "new-1 (192.0.2.1, NixOS)",
                &format!("  /dev/disk/by-id/nvme-Evo_S12: nvme0n1, {small}, Evo, serial S12"),
                "  /dev/sdz",
            ]
        );
        assert_eq!(
            erasure.describe(&Disks::Unknown("no access".to_owned()))[1..],
            [
                "  the disks in its disk layout (no access)",
                &format!("  possibly sda, {large}, Red, serial 12"),
                &format!("  possibly nvme0n1, {small}, Evo, serial S12"),
            ]
        );
    }
}
