//! Tests what the controller reads while a cluster is being stopped.

use std::sync::mpsc;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use nico_api::kubernetes_cluster::Stop;
use nico_api::kubernetes_cluster::conditions::READY;
use nico_api::{KubernetesCluster, labels};
use serde_json::json;

use crate::lab::Lab;

#[tokio::test(flavor = "multi_thread")]
async fn after_the_time_for_its_backup_a_stop_waits_for_no_inspection() {
    let lab = Lab::start(&["cp-01"]).await;
    let operator = lab.operator().await;
    lab.create("home", json!({"controlPlane": {"machines": ["cp-01"]}}))
        .await;
    lab.reason("home", READY, "AllReady").await;
    operator.stop().await;

    let (sender, inspections) = mpsc::channel();
    lab.kubeconfigs.inspect_with(move |_| {
        sender.send(()).unwrap();
        String::new()
    });
    let clusters = lab.api::<KubernetesCluster>();
    let stop = Stop {
        uid: clusters.get("home").await.unwrap().uid().unwrap(),
        requested_at: Timestamp::now() - Duration::from_hours(1),
        deadline: Timestamp::now() + Duration::from_hours(2),
        ..Stop::default()
    };
    let patch = json!({"metadata": {"annotations": {labels::STOP: json!(stop).to_string()}}});
    clusters
        .patch("home", &PatchParams::default(), &Patch::Merge(patch))
        .await
        .unwrap();
    let _operator = lab.operator().await;
    lab.reason("home", READY, "Stopping").await;
    assert_eq!(inspections.try_iter().count(), 0);
}
