//! Power control with `sushy-emulator` and `ipmi_sim`, and the repairs that use it.

pub(super) mod bmc;
mod remediation;
mod stops;

use anyhow::{Result, ensure};
use nico_e2e::{eventually, skipped_without};
use serde_json::json;

use crate::clusters::recovery::cluster::{Cluster, Kind};
use bmc::{Bmc, PASSWORD, PROGRAMS, UUID, set_password};

const CYCLE: [&str; 6] = ["machines", "power", "cycle", "w-01", "--yes", "--force"];

async fn run(
    kind: Kind,
    workers: &'static [&'static str],
    scenario: impl AsyncFnOnce(&mut Cluster<'_>) -> Result<()>,
) -> Result<()> {
    if skipped_without(&PROGRAMS) {
        return Ok(());
    }
    Cluster::run(kind, workers, scenario).await
}

/// Waits until the spec of the Node w-01 has a text, or no longer has it.
async fn node_has(cluster: &Cluster<'_>, text: &str, has: bool) -> Result<()> {
    eventually(text, async || {
        let spec = cluster
            .kubectl("cp-01", "get node w-01 -o jsonpath={.spec}")
            .await?;
        Ok((spec.contains(text) == has).then_some(()))
    })
    .await
}

/// Each mistake is named, and switches nothing.
async fn mistakes(cluster: &Cluster<'_>, bmc: &Bmc) -> Result<()> {
    set_password(cluster, "wrong").await?;
    cluster
        .is_refused(&CYCLE, "rejects the user name or the password")
        .await?;
    set_password(cluster, PASSWORD).await?;
    bmc.process.signal("STOP")?;
    cluster.is_refused(&CYCLE, "does not respond").await?;
    bmc.process.signal("CONT")?;
    for (machine, power, expected) in [
        (
            "w-01",
            json!({"identity": UUID.replace('0', "1")}),
            "belongs to another machine",
        ),
        ("cp-01", bmc.spec.clone(), "cp-01 has the same outlet"),
    ] {
        cluster
            .patch_machine(machine, json!({"spec": {"power": power}}))
            .await?;
        cluster.is_refused(&CYCLE[..5], expected).await?;
        cluster
            .patch_machine("w-01", json!({"spec": {"power": bmc.spec}}))
            .await?;
        cluster
            .patch_machine("cp-01", json!({"spec": {"power": null}}))
            .await?;
    }
    let public = cluster.lab.operator_log()
        + &cluster
            .lab
            .kubectl(&["get", "events,mach,machop", "-oyaml"])
            .await?;
    ensure!(bmc.state()?.0 && !public.contains(PASSWORD));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn ipmi_brings_back_a_drained_node_and_a_stopped_cluster() -> Result<()> {
    run(Kind::SingleK3s, &["w-01"], async |cluster| {
        let mut bmc = Bmc::ipmi(cluster)?;
        bmc.attach(cluster, "w-01").await?;
        cluster
            .patch(json!({"remediation": {"unhealthyTimeout": "1s"}}))
            .await?;
        let output = bmc
            .run(cluster, "w-01", "machines power off w-01 --yes")
            .await?;
        ensure!(output.contains("Shutting down") && bmc.cuts == 1);
        node_has(cluster, "unschedulable", true).await?;
        node_has(cluster, "out-of-service", true).await?;
        cluster
            .wait_for_notice("nico machines power on w-01")
            .await?;
        let list = cluster.lab.nico(&["machines"]).await?;
        cluster.say(&list);
        ensure!(list.contains(" Off ") && !cluster.lab.operator_log().contains("NodeRemediating"));
        cluster.patch(json!({"remediation": null})).await?;
        bmc.run(cluster, "w-01", "machines power on w-01 --netboot")
            .await?;
        ensure!(bmc.state()?.1 == "pxe");
        node_has(cluster, "out-of-service", false).await?;
        node_has(cluster, "unschedulable", false).await?;
        mistakes(cluster, &bmc).await?;
        stops::drain_stop_and_start(cluster, &mut bmc).await
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn redfish_cycles_a_host_without_ssh_and_notices_another_certificate() -> Result<()> {
    run(Kind::SingleK3s, &[], async |cluster| {
        cluster.add_machines(&[("w-01", 21)]).await?;
        let mut bmc = Bmc::redfish(cluster).await?;
        bmc.attach(cluster, "w-01").await?;
        mistakes(cluster, &bmc).await?;
        cluster.host("w-01")?.pause_ssh()?;
        bmc.run(cluster, "w-01", "machines power cycle w-01 --yes --netboot")
            .await?;
        ensure!(bmc.cuts == 1 && bmc.state()?.1 == "pxe" && cluster.host("w-01")?.is_on());
        let _bmc = bmc.renew_certificate().await?;
        cluster
            .is_refused(&CYCLE, "certificate has changed")
            .await?;
        let message = cluster
            .lab
            .machines()
            .get("w-01")
            .await?
            .power()
            .and_then(|it| it.message.clone())
            .unwrap_or_default();
        cluster
            .patch_machine(
                "w-01",
                json!({"spec": {"power": {"certificateFingerprint": message.rsplit(' ').next()}}}),
            )
            .await?;
        cluster
            .nico(&["machines", "power", "on", "w-01"])
            .await
            .map(drop)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn a_recovery_switches_off_a_member_that_is_cut_off() -> Result<()> {
    run(
        Kind::Three(nico_sandbox::distribution::Distribution::K3s),
        &[],
        async |cluster| {
            let mut bmc = Bmc::ipmi(cluster)?;
            bmc.attach(cluster, "cp-02").await?;
            cluster.host("cp-02")?.set_link(false)?;
            cluster.host("cp-03")?.power_off();
            cluster.wait_for_notice("lost its quorum").await?;
            let offer = bmc
                .run(cluster, "cp-02", "etcd recover home --dry-run")
                .await?;
            ensure!(offer.contains("cp-02 is unreachable, but has power") && bmc.cuts == 0);
            bmc.run(cluster, "cp-02", "etcd recover home --yes --power-off")
                .await?;
            ensure!(bmc.cuts == 1);
            Ok(())
        },
    )
    .await
}
