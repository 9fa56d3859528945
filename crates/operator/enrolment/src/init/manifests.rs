//! The files in `manifests/`, and the changes that add a cluster or machines to them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use kube::ResourceExt;
use kube::api::DynamicObject;
use nico_api::kubernetes_cluster::Endpoint;
use nico_api::{KubernetesCluster, Machine};
use serde_json::{Value, json};

use super::roles;
use crate::error::Error;
use crate::{manifests, yaml_edit};

/// The directory of the manifests in a repository.
pub const DIRECTORY: &str = "manifests";

const CLUSTER: &str = "manifests/cluster.yaml";
const MACHINES: &str = "manifests/machines.yaml";

/// The fields of every new cluster's spec. The rollout simulator reads this file too.
const PREFERENCES: &str = include_str!("defaults.yaml");

/// The fields of every new cluster's `spec.rollout`.
const ROLLOUT_PREFERENCES: &str =
    "    # A change that cannot affect Pods, such as a new SSH key, needs no drain.
    harmlessChanges: {}
";

/// The manifests of a repository, in memory. Only [`Manifests::read`] does I/O.
#[derive(Default)]
pub(super) struct Manifests {
    /// The text of each file, by its path in the repository.
    files: BTreeMap<String, String>,
    /// The changed paths, in the order in which they must be written. A Machine manifest marks its machine as
    /// handled, so it comes after the change of the cluster.
    changed: Vec<String>,
}

impl Manifests {
    /// Reads the manifests of the repository in `directory`, if it has any.
    pub(super) fn read(directory: &Path) -> Result<Self, Error> {
        let (root, mut files) = (directory.join(DIRECTORY), BTreeMap::new());
        if !root.is_dir() {
            return Ok(Self::default());
        }
        for file in manifests::files(&root, true)? {
            let bytes = fs::read(&file).map_err(Error::file(&file))?;
            let path = file.strip_prefix(directory).unwrap_or(&file);
            let path = path.to_string_lossy().into_owned();
            let parsed = manifests::parse(&bytes, &path);
            let text = nico_yaml::decode(&bytes)
                .map_err(|it| Error::Refused(it.in_file(&path).to_string()))?;
            // Other files, such as a kustomization.yaml, need not be manifests.
            if text.contains(".homystack.com/") || [CLUSTER, MACHINES].contains(&&*path) {
                parsed?;
                files.insert(path, text);
            }
        }
        let changed = Vec::new();
        Ok(Self { files, changed })
    }

    /// Returns the changed files with their new text.
    pub(super) fn changes(&self) -> impl Iterator<Item = (&str, &str)> {
        (self.changed.iter()).map(|path| (path.as_str(), self.files[path].as_str()))
    }

    /// Returns the objects of a kind, each with the path of its file.
    pub(super) fn objects(&self, kind: &str) -> Vec<(String, DynamicObject)> {
        let mut found = Vec::new();
        for (path, text) in &self.files {
            let objects = manifests::parse(text.as_bytes(), path).unwrap_or_default();
            let is_of_kind =
                |it: &DynamicObject| it.types.as_ref().is_some_and(|it| it.kind == kind);
            let objects = objects.into_iter().filter(is_of_kind);
            found.extend(objects.map(|object| (path.clone(), object)));
        }
        found
    }

    /// Returns the clusters, each with the path of its file.
    pub(super) fn clusters(&self) -> Result<Vec<(String, KubernetesCluster)>, Error> {
        let parse = |(path, object): (String, DynamicObject)| match object.try_parse() {
            Ok(cluster) => Ok((path, cluster)),
            Err(error) => Err(Error::Refused(format!(
                "cannot read the cluster in {path}: {}",
                nico_runtime::causes::chain(&error)
            ))),
        };
        let clusters = self.objects("KubernetesCluster");
        clusters.into_iter().map(parse).collect()
    }

    /// Returns the cluster with this name, and the path of its file.
    pub(super) fn cluster(&self, name: &str) -> Result<Option<(String, KubernetesCluster)>, Error> {
        let mut clusters = self.clusters()?.into_iter();
        Ok(clusters.find(|(_, it)| it.name_any() == name))
    }

    /// Adds a cluster of `machines`. `source` has the fields of the spec that name the Git repository.
    pub(super) fn add_cluster(
        &mut self,
        name: &str,
        source: Value,
        machines: &[Machine],
        control_plane: &[String],
    ) -> Result<(), Error> {
        let control_plane = roles::control_plane(control_plane, machines)?;
        let names = machines.iter().map(ResourceExt::name_any);
        let workers = Vec::from_iter(names.filter(|name| !control_plane.contains(name)));
        let mut cluster = json!(KubernetesCluster::default());
        cluster["metadata"] = json!({"name": name, "namespace": machines[0].namespace()});
        cluster["spec"] = source;
        cluster["spec"]["controlPlane"] = json!({"machines": control_plane});
        if !workers.is_empty() {
            cluster["spec"]["dataPlane"] = json!({"machines": workers});
        }
        let path = match self.files.contains_key(CLUSTER) {
            true => format!("{DIRECTORY}/cluster-{name}.yaml"),
            false => CLUSTER.to_owned(),
        };
        self.append(&path, &(manifests::yaml(&cluster) + PREFERENCES));
        Ok(())
    }

    /// Adds `spec.rollout` to the cluster that has just been added to the file at `path`.
    pub(super) fn add_rollout(&mut self, path: &str, boots_unattended: bool) {
        let (comment, policy) = match boots_unattended {
            true => (
                "A node is drained and rebooted for a new kernel.",
                "IfNeeded",
            ),
            false => (
                "A machine may ask for a passphrase, so new kernels wait for `nico restart --reboot`.",
                "Never",
            ),
        };
        let text = yaml_edit::append(
            &self.files[path],
            &format!("  rollout:\n    # {comment}\n    reboot: {policy}\n{ROLLOUT_PREFERENCES}"),
        );
        self.set(path, text);
    }

    /// Adds a machine to the list of a cluster's plane, unless the cluster lists it already. Returns what the user
    /// has to do if that is not possible.
    pub(super) fn add_member(
        &mut self,
        (path, cluster): &(String, KubernetesCluster),
        machine: &Machine,
        control_plane: &[String],
    ) -> Option<String> {
        let name = machine.name_any();
        if listed_machines(cluster).contains(&name) {
            return None;
        }
        let (field, plane) = match roles::is_control_plane(control_plane, machine) {
            true => ("controlPlane", cluster.spec.control_plane.clone()),
            false => ("dataPlane", cluster.spec.data_plane()),
        };
        if plane.named_machines().is_none() && plane.machine_selector.is_some() {
            return Some(format!(
                "TO DO in {path}: {field} selects its machines by label; to add {name}, give it those labels and increase count"
            ));
        }
        let edited = yaml_edit::add_member(&self.files[path], &cluster.name_any(), field, &name);
        self.set_or_ask(
            path,
            edited,
            &format!("add {name} to spec.{field}.machines"),
        )
    }

    /// Adds `credentialsRef` to a cluster. Returns what the user has to do if that is not possible.
    pub(super) fn add_credentials(
        &mut self,
        (path, cluster): &(String, KubernetesCluster),
        secret: &str,
    ) -> Option<String> {
        let edited = yaml_edit::add_credentials(&self.files[path], &cluster.name_any(), secret);
        self.set_or_ask(
            path,
            edited,
            &format!("set spec.credentialsRef.name to {secret}"),
        )
    }

    /// Adds `controlPlaneEndpoint` to a cluster. Returns what the user has to do if that is not possible.
    pub(super) fn add_endpoint(
        &mut self,
        (path, cluster): &(String, KubernetesCluster),
        endpoint: &Endpoint,
    ) -> Option<String> {
        let edited = yaml_edit::add_endpoint(&self.files[path], &cluster.name_any(), endpoint);
        let task = format!("set spec.controlPlaneEndpoint to {}", json!(endpoint));
        self.set_or_ask(path, edited, &task)
    }

    /// Returns those of `machines` that have no manifest.
    pub(super) fn missing<'a>(&self, machines: &'a [Machine]) -> Vec<&'a Machine> {
        let known = self.objects("Machine").into_iter();
        let known = BTreeSet::from_iter(known.map(|(_, it)| it.name_any()));
        Vec::from_iter(machines.iter().filter(|it| !known.contains(&it.name_any())))
    }

    /// Adds the manifests that `machines` do not have yet.
    pub(super) fn add_machines(&mut self, machines: &[Machine]) {
        let new = Vec::from_iter(self.missing(machines).into_iter().map(manifests::yaml));
        if !new.is_empty() {
            self.append(MACHINES, &new.join("---\n"));
        }
    }

    fn append(&mut self, path: &str, documents: &str) {
        let text = match self.files.get(path) {
            Some(text) => yaml_edit::append(text, &format!("---\n{documents}")),
            None => documents.to_owned(),
        };
        self.set(path, text);
    }

    fn set_or_ask(&mut self, path: &str, edited: Option<String>, task: &str) -> Option<String> {
        let Some(text) = edited else {
            return Some(format!("TO DO in {path}: {task}"));
        };
        self.set(path, text);
        None
    }

    fn set(&mut self, path: &str, text: String) {
        if !self.changed.iter().any(|it| it == path) {
            self.changed.push(path.to_owned());
        }
        self.files.insert(path.to_owned(), text);
    }
}

/// Returns the machines that a cluster lists by name.
pub(super) fn listed_machines(cluster: &KubernetesCluster) -> Vec<String> {
    let planes = [
        cluster.spec.control_plane.clone(),
        cluster.spec.data_plane(),
    ];
    let names = planes.into_iter().filter_map(|it| it.machines);
    names.flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn machine(name: &str, role: &str) -> Machine {
        let metadata = json!({"name": name, "namespace": "default", "labels": {"role": role}});
        serde_json::from_value(json!({"metadata": metadata, "spec": {}})).unwrap()
    }

    fn with_cluster(machines: &[Machine]) -> Manifests {
        let mut manifests = Manifests::default();
        let source = json!({"gitRepo": "a@b:c"});
        manifests
            .add_cluster("home", source, machines, &[])
            .unwrap();
        manifests.add_machines(machines);
        manifests
    }

    #[test]
    fn an_endpoint_is_added_to_a_generated_cluster() {
        for (host, virtual_ip) in [("10.0.0.10", true), ("fd00::", true), ("no", false)] {
            let mut manifests = with_cluster(&[machine("a", ""), machine("b", "")]);
            let cluster = manifests.cluster("home").unwrap().unwrap();
            let endpoint = Endpoint {
                host: host.to_owned(),
                port: 6443,
                virtual_ip,
            };
            assert_eq!(manifests.add_endpoint(&cluster, &endpoint), None, "{host}");
            let (_, cluster) = manifests.cluster("home").unwrap().unwrap();
            assert_eq!(cluster.spec.control_plane_endpoint, Some(endpoint));
        }
    }

    #[test]
    fn new_machines_join_the_plane_of_their_role_once() {
        let machines = [("a", ""), ("b", ""), ("c", "control-plane"), ("d", "")];
        let machines = machines.map(|(name, role)| machine(name, role));
        let mut manifests = with_cluster(&machines[..1]);
        for _ in 0..2 {
            let cluster = manifests.cluster("home").unwrap().unwrap();
            for machine in &machines {
                let task = manifests.add_member(&cluster, machine, &["d".to_owned()]);
                assert_eq!(task, None);
            }
            manifests.add_machines(&machines);
        }
        let (_, cluster) = manifests.cluster("home").unwrap().unwrap();
        assert_eq!(listed_machines(&cluster), ["a", "c", "d", "b"]);
        assert_eq!(manifests.objects("Machine").len(), 4);
    }

    #[test]
    fn a_plane_with_a_selector_is_left_to_the_user() {
        let mut manifests = with_cluster(&[machine("a", "")]);
        let selector = "  dataPlane: {count: 1, machineSelector: {matchLabels: {pool: a}}}\n";
        *manifests.files.get_mut(CLUSTER).unwrap() += selector;
        let before = manifests.files.clone();
        let cluster = manifests.cluster("home").unwrap().unwrap();
        let task = manifests.add_member(&cluster, &machine("b", ""), &[]);
        assert!(task.unwrap().contains("increase count"));
        assert_eq!(manifests.files, before);
    }

    #[test]
    fn only_a_broken_file_with_objects_of_nico_is_an_error() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path().join(DIRECTORY);
        fs::create_dir(&root).unwrap();
        fs::write(root.join("kustomization.yaml"), "resources: []").unwrap();
        assert!(Manifests::read(directory.path()).is_ok());
        fs::write(
            root.join("lab.yaml"),
            "apiVersion: nico.homystack.com/v1\nspec: [",
        )
        .unwrap();
        let error = Manifests::read(directory.path()).err().unwrap().to_string();
        assert!(error.starts_with("manifests/lab.yaml:"), "{error}");
    }
}
