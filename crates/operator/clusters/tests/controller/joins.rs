//! Tests the join of a host that needs credentials.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::Api;
use kube::api::{Patch, PatchParams};
use nico_api::MachineOperation;
use nico_api::kubernetes_cluster::conditions as kind;
use nico_api::machine_operation::JoinRole;
use serde_json::json;

use crate::lab::{Lab, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_join_is_reported_and_retried_by_a_restarted_operator() {
    let lab = Lab::start(&["cp-01", "cp-02"]).await;
    let has_joined = Arc::new(AtomicBool::new(false));
    let on_host = Arc::clone(&has_joined);
    lab.kubeconfigs.inspect_with(move |machine| {
        let state = match machine == "cp-01" || on_host.load(Ordering::SeqCst) {
            true => "api-server: ready\netcd: unknown",
            false => "api-server: not-ready no manifest\netcd: no-data\nneeds-join: yes",
        };
        format!("distribution: kubeadm\nhooks: yes\n{state}")
    });
    let operations: Api<MachineOperation> = lab.api();
    let attempt =
        async |name: &str| eventually(name, async || operations.get_opt(name).await.unwrap()).await;
    let finish = async |name: &str, phase: &str| {
        // The end lies in the past, so that the backoff is over.
        let end = (Timestamp::now() - SignedDuration::from_secs(60)).strftime("%FT%TZ");
        let status =
            json!({"phase": phase, "message": "no route to host", "finishedAt": end.to_string()});
        let patch = Patch::Merge(json!({"status": status}));
        let parameters = PatchParams::default();
        operations
            .patch_status(name, &parameters, &patch)
            .await
            .unwrap();
    };
    let operator = lab.operator().await;
    let spec = json!({"controlPlane": {"machines": ["cp-01", "cp-02"]}});
    lab.create("home", spec).await;

    let first = attempt("home-join-cp-02-1").await;
    let join = first.spec.join.unwrap();
    assert_eq!(
        (&*join.through.name, join.role),
        ("cp-01", JoinRole::ControlPlane)
    );
    operator.stop().await;
    finish("home-join-cp-02-1", "Failed").await;

    let _operator = lab.operator().await;
    attempt("home-join-cp-02-2").await;
    let message = lab.reason("home", kind::READY, "JoinFailed").await;
    assert!(
        message.contains("cp-02 failed to join: no route to host"),
        "{message}"
    );

    has_joined.store(true, Ordering::SeqCst);
    finish("home-join-cp-02-2", "Succeeded").await;
    lab.condition("home", kind::READY, "True").await;
    eventually("the operations are deleted", async || {
        lab.names::<MachineOperation>()
            .await
            .is_empty()
            .then_some(())
    })
    .await;
}
