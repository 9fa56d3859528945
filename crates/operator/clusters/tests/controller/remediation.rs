//! Tests the repair of dead nodes, with the default timeouts.

use std::time::Duration;

use kube::api::DeleteParams;
use nico_api::kubernetes_cluster::conditions::READY;
use nico_api::{Machine, labels};
use nico_clock as clock;
use serde_json::json;

use crate::events::notes;
use crate::lab::{Lab, Operator, eventually};
use crate::machine_layer::{MINIMAL, set_node_ready};
use crate::time::MARGIN;

/// The default of `unhealthyTimeout` and of `stepTimeout`.
const TIMEOUT: Duration = Duration::from_mins(5);

/// Returns a cluster of three nodes, in which the Nodes of `dead` have just failed. `w-03` is a spare.
async fn cluster_with(dead: &[&str]) -> (Lab, Operator) {
    let mut lab = Lab::start(&["cp-01", "w-01", "w-02", "w-03"]).await;
    let spec = json!({
        "controlPlane": {"machines": ["cp-01"]},
        "dataPlane": {"machineSelector": {"matchLabels": {"role": "w"}}, "count": 2},
        "remediation": {},
    });
    let operator = lab.form(spec).await;
    for name in dead {
        set_node_ready(&lab.nodes(), name, false).await.unwrap();
    }
    operator.until(&lab, READY, "False").await;
    operator.catch_up().await;
    (lab, operator)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dead_worker_is_restarted_then_rebooted_and_replaced_once_it_is_off() {
    let (lab, operator) = cluster_with(&["w-01"]).await;
    for step in ["w-01 RestartKubernetes", "w-01 Reboot"] {
        operator.skip(TIMEOUT - MARGIN).await;
        assert_eq!(lab.open_operations().await, [""; 0], "before {step}");
        operator.skip(MARGIN).await;
        lab.complete(&[step]).await;
        operator.catch_up().await;
    }
    notes(&lab, "NodeRemediating", 2).await;

    // Without a power device, the host may still run its Pods.
    operator.skip(TIMEOUT).await;
    assert!(lab.claims().await.contains_key("w-01"));
    assert!(!lab.claims().await.contains_key("w-03"));

    lab.patch_machine_status("w-01", json!({"discoverable": false}))
        .await;
    lab.annotate::<Machine>("w-01", labels::CONFIRMED_OFF, clock::now())
        .await;
    eventually("w-03 has replaced w-01", async || {
        operator.skip(Duration::from_secs(5)).await;
        let claims = lab.claims().await;
        claims.keys().eq(["cp-01", "w-02", "w-03"]).then_some(())
    })
    .await;
    operator.until(&lab, READY, "True").await;
    assert!(lab.nodes().get_opt("w-01").await.unwrap().is_none());
    let reset = ("w-01".to_owned(), MINIMAL.to_owned());
    assert!(!lab.layer.log().contains(&reset), "w-01 keeps its disk");
}

#[tokio::test(flavor = "multi_thread")]
async fn no_node_is_repaired_while_too_many_are_unhealthy() {
    let (lab, operator) = cluster_with(&["w-01", "w-02"]).await;
    operator.skip(TIMEOUT * 4).await;
    assert_eq!(lab.open_operations().await, [""; 0]);

    // The other node gets a full step to follow, because both may have been waiting for the same cause to end.
    set_node_ready(&lab.nodes(), "w-02", true).await.unwrap();
    eventually("w-02 is back", async || {
        operator.catch_up().await;
        let ready = lab.status("home").await.data_plane_ready?;
        (ready == "1/2").then_some(())
    })
    .await;
    operator.skip(TIMEOUT - MARGIN).await;
    assert_eq!(lab.open_operations().await, [""; 0]);
    operator.skip(MARGIN).await;
    lab.complete(&["w-01 RestartKubernetes"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_without_its_node_is_restarted_at_growing_intervals_also_without_remediation() {
    let mut lab = Lab::start(&["cp-01", "w-01"]).await;
    let spec =
        json!({"controlPlane": {"machines": ["cp-01"]}, "dataPlane": {"machines": ["w-01"]}});
    let operator = lab.form(spec).await;
    let (nodes, parameters) = (lab.nodes(), DeleteParams::default());
    nodes.delete("w-01", &parameters).await.unwrap();
    operator.until(&lab, READY, "False").await;
    for minutes in [1, 2, 4] {
        operator
            .skip(Duration::from_mins(minutes) - MARGIN * 2)
            .await;
        assert_eq!(lab.open_operations().await, [""; 0], "{minutes}");
        operator.skip(MARGIN * 2).await;
        lab.complete(&["w-01 RestartKubernetes"]).await;
        operator.catch_up().await;
    }
}
