//! New kernels on a cluster whose hosts have a simulated GRUB.

use anyhow::{Context, Result, ensure};
use nico_e2e::boot::add_grub;
use nico_e2e::{eventually, skipped_without};
use serde_json::json;

use crate::clusters::power::bmc::{Bmc, PROGRAMS};
use crate::clusters::recovery::cluster::{Cluster, Kind};

const HOSTS: [&str; 2] = ["cp-01", "w-01"];
const DEFAULT_KERNEL: &str = "cat $(grep -m 1 -o '/nix/store/[^/]*' /boot/grub/grub.cfg)/kernel";

async fn run(scenario: impl AsyncFnOnce(&mut Cluster<'_>) -> Result<()>) -> Result<()> {
    if skipped_without(&[("grub-editenv", "grub-common")]) {
        return Ok(());
    }
    Cluster::run(Kind::SingleK3s, &["w-01"], async |cluster| {
        // An operator that sees the outage would wait for 90 s.
        cluster.lab.stack.kill_operator();
        for name in HOSTS {
            add_grub(cluster.host(name)?)?;
        }
        resume(cluster).await?;
        scenario(cluster).await
    })
    .await
}

/// Starts the operator once the API responds.
async fn resume(cluster: &mut Cluster<'_>) -> Result<()> {
    eventually("the API responds", async || {
        cluster.kubectl("cp-01", "get nodes").await.map(Some)
    })
    .await?;
    cluster.lab.restart_operator()
}

async fn push_kernel(cluster: &Cluster<'_>, kernel: &str, reboot: &str) -> Result<()> {
    let repository = cluster.lab.stack.sandbox().repository();
    repository.restore("system.nix")?;
    repository.write(
        "system.nix",
        &repository
            .read("system.nix")?
            .replace("the kernel is", kernel),
    )?;
    cluster
        .patch(
            json!({"ref": repository.commit("Change the kernel")?, "rollout": {"reboot": reboot}}),
        )
        .await
}

pub(super) async fn goes_down(cluster: &mut Cluster<'_>, name: &str) -> Result<()> {
    eventually("the host reboots", async || {
        Ok((!cluster.host(name)?.is_on()).then_some(()))
    })
    .await
}

async fn reboots(cluster: &mut Cluster<'_>, name: &str) -> Result<()> {
    goes_down(cluster, name).await?;
    Ok(cluster.host(name)?.power_on()?)
}

fn panics(cluster: &Cluster<'_>) -> [String; 2] {
    HOSTS.map(|it| cluster.on(it, "wc -l </boot/panics").unwrap_or_default())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn a_bad_kernel_reaches_one_node_and_a_power_cut_needs_nobody() -> Result<()> {
    run(async |cluster| {
        push_kernel(cluster, "panics", "IfNeeded").await?;
        goes_down(cluster, "w-01").await?;
        cluster.lab.stack.kill_operator();
        cluster.host("w-01")?.power_on()?;
        cluster.lab.restart_operator()?;
        cluster.wait_for_notice("did not boot").await?;
        cluster.wait_for_notice("was rolled back").await?;
        cluster.say(&cluster.lab.nico(&["status", "home"]).await?);
        ensure!(panics(cluster) == ["0", "1"]);

        push_kernel(cluster, "panics again", "Never").await?;
        cluster
            .wait_for_notice("a reboot is pending on cp-01 and w-01")
            .await?;
        cluster.lab.stack.kill_operator();
        for name in HOSTS {
            cluster.host(name)?.power_off();
        }
        for name in HOSTS {
            cluster.host(name)?.power_on()?;
        }
        resume(cluster).await?;
        cluster.wait_for_notice("failed its trial boot on").await?;
        cluster
            .wait_for("both nodes serve", async |_| {
                let nodes = cluster.kubectl("cp-01", "get nodes").await?;
                (nodes.matches(" Ready ").count() == 2)
                    .then_some(())
                    .context(nodes)
            })
            .await?;
        cluster.say(&cluster.lab.nico(&["status", "home"]).await?);
        ensure!(panics(cluster) == ["1", "2"]);
        push_kernel(cluster, "the kernel is", "Never").await?;
        cluster.settle("repaired").await?;
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kernel_becomes_the_default_only_with_a_healthy_node() -> Result<()> {
    run(async |cluster| {
        cluster
            .patch(json!({"rollout": {"nodeReadyTimeout": "40s"}}))
            .await?;
        for reboot in ["IfNeeded", "Never"] {
            push_kernel(cluster, &format!("unhealthy {reboot}"), reboot).await?;
            if reboot == "Never" {
                cluster.wait_for_notice("a reboot is pending").await?;
                cluster.host("w-01")?.power_off();
            }
            reboots(cluster, "w-01").await?;
            cluster.on(
                "w-01",
                "grep unhealthy /run/booted-system/kernel && systemctl stop k3s",
            )?;
            if reboot == "Never" {
                cluster.kubectl("cp-01", "delete node w-01").await?;
            }
            reboots(cluster, "w-01").await?;
            ensure!(
                cluster
                    .on("w-01", "cat /run/booted-system/kernel")?
                    .starts_with("the kernel")
            );
            cluster
                .wait_for_notice(if reboot == "Never" {
                    "its Node did not become healthy"
                } else {
                    "was rolled back"
                })
                .await?;
        }
        push_kernel(cluster, "good", "IfNeeded").await?;
        for name in ["w-01", "cp-01"] {
            reboots(cluster, name).await?;
            ensure!(cluster.on(name, DEFAULT_KERNEL)?.starts_with("the kernel"));
        }
        cluster.settle("rebooted").await?;
        for name in HOSTS {
            cluster
                .wait_for("the default", async |_| {
                    cluster.on(name, &format!("{DEFAULT_KERNEL} | grep good"))
                })
                .await?;
        }
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn a_frozen_trial_is_power_cycled_into_the_old_system() -> Result<()> {
    if skipped_without(&PROGRAMS) {
        return Ok(());
    }
    run(async |cluster| {
        let mut bmc = Bmc::ipmi(cluster)?;
        bmc.attach(cluster, "w-01").await?;
        let patch = format!(
            "--patch={}",
            json!({"spec": {"activation": {"bootTimeout": "40s"}}})
        );
        cluster
            .lab
            .kubectl(&["patch", "nixconf/home-w-01", "--type=merge", &patch])
            .await?;
        // The facts are older than the boot loader.
        let scan = format!("{}=now", nico_api::labels::RECONCILE_AT);
        cluster
            .lab
            .kubectl(&["annotate", "--overwrite", "machine/w-01", &scan])
            .await?;
        push_kernel(cluster, "freezes", "IfNeeded").await?;
        goes_down(cluster, "w-01").await?;
        // The host uses up its trial and falls silent before NICO has seen it.
        cluster.lab.stack.kill_operator();
        cluster.host("w-01")?.power_on()?;
        cluster.on("w-01", "grep freezes /run/booted-system/kernel")?;
        cluster.host("w-01")?.power_off();
        cluster.lab.restart_operator()?;
        for on in [false, true] {
            bmc.wait_for_power(cluster, "w-01", on).await?;
        }
        cluster.on("w-01", "grep 'the kernel is' /run/booted-system/kernel")?;
        cluster.wait_for_notice("was rolled back").await
    })
    .await
}
