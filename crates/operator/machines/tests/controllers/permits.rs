//! Tests that a cluster's host is changed only with a current permit.

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::api::{Patch, PatchParams};
use nico_api::labels::{CHANGING_SINCE, CLUSTER, PERMIT_EXPIRES};
use serde_json::json;

use crate::support::lab::Lab;

#[tokio::test(flavor = "multi_thread")]
async fn an_expired_permit_suspends_an_activation_but_not_the_return_to_the_running_system() {
    let Some(lab) = Lab::start().await else {
        return;
    };
    let cluster = &lab.cluster;
    let _operator = cluster.operator();
    cluster.configuration("web", "m", json!({})).await;
    cluster.wait_for_reason("web", "Applied").await;

    // From here on, the test plays the cluster controller.
    let api = cluster.configurations();
    let request = async |commit: &str, minutes| {
        let expiry = Timestamp::now() + SignedDuration::from_mins(minutes);
        let patch = Patch::Merge(json!({
            "metadata": {
                "labels": {CLUSTER: "home"},
                "annotations": {CHANGING_SINCE: "2026-01-01T00:00:00Z", PERMIT_EXPIRES: expiry.to_string()},
            },
            "spec": {"ref": commit},
        }));
        api.patch("web", &PatchParams::default(), &patch)
            .await
            .unwrap();
    };
    let status = api.get("web").await.unwrap().status.unwrap();
    let first = status.applied_commit.unwrap();
    request(&first, -1).await;
    cluster.repository.write("hosts/content", "two");
    let second = cluster.repository.commit();
    for (commit, reason) in [
        (&second, "PermitExpired"),
        (&first, "Applied"),
        (&second, "PermitExpired"),
    ] {
        request(commit, -1).await;
        cluster.wait_for_reason("web", reason).await;
        assert_eq!(lab.activations(), ["one"]);
    }
    request(&second, 2).await;
    cluster.wait_for_commit("web", &second).await;
    assert_eq!(lab.activations(), ["one", "two"]);
}
