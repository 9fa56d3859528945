//! Tests the configuration of a machine whose cluster NICO has adopted.

use kube::api::{Patch, PatchParams};
use nico_api::labels::{ADOPTED, CHANGING_SINCE, CLUSTER, ROLE};
use serde_json::{Value, json};

use crate::support::lab::Lab;
use crate::support::wait_until_deleted;

const TOKEN: &str = "cat /var/lib/nio/files/join-token 2>/dev/null || echo none";

#[tokio::test(flavor = "multi_thread")]
async fn the_token_waits_for_a_new_system_and_a_removal_needs_no_host() {
    let Some(mut lab) = Lab::start().await else {
        return;
    };
    let cluster = &lab.cluster;
    let _operator = cluster.operator();
    cluster.secret("join", "token", "secret").await;
    cluster.configuration("web", "m", json!({})).await;
    cluster.wait_for_reason("web", "Applied").await;

    // From here on, the test plays the cluster controller.
    let api = cluster.configurations();
    let patch = async |patch: Value| {
        let (parameters, patch) = (PatchParams::default(), Patch::Merge(patch));
        api.patch("web", &parameters, &patch).await.unwrap();
    };
    let file = json!({
        "path": "join-token", "valueType": "SecretRef", "deliver": "Host",
        "secretRef": {"name": "join", "key": "token"},
    });
    // The second attempt has a turn, and a status in which the first has recorded the desired files.
    for (turn, message) in [(None, "a"), (Some("2026-01-01T00:00:00Z"), "b")] {
        cluster.repository.write("README", message);
        let commit = cluster.repository.commit();
        patch(json!({
            "metadata": {
                "labels": {CLUSTER: "home", ROLE: "control-plane"},
                "annotations": {ADOPTED: "true", CHANGING_SINCE: turn},
            },
            "spec": {"ref": commit, "additionalFiles": [file]},
        }))
        .await;
        let status = cluster.wait_for_commit("web", &commit).await.status;
        assert_eq!(status.unwrap().host_files, [""; 0]);
        assert_eq!(lab.activations(), ["one"]);
        assert_eq!(lab.on_host(TOKEN), "none");
    }

    cluster.repository.write("hosts/content", "two");
    let commit = cluster.repository.commit();
    patch(json!({"spec": {"ref": commit}})).await;
    cluster.wait_for_commit("web", &commit).await;
    assert_eq!(lab.activations(), ["one", "two"]);
    assert_eq!(lab.on_host(TOKEN), "secret");

    lab.sandbox.host_mut("m").unwrap().power_off();
    cluster.delete("web").await;
    wait_until_deleted(&api, "web").await;
    let machine = cluster.machines().get("m").await.unwrap();
    assert!(!machine.has_configuration());
    let conditions = machine.status.unwrap().conditions;
    assert!(conditions.iter().any(|it| it.reason == "Released"));
}
