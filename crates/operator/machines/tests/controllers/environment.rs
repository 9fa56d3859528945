//! A test environment: an API server with the CRDs, and the running controllers.

use std::fmt::Debug;
use std::net::SocketAddr;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt};
use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, ObjectMeta};
use kube::api::{DeleteParams, DynamicObject, Patch, PatchParams, PostParams};
use kube::core::ApiResource;
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, Client, Resource, ResourceExt};
use nico_api::{Machine, MachineSpec, condition, crds};
use nico_machines::{Metrics, Settings};
use nico_runtime::context::Context;
use nico_runtime::events::Events;
use nico_runtime::leader::Fence;
use nico_runtime::namespaces::Namespaces;
use nico_ssh::test_server::{Behaviour, PrivateKey, TestServer, pem};
use nico_testbed::ControlPlane;
use prometheus_client::encoding::text::encode;
use prometheus_client::registry::Registry;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::task::JoinHandle;
use tokio_util::sync::{CancellationToken, DropGuard};

const NAMESPACE: &str = "default";
pub(crate) const OPERATOR_NAMESPACE: &str = "kube-system";

/// Timeout for every wait, long enough for a busy machine. Passing tests never reach it.
const TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct Environment {
    pub(crate) client: Client,
    registry: Registry,
    settings: Settings,
    _control_plane: ControlPlane,
    _directory: TempDir,
    operator: Option<(JoinHandle<Result<(), nico_machines::Error>>, DropGuard)>,
}

/// Expects a condition with this type and reason.
pub(crate) struct HasReason(pub(crate) &'static str, pub(crate) &'static str);

pub(crate) trait Expectation {
    fn holds(&self, machine: &Machine) -> bool;
}

impl Expectation for HasReason {
    fn holds(&self, machine: &Machine) -> bool {
        condition_of(machine, self.0).is_some_and(|found| found.reason == self.1)
    }
}

impl<F: Fn(&Machine) -> bool> Expectation for F {
    fn holds(&self, machine: &Machine) -> bool {
        self(machine)
    }
}

impl Environment {
    /// Starts the environment with long intervals, so that only changes trigger probes.
    pub(crate) async fn start() -> Self {
        Self::start_with(|_| {}).await
    }

    pub(crate) async fn start_with(
        adjust: impl FnOnce(&mut nico_machines::machine::Settings),
    ) -> Self {
        let control_plane = ControlPlane::start().await.expect("the API starts");
        let client = control_plane.client().await.expect("a client");
        install_crds(&client).await;

        let directory = TempDir::new().expect("a temporary directory");
        let mut settings = Settings::default();
        settings.configurations.base_path = directory.path().to_owned();
        settings.machines.discovery_interval = Duration::from_secs(3600);
        settings.machines.hardware_scan_interval = Duration::from_secs(3600);
        adjust(&mut settings.machines);
        let mut environment = Self {
            client,
            registry: Registry::default(),
            settings,
            _control_plane: control_plane,
            _directory: directory,
            operator: None,
        };
        environment.start_operator();
        environment
    }

    pub(crate) fn start_operator(&mut self) {
        let shutdown = CancellationToken::new();
        let context = Context {
            fence: Fence::open(),
            namespaces: Namespaces::ALL,
            events: Events::new(self.client.clone(), "nico-operator"),
            client: self.client.clone(),
            shutdown: shutdown.clone(),
            namespace: OPERATOR_NAMESPACE.to_owned(),
        };
        self.registry = Registry::default();
        let metrics = Metrics::register(&mut self.registry);
        let running = tokio::spawn(nico_machines::run(
            context,
            self.settings.clone(),
            metrics,
            Default::default(),
        ));
        self.operator = Some((running, shutdown.drop_guard()));
    }

    /// Requests a graceful shutdown of the operator and waits for it.
    pub(crate) async fn stop_operator(&mut self) {
        let (running, shutdown) = self.operator.take().expect("the operator runs");
        drop(shutdown);
        let outcome = with_timeout(running)
            .await
            .expect("the operator does not panic");
        outcome.expect("the operator shuts down cleanly");
    }

    pub(crate) async fn stop(mut self) {
        self.stop_operator().await;
    }

    pub(crate) fn secrets(&self) -> Api<Secret> {
        Api::namespaced(self.client.clone(), NAMESPACE)
    }

    pub(crate) fn operator_secrets(&self) -> Api<Secret> {
        Api::namespaced(self.client.clone(), OPERATOR_NAMESPACE)
    }

    fn machines(&self) -> Api<Machine> {
        Api::namespaced(self.client.clone(), NAMESPACE)
    }

    pub(crate) async fn create_key(&self, name: &str, key: &PrivateKey) {
        self.create_secret(name, &[("ssh-privatekey", &pem(key))])
            .await;
    }

    pub(crate) async fn create_secret(&self, name: &str, data: &[(&str, &str)]) {
        let data = data
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        let secret = Secret {
            metadata: ObjectMeta {
                name: Some(name.to_owned()),
                ..ObjectMeta::default()
            },
            string_data: Some(data.collect()),
            ..Secret::default()
        };
        self.secrets()
            .create(&PostParams::default(), &secret)
            .await
            .expect("the Secret is new");
    }

    pub(crate) async fn create(&self, name: &str, spec: MachineSpec) {
        let machine = Machine::new(name, spec);
        self.machines()
            .create(&PostParams::default(), &machine)
            .await
            .expect("a valid Machine");
    }

    /// Creates a Machine whose spec is arbitrary JSON, which may be invalid.
    pub(crate) async fn create_raw(&self, name: &str, spec: Value) {
        let resource = ApiResource::erase::<Machine>(&());
        let machine = DynamicObject::new(name, &resource).data(json!({"spec": spec}));
        let api: Api<DynamicObject> =
            Api::namespaced_with(self.client.clone(), NAMESPACE, &resource);
        api.create(&PostParams::default(), &machine)
            .await
            .expect("the CRD has no schema");
    }

    pub(crate) async fn patch(&self, name: &str, patch: Value) {
        let patch = Patch::Merge(patch);
        self.machines()
            .patch(name, &PatchParams::default(), &patch)
            .await
            .expect("a valid patch");
    }

    pub(crate) async fn annotate(&self, name: &str, annotation: &str, value: &str) {
        self.patch(
            name,
            json!({"metadata": {"annotations": {annotation: value}}}),
        )
        .await;
    }

    pub(crate) async fn delete(&self, name: &str) {
        self.machines()
            .delete(name, &DeleteParams::default())
            .await
            .expect("the Machine exists");
    }

    pub(crate) async fn machine(&self, name: &str) -> Machine {
        self.machines().get(name).await.expect("the Machine exists")
    }

    /// Waits until the Machine meets the expectation, and returns it.
    pub(crate) async fn wait_for_machine(&self, name: &str, expected: impl Expectation) -> Machine {
        let config = watcher::Config::default().fields(&format!("metadata.name={name}"));
        let mut last = None;
        let found = wait_for(self.machines(), config, |machine| {
            last = Some(machine.clone());
            expected.holds(machine)
        })
        .await;
        found.unwrap_or_else(|| panic!("Machine {name} did not become as expected: {last:#?}"))
    }

    /// Waits for an Event on the named object and returns its note.
    pub(crate) async fn wait_for_event(&self, machine: &str, reason: &str) -> String {
        let events: Api<Event> = Api::namespaced(self.client.clone(), NAMESPACE);
        let found = wait_for(events, watcher::Config::default(), |event| {
            let regarding = event
                .regarding
                .as_ref()
                .and_then(|object| object.name.as_deref());
            regarding == Some(machine) && event.reason.as_deref() == Some(reason)
        })
        .await;
        let event = found.unwrap_or_else(|| panic!("no event {reason} on {machine}"));
        event.note.unwrap_or_default()
    }

    pub(crate) async fn wait_for_metric(&self, line: &str) {
        self.wait_for_metrics(|text| text.contains(line)).await;
    }

    /// Polls the metrics until their text satisfies `expected`. Unlike objects, metrics cannot be watched.
    pub(crate) async fn wait_for_metrics(&self, expected: impl Fn(&str) -> bool) {
        let read = || {
            let mut text = String::new();
            encode(&mut text, &self.registry).expect("metrics can be written");
            text
        };
        let poll = async {
            let mut tick = tokio::time::interval(Duration::from_millis(10));
            while !expected(&read()) {
                tick.tick().await;
            }
        };
        let outcome = tokio::time::timeout(TIMEOUT, poll).await;
        assert!(
            outcome.is_ok(),
            "metrics did not become as expected:\n{}",
            read()
        );
    }

    /// Removes the schema from the Machine CRD, as if an older version of the CRD had none.
    pub(crate) async fn accept_any_machine(&self) {
        let api: Api<CustomResourceDefinition> = Api::all(self.client.clone());
        let schema = json!([{
            "op": "replace", "path": "/spec/versions/0/schema/openAPIV3Schema",
            "value": {"type": "object", "x-kubernetes-preserve-unknown-fields": true},
        }]);
        let patch = Patch::Json::<()>(serde_json::from_value(schema).expect("a patch"));
        let name = "machines.nio.homystack.com";
        api.patch(name, &PatchParams::default(), &patch)
            .await
            .expect("a valid CRD");
    }
}

async fn install_crds(client: &Client) {
    let api: Api<CustomResourceDefinition> = Api::all(client.clone());
    for (_, crd) in crds::all() {
        api.create(&PostParams::default(), &crd)
            .await
            .expect("a valid CRD");
    }
    for (_, crd) in crds::all() {
        let config =
            watcher::Config::default().fields(&format!("metadata.name={}", crd.name_any()));
        wait_for(api.clone(), config, |crd| {
            let conditions = crd
                .status
                .as_ref()
                .and_then(|status| status.conditions.as_ref());
            conditions
                .into_iter()
                .flatten()
                .any(|found| found.type_ == "Established" && found.status == "True")
        })
        .await
        .expect("the CRD is established");
    }
}

async fn wait_for<K>(
    api: Api<K>,
    config: watcher::Config,
    mut expected: impl FnMut(&K) -> bool,
) -> Option<K>
where
    K: Resource + Clone + DeserializeOwned + Debug + Send + 'static,
{
    let objects = watcher(api, config).default_backoff().applied_objects();
    let found = objects
        .into_stream()
        .filter_map(|object| std::future::ready(object.ok()))
        .filter(|object| std::future::ready(expected(object)));
    let mut found = std::pin::pin!(found);
    tokio::time::timeout(TIMEOUT, found.next())
        .await
        .ok()
        .flatten()
}

pub(crate) fn condition_of<'a>(machine: &'a Machine, kind: &str) -> Option<&'a Condition> {
    condition::find(&machine.status.as_ref()?.conditions, kind)
}

pub(crate) fn reason_of<'a>(machine: &'a Machine, kind: &str) -> &'a str {
    condition_of(machine, kind).map_or("", |found| &found.reason)
}

/// Awaits a future and panics on timeout.
pub(crate) async fn with_timeout<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(TIMEOUT, future)
        .await
        .expect("the future completes in time")
}

/// Starts a server at an address where another one has just stopped.
pub(crate) async fn listen_again(address: SocketAddr, behaviour: Behaviour) -> TestServer {
    let start = async {
        loop {
            match TestServer::start_at(address, behaviour.clone()).await {
                Ok(server) => return server,
                Err(_) => tokio::task::yield_now().await,
            }
        }
    };
    with_timeout(start).await
}
