//! Dead workers are repaired or replaced.

use std::process::Command;

use anyhow::{Result, ensure};
use nico_e2e::eventually;
use serde_json::json;

use super::bmc::Bmc;
use super::{node_has, run};
use crate::recovery::cluster::{Cluster, Kind};

const DATABASE: &str = "
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers: [{name: db, image: 'localhost/sandbox/busybox:1', command: [sleep, '9999']}]
";

async fn pod(cluster: &Cluster<'_>) -> Result<String> {
    cluster
        .kubectl(
            "cp-01",
            "get pod db-0 -o jsonpath={.spec.nodeName},{.status.phase}",
        )
        .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes about four minutes; run it with ./scripts/test --long"]
async fn kubeadm_moves_a_stateful_pod_off_a_frozen_worker_only_once_that_is_off() -> Result<()> {
    run(Kind::SmallKubeadm, &["w-01", "w-02"], async |cluster| {
        let mut bmc = Bmc::redfish(cluster).await?;
        bmc.attach(cluster, "w-01").await?;
        cluster
            .patch(json!({"remediation": {"unhealthyTimeout": "30s"}}))
            .await?;
        std::fs::write(cluster.lab.kubectl.directory().join("db.yaml"), DATABASE)?;
        for line in [
            "cordon w-02 cp-01",
            "create -f db.yaml",
            "rollout status statefulset/db",
            "uncordon w-02",
        ] {
            cluster.kubectl("cp-01", line).await?;
        }
        ensure!(pod(cluster).await? == "w-01,Running");
        // Some of the processes may have exited.
        Command::new("kill")
            .arg("-STOP")
            .args(
                cluster
                    .host("w-01")?
                    .processes()?
                    .iter()
                    .map(u32::to_string),
            )
            .status()?;
        node_has(cluster, "unreachable", true).await?;
        cluster.say("the Node is unhealthy");
        let mut ran_twice = false;
        eventually("the Pod runs again", async || {
            bmc.apply(cluster, "w-01")?;
            let state = pod(cluster).await?;
            ran_twice |= state.starts_with("w-02") && bmc.cuts == 0;
            Ok((state == "w-02,Running").then_some(()))
        })
        .await?;
        let status = cluster.lab.nico(&["status", "home"]).await?;
        cluster.say(&format!("the Pod runs again\n{status}"));
        ensure!(!status.contains("Switch it on"), "{status}");
        bmc.wait_for_power(cluster, "w-01", true).await?;
        node_has(cluster, "out-of-service", false).await?;
        ensure!(
            !ran_twice && bmc.cuts == 1 && cluster.on("w-01", "pgrep -fx 'sleep 9999'").is_err()
        );
        cluster.settle("repaired").await
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn a_worker_is_restarted_and_once_it_is_confirmed_off_replaced_by_a_spare() -> Result<()> {
    run(Kind::SingleK3s, &["w-01"], async |cluster| {
        cluster.add_machines(&[("w-02", 22)]).await?;
        let mut bmc = Bmc::ipmi(cluster)?;
        bmc.attach(cluster, "w-02").await?;
        bmc.run(cluster, "w-02", "machines power off w-02 --yes")
            .await?;
        let plane = json!({"machines": null, "machineSelector": {}, "count": 1});
        cluster
            .patch(json!({"dataPlane": plane, "remediation": {"unhealthyTimeout": "5s"}}))
            .await?;
        let confirm = ["machines", "power", "confirm-off", "w-01", "--yes"];
        cluster.is_refused(&confirm, "may be running").await?;
        cluster.on(
            "w-01",
            "systemctl stop k3s; touch /var/lib/rancher/k3s/data-to-keep",
        )?;
        eventually("k3s is restarted", async || {
            cluster.on("w-01", "systemctl is-active k3s").map(Some)
        })
        .await?;
        cluster.settle("restarted").await?;

        cluster.host("w-01")?.power_off();
        bmc.wait_for_power(cluster, "w-02", true).await?;
        eventually("the status names the command", async || {
            let status = cluster
                .lab
                .nico(&["status", "home", "--output=json"])
                .await?;
            Ok(status
                .contains("nico machines power confirm-off w-01")
                .then_some(()))
        })
        .await?;
        cluster.nico(&confirm).await?;
        cluster
            .wait_for("the replacement", async |it| {
                ensure!(it.applied_machines.keys().eq(["cp-01", "w-02"]), "{it:?}");
                Ok(())
            })
            .await?;
        cluster.settle("replaced").await?;
        cluster.host("w-01")?.power_on()?;
        nico_e2e::condition(&cluster.lab.machines(), "w-01", "NeedsCleanup", "True").await?;
        cluster
            .on("w-01", "ls /var/lib/rancher/k3s/data-to-keep")
            .map(drop)
    })
    .await
}
