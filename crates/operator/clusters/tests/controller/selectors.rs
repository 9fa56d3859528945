//! Tests changing the selector of a running cluster. Machines that no longer match are replaced:
//! each new machine joins before the old one leaves.

use std::time::Duration;

use kube::api::{Api, Patch, PatchParams};
use nico_api::KubernetesCluster;
use nico_api::condition;
use nico_api::kubernetes_cluster::conditions as kind;
use serde_json::{Value, json};

use crate::lab::{COMMIT, Lab, Operator, eventually_within};
use crate::machine_layer::MINIMAL;

/// Enough for several consecutive rollouts on a busy host.
const TIMEOUT: Duration = Duration::from_secs(240);

fn plane(role: &str, count: usize) -> Value {
    json!({"machineSelector": {"matchLabels": {"role": role}}, "count": count})
}

/// Returns a Ready cluster and its operator.
async fn ready(machines: &[&str], control_planes: usize, workers: usize) -> (Lab, Operator) {
    let lab = Lab::start(machines).await;
    let operator = lab.operator().await;
    let planes = [plane("cp", control_planes), plane("w", workers)];
    let [control_plane, data_plane] = planes;
    let spec = json!({"controlPlane": control_plane, "dataPlane": data_plane});
    lab.create("home", spec).await;
    lab.condition("home", kind::READY, "True").await;
    (lab, operator)
}

/// Changes the selector of `plane` to the label `role`, and waits until the cluster is Ready with
/// exactly the `expected` machines. Returns the message of `MachinesSelected`.
async fn select(lab: &Lab, plane: &str, role: &str, expected: &[&str]) -> String {
    let clusters: Api<KubernetesCluster> = lab.api();
    let selector = json!({"machineSelector": {"matchLabels": {"role": role}}});
    let patch = Patch::Merge(json!({"spec": {plane: selector}}));
    let parameters = PatchParams::default();
    clusters.patch("home", &parameters, &patch).await.unwrap();
    eventually_within(
        TIMEOUT,
        &format!("{expected:?} are the cluster"),
        async || {
            let status = lab.approve_removals("home").await;
            let is_healthy = condition::is_true(&status.conditions, kind::READY)
                && status.applied_machines.keys().eq(expected)
                && lab.claims().await.keys().eq(expected);
            let selected = condition::find(&status.conditions, kind::MACHINES_SELECTED)?;
            // Wait for the final message, which is written after the last machine has left.
            let is_last = !selected.message.contains("must leave first");
            (is_healthy && is_last).then(|| selected.message.clone())
        },
    )
    .await
}

/// Returns the position in the log at which `what` was first applied to a machine.
fn log_position(lab: &Lab, machine: &str, what: &str) -> usize {
    let log = lab.layer.log();
    let log_position = log
        .iter()
        .position(|(name, it)| name == machine && it == what);
    log_position.unwrap_or_else(|| panic!("{machine} {what}: {log:?}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn workers_that_no_longer_match_leave_after_their_replacements_join() {
    let machines = ["cp-01", "new-01", "new-02", "w-01", "w-02", "w-03"];
    let (lab, _operator) = ready(&machines, 1, 3).await;
    let message = select(
        &lab,
        "dataPlane",
        "new",
        &["cp-01", "new-01", "new-02", "w-01"],
    )
    .await;
    assert_eq!(
        message,
        "4 machines are claimed. data plane: w-01 does not match machineSelector anymore but is kept: no other Machine matches"
    );
    for new in ["new-01", "new-02"] {
        for old in ["w-02", "w-03"] {
            assert!(log_position(&lab, new, COMMIT) < log_position(&lab, old, MINIMAL));
        }
    }
    lab.add_machine("new-03").await;
    let all = ["cp-01", "new-01", "new-02", "new-03"];
    let message = select(&lab, "dataPlane", "new", &all).await;
    assert_eq!(message, "4 machines are claimed");
    lab.layer.assert_no_violations();
}

#[tokio::test(flavor = "multi_thread")]
async fn control_planes_that_no_longer_match_are_replaced_one_at_a_time_except_the_first() {
    let machines = ["cp-01", "cp-02", "cp-03", "new-01", "new-02"];
    let (lab, _operator) = ready(&machines, 3, 0).await;
    let message = select(&lab, "controlPlane", "new", &["cp-01", "new-01", "new-02"]).await;
    assert_eq!(
        message,
        "3 machines are claimed. control plane: cp-01 does not match machineSelector anymore but is kept: \
         it is the first control plane node, which is never replaced while its Machine exists"
    );
    let positions = [
        log_position(&lab, "new-01", COMMIT),
        log_position(&lab, "cp-03", MINIMAL),
        log_position(&lab, "new-02", COMMIT),
        log_position(&lab, "cp-02", MINIMAL),
    ];
    assert!(positions.is_sorted(), "{:?}", lab.layer.log());
    let selected = lab.status("home").await.selected_control_plane_machines;
    assert_eq!(selected, ["cp-01", "new-01", "new-02"]);
    lab.layer.assert_no_violations();
}
