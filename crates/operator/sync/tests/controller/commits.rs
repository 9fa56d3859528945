//! Applying commits, taking objects over, and correcting drift.

use kube::api::DeleteParams;
use nico_api::git_sync::Severity;
use nico_api::labels;
use nico_testbed::eventually;
use serde_json::json;

use crate::lab::{Lab, TIMEOUT, machine, secret};

const CLUSTER: &str = "KubernetesCluster/home";

#[tokio::test]
async fn the_first_push_is_applied_without_a_request_and_each_spec_arrives_with_its_commit() {
    let lab = Lab::start().await;
    lab.sync("WaitingForPush").await;
    assert_eq!(lab.git_sync().await.summary().severity, Severity::Waiting);

    let token = lab
        .encrypted(&secret("token", "stringData:\n  pin: 1234\n  old: gone\n"))
        .await;
    let other_branch = lab
        .configuration("  ref: staging\n")
        .replace("name: web}\nspec", "name: staging}\nspec");
    let first = lab.push(&[
        (
            "cluster.yaml",
            &lab.cluster("  dataPlane: {machines: [w-01]}\n"),
        ),
        (
            "hosts/all.YML",
            &[machine("cp-01", ""), lab.configuration(""), other_branch].join("---\n"),
        ),
        ("token.yaml", &token),
        (".sops.yaml", "creation_rules: []"),
        ("README.md", "not: [yaml"),
    ]);
    eventually(TIMEOUT, "the first sync", async || {
        let summary = lab.git_sync().await.summary();
        if summary.commit.as_ref() == Some(&first) {
            Ok(())
        } else {
            Err(summary)
        }
    })
    .await;
    assert_eq!(lab.commit_of(CLUSTER).await, first);
    assert_eq!(lab.commit_of("NixosConfiguration/web").await, first);
    assert_eq!(
        lab.commit_of("NixosConfiguration/staging").await,
        json!(null)
    );
    assert_eq!(
        lab.get("Secret/token").await["data"],
        json!({"pin": "MTIzNA==", "old": "Z29uZQ=="})
    );
    assert!(lab.git_sync().await.contains("Machine", "cp-01"));

    let objects = lab.objects().await;
    assert_eq!(lab.sync("Synced").await.drift, []);
    assert_eq!(
        lab.objects().await,
        objects,
        "a sync without changes writes nothing"
    );

    lab.patch("Secret/token", json!({"data": {"added": "aGk="}}))
        .await;
    let token = lab
        .encrypted(&secret("token", "data:\n  pin: NQ==\n"))
        .await;
    let (api, name) = lab.api(CLUSTER);
    let version = lab.get(CLUSTER).await["metadata"]["resourceVersion"].clone();
    let options = kube::api::WatchParams::default().fields(&format!("metadata.name={name}"));
    let mut changes = Box::pin(
        api.watch(&options, version.as_str().unwrap())
            .await
            .unwrap(),
    );
    let second = lab.push(&[
        (
            "cluster.yaml",
            &lab.cluster("  rollout: {maxUnavailableWorkers: 2}\n"),
        ),
        ("token.yaml", &token),
    ]);
    assert_eq!(lab.sync("Synced").await.drift, []);
    let written = json!(
        futures::StreamExt::next(&mut changes)
            .await
            .unwrap()
            .unwrap()
    )["object"]
        .take();
    assert_eq!(
        written["metadata"]["annotations"][labels::SYNCED_COMMIT],
        second
    );
    assert_eq!(written["spec"]["rollout"]["maxUnavailableWorkers"], 2);
    assert_eq!(written["spec"]["dataPlane"], json!(null));
    assert_eq!(
        lab.get("Secret/token").await["data"],
        json!({"pin": "NQ==", "added": "aGk="})
    );

    lab.event(&format!("Synced: Applied commit {}", &second[..7]))
        .await;
    let mut metrics = String::new();
    prometheus_client::encoding::text::encode(&mut metrics, &lab.registry).unwrap();
    assert_eq!(
        nico_runtime::metrics::differences(nico_sync::DESCRIPTIONS, &metrics),
        [""; 0]
    );
    assert!(
        metrics.contains("nico_sync_ready{namespace=\"default\",sync=\"main\"} 1")
            && !metrics.contains(&first),
        "{metrics}"
    );
}

#[tokio::test]
async fn existing_objects_keep_their_generation_and_drift_is_reverted_except_for_pauses() {
    let lab = Lab::start().await;
    let (cluster, cp) = (
        lab.cluster("  ref: main\n  paused: false\n"),
        machine("cp-01", "  sshPort: 2222\n"),
    );
    lab.apply(&format!("{cluster}---\n{cp}")).await;
    lab.patch(
        "Machine/cp-01",
        json!({"metadata": {"labels": {labels::CLUSTER: "home"}}}),
    )
    .await;
    let labeled = cp.replace("metadata:\n", "metadata:\n  labels: {rack: a}\n");
    let commit = lab.push(&[
        ("cluster.yaml", &cluster),
        ("cp.yaml", &labeled),
        ("w.yaml", &machine("w-01", "")),
    ]);
    assert_eq!(lab.sync("Synced").await.drift, []);
    for object in [CLUSTER, "Machine/cp-01"] {
        assert_eq!(
            lab.get(object).await["metadata"]["generation"],
            1,
            "{object}"
        );
    }

    let pin = json!({labels::ROLLBACK: "{}"});
    lab.patch(CLUSTER, json!({"metadata": {"annotations": pin}, "spec": {"paused": true, "configurationSubdir": "x"}})).await;
    lab.patch(
        "Machine/cp-01",
        json!({"spec": {"maintenance": true, "sshPort": 1}}),
    )
    .await;
    let (api, name) = lab.api("Machine/w-01");
    api.delete(name, &DeleteParams::default()).await.unwrap();
    let status = lab.sync("Synced").await;
    let mut drift = Vec::from_iter(
        status
            .drift
            .iter()
            .map(|it| format!("{} {}", it.object, it.fields.concat())),
    );
    drift.sort();
    assert_eq!(
        drift,
        [
            "KubernetesCluster/home spec.configurationSubdir",
            "Machine/cp-01 spec.sshPort",
            "Machine/w-01 "
        ]
    );
    lab.event("DriftCorrected: Reverted spec.sshPort of Machine/cp-01")
        .await;

    // Drift is also corrected while the latest commit is invalid or the repository is unavailable.
    lab.push(&[("bad.yaml", "[")]);
    lab.patch("Machine/cp-01", json!({"spec": {"sshPort": 1}}))
        .await;
    lab.sync("InvalidManifests").await;
    assert_eq!(lab.get("Machine/cp-01").await["spec"]["sshPort"], 2222);
    let moved = lab.directory.path().join("moved");
    std::fs::rename(lab.repository(), &moved).unwrap();
    lab.patch("Machine/cp-01", json!({"spec": {"sshPort": 1}}))
        .await;
    lab.sync("RepositoryNotFound").await;
    assert_eq!(lab.get("Machine/cp-01").await["spec"]["sshPort"], 2222);
    assert_eq!(lab.commit_of(CLUSTER).await, commit);
    std::fs::rename(&moved, lab.repository()).unwrap();

    // The port came from `nico apply`, and is now removed with Git.
    lab.push(&[("bad.yaml", ""), ("cp.yaml", &machine("cp-01", ""))]);
    lab.sync("Synced").await;
    let (cluster, cp) = (lab.get(CLUSTER).await, lab.get("Machine/cp-01").await);
    assert_eq!(
        cp["spec"],
        json!({"hostname": "cp-01.test", "sshPort": 22, "sshUser": "root", "maintenance": true})
    );
    assert_eq!(
        cp["metadata"]["labels"],
        json!({labels::CLUSTER: "home", labels::SYNC: "main"})
    );
    assert_eq!(cluster["spec"]["paused"], true);
    assert_eq!(cluster["metadata"]["annotations"][labels::ROLLBACK], "{}");
}

#[tokio::test]
async fn a_cluster_keeps_its_commit_while_suspended_loses_it_in_a_restore_and_is_released_with_the_sync()
 {
    let mut lab = Lab::start().await;
    let first = lab.push(&[("cluster.yaml", &lab.cluster(""))]);
    lab.sync("Synced").await;
    lab.patch("GitSync/main", json!({"spec": {"suspend": true}}))
        .await;
    let second = lab.push(&[]);
    lab.sync("Synced").await;
    eventually(TIMEOUT, "the controller sees the suspension", async || {
        let mut metrics = String::new();
        prometheus_client::encoding::text::encode(&mut metrics, &lab.registry).unwrap();
        let is_seen =
            metrics.contains("nico_sync_suspended{namespace=\"default\",sync=\"main\"} 1");
        if is_seen { Ok(()) } else { Err(metrics) }
    })
    .await;
    assert_eq!(lab.commit_of(CLUSTER).await, first);

    lab.kill().await;
    lab.patch("GitSync/main", json!({"spec": {"suspend": false}}))
        .await;
    nico_sync::forget_commits(&lab.client).await.unwrap();
    lab.push(&[("bad.yaml", "[")]);
    lab.restart_as("restored").await;
    lab.sync("InvalidManifests").await;
    assert_eq!(lab.commit_of(CLUSTER).await, "pending");
    lab.git(&["reset", "--hard", &second]);
    assert_eq!(lab.sync("Synced").await.drift, []);
    assert_eq!(lab.commit_of(CLUSTER).await, second);

    nico_sync::disable(&lab.client, &lab.git_sync().await, TIMEOUT)
        .await
        .unwrap();
    let cluster = lab.get(CLUSTER).await;
    assert!(
        cluster["spec"].is_object() && cluster["metadata"]["labels"][labels::SYNC].is_null(),
        "{cluster}"
    );
    assert_eq!(lab.commit_of(CLUSTER).await, json!(null));
}
