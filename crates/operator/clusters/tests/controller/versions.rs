//! Tests how a Kubernetes version change determines the rollout order, or is refused.

use kube::api::{Api, ListParams, Patch, PatchParams};
use nico_api::KubernetesCluster;
use nico_api::kubernetes_cluster::{Phase, conditions as kind};
use serde_json::{Value, json};

use crate::creation::{FIVE, home};
use crate::lab::{COMMIT, Lab, Operator, eventually};

/// Returns a commit hash that repeats one digit.
pub(crate) fn commit(digit: char) -> String {
    digit.to_string().repeat(40)
}

/// Returns a Ready cluster that runs Kubernetes 1.31. Three other commits have other versions.
async fn ready() -> (Lab, Operator) {
    let lab = Lab::start(&FIVE).await;
    for (commit, version) in [
        (COMMIT.to_owned(), "1.31.4+k3s1"),
        (commit('2'), "1.32.1+k3s1"),
        (commit('3'), "1.33.0+k3s1"),
        (commit('4'), "1.31.2+k3s1"),
    ] {
        lab.layer.set_version(&commit, version);
    }
    let operator = lab.operator().await;
    lab.create("home", home()).await;
    lab.condition("home", kind::READY, "True").await;
    (lab, operator)
}

pub(crate) async fn change(lab: &Lab, spec: Value) {
    let clusters: Api<KubernetesCluster> = lab.api();
    let patch = Patch::Merge(json!({"spec": spec}));
    let parameters = PatchParams::default();
    clusters.patch("home", &parameters, &patch).await.unwrap();
}

/// Waits until every node runs `commit`. Returns the machines in the order in which they were
/// updated.
pub(crate) async fn rolled(lab: &Lab, commit: &str) -> Vec<String> {
    eventually(&format!("every node runs {commit}"), async || {
        let status = lab.status("home").await;
        let runs = status.revision?.commit == commit;
        let is_ready = nico_api::condition::is_true(&status.conditions, kind::READY);
        (runs && is_ready).then_some(())
    })
    .await;
    let log = lab.layer.log().into_iter();
    let log = log.filter(|(_, applied)| applied == commit);
    log.map(|(machine, _)| machine).collect()
}

/// Asserts that a refused change has not updated any machine or cordoned any Node.
async fn assert_unchanged(lab: &Lab, commit: &str) {
    let log = lab.layer.log();
    assert!(log.iter().all(|(_, applied)| applied != commit), "{log:?}");
    let nodes = lab.nodes().list(&ListParams::default()).await.unwrap();
    for node in nodes {
        let spec = node.spec.unwrap_or_default();
        assert_ne!(spec.unschedulable, Some(true), "{:?}", node.metadata.name);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_minor_version_upgrade_updates_the_control_plane_first() {
    let (lab, _operator) = ready().await;
    change(&lab, json!({"ref": commit('2')})).await;
    let order = rolled(&lab, &commit('2')).await;
    assert_eq!(order, ["cp-01", "cp-02", "cp-03", "w-01", "w-02"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn skipping_a_minor_version_is_refused_until_it_is_allowed() {
    let (lab, _operator) = ready().await;
    change(&lab, json!({"ref": commit('3')})).await;
    let message = lab
        .reason("home", kind::ROLLING_OUT, "VersionChangeRefused")
        .await;
    for fragment in [
        "cp-01 would be upgraded from Kubernetes 1.31.4 to 1.33.0, which is more than one minor version",
        "set `rollout.allowVersion: 1.33.0`",
    ] {
        assert!(message.contains(fragment), "{message}");
    }
    lab.reason("home", kind::READY, "VersionChangeRefused")
        .await;
    let status = lab.status("home").await;
    assert_eq!(status.phase, Some(Phase::Failed));
    assert_eq!(status.revision.unwrap().commit, COMMIT);
    assert_unchanged(&lab, &commit('3')).await;

    let allowed = json!({"rollout": {"order": "WorkersFirst", "allowVersion": "1.33.0"}});
    change(&lab, allowed).await;
    let order = rolled(&lab, &commit('3')).await;
    assert_eq!(order, ["cp-01", "cp-02", "cp-03", "w-01", "w-02"]);
    assert_eq!(lab.status("home").await.phase, Some(Phase::Ready));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_downgrade_is_refused_and_the_next_commit_rolls_out_automatically() {
    let (lab, _operator) = ready().await;
    change(&lab, json!({"ref": commit('4')})).await;
    let message = lab
        .reason("home", kind::ROLLING_OUT, "VersionChangeRefused")
        .await;
    assert!(
        message.contains("cp-01 would be downgraded from Kubernetes 1.31.4 to 1.31.2"),
        "{message}"
    );
    assert_unchanged(&lab, &commit('4')).await;
    change(&lab, json!({"ref": commit('2')})).await;
    let order = rolled(&lab, &commit('2')).await;
    assert_eq!(order[0], "cp-01");
}
