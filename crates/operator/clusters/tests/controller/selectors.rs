//! Another selector for a cluster that runs: other machines take the places of those that do not
//! match it, and join before those leave.

use std::time::Duration;

use kube::api::{Api, Patch, PatchParams};
use nico_api::KubernetesCluster;
use nico_api::condition;
use nico_api::kubernetes_cluster::conditions as kind;
use serde_json::{Value, json};

use crate::lab::{COMMIT, Lab, Operator, eventually_within};
use crate::machine_layer::MINIMAL;

/// For a few rollouts one after the other, on a computer that does much else.
const DEADLINE: Duration = Duration::from_secs(240);

fn plane(role: &str, count: usize) -> Value {
    json!({"machineSelector": {"matchLabels": {"role": role}}, "count": count})
}

/// A cluster that is Ready.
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

/// Has a plane select the machines of another role, and waits until exactly these are in the
/// cluster and all is well. Gives what MachinesSelected says.
async fn select(lab: &Lab, plane: &str, role: &str, expected: &[&str]) -> String {
    let clusters: Api<KubernetesCluster> = lab.api();
    let selector = json!({"machineSelector": {"matchLabels": {"role": role}}});
    let patch = Patch::Merge(json!({"spec": {plane: selector}}));
    let parameters = PatchParams::default();
    clusters.patch("home", &parameters, &patch).await.unwrap();
    eventually_within(
        DEADLINE,
        &format!("{expected:?} are the cluster"),
        async || {
            let status = lab.status("home").await;
            let is_well = condition::is_true(&status.conditions, kind::READY)
                && status.applied_machines.keys().eq(expected)
                && lab.claims().await.keys().eq(expected);
            let selected = condition::find(&status.conditions, kind::MACHINES_SELECTED)?;
            // Its last word, after the last one left.
            let is_last = !selected.message.contains("leaves first");
            (is_well && is_last).then(|| selected.message.clone())
        },
    )
    .await
}

/// When something was first applied to a machine.
fn place(lab: &Lab, machine: &str, what: &str) -> usize {
    let log = lab.layer.log();
    let place = log
        .iter()
        .position(|(name, it)| name == machine && it == what);
    place.unwrap_or_else(|| panic!("{machine} {what}: {log:?}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn workers_that_match_no_more_leave_when_others_have_joined() {
    let machines = ["cp-01", "new-01", "new-02", "w-01", "w-02", "w-03"];
    let (lab, _operator) = ready(&machines, 1, 3).await;
    let said = select(
        &lab,
        "dataPlane",
        "new",
        &["cp-01", "new-01", "new-02", "w-01"],
    )
    .await;
    assert_eq!(
        said,
        "4 machines are claimed. data plane: w-01 does not match machineSelector any more and stays: no other Machine matches"
    );
    for new in ["new-01", "new-02"] {
        for old in ["w-02", "w-03"] {
            assert!(place(&lab, new, COMMIT) < place(&lab, old, MINIMAL));
        }
    }
    lab.add_machine("new-03").await;
    let all = ["cp-01", "new-01", "new-02", "new-03"];
    let said = select(&lab, "dataPlane", "new", &all).await;
    assert_eq!(said, "4 machines are claimed");
    lab.layer.assert_no_rule_was_broken();
}

#[tokio::test(flavor = "multi_thread")]
async fn control_planes_that_match_no_more_are_replaced_one_at_a_time_and_the_first_stays() {
    let machines = ["cp-01", "cp-02", "cp-03", "new-01", "new-02"];
    let (lab, _operator) = ready(&machines, 3, 0).await;
    let said = select(&lab, "controlPlane", "new", &["cp-01", "new-01", "new-02"]).await;
    assert_eq!(
        said,
        "3 machines are claimed. control plane: cp-01 does not match machineSelector any more and stays: \
         it is the first control plane, which is never replaced while its Machine exists"
    );
    let places = [
        place(&lab, "new-01", COMMIT),
        place(&lab, "cp-03", MINIMAL),
        place(&lab, "new-02", COMMIT),
        place(&lab, "cp-02", MINIMAL),
    ];
    assert!(places.is_sorted(), "{:?}", lab.layer.log());
    let selected = lab.status("home").await.selected_control_plane_machines;
    assert_eq!(selected, ["cp-01", "new-01", "new-02"]);
    lab.layer.assert_no_rule_was_broken();
}
