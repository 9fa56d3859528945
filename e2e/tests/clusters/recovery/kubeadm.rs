//! The cases that need real Kubernetes.

use std::time::Instant;

use anyhow::{Context, Result, ensure};
use kube::ResourceExt;
use nico_api::etcd_backup::Trigger;
use nico_api::kubernetes_cluster::Phase;
use serde_json::json;

use super::backups::{back_up, good_backups};
use super::cluster::{Cluster, RESTORE};
use super::fidelity;

const ETCDCTL: &str =
    "cd /etc/kubernetes/pki/etcd && etcdctl --cacert ca.crt --cert peer.crt --key peer.key";

/// The rollout stays stopped throughout. The new worker gets another Pod range in the restored cluster.
pub(super) async fn restore_after_a_failed_rollout(cluster: &mut Cluster<'_>) -> Result<()> {
    fidelity::customize(cluster).await?;
    back_up(cluster, "customized").await?;
    let mut before = fidelity::objects(cluster).await?;
    before.remove("ConfigMap default/customized-later");

    let takes_a_range = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": "other"}});
    std::fs::write(
        cluster.lab.kubectl.directory().join("node.json"),
        takes_a_range.to_string(),
    )?;
    cluster
        .kubectl("cp-01", "create --filename=node.json")
        .await?;
    cluster.add_machines(&[("w-01", 21)]).await?;
    cluster.kubectl("cp-01", "delete node other").await?;
    cluster.workers = &["w-01"];
    cluster.apply().await?;
    cluster.settle("a worker has joined").await?;
    let range = async || {
        cluster
            .kubectl("cp-01", "get node w-01 --output=jsonpath={.spec.podCIDR}")
            .await
    };
    let old_range = range().await?;

    let unit = r#""broken.service" = unit "[Service]\nType=oneshot\nExecStart=/bin/false\n";"#;
    cluster
        .push("node.nix", "then virtualIP else { }) // {", unit)
        .await?;
    cluster.wait_for_phase(Phase::Failed).await?;

    let plan = cluster.nico(&RESTORE).await?;
    ensure!(plan.contains("Pods of the backup keep running"), "{plan}");
    cluster
        .wait_for_notice("of 3 members after a restore")
        .await?;
    cluster.wait_for_members().await?;
    fidelity::expect(cluster, &before, &["w-01"]).await?;
    ensure!(
        range().await? != old_range,
        "the test has not moved a range"
    );
    cluster.wait_for_phase(Phase::Failed).await
}

/// The flake has a small quota.
pub(super) async fn fill_etcd(cluster: &mut Cluster<'_>) -> Result<()> {
    cluster.patch(json!({"defragmentEtcd": false})).await?;
    fill(cluster).await?;
    cluster.nico(&["etcd", "backup", "home"]).await?;
    let asked = Instant::now();
    cluster.nico(&["etcd", "defrag", "home"]).await?;
    cluster.write("cp-01", "defragmented").await?;
    cluster.say(&format!(
        "written again {:.0?} after the command",
        asked.elapsed()
    ));
    cluster.settle("defragmented").await?;

    let revision = async || -> Result<u64> {
        let get = "get lease cp-01 --namespace=kube-node-lease --output=jsonpath={.metadata.resourceVersion}";
        Ok(cluster.kubectl("cp-01", get).await?.parse()?)
    };
    ensure!(cluster.nico(&RESTORE).await?.contains("etcd was full"));
    cluster.write("cp-01", "restored").await?;
    cluster.settle("a full etcd is restored").await?;
    cluster.expect("restored", "defragmented").await?;

    let (undo, seen) = (
        good_backups(cluster).await?.pop().context("no backup")?,
        revision().await?,
    );
    ensure!(undo.spec.trigger == Trigger::Restore, "{undo:?}");
    cluster
        .nico(&[
            "etcd",
            "restore",
            "home",
            &undo.name_any(),
            "--yes",
            "--skip-backup",
        ])
        .await?;
    cluster.settle("the restore is undone").await?;
    cluster.expect("defragmented", "restored").await?;
    cluster
        .wait_for("a higher revision", async |_| {
            (revision().await? > seen + 100_000)
                .then_some(())
                .context("lower")
        })
        .await?;

    let later = |hours| {
        (jiff::Timestamp::now() + jiff::SignedDuration::from_hours(hours))
            .strftime("%H:%M")
            .to_string()
    };
    let closed = json!({"timeZone": "UTC", "windows": [{"start": later(3), "end": later(4)}]});
    cluster
        .patch(json!({"defragmentEtcd": null, "rollout": {"maintenance": closed}}))
        .await?;
    fill(cluster).await?;
    let operations = cluster.lab.kubectl(&["get", "machineoperations"]).await?;
    ensure!(!operations.contains("home-defrag"), "{operations}");
    cluster
        .patch(json!({"rollout": {"maintenance": null}}))
        .await?;
    cluster.settle("defragmented automatically").await?;
    cluster.write("cp-01", "automatically").await?;

    // No compaction frees the space of distinct keys.
    cluster.on(
        "cp-01",
        &format!(
            "while head -c 1400000 /dev/zero | ({ETCDCTL} put /filler/$(date +%s%N)); do :; done"
        ),
    )?;
    cluster.nico(&["etcd", "backup", "home"]).await?;
    cluster.on(
        "cp-01",
        "sed -i s/bytes=20000000/bytes=10000000/ /etc/kubernetes/manifests/etcd.yaml",
    )?;
    cluster
        .is_refused(
            &["etcd", "restore", "home", "--dry-run"],
            "after a compaction, and etcd's quota is",
        )
        .await
}

async fn fill(cluster: &Cluster<'_>) -> Result<()> {
    cluster.on(
        "cp-01",
        &format!("while head -c 1000000 /dev/zero | ({ETCDCTL} put /filler); do :; done"),
    )?;
    ensure!(cluster.write("cp-01", "refused").await.is_err());
    cluster.wait_for_notice("nico etcd defrag home").await?;
    cluster.wait_for_phase(Phase::Failed).await?;
    cluster.nico(&["status", "home"]).await.ok();
    Ok(())
}
