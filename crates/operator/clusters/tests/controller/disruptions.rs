//! Tests disruption checks: inspections of control plane nodes, and reboot requests.

use kube::Api;
use kube::api::{Patch, PatchParams, PostParams};
use nico_api::MachineOperation;
use nico_api::kubernetes_cluster::{Change, conditions as kind};
use serde_json::json;

use crate::creation::{FIVE, home};
use crate::events::notes;
use crate::lab::{COMMIT, Lab, eventually};
use crate::machine_layer::renew_lease;
use crate::versions::{change, commit};

#[tokio::test(flavor = "multi_thread")]
async fn a_revision_that_breaks_the_api_server_stops_at_the_first_control_plane() {
    let lab = Lab::start(&FIVE).await;
    let commits = lab.layer.commits();
    lab.kubeconfigs.inspect_with(move |machine| {
        let api_server = match commits(machine) == Some(commit('2')) {
            true => "not-ready connection refused",
            false => "ready",
        };
        format!("distribution: kubeadm\napi-server: {api_server}\netcd: unknown")
    });
    let operator = lab.operator().await;
    lab.create("home", home()).await;
    lab.condition("home", kind::READY, "True").await;
    assert_eq!(lab.status("home").await.distribution.unwrap(), "kubeadm");

    let first = json!({"order": "ControlPlaneFirst"});
    change(&lab, json!({"ref": commit('2'), "rollout": first})).await;
    let blocker = r#"cluster="home",change="Update",reason="NodeUnhealthy"} 1"#;
    let is_exported = async || operator.metrics().contains(blocker).then_some(());
    eventually("the blocker is a metric", is_exported).await;
    assert_eq!(lab.status("home").await.control_plane_ready.unwrap(), "2/3");

    change(&lab, json!({"rollout": {"nodeReadyTimeout": "1s"}})).await;
    let message = lab.reason("home", kind::ROLLING_OUT, "NodeFailed").await;
    assert!(
        message.contains("API server is not ready: connection refused"),
        "{message}"
    );
    notes(&lab, "NodeRecovered", 1).await;
    let log = lab.layer.log();
    let changed = log.iter().filter(|(_, revision)| revision != COMMIT);
    assert_eq!(
        Vec::from_iter(changed),
        [&("cp-01".to_owned(), commit('2'))]
    );
    assert_eq!(lab.layer.commits()("cp-01").unwrap(), COMMIT);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_control_plane_reboots_only_after_the_first_has_proven_healthy() {
    let lab = Lab::start(&FIVE).await;
    let _operator = lab.operator().await;
    lab.create("home", home()).await;
    lab.condition("home", kind::READY, "True").await;
    let operations: Api<MachineOperation> = lab.api();
    let is_approved = async |name: &str| operations.get(name).await.unwrap().is_approved();
    let request = async |name: &str| {
        let operation = json!({"metadata": {"name": name},
            "spec": {"machineRef": {"name": name}, "type": "Reboot"}});
        let operation = serde_json::from_value(operation).unwrap();
        operations
            .create(&PostParams::default(), &operation)
            .await
            .unwrap();
    };
    let is_blocked = async |machine: &str, reason: &str| {
        let blockers = lab.status("home").await.blockers;
        let mut reboots = blockers.iter().filter(|it| it.change == Change::Reboot);
        let found = reboots.any(|it| it.machine.as_deref() == Some(machine) && it.reason == reason);
        found.then_some(())
    };

    request("cp-01").await;
    eventually("cp-01 may reboot", async || {
        is_approved("cp-01").await.then_some(())
    })
    .await;
    request("cp-02").await;
    eventually("cp-02 waits", async || {
        is_blocked("cp-02", "AnotherChangeFirst").await
    })
    .await;
    let now = k8s_openapi::jiff::Timestamp::now()
        .strftime("%FT%TZ")
        .to_string();
    let done = Patch::Merge(json!({"status": {"phase": "Succeeded", "finishedAt": now}}));
    operations
        .patch_status("cp-01", &PatchParams::default(), &done)
        .await
        .unwrap();
    eventually("cp-01 is checked", async || {
        is_blocked("cp-01", "HealthCheck").await
    })
    .await;
    assert!(!is_approved("cp-02").await);

    eventually("cp-02 may reboot", async || {
        renew_lease(&lab.workload_client, "cp-01").await.unwrap();
        is_approved("cp-02").await.then_some(())
    })
    .await;
}
