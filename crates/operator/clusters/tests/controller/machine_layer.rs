//! A fake of the machine controllers. It applies every NixosConfiguration immediately, registers a
//! Node in the workload cluster, completes backups, and records invariant violations.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use futures::{StreamExt, TryStreamExt};
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{Node, NodeSystemInfo, Pod};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{MicroTime, Time};
use kube::api::{DeleteParams, Patch, PatchParams, PostParams};
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, Client, ResourceExt};
use nico_api::etcd_backup::Trigger;
use nico_api::{EtcdBackup, Machine, NixosConfiguration, labels};
use nico_clock as clock;
use serde_json::{Value, json};
use tokio::task::JoinHandle;

/// The log entry for a machine that was switched to its reset configuration.
pub(crate) const MINIMAL: &str = "minimal";

/// Applies configurations until it is dropped.
pub(crate) struct MachineLayer {
    worker: Worker,
    behavior: Arc<Behavior>,
    task: Mutex<JoinHandle<()>>,
}

#[derive(Default)]
struct Behavior {
    violations: Mutex<Vec<String>>,
    /// Machines whose configurations fail, with the error message.
    failing: Mutex<BTreeMap<String, String>>,
    /// The Kubernetes version of each commit, where known.
    versions: Mutex<BTreeMap<String, String>>,
    /// The name of the configuration that is applied to each machine.
    applied: Mutex<BTreeMap<String, String>>,
    /// The Nodes that have a Lease.
    leased: Mutex<BTreeSet<String>>,
    /// Machines in the order in which they were changed: name and commit, or [`MINIMAL`].
    log: Mutex<Vec<(String, String)>>,
}

impl MachineLayer {
    pub(crate) fn start(client: Client, workload_cluster: Client) -> Self {
        let behavior = Arc::new(Behavior::default());
        let worker = Worker {
            client,
            workload_cluster,
            behavior: behavior.clone(),
        };
        Self {
            behavior,
            task: Mutex::new(tokio::spawn(worker.clone().run())),
            worker,
        }
    }

    /// Pauses the fake while `what` runs.
    pub(crate) async fn pause_during(&self, what: impl Future<Output = ()>) {
        self.task.lock().unwrap().abort();
        what.await;
        *self.task.lock().unwrap() = tokio::spawn(self.worker.clone().run());
    }

    /// Makes the configurations of `machine` fail without retries.
    pub(crate) fn fail(&self, machine: &str, message: &str) {
        let mut failing = self.behavior.failing.lock().unwrap();
        failing.insert(machine.to_owned(), message.to_owned());
    }

    /// Makes the configurations of `machine` succeed again.
    pub(crate) fn succeed(&self, machine: &str) {
        self.behavior.failing.lock().unwrap().remove(machine);
    }

    /// Sets the Kubernetes version that `commit` runs.
    pub(crate) fn set_version(&self, commit: &str, version: &str) {
        let mut versions = self.behavior.versions.lock().unwrap();
        versions.insert(commit.to_owned(), version.to_owned());
    }

    /// Machines and commits, or [`MINIMAL`], in the order in which they were applied.
    pub(crate) fn log(&self) -> Vec<(String, String)> {
        self.behavior.log.lock().unwrap().clone()
    }

    /// Returns a function that gives the commit that a machine currently runs.
    pub(crate) fn commits(&self) -> impl Fn(&str) -> Option<String> + Send + use<> {
        let behavior = self.behavior.clone();
        move |machine| {
            let log = behavior.log.lock().unwrap();
            let last = log.iter().rfind(|(name, _)| name == machine);
            last.map(|(_, commit)| commit.clone())
        }
    }

    pub(crate) fn assert_no_violations(&self) {
        assert_eq!(*self.behavior.violations.lock().unwrap(), [""; 0]);
    }
}

impl Drop for MachineLayer {
    fn drop(&mut self) {
        self.task.lock().unwrap().abort();
    }
}

#[derive(Clone)]
struct Worker {
    client: Client,
    workload_cluster: Client,
    behavior: Arc<Behavior>,
}

impl Worker {
    async fn run(self) {
        tokio::join!(self.apply_configurations(), self.complete_backups());
    }

    /// The backup of a stop stays open, so that a test can let it time out.
    async fn complete_backups(&self) {
        let backups = Api::<EtcdBackup>::namespaced(self.client.clone(), "default");
        let changes = watcher(backups.clone(), watcher::Config::default());
        let mut changes = changes.default_backoff().applied_objects().boxed();
        while let Some(change) = changes.next().await {
            // The CRD may not be served yet.
            let Ok(backup) = change else { continue };
            if !backup.is_finished() && backup.spec.trigger != Trigger::Stop {
                let status =
                    json!({"status": {"phase": "Succeeded", "startedAt": Time(clock::now())}});
                let _ = backups
                    .patch_status(
                        &backup.name_any(),
                        &PatchParams::default(),
                        &Patch::Merge(status),
                    )
                    .await;
            }
        }
    }

    async fn apply_configurations(&self) {
        let configurations: Api<NixosConfiguration> = self.configurations();
        let changes = watcher(configurations, watcher::Config::default())
            .default_backoff()
            .applied_objects();
        let mut changes = changes.boxed();
        while let Ok(Some(configuration)) = changes.try_next().await {
            // Errors are ignored. A conflict means that the object has a newer version, which the
            // watch delivers next.
            let _ = self.work(&configuration.name_any()).await;
        }
    }

    fn configurations(&self) -> Api<NixosConfiguration> {
        Api::namespaced(self.client.clone(), "default")
    }

    async fn work(&self, name: &str) -> Result<(), kube::Error> {
        let Some(configuration) = self.configurations().get_opt(name).await? else {
            return Ok(());
        };
        let machine = configuration.spec.machine_ref.name.clone();
        if configuration.metadata.deletion_timestamp.is_some() {
            // Without an approval, a configuration that has run waits for its cluster.
            let waits = !configuration.is_removal_approved() && configuration.status.is_some();
            return match waits {
                true => Ok(()),
                false => self.remove(&configuration, &machine).await,
            };
        }
        let finalizers = configuration.finalizers();
        if !finalizers
            .iter()
            .any(|finalizer| finalizer == labels::CONFIGURATION_FINALIZER)
        {
            // The finalizer keeps the configuration from being deleted while it is applied.
            let version = configuration.resource_version();
            self.set_finalizers(name, version, &[labels::CONFIGURATION_FINALIZER])
                .await?;
        }
        self.check(&configuration, &machine).await?;
        self.play_kubelet(&configuration, &machine).await?;
        self.apply(&configuration, name, &machine).await
    }

    /// Simulates the kubelet: renews the Node's Lease while the operator's health check waits for a
    /// renewal. Deletes the Lease after the health check, because the API server would mark a Node
    /// with a stale Lease as not Ready.
    async fn play_kubelet(
        &self,
        configuration: &NixosConfiguration,
        node: &str,
    ) -> Result<(), kube::Error> {
        let health_check = configuration.annotations().get(labels::HEALTH_CHECK);
        if health_check.is_some_and(|check| check.contains("AwaitingLease")) {
            self.behavior.leased.lock().unwrap().insert(node.to_owned());
            return renew_lease(&self.workload_cluster, node).await;
        }
        if health_check.is_none() && self.behavior.leased.lock().unwrap().remove(node) {
            let leases: Api<Lease> =
                Api::namespaced(self.workload_cluster.clone(), "kube-node-lease");
            leases.delete(node, &DeleteParams::default()).await?;
        }
        Ok(())
    }

    /// Checks the invariant that a machine has one configuration, from the cluster that claimed it.
    async fn check(
        &self,
        configuration: &NixosConfiguration,
        machine: &str,
    ) -> Result<(), kube::Error> {
        let name = configuration.name_any();
        let machines: Api<Machine> = Api::namespaced(self.client.clone(), "default");
        let found = machines.get_opt(machine).await?;
        let claimed = found
            .as_ref()
            .and_then(|found| found.label(labels::CLUSTER));
        let cluster = configuration
            .labels()
            .get(labels::CLUSTER)
            .map(String::as_str);
        let mut violations = self.behavior.violations.lock().unwrap();
        if found.is_some() && claimed != cluster {
            violations.push(format!(
                "{name} belongs to {cluster:?}, but {machine} is claimed by {claimed:?}"
            ));
        }
        let mut applied = self.behavior.applied.lock().unwrap();
        let first = applied
            .entry(machine.to_owned())
            .or_insert_with(|| name.clone());
        if *first != name {
            violations.push(format!("{machine} has {first} and {name}"));
        }
        Ok(())
    }

    async fn apply(
        &self,
        configuration: &NixosConfiguration,
        name: &str,
        machine: &str,
    ) -> Result<(), kube::Error> {
        let generation = configuration.metadata.generation;
        let status = configuration.status.as_ref();
        let failure = self.behavior.failing.lock().unwrap().get(machine).cloned();
        if status.and_then(|status| status.observed_generation) == generation && failure.is_none() {
            return Ok(());
        }
        let commit = configuration.spec.reference.clone();
        let version = self.behavior.versions.lock().unwrap().get(&commit).cloned();
        let condition = |kind: &str, status: &str, reason: &str, message: &str| {
            json!({"type": kind, "status": status, "reason": reason, "message": message,
                "lastTransitionTime": "2026-01-01T00:00:00Z", "observedGeneration": generation})
        };
        let status = match failure {
            None if configuration.spec.hold => json!({"observedGeneration": generation,
                "staged": {"commit": commit, "systemPath": "/nix/store/system",
                    "kubernetesVersion": version},
                "conditions": [condition("Ready", "False", "Staged", "waits for its turn")]}),
            Some(message) => json!({"observedGeneration": generation, "conditions": [
                condition("Ready", "False", "EvaluationFailed", &message),
                condition("Stalled", "True", "WaitingForChange", ""),
            ]}),
            None => {
                self.start_node(machine, version).await?;
                self.patch_machine_status(
                    machine,
                    json!({"hasConfiguration": true, "appliedConfiguration": name}),
                )
                .await?;
                self.behavior
                    .log
                    .lock()
                    .unwrap()
                    .push((machine.to_owned(), commit.clone()));
                json!({"observedGeneration": generation, "appliedCommit": commit, "conditions": [
                    condition("Ready", "True", "Applied", "the desired configuration is applied"),
                ]})
            }
        };
        let patch = Patch::Merge(json!({"status": status}));
        self.configurations()
            .patch_status(name, &PatchParams::default(), &patch)
            .await
            .map(drop)
    }

    async fn remove(
        &self,
        configuration: &NixosConfiguration,
        machine: &str,
    ) -> Result<(), kube::Error> {
        let name = configuration.name_any();
        let status = configuration.status.as_ref();
        if status.is_none_or(|status| status.applied_commit.is_none()) {
            // The configuration was never applied, so there is nothing to remove (see
            // `removal::plan` in `nico-machines`).
            let version = configuration.resource_version();
            return self.set_finalizers(&name, version, &[]).await;
        }
        // Without its Machine, the host cannot be reached and keeps running its configuration.
        let machines: Api<Machine> = Api::namespaced(self.client.clone(), "default");
        if machines.get_opt(machine).await?.is_some() {
            let nodes: Api<Node> = Api::all(self.workload_cluster.clone());
            match set_node_ready(&nodes, machine, false).await {
                Err(kube::Error::Api(status)) if status.code == 404 => {}
                other => other?,
            }
        }
        let cleared = json!({"hasConfiguration": false, "appliedConfiguration": null});
        self.patch_machine_status(machine, cleared).await?;
        self.behavior.applied.lock().unwrap().remove(machine);
        let entry = (machine.to_owned(), MINIMAL.to_owned());
        // A forced removal leaves the host as it is.
        if !configuration
            .annotations()
            .contains_key(labels::FORCE_REMOVE)
        {
            self.behavior.log.lock().unwrap().push(entry);
        }
        let others: Vec<&str> = configuration
            .finalizers()
            .iter()
            .map(String::as_str)
            .filter(|finalizer| *finalizer != labels::CONFIGURATION_FINALIZER)
            .collect();
        self.set_finalizers(
            &configuration.name_any(),
            configuration.resource_version(),
            &others,
        )
        .await
    }

    async fn patch_machine_status(&self, machine: &str, status: Value) -> Result<(), kube::Error> {
        let machines: Api<Machine> = Api::namespaced(self.client.clone(), "default");
        let patch = Patch::Merge(json!({"status": status}));
        match machines
            .patch_status(machine, &PatchParams::default(), &patch)
            .await
        {
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
            other => other.map(drop),
        }
    }

    async fn set_finalizers(
        &self,
        name: &str,
        version: Option<String>,
        finalizers: &[&str],
    ) -> Result<(), kube::Error> {
        let patch = Patch::Merge(
            json!({"metadata": {"finalizers": finalizers, "resourceVersion": version}}),
        );
        self.configurations()
            .patch(name, &PatchParams::default(), &patch)
            .await
            .map(drop)
    }

    async fn start_node(&self, machine: &str, version: Option<String>) -> Result<(), kube::Error> {
        let nodes: Api<Node> = Api::all(self.workload_cluster.clone());
        let node = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": machine}});
        let node = serde_json::from_value(node).unwrap();
        match nodes.create(&PostParams::default(), &node).await {
            Err(kube::Error::Api(status)) if status.code == 409 => {}
            other => {
                other?;
                self.start_pod(machine).await?;
            }
        }
        if let Some(version) = version {
            set_node_info(&nodes, machine, "kubeletVersion", &format!("v{version}")).await?;
        }
        set_node_ready(&nodes, machine, true).await
    }

    /// Starts a Pod that a drain must evict, and that terminates immediately.
    async fn start_pod(&self, machine: &str) -> Result<(), kube::Error> {
        let pods: Api<Pod> = Api::namespaced(self.workload_cluster.clone(), "default");
        let nodes: Api<Node> = Api::all(self.workload_cluster.clone());
        let owner = json!({"apiVersion": "v1", "kind": "Node", "name": machine, "controller": true,
            "uid": nodes.get(machine).await?.metadata.uid});
        let pod = json!({"apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": format!("on-{machine}"), "ownerReferences": [owner]},
            "spec": {"nodeName": machine, "terminationGracePeriodSeconds": 0,
                "containers": [{"name": "main", "image": "registry.example/main"}]}});
        let pod = serde_json::from_value(pod).unwrap();
        match pods.create(&PostParams::default(), &pod).await {
            Err(kube::Error::Api(status)) if status.code == 409 => Ok(()),
            other => other.map(drop),
        }
    }
}

/// Renews the Lease of a Node.
pub(crate) async fn renew_lease(client: &Client, node: &str) -> Result<(), kube::Error> {
    let leases: Api<Lease> = Api::namespaced(client.clone(), "kube-node-lease");
    let lease = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
        "metadata": {"name": node},
        "spec": {"renewTime": MicroTime(clock::now())}});
    let (parameters, lease) = (PatchParams::apply("kubelet"), Patch::Apply(lease));
    leases.patch(node, &parameters, &lease).await.map(drop)
}

/// Sets one field of a Node's `nodeInfo`, and empties the others.
pub(crate) async fn set_node_info(
    nodes: &Api<Node>,
    name: &str,
    field: &str,
    value: &str,
) -> Result<(), kube::Error> {
    let mut info = json!(NodeSystemInfo::default());
    info[field] = value.into();
    let patch = Patch::Merge(json!({"status": {"nodeInfo": info}}));
    let parameters = PatchParams::default();
    nodes
        .patch_status(name, &parameters, &patch)
        .await
        .map(drop)
}

/// Sets whether a Node is Ready.
pub(crate) async fn set_node_ready(
    nodes: &Api<Node>,
    name: &str,
    ready: bool,
) -> Result<(), kube::Error> {
    let status = if ready { "True" } else { "Unknown" };
    let status = json!({"status": {"conditions": [
        {"type": "Ready", "status": status, "reason": "Test", "message": "kubelet stopped posting status"},
    ]}});
    nodes
        .patch_status(name, &PatchParams::default(), &Patch::Merge(status))
        .await
        .map(drop)
}
