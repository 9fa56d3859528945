//! Tests the MachineOperation controller against the embedded API server and a fake host.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::api::{DeleteParams, Patch, PatchParams, PostParams};
use kube::runtime::wait::{await_condition, conditions};
use kube::{Api, CustomResourceExt, ResourceExt};
use nico_api::machine_operation::OperationPhase::{self, Failed, Pending, Running, Succeeded};
use nico_api::{Machine, MachineOperation, labels};
use nico_ssh::test_server::{Behaviour, Reply, TestServer, key};
use serde_json::{Value, json};

use crate::environment::{Environment, HasReason, with_timeout};
use crate::machines::at;

/// The state of a fake host. The host derives its replies from this state and never runs a command.
#[derive(Default)]
struct Host {
    boot: u32,
    is_activating: bool,
    /// The reboot commands received so far.
    reboots: Vec<String>,
    /// The replies to the next removals of an etcd member.
    replies: VecDeque<Reply>,
}

impl Host {
    fn answer(&mut self, command: &str) -> Reply {
        if command.contains("inspect") {
            let guard = if self.is_activating { "running" } else { "" };
            return Reply::stdout(format!("boot=boot-{}\nguard={guard}\n", self.boot));
        }
        if command.contains("reboot") {
            self.reboots.push(command.replace('\'', ""));
        }
        let is_removal = command.ends_with("RemoveEtcdMember");
        let reply = is_removal.then(|| self.replies.pop_front()).flatten();
        reply.unwrap_or(Reply::stdout(""))
    }
}

struct Lab {
    environment: Environment,
    host: Arc<Mutex<Host>>,
    _server: TestServer,
}

impl Lab {
    /// Starts an operator with the Machine `m`.
    async fn start() -> Self {
        let environment = Environment::start().await;
        let host = Arc::new(Mutex::new(Host::default()));
        let shared = Arc::clone(&host);
        let behaviour = Behaviour::new(key(1))
            .authorize(&key(2))
            .on_command(move |command| shared.lock().unwrap().answer(command));
        let server = TestServer::start(behaviour).await.unwrap();
        environment.create_key("ssh", &key(2)).await;
        environment.create("m", at(server.address())).await;
        environment
            .wait_for_machine("m", HasReason("Reachable", "Connected"))
            .await;
        Self {
            environment,
            host,
            _server: server,
        }
    }

    fn host(&self) -> MutexGuard<'_, Host> {
        self.host.lock().unwrap()
    }

    fn operations(&self) -> Api<MachineOperation> {
        Api::namespaced(self.environment.client.clone(), "default")
    }

    async fn create(&self, name: &str, mut spec: Value) {
        spec["machineRef"] = json!({"name": "m"});
        let operation = MachineOperation::new(name, serde_json::from_value(spec).unwrap());
        let created = self.operations();
        let created = created.create(&PostParams::default(), &operation).await;
        created.unwrap();
    }

    async fn approve(&self, name: &str) {
        let patch = Patch::Merge(json!({"metadata": {"annotations": {labels::APPROVED: "true"}}}));
        let (operations, parameters) = (self.operations(), PatchParams::default());
        operations.patch(name, &parameters, &patch).await.unwrap();
    }

    /// Waits for a phase with a message that contains `words`.
    async fn until(&self, name: &str, phase: OperationPhase, words: &str) -> MachineOperation {
        let is_there = |operation: Option<&MachineOperation>| {
            let status = operation.and_then(|operation| operation.status.as_ref());
            status.is_some_and(|status| {
                let message = status.message.as_deref().unwrap_or_default();
                status.phase == Some(phase) && message.contains(words)
            })
        };
        let found = with_timeout(await_condition(self.operations(), name, is_there)).await;
        found.unwrap().unwrap()
    }

    async fn until_reboots(&self, count: usize) {
        let mut tick = tokio::time::interval(std::time::Duration::from_millis(10));
        with_timeout(async {
            while self.host().reboots.len() < count {
                tick.tick().await;
            }
        })
        .await;
    }
}

fn failure(stderr: &str) -> Reply {
    Reply::Output {
        status: 1,
        stdout: Vec::new(),
        stderr: stderr.into(),
    }
}

#[tokio::test]
async fn a_reboot_survives_a_restart_of_the_operator_and_is_not_repeated() {
    let mut lab = Lab::start().await;
    lab.create("reboot", json!({"type": "Reboot"})).await;
    lab.until_reboots(1).await;
    lab.environment.stop_operator().await;
    let running = lab.operations().get("reboot").await.unwrap();
    assert_eq!(running.phase(), Running);
    assert_eq!(running.status.unwrap().boot_id.unwrap(), "boot-0");

    // The boot ID is unchanged, as if the command had been lost, so the next operator sends it again.
    let sent = lab.host().reboots.len();
    lab.environment.start_operator();
    lab.until_reboots(sent + 1).await;
    lab.environment.stop_operator().await;
    lab.host().boot = 1;
    lab.environment.start_operator();
    let done = lab.until("reboot", Succeeded, "has rebooted").await;
    lab.environment
        .wait_for_event("reboot", "OperationSucceeded")
        .await;

    // A backup tool restores the object without its UID and status.
    let mut copy = MachineOperation::new("copy", done.spec.clone());
    copy.metadata.annotations = done.metadata.annotations.clone();
    let (operations, parameters) = (lab.operations(), PostParams::default());
    operations.create(&parameters, &copy).await.unwrap();
    lab.until("copy", Failed, "backup").await;
    let reboots = lab.host().reboots.clone();
    let is_for_first_boot = |command: &String| command.ends_with("reboot boot-0");
    assert!(reboots.iter().all(is_for_first_boot), "{reboots:?}");

    let old = Patch::Merge(json!({"status": {"finishedAt": "2020-01-01T00:00:00Z"}}));
    let parameters = PatchParams::default();
    let aged = operations.patch_status("reboot", &parameters, &old).await;
    let uid = aged.unwrap().uid().unwrap();
    let deleted = await_condition(operations, "reboot", conditions::is_deleted(&uid));
    with_timeout(deleted).await.unwrap();
}

#[tokio::test]
async fn a_disruption_waits_for_approval_an_activation_and_another_disruption() {
    let lab = Lab::start().await;
    let claim = json!({"metadata": {"labels": {labels::CLUSTER: "home"}}});
    lab.environment.patch("m", claim).await;
    lab.host().is_activating = true;
    lab.create("reboot", json!({"type": "Reboot"})).await;
    lab.create("restart", json!({"type": "RestartKubernetes"}))
        .await;
    lab.until("reboot", Pending, "cluster home to approve")
        .await;
    lab.approve("reboot").await;
    lab.until("reboot", Pending, "the activation").await;
    assert_eq!(lab.host().reboots, [""; 0]);

    lab.host().is_activating = false;
    lab.until("reboot", Running, "Rebooting").await;
    lab.approve("restart").await;
    lab.until("restart", Pending, "operation reboot").await;
    lab.host().boot = 1;
    lab.until("restart", Succeeded, "has been restarted").await;
    let reboot = lab.operations().get("reboot").await.unwrap();
    assert_eq!(reboot.phase(), Succeeded);
}

#[tokio::test]
async fn a_renewal_removes_the_old_expiry_and_requests_a_scan() {
    let lab = Lab::start().await;
    let machines: Api<Machine> = Api::namespaced(lab.environment.client.clone(), "default");
    let time = "2020-01-01T00:00:00Z";
    let certificate = json!({"file": "a.crt", "notBefore": time, "notAfter": time});
    let expiry = Patch::Merge(json!({"status": {"certificate": certificate}}));
    let parameters = PatchParams::default();
    machines
        .patch_status("m", &parameters, &expiry)
        .await
        .unwrap();
    for (name, renews) in [("restart", false), ("renewal", true)] {
        let spec = json!({"type": "RestartKubernetes", "renewCertificates": renews});
        lab.create(name, spec).await;
        lab.until(name, Succeeded, "has been restarted").await;
        let machine = machines.get("m").await.unwrap();
        let is_requested = machine.annotations().contains_key(labels::RECONCILE_AT);
        let is_removed = machine.status.unwrap().certificate.is_none();
        assert_eq!((is_removed, is_requested), (renews, renews), "{name}");
    }
}

#[tokio::test]
async fn the_removal_of_a_member_is_retried_only_while_etcd_is_unhealthy() {
    let lab = Lab::start().await;
    let removal = json!({"type": "RemoveEtcdMember", "etcdMember": "a1"});
    let unhealthy = failure("etcdserver: unhealthy cluster");
    lab.host().replies.push_back(unhealthy);
    lab.create("first", removal.clone()).await;
    lab.until("first", Succeeded, "member a1").await;
    assert!(lab.host().replies.is_empty());

    let no_leader = failure("etcdserver: no leader");
    lab.host().replies.push_back(no_leader);
    lab.create("second", removal).await;
    lab.until("second", Failed, "etcdserver: no leader").await;
}

#[tokio::test]
async fn a_missing_operation_crd_does_not_block_other_controllers_and_can_be_installed_later() {
    let mut lab = Lab::start().await;
    lab.environment.stop_operator().await;
    let definitions: Api<CustomResourceDefinition> = Api::all(lab.environment.client.clone());
    let name = MachineOperation::crd_name();
    let uid = definitions.get(name).await.unwrap().uid().unwrap();
    let parameters = DeleteParams::default();
    definitions.delete(name, &parameters).await.unwrap();
    let deleted = await_condition(definitions.clone(), name, conditions::is_deleted(&uid));
    with_timeout(deleted).await.unwrap();

    lab.environment.start_operator();
    let spec = lab.environment.machine("m").await.spec;
    lab.environment.create("other", spec).await;
    let connected = HasReason("Reachable", "Connected");
    lab.environment.wait_for_machine("other", connected).await;

    let (definition, parameters) = (MachineOperation::crd(), PostParams::default());
    definitions.create(&parameters, &definition).await.unwrap();
    let established = await_condition(definitions, name, conditions::is_crd_established());
    with_timeout(established).await.unwrap();
    lab.create("restart", json!({"type": "RestartKubernetes"}))
        .await;
    lab.until("restart", Succeeded, "").await;
}
