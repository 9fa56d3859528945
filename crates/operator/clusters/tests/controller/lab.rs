//! The test environment: a management cluster, Machines, fake machine controllers, a workload
//! cluster, and the operator.

use std::collections::BTreeMap;
use std::fmt::{Debug, Display};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use k8s_openapi::api::core::v1::{Node, Secret};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::{ListParams, Patch, PatchParams, PostParams};
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::core::NamespaceResourceScope;
use kube::{Api, Client, Config, Resource, ResourceExt};
use nico_api::kubernetes_cluster::KubernetesClusterStatus;
use nico_api::{KubernetesCluster, Machine, NixosConfiguration, condition};
use nico_apiserver::Server;
use nico_apiserver::faults::{Refusal, Rule, RuleHandle};
use nico_cluster_plan::plan::Intervals;
use nico_clusters::kubeconfig::{HostError, Hosts, Script};
use nico_clusters::{Metrics, Settings};
use nico_runtime::context::Context;
use nico_runtime::events::Events;
use nico_runtime::leader::Fence;
use nico_runtime::namespaces::Namespaces;
use nico_testbed::ControlPlane;
use prometheus_client::registry::Registry;
use serde_json::{Value, json};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::machine_layer::MachineLayer;
use crate::writes::{CrashPoint, Side, USER, Writes};

/// Timeout for every wait.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);

/// A commit hash, which resolves without a repository.
pub(crate) const COMMIT: &str = "1111111111111111111111111111111111111111";

/// The group with full access to the API.
const MASTERS: [&str; 1] = ["system:masters"];

pub(crate) struct Lab {
    management: ControlPlane,
    workload_cluster: ControlPlane,
    pub(crate) client: Client,
    pub(crate) workload_client: Client,
    pub(crate) layer: MachineLayer,
    /// The kubeconfig on the machines. It has its own user, so that [`Writes`] can distinguish the
    /// operator's requests from those of the fake machine controllers.
    pub(crate) kubeconfigs: Arc<Kubeconfigs>,
    /// The operator's requeue intervals.
    pub(crate) intervals: Intervals,
    /// Interval at which the operator checks the kubeconfig for changes.
    pub(crate) kubeconfig_interval: Duration,
}

/// A running operator. Dropping it simulates killing the process.
pub(crate) struct Operator {
    task: JoinHandle<()>,
    shutdown: CancellationToken,
    registry: Registry,
}

impl Operator {
    /// Shuts the operator down gracefully. If the operator is dropped instead, one of its writes can
    /// still reach the API server afterwards.
    pub(crate) async fn stop(mut self) {
        self.shutdown.cancel();
        (&mut self.task).await.unwrap();
    }

    /// Returns the operator's `/metrics` output.
    pub(crate) fn metrics(&self) -> String {
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &self.registry).unwrap();
        text
    }
}

impl Drop for Operator {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Fake hosts that all have the workload cluster's kubeconfig, at the path that k3s uses.
pub(crate) struct Kubeconfigs {
    text: Mutex<String>,
    /// Produces the output of the inspection script for a machine, given the machine's name.
    inspection: Mutex<Box<Inspect>>,
}

type Inspect = dyn Fn(&str) -> String + Send;

impl Kubeconfigs {
    pub(crate) fn new(text: String) -> Self {
        let unknown = |_: &str| "distribution: none\napi-server: unknown\netcd: unknown".to_owned();
        Self {
            text: Mutex::new(text),
            inspection: Mutex::new(Box::new(unknown)),
        }
    }

    /// Replaces the kubeconfig on all machines.
    pub(crate) fn replace(&self, text: String) {
        *self.text.lock().unwrap() = text;
    }

    /// Sets the function that produces each machine's inspection output.
    pub(crate) fn inspect_with(&self, output: impl Fn(&str) -> String + Send + 'static) {
        *self.inspection.lock().unwrap() = Box::new(output);
    }
}

#[async_trait]
impl Hosts for Kubeconfigs {
    async fn run(
        &self,
        machine: &Machine,
        script: Script<'_>,
    ) -> Result<nico_ssh::Output, HostError> {
        let stdout = match script.0.contains("kubectl config view") {
            true => format!("/etc/rancher/k3s/k3s.yaml\n{}", self.text.lock().unwrap()),
            false => self.inspection.lock().unwrap()(&machine.name_any()),
        };
        Ok(nico_ssh::Output {
            status: 0,
            stdout: stdout.into_bytes(),
            stderr: vec![],
        })
    }
}

impl Lab {
    /// Starts everything except the operator. The `machines` are reachable and run NixOS.
    pub(crate) async fn start(machines: &[&str]) -> Self {
        let planes = tokio::try_join!(ControlPlane::start(), ControlPlane::start());
        Self::on(planes.unwrap(), machines).await
    }

    /// Like [`Lab::start`], but always uses the embedded API server, for tests that inject faults.
    pub(crate) async fn start_embedded(machines: &[&str]) -> Self {
        let start = ControlPlane::start_embedded;
        Self::on(tokio::try_join!(start(), start()).unwrap(), machines).await
    }

    async fn on(planes: (ControlPlane, ControlPlane), machines: &[&str]) -> Self {
        let (management, workload_cluster) = planes;
        let client = client(management.kubeconfig()).await;
        let workload_client = self::client(workload_cluster.kubeconfig()).await;
        install(&client).await;
        let kubeconfig = match workload_cluster.embedded() {
            Some(server) => server.kubeconfig_for(USER, &MASTERS).unwrap(),
            None => workload_cluster.kubeconfig().to_owned(),
        };
        let lab = Self {
            kubeconfigs: Arc::new(Kubeconfigs::new(kubeconfig)),
            intervals: Intervals {
                starting: Duration::from_millis(100),
                unready: Duration::from_millis(500),
                ready: Duration::from_millis(500),
            },
            kubeconfig_interval: Duration::from_secs(600),
            layer: MachineLayer::start(client.clone(), workload_client.clone()),
            management,
            workload_cluster,
            client,
            workload_client,
        };
        for machine in machines {
            lab.add_machine(machine).await;
        }
        lab
    }

    /// Starts an operator.
    pub(crate) async fn operator(&self) -> Operator {
        self.operator_with(client(self.management.kubeconfig()).await)
    }

    /// Starts an operator that hangs, as if killed, after a number of writes to one of the embedded
    /// API servers.
    pub(crate) async fn operator_that_crashes(&self, at: CrashPoint) -> (Operator, Writes) {
        let writes = Writes::until(at, |side| self.server(side));
        let management = self.server(Side::Management);
        let kubeconfig = management.kubeconfig_for(USER, &MASTERS).unwrap();
        (self.operator_with(client(&kubeconfig).await), writes)
    }

    pub(crate) fn server(&self, side: Side) -> &Server {
        let plane = match side {
            Side::Management => &self.management,
            Side::WorkloadCluster => &self.workload_cluster,
        };
        plane.embedded().unwrap()
    }

    /// Returns a client whose writes the embedded API servers count.
    pub(crate) async fn counted(&self) -> (Client, Writes) {
        let writes = Writes::until(CrashPoint::NEVER, |side| self.server(side));
        let kubeconfig = self.server(Side::Management).kubeconfig_for(USER, &MASTERS);
        (client(&kubeconfig.unwrap()).await, writes)
    }

    fn operator_with(&self, client: Client) -> Operator {
        let shutdown = CancellationToken::new();
        let context = context(client, shutdown.clone());
        let settings = Settings {
            intervals: self.intervals,
            source_interval: Duration::from_millis(200),
            source_retry: Duration::from_millis(200),
            kubeconfig_interval: self.kubeconfig_interval,
            allow_file_urls: true,
            ..Settings::default()
        };
        let mut registry = Registry::default();
        let metrics = Metrics::register(&mut registry);
        let hosts = self.kubeconfigs.clone();
        let task = tokio::spawn(async move {
            nico_clusters::run_with(context, settings, metrics, hosts)
                .await
                .unwrap();
        });
        Operator {
            task,
            shutdown,
            registry,
        }
    }

    pub(crate) fn api<K>(&self) -> Api<K>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
    {
        Api::namespaced(self.client.clone(), "default")
    }

    pub(crate) fn nodes(&self) -> Api<Node> {
        Api::all(self.workload_client.clone())
    }

    pub(crate) async fn add_machine(&self, name: &str) {
        let role = name.split('-').next().unwrap();
        let machine = json!({
            "apiVersion": "nio.homystack.com/v1alpha1", "kind": "Machine",
            "metadata": {"name": name, "labels": {"role": role}},
            "spec": {"ipAddress": "127.0.0.1", "hostname": format!("{name}.lan")},
        });
        let machines: Api<Machine> = self.api();
        let machine = serde_json::from_value(machine).unwrap();
        machines
            .create(&PostParams::default(), &machine)
            .await
            .unwrap();
        let status = json!({
            "discoverable": true, "hasConfiguration": false,
            "hardwareFacts": {"os": {"id": "nixos"}},
        });
        self.patch_machine_status(name, status).await;
    }

    pub(crate) async fn patch_machine_status(&self, name: &str, status: Value) {
        let patch = Patch::Merge(json!({"status": status}));
        self.api::<Machine>()
            .patch_status(name, &PatchParams::default(), &patch)
            .await
            .unwrap();
    }

    pub(crate) async fn annotate<K>(&self, name: &str, key: &str, value: impl Display)
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
        K: Clone + Debug + serde::de::DeserializeOwned,
    {
        let patch = Patch::Merge(json!({"metadata": {"annotations": {key: value.to_string()}}}));
        let (api, parameters) = (self.api::<K>(), PatchParams::default());
        api.patch(name, &parameters, &patch).await.unwrap();
    }

    /// Makes the embedded API server of the workload cluster refuse every request, until the fault is removed.
    pub(crate) fn cut_off_workload_cluster(&self) -> RuleHandle {
        let faults = self.server(Side::WorkloadCluster).faults();
        faults.add(Rule::refuse(Refusal::ServiceUnavailable))
    }

    /// Creates a cluster from a JSON spec.
    pub(crate) async fn create(&self, name: &str, spec: Value) {
        let mut spec = spec;
        let fields = spec.as_object_mut().unwrap();
        fields
            .entry("gitRepo")
            .or_insert_with(|| json!("https://git.example/clusters.git"));
        fields.entry("ref").or_insert_with(|| json!(COMMIT));
        spec["rollout"]["minHealthyTime"] = json!("0s");
        let cluster = json!({
            "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster",
            "metadata": {"name": name}, "spec": spec,
        });
        let clusters: Api<KubernetesCluster> = self.api();
        let cluster = serde_json::from_value(cluster).unwrap();
        clusters
            .create(&PostParams::default(), &cluster)
            .await
            .unwrap();
    }

    pub(crate) async fn status(&self, cluster: &str) -> KubernetesClusterStatus {
        let clusters: Api<KubernetesCluster> = self.api();
        let cluster = clusters.get_opt(cluster).await.unwrap();
        cluster
            .and_then(|cluster| cluster.status)
            .unwrap_or_default()
    }

    /// Waits until a cluster's condition has `status`. Returns its reason and message.
    pub(crate) async fn condition(
        &self,
        cluster: &str,
        kind: &str,
        status: &str,
    ) -> (String, String) {
        eventually(&format!("{cluster} {kind}={status}"), async || {
            let conditions = self.status(cluster).await.conditions;
            let found = condition::find(&conditions, kind)?;
            (found.status == status).then(|| (found.reason.clone(), found.message.clone()))
        })
        .await
    }

    /// Waits until a cluster's condition has `reason`. Returns its message.
    pub(crate) async fn reason(&self, cluster: &str, kind: &str, reason: &str) -> String {
        eventually(
            &format!("{cluster} {kind} because of {reason}"),
            async || {
                let conditions = self.status(cluster).await.conditions;
                let found = condition::find(&conditions, kind)?;
                (found.reason == reason).then(|| found.message.clone())
            },
        )
        .await
    }

    /// Returns the cluster and role of each claimed Machine.
    pub(crate) async fn claims(&self) -> BTreeMap<String, (String, String)> {
        let machines: Api<Machine> = self.api();
        let machines = machines.list(&ListParams::default()).await.unwrap();
        machines
            .iter()
            .filter_map(|machine| {
                let label = |name| machine.label(name).map(ToOwned::to_owned);
                let cluster = label(nico_api::labels::CLUSTER)?;
                let role = label(nico_api::labels::ROLE)?;
                Some((machine.name_any(), (cluster, role)))
            })
            .collect()
    }

    pub(crate) async fn names<K>(&self) -> Vec<String>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
        K: Clone + Debug + serde::de::DeserializeOwned,
    {
        let list = self.api::<K>().list(&ListParams::default()).await.unwrap();
        list.iter().map(ResourceExt::name_any).collect()
    }

    /// Approves the removals that wait, as `nico approve` does, and returns the status that has listed them.
    pub(crate) async fn approve_removals(&self, name: &str) -> KubernetesClusterStatus {
        let cluster = self.api::<KubernetesCluster>().get_opt(name).await;
        let cluster = cluster.unwrap().unwrap_or_default();
        let status = cluster.status.clone().unwrap_or_default();
        if !status.pending_removals.is_empty() {
            let mut approved = cluster.approved_removals();
            approved.extend(status.pending_removals.iter().map(|it| &*it.machine));
            let approved = Vec::from_iter(approved).join(" ");
            self.annotate::<KubernetesCluster>(name, nico_api::labels::APPROVED_REMOVALS, approved)
                .await;
        }
        status
    }

    /// Deletes a cluster as `nico delete` does.
    pub(crate) async fn delete(&self, cluster: &str) {
        let clusters: Api<KubernetesCluster> = self.api();
        let uid = clusters.get(cluster).await.unwrap().uid().unwrap();
        self.annotate::<KubernetesCluster>(cluster, nico_api::labels::DELETION_CONFIRMED, uid)
            .await;
        clusters
            .delete(cluster, &kube::api::DeleteParams::default())
            .await
            .unwrap();
    }

    pub(crate) async fn gone(&self, cluster: &str) {
        eventually(&format!("{cluster} is gone"), async || {
            let clusters: Api<KubernetesCluster> = self.api();
            clusters
                .get_opt(cluster)
                .await
                .unwrap()
                .is_none()
                .then_some(())
        })
        .await;
    }

    /// Asserts that no cluster has left any object or claim behind.
    pub(crate) async fn assert_nothing_is_left(&self) {
        assert_eq!(self.names::<KubernetesCluster>().await, [""; 0]);
        assert_eq!(self.names::<NixosConfiguration>().await, [""; 0]);
        assert_eq!(self.names::<Secret>().await, [""; 0]);
        assert_eq!(self.claims().await, BTreeMap::new());
        self.layer.assert_no_violations();
    }
}

pub(crate) fn context(client: Client, shutdown: CancellationToken) -> Context {
    Context {
        fence: Fence::open(),
        namespaces: Namespaces::ALL,
        events: Events::new(client.clone(), "nico-operator"),
        client,
        shutdown,
        namespace: "default".to_owned(),
    }
}

/// Waits until `probe` returns `Some`.
pub(crate) async fn eventually<T>(what: &str, probe: impl AsyncFnMut() -> Option<T>) -> T {
    eventually_within(TIMEOUT, what, probe).await
}

/// Like [`eventually`], with a custom timeout.
pub(crate) async fn eventually_within<T>(
    deadline: Duration,
    what: &str,
    mut probe: impl AsyncFnMut() -> Option<T>,
) -> T {
    nico_testbed::eventually(deadline, what, async || probe().await.ok_or("nothing")).await
}

async fn client(kubeconfig: &str) -> Client {
    Client::try_from(config(kubeconfig).await).unwrap()
}

async fn config(kubeconfig: &str) -> Config {
    let kubeconfig = Kubeconfig::from_yaml(kubeconfig).unwrap();
    Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default())
        .await
        .unwrap()
}

async fn install(client: &Client) {
    let definitions: Api<CustomResourceDefinition> = Api::all(client.clone());
    for (_, definition) in nico_api::crds::all() {
        definitions
            .create(&PostParams::default(), &definition)
            .await
            .unwrap();
    }
    eventually("the CRDs are served", async || {
        let namespace = "default";
        let machines: Api<Machine> = Api::namespaced(client.clone(), namespace);
        let configurations: Api<NixosConfiguration> = Api::namespaced(client.clone(), namespace);
        let clusters: Api<KubernetesCluster> = Api::namespaced(client.clone(), namespace);
        let request = ListParams::default();
        machines.list(&request).await.ok()?;
        configurations.list(&request).await.ok()?;
        clusters.list(&request).await.ok().map(drop)
    })
    .await;
}
