//! Dead workers are repaired or replaced.

use anyhow::{Result, ensure};
use nico_e2e::eventually;
use serde_json::json;

use super::bmc::Bmc;
use super::run;
use crate::clusters::recovery::cluster::Kind;

#[tokio::test(flavor = "multi_thread")]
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
            .wait_for("the approval of the only worker's removal", async |it| {
                ensure!(!it.pending_removals.is_empty(), "{it:?}");
                Ok(())
            })
            .await?;
        cluster.nico(&["approve", "home", "--yes"]).await?;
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
