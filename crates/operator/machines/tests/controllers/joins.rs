//! Tests the operation `Join` between two sandbox hosts, whose hooks are real scripts.

use std::path::Path;

use k8s_openapi::api::events::v1::Event;
use kube::api::{ListParams, Patch, PatchParams, PostParams};
use kube::{Api, Client};
use nico_api::machine_operation::OperationPhase::{self, Failed, Succeeded};
use nico_api::{MachineOperation, labels};
use nico_sandbox::{Sandbox, tools};
use serde_json::{Value, json};

use crate::support::{Cluster, eventually, eventually_true};

const SECRET: &str = "open-sesame";

/// Numbers its credentials, and logs the role of each.
const CREATE: &str = r#"echo "$1" >>/var/created
echo "token=open-sesame-$(grep -c . /var/created)""#;

/// Logs its input, and the processes that have it in their arguments. Waits while `/var/hold` exists.
const JOIN: &str = r#"read -r input
grep -als 'open-[s]esame' /proc/[0-9]*/cmdline >>/var/exposed
echo "$input" >>/var/received
[ ! -e /var/refuse ] || { echo "the server refused ${input#*=}" >&2; exit 1; }
while [ -e /var/hold ]; do sleep 0.05; done
touch /var/joined"#;

fn operations(client: &Client) -> Api<MachineOperation> {
    Api::namespaced(client.clone(), "default")
}

async fn create(client: &Client, name: &str, mut spec: Value) -> kube::Result<()> {
    spec["machineRef"] = json!({"name": "w"});
    let operation = MachineOperation::new(name, serde_json::from_value(spec).unwrap());
    let (operations, parameters) = (operations(client), PostParams::default());
    operations.create(&parameters, &operation).await.map(drop)
}

fn join_through(machine: &str) -> Value {
    json!({"type": "Join", "join": {"through": {"name": machine}, "role": "Worker"}})
}

/// Waits until an operation has finished, and checks its result.
async fn ends(client: &Client, name: &str, phase: OperationPhase, words: &str) {
    let operation = eventually(&operations(client), name, MachineOperation::is_finished).await;
    let status = operation.status.unwrap();
    let message = status.message.unwrap();
    assert_eq!(status.phase, Some(phase), "{message}");
    assert!(message.contains(words), "{message}");
}

async fn claim(cluster: &Cluster, machine: &str, name: &str, role: &str) {
    let patch = Patch::Merge(json!({"metadata": {
        "labels": {labels::CLUSTER: name, labels::ROLE: role},
        "annotations": {labels::CLUSTER_UID: format!("{name}-uid")},
    }}));
    let (machines, parameters) = (cluster.machines(), PatchParams::default());
    machines.patch(machine, &parameters, &patch).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn credentials_reach_only_the_hook_of_a_machine_in_the_same_cluster() {
    if let Err(missing) = tools::check(&[]) {
        nico_requirements::skip(&missing.to_string());
        return;
    }
    let hosts = [("cp", 11), ("w", 12)];
    let sandbox = tokio::task::block_in_place(|| {
        // The hosts never run the `nico` binary, so any path works.
        let mut sandbox = Sandbox::create(Path::new("/bin/true")).unwrap();
        sandbox.add_hosts(&hosts).unwrap();
        sandbox
    });
    let on = |index: usize, command: &str| {
        let output = sandbox.hosts()[index].run(command).unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    let hook = |index, name: &str, body: &str| {
        let path = format!("/etc/nico/kubernetes/{name}");
        let write = format!("cat >{path} <<'END'\n#!/bin/sh\n{body}\nEND\nchmod +x {path}");
        on(index, &format!("mkdir -p /etc/nico/kubernetes; {write}"));
    };
    hook(0, "create-join-credentials", CREATE);
    hook(1, "needs-join", "[ ! -e /var/joined ]");
    hook(1, "join", JOIN);
    let cluster = Cluster::start().await;
    let client = &cluster.client;
    let key = sandbox.private_key().unwrap();
    cluster.secret("machine-key", "ssh-privatekey", &key).await;
    let operator = cluster.operator();
    for (name, number) in hosts {
        let address = sandbox.network().address(number).to_string();
        cluster.machine(name, &address).await;
        cluster.wait_for_reachable(name, "Connected").await;
    }
    let start = async |name| create(client, name, join_through("cp")).await.unwrap();

    claim(&cluster, "cp", "home", "control-plane").await;
    claim(&cluster, "w", "other", "worker").await;
    start("foreign").await;
    let refusal = "cp is not a control plane of cluster other";
    ends(client, "foreign", Failed, refusal).await;
    assert_eq!(on(0, "cat /var/created"), "");

    claim(&cluster, "w", "home", "worker").await;
    on(1, "touch /var/refuse");
    start("refused").await;
    ends(client, "refused", Failed, "the server refused [redacted]").await;

    // The next operator finds no credentials anywhere, and creates new ones.
    on(1, "mv /var/refuse /var/hold");
    start("resumed").await;
    let has_received = |token: &str| on(1, "cat /var/received").contains(token);
    assert!(eventually_true(|| has_received("sesame-2")).await);
    operator.kill().await;
    let _operator = cluster.operator();
    assert!(eventually_true(|| has_received("sesame-3")).await);
    on(1, "rm /var/hold");
    ends(client, "resumed", Succeeded, "has joined").await;

    start("repeated").await;
    ends(client, "repeated", Succeeded, "has joined").await;
    assert_eq!(on(0, "cat /var/created"), "worker\n".repeat(3));
    assert_eq!(on(1, "cat /var/exposed"), "");

    on(1, "rm /var/joined");
    hook(0, "create-join-credentials", &format!("echo {SECRET}"));
    start("malformed").await;
    let fault = "Cannot create join credentials on cp: line 1 ";
    ends(client, "malformed", Failed, fault).await;

    cluster.wait_for_warning("OperationFailed", fault).await;
    let (events, all) = (Api::<Event>::all(client.clone()), ListParams::default());
    let stored = json!([
        operations(client).list(&all).await.unwrap(),
        events.list(&all).await.unwrap(),
    ]);
    assert!(!stored.to_string().contains(SECRET), "{stored}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_api_refuses_a_join_without_another_machine() {
    let cluster = Cluster::start().await;
    let mut reboot = join_through("cp");
    reboot["type"] = json!("Reboot");
    for (spec, expected) in [
        (json!({"type": "Join"}), "join is required"),
        (reboot, "not allowed for other types"),
        (join_through("w"), "cannot join through itself"),
    ] {
        let error = create(&cluster.client, "op", spec).await.unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
}
