//! Tests that each Event of a cluster is published once and names its machine.

use k8s_openapi::api::events::v1::Event;
use kube::api::{ListParams, PostParams};
use nico_api::NixosConfiguration;
use nico_api::kubernetes_cluster::conditions as kind;
use serde_json::json;

use crate::creation::{FIVE, home};
use crate::lab::{Lab, eventually};
use crate::versions::{change, commit, rolled};

/// Waits for `count` Events with `reason` and returns their notes. The note of an aggregated Event is
/// returned once for each occurrence in its series.
pub(crate) async fn notes(lab: &Lab, reason: &str, count: usize) -> Vec<String> {
    eventually(&format!("{count} times {reason}"), async || {
        let events = lab
            .api::<Event>()
            .list(&ListParams::default())
            .await
            .unwrap();
        let matching = events
            .into_iter()
            .filter(|it| it.reason.as_deref() == Some(reason));
        let notes = matching.flat_map(|it| {
            vec![
                it.note.unwrap();
                it.series
                    .map_or(1, |series| series.count)
                    .try_into()
                    .unwrap()
            ]
        });
        Some(Vec::from_iter(notes)).filter(|notes| notes.len() >= count)
    })
    .await
}

async fn assert_published(lab: &Lab, once: &[&str], for_each_machine: &[&str]) {
    for reason in once {
        let notes = notes(lab, reason, 1).await;
        assert_eq!(notes.len(), 1, "{reason}: {notes:#?}");
    }
    for reason in for_each_machine {
        let notes = notes(lab, reason, FIVE.len()).await;
        let counts = FIVE.map(|machine| notes.iter().filter(|note| note.contains(machine)).count());
        assert_eq!(counts, [1; 5], "{reason}: {notes:#?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_lifecycle_event_is_published_once_per_machine() {
    let lab = Lab::start(&FIVE).await;
    // The join of a host that may have etcd data already would count as a rollout.
    let empty = "distribution: none\napi-server: unknown\netcd: no-data";
    lab.kubeconfigs.inspect_with(|_| empty.to_owned());
    let _operator = lab.operator().await;
    lab.create("home", home()).await;
    lab.condition("home", kind::READY, "True").await;
    assert_published(
        &lab,
        &["KubeconfigCreated", "ControlPlaneReady", "ClusterReady"],
        &["MachineClaimed", "ConfigurationCreated"],
    )
    .await;
    // The init node becomes ready a second time, after it has been given a join target.
    let mut ready = notes(&lab, "NodeReady", 5).await;
    ready.retain(|note| !note.contains("cp-01"));
    ready.sort();
    assert_eq!(ready, FIVE.map(|it| format!("Machine {it} is ready"))[1..]);

    change(&lab, json!({"ref": commit('2')})).await;
    rolled(&lab, &commit('2')).await;
    assert_published(
        &lab,
        &["RolloutStarted", "RolloutFinished"],
        &["NodeDraining", "NodeUpdated"],
    )
    .await;

    change(&lab, json!({"ref": commit('3')})).await;
    rolled(&lab, &commit('3')).await;
    let updates = notes(&lab, "NodeUpdating", 10).await;
    for machine in FIVE {
        for commit in ['2', '3'].map(commit) {
            let note = format!("updating Machine {machine} to {commit}");
            assert_eq!(
                updates.iter().filter(|it| **it == note).count(),
                1,
                "{updates:#?}"
            );
        }
    }

    lab.delete("home").await;
    lab.gone("home").await;
    assert_published(&lab, &[], &["MachineReleased"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_name_conflict_with_a_foreign_configuration_is_reported() {
    let lab = Lab::start(&["cp-01", "other"]).await;
    let taken = json!({"metadata": {"name": "home-cp-01"},
        "spec": {"gitRepo": "https://git.example/other.git", "flake": "#other", "machineRef": {"name": "other"}}});
    let taken: NixosConfiguration = serde_json::from_value(taken).unwrap();
    lab.api()
        .create(&PostParams::default(), &taken)
        .await
        .unwrap();
    let _operator = lab.operator().await;
    lab.create("home", json!({"controlPlane": {"machines": ["cp-01"]}}))
        .await;
    assert!(notes(&lab, "ReconcileFailed", 1).await[0].contains("home-cp-01"));
}
