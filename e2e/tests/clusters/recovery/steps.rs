//! The losses that a cluster survives. Each step starts and ends with a healthy cluster.

use std::fs;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use kube::ResourceExt;
use nico_api::condition;
use nico_api::etcd_backup::Trigger;
use nico_api::kubernetes_cluster::Phase;
use nico_api::kubernetes_cluster::conditions::READY;
use nico_e2e::eventually;
use nico_sandbox::distribution::Distribution::K3s;
use nico_sandbox::kubeadm::WORKLOAD;
use tokio::task::block_in_place;

use super::backups::{back_up, good_backups};
use super::cluster::{Cluster, Kind, RESTORE};
use super::fidelity;
use crate::clusters::bring_up::BY_HAND;

/// The survivor is the one node that no other names as its join target. The lost ones return together, so that they
/// would have a quorum of their own. With k3s, cp-02 returns first, and a flag of it names cp-01.
pub(crate) async fn recover(cluster: &mut Cluster<'_>) -> Result<()> {
    fidelity::customize(cluster).await?;
    let before = fidelity::objects(cluster).await?;
    cluster.write("cp-01", "before-the-loss").await?;
    cluster
        .is_refused(&["etcd", "recover", "home", "--yes"], "etcd has a quorum")
        .await?;
    ensure!(cluster.has("cp-03", "before-the-loss").await?);
    let lost = Instant::now();
    for name in ["cp-01", "cp-02"] {
        block_in_place(|| cluster.host(name).map(nico_sandbox::host::Host::power_off))?;
    }
    cluster
        .wait_for("the advice", async |status| {
            let ready = condition::find(&status.conditions, READY).context("no condition")?;
            ensure!(
                ready.message.ends_with("run `nico etcd recover home`"),
                "{ready:?}"
            );
            Ok(())
        })
        .await?;
    cluster.nico(&["status", "home"]).await.ok();
    cluster
        .is_refused(&["etcd", "recover", "home"], "use --yes")
        .await?;
    let asked = Instant::now();
    let recovered = cluster.nico(&["etcd", "recover", "home", "--yes"]);
    tokio::try_join!(recovered, cluster.wait_for_notice("is being rebuilt"))?;
    ensure!(cluster.has("cp-03", "before-the-loss").await?);
    cluster.say(&format!(
        "read again {:.0?} after the command, and {:.0?} after the loss",
        asked.elapsed(),
        lost.elapsed()
    ));

    cluster.write("cp-03", "after-the-loss").await?;
    cluster
        .kubectl("cp-03", "delete configmap before-the-loss")
        .await?;
    cluster.wait_for_notice("etcd has 1 of 3 members").await?;
    for name in ["cp-02", "cp-01"] {
        block_in_place(|| anyhow::Ok(cluster.host(name)?.power_on()?))?;
        if (name, cluster.kind) == ("cp-02", Kind::Three(K3s)) {
            cluster.wait_for_notice("etcd has 2 of 3 members").await?;
        }
    }
    cluster.settle("the lost nodes have joined again").await?;
    cluster.expect("after-the-loss", "before-the-loss").await?;
    fidelity::expect(cluster, &before, &["after-the-loss"]).await
}

pub(crate) async fn restore_onto_empty_hosts(cluster: &mut Cluster<'_>) -> Result<()> {
    back_up(cluster, "on-empty-hosts").await?;
    let before = fidelity::objects(cluster).await?;
    replace_disks(cluster)?;
    let asked = Instant::now();
    cluster.nico(&RESTORE).await?;
    ensure!(cluster.has("cp-01", "on-empty-hosts").await?);
    cluster.say(&format!(
        "read again {:.0?} after the command",
        asked.elapsed()
    ));
    cluster.settle("restored onto empty hosts").await?;
    cluster
        .expect("on-empty-hosts", "on-empty-hosts-later")
        .await?;
    fidelity::expect(cluster, &before, &["on-empty-hosts-later"]).await
}

/// The host's system has an init that cannot switch to the cluster's.
pub(crate) async fn restore_after_a_reboot(cluster: &mut Cluster<'_>) -> Result<()> {
    back_up(cluster, "rebooted").await?;
    block_in_place(|| anyhow::Ok(cluster.host("cp-01")?.replace_disk()?))?;
    block_in_place(|| anyhow::Ok(cluster.host("cp-01")?.power_on()?))?;
    cluster.on("cp-01", &BY_HAND.replace("systemd 2", "systemd 1"))?;
    let restored = cluster.nico(&RESTORE);
    let advice = "run `nico machines reboot cp-01`";
    cluster
        .wait_for("the advice", async |status| {
            let waits_for = status.restore.clone().and_then(|it| it.waits_for);
            ensure!(
                waits_for.iter().any(|it| it.ends_with(advice)),
                "{waits_for:?}"
            );
            Ok(())
        })
        .await?;
    let rebooted = cluster.nico(&["machines", "reboot", "cp-01", "--yes"]);
    // A sandbox host that reboots stays off until the test powers it on.
    let host = cluster.host("cp-01")?;
    eventually("the host goes down", async || {
        Ok((!host.is_on()).then_some(()))
    })
    .await?;
    block_in_place(|| host.power_on())?;
    rebooted.await?;
    restored.await?;
    cluster.settle("restored after a reboot").await?;
    cluster.expect("rebooted", "rebooted-later").await
}

/// The operator is killed while the first node gets its data.
pub(crate) async fn restore_onto_new_machines(cluster: &mut Cluster<'_>) -> Result<()> {
    cluster
        .kubectl(
            cluster.control_plane[0],
            "create secret generic kept --from-literal=key=value",
        )
        .await?;
    back_up(cluster, "on-new-machines").await?;
    let old = std::mem::replace(&mut cluster.control_plane, vec!["new-01"]);
    for name in &old {
        block_in_place(|| cluster.host(name).map(nico_sandbox::host::Host::power_off))?;
    }
    cluster.add_machines(&[("new-01", 31)]).await?;
    cluster.apply().await?;
    cluster
        .wait_for("the removal of the lost nodes", async |it| {
            ensure!(!it.pending_removals.is_empty(), "{it:?}");
            Ok(())
        })
        .await?;
    cluster.nico(&["approve", "home", "--yes"]).await?;
    let restored = cluster.nico(&RESTORE);
    let is_replacing = "grep -E 'replac|ready' /var/lib/kubelet/nico-restore/stage";
    cluster
        .wait_for("the new data", async |_| cluster.on("new-01", is_replacing))
        .await?;
    cluster.lab.stack.kill_operator();
    cluster.lab.restart_operator()?;
    restored.await?;
    let nodes = cluster.kubectl("new-01", "get nodes --output=name").await?;
    ensure!(!nodes.contains("cp-0"), "{nodes}");
    wait_for_the_worker(cluster).await?;
    let secret = cluster
        .kubectl("new-01", "get secret kept --output=jsonpath={.data.key}")
        .await?;
    ensure!(secret == "dmFsdWU=", "{secret}");
    // They leave the cluster only once they have been reset.
    for name in old {
        block_in_place(|| anyhow::Ok(cluster.host(name)?.power_on()?))?;
    }
    cluster.settle("restored onto a new machine").await?;
    cluster
        .expect("on-new-machines", "on-new-machines-later")
        .await
}

/// The cluster that is created again has another CA and another token.
pub(crate) async fn restore_a_deleted_cluster(cluster: &mut Cluster<'_>) -> Result<()> {
    cluster
        .write(cluster.control_plane[0], "before-the-deletion")
        .await?;
    cluster.nico(&["delete", "home", "--yes", "--wait"]).await?;
    let last = good_backups(cluster).await?.pop().context("no backup")?;
    ensure!(last.spec.trigger == Trigger::Deletion, "{last:?}");
    cluster
        .lab
        .kubectl(&["delete", "etcdbackups", "--all"])
        .await?;

    cluster.control_plane.truncate(1);
    cluster.apply().await?;
    cluster.settle("created again").await?;
    ensure!(
        cluster
            .has(cluster.control_plane[0], "before-the-deletion")
            .await
            .is_err()
    );
    cluster.nico(&["etcd", "backup", "home"]).await?;
    let plan = cluster
        .nico(&["etcd", "restore", "home", "--dry-run"])
        .await?;
    ensure!(
        plan.contains("is of a new cluster named home") && plan.contains(&last.name_any()),
        "{plan}"
    );
    cluster
        .nico(&["etcd", "restore", "home", &last.name_any(), "--yes"])
        .await?;
    wait_for_the_worker(cluster).await?;
    cluster.settle("restored after the deletion").await?;
    cluster.expect("before-the-deletion", "nothing").await
}

async fn wait_for_the_worker(cluster: &Cluster<'_>) -> Result<()> {
    cluster
        .wait_for("the worker", async |_| {
            let lease =
                "get lease w-01 --namespace=kube-node-lease --output=jsonpath={.spec.renewTime}";
            let renewed: jiff::Timestamp = cluster
                .kubectl(cluster.control_plane[0], lease)
                .await?
                .parse()?;
            ensure!(jiff::Timestamp::now().duration_since(renewed).as_secs() < 10);
            Ok(())
        })
        .await
}

/// The tool fails after the old data has been moved aside.
pub(crate) async fn undo_a_failed_restore(cluster: &mut Cluster<'_>) -> Result<()> {
    back_up(cluster, "undone").await?;
    let tool = match cluster.kind {
        Kind::Kubeadm => "/opt/kubernetes/bin/etcdutl",
        _ => "/usr/bin/etcdctl",
    };
    let fails = "#!/bin/sh\necho Error: cannot write to --data-dir >&2; exit 1";
    cluster.on(
        "cp-01",
        &format!("echo '{fails}' >/root/tool; chmod +x /root/tool; mount --bind /root/tool {tool}"),
    )?;
    cluster
        .is_refused(&RESTORE, "cannot write to --data-dir")
        .await?;
    cluster.on("cp-01", &format!("umount {tool}"))?;
    cluster.settle("a failed restore is undone").await?;
    cluster.expect("undone-later", "nothing").await
}

/// As for an adopted cluster, or a flake from an earlier version.
pub(crate) async fn restore_without_the_hook(cluster: &mut Cluster<'_>) -> Result<()> {
    back_up(cluster, "in-place").await?;
    cluster.on("cp-01", "rm /etc/nico/kubernetes/init")?;
    cluster.nico(&RESTORE).await?;
    cluster.settle("restored in place").await?;
    cluster.expect("in-place", "in-place-later").await
}

pub(crate) async fn run_pods(cluster: &mut Cluster<'_>) -> Result<()> {
    fs::write(cluster.lab.kubectl.directory().join("web.yaml"), WORKLOAD)?;
    cluster
        .kubectl("cp-01", "apply --filename=web.yaml")
        .await?;
    cluster
        .kubectl("cp-01", "rollout status deployment/web --timeout=3m")
        .await?;
    let pods = cluster
        .kubectl("cp-01", "get pods --field-selector=spec.nodeName=w-01")
        .await?;
    ensure!(pods.contains("Running"), "{pods}");
    cluster.say("the worker runs Pods");
    Ok(())
}

fn replace_disks(cluster: &mut Cluster<'_>) -> Result<()> {
    for name in cluster.control_plane.clone() {
        block_in_place(|| anyhow::Ok(cluster.host(name)?.replace_disk()?))?;
    }
    for name in cluster.control_plane.clone() {
        block_in_place(|| anyhow::Ok(cluster.host(name)?.power_on()?))?;
        cluster.on(name, BY_HAND)?;
    }
    Ok(())
}

/// The empty hosts get the last good commit, and the rollout stays stopped.
pub(crate) async fn restore_despite_a_bad_commit(cluster: &mut Cluster<'_>) -> Result<()> {
    back_up(cluster, "kept").await?;
    cluster.push("k3s.nix", "\nin\n{", "not Nix").await?;
    cluster.wait_for_phase(Phase::Failed).await?;
    replace_disks(cluster)?;
    cluster.nico(&RESTORE).await?;
    cluster.wait_for_members().await?;
    cluster.expect("kept", "kept-later").await?;
    cluster.wait_for_notice("failed to evaluate").await
}

/// A restart renews the certificates of a real release, and the status has the new ones at once.
pub(crate) async fn renew_certificates(cluster: &Cluster<'_>) -> Result<()> {
    let expiry = async || {
        cluster
            .wait_for("a certificate", async |it| {
                it.certificate.clone().context("none")
            })
            .await
    };
    let before = expiry().await?;
    cluster.restart().await?;
    let after = expiry().await?;
    ensure!(after.not_after > before.not_after, "{before:?} {after:?}");
    Ok(())
}
