//! Tests the stop and the start of a cluster.

use std::sync::mpsc;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use kube::api::{DeleteParams, ListParams, Patch, PatchParams};
use nico_api::kubernetes_cluster::Stop;
use nico_api::kubernetes_cluster::conditions::READY;
use nico_api::{EtcdBackup, KubernetesCluster, MachineOperation, labels};
use nico_clock as clock;
use serde_json::json;

use crate::lab::{Lab, Operator, eventually};
use crate::machine_layer::set_node_info;
use crate::outages::RECOVERY;
use crate::time::MARGIN;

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

/// The time from the request to the deadline.
const DEADLINE: Duration = Duration::from_mins(10);

/// The ends of the shares of that time for the backup, and for the Pods of the workers.
const BACKUP_END: Duration = Duration::from_secs(120);
const WORKER_PODS_END: Duration = Duration::from_secs(330);

/// Returns a cluster of two nodes whose stop has just given up its backup, and has unmounted the volumes.
async fn stopping_cluster() -> (Lab, Operator) {
    let mut lab = Lab::start_embedded(&["cp-01", "w-01"]).await;
    let spec =
        json!({"controlPlane": {"machines": ["cp-01"]}, "dataPlane": {"machines": ["w-01"]}});
    let operator = lab.form(spec).await;
    let stop = Stop {
        uid: cluster(&lab).await.uid().unwrap(),
        requested_at: clock::now(),
        deadline: clock::now() + DEADLINE,
        ..Stop::default()
    };
    lab.annotate::<KubernetesCluster>("home", labels::STOP, json!(stop))
        .await;
    lab.complete(&["cp-01 Schedule", "w-01 Schedule"]).await;
    // No controller takes the backup here.
    operator.skip(BACKUP_END - MARGIN).await;
    assert_eq!(
        lab.reason("home", READY, "Stopping").await,
        "backing up etcd"
    );
    assert_eq!(lab.open_operations().await, [""; 0]);
    operator.skip(MARGIN).await;
    lab.complete(&["cp-01 ReleaseShares", "w-01 ReleaseShares"])
        .await;
    lab.complete(&["cp-01 ReleaseDisks", "w-01 ReleaseDisks"])
        .await;
    (lab, operator)
}

async fn cluster(lab: &Lab) -> KubernetesCluster {
    lab.api().get("home").await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn all_pods_end_before_the_first_host_and_a_start_ends_90_seconds_after_the_api_is_back() {
    let (lab, operator) = stopping_cluster().await;
    for step in ["w-01 StopPods", "cp-01 StopPods", "w-01 Halt", "cp-01 Halt"] {
        lab.complete(&[step]).await;
    }
    let outage = lab.cut_off_workload_cluster();
    lab.reason("home", READY, "Stopped").await;
    let stop = cluster(&lab).await.stop().unwrap();
    assert!(stop.hosts.keys().eq(["cp-01", "w-01"]), "{stop:?}");
    operator.skip(Duration::from_mins(1)).await;
    operator.skip(Duration::from_hours(48)).await;
    lab.reason("home", READY, "Stopped").await;

    // A start also waits for the end of the backup.
    let (backups, all) = (lab.api::<EtcdBackup>(), ListParams::default());
    let deleted = backups
        .delete_collection(&DeleteParams::default(), &all)
        .await;
    deleted.unwrap();
    outage.remove();
    for name in ["cp-01", "w-01"] {
        set_node_info(&lab.nodes(), name, "bootID", "second")
            .await
            .unwrap();
    }
    operator.catch_up().await;
    lab.reason("home", READY, "Starting").await;
    operator.skip(RECOVERY - MARGIN).await;
    assert!(cluster(&lab).await.stop().is_some());
    operator.skip(MARGIN).await;
    operator.until(&lab, READY, "True").await;
    assert_eq!(cluster(&lab).await.stop(), None);
    assert_eq!(lab.names::<MachineOperation>().await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn pods_that_do_not_end_delay_the_next_wave_only_for_their_share_of_the_time() {
    let (lab, operator) = stopping_cluster().await;
    let is_open = async |expected: &[&str]| (lab.open_operations().await == expected).then_some(());
    eventually("the Pods end", async || is_open(&["w-01 StopPods"]).await).await;
    operator.skip(WORKER_PODS_END - BACKUP_END - MARGIN).await;
    assert_eq!(lab.open_operations().await, ["w-01 StopPods"]);
    operator.skip(MARGIN).await;
    lab.complete(&["cp-01 StopPods", "w-01 StopPods"]).await;
}
