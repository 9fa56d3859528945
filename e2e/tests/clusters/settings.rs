//! Commits that change a setting of the whole cluster, or what it has stored.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use nico_api::etcd_backup::Trigger;
use nico_api::kubernetes_cluster::Phase;
use nico_requirements::{find, skip};
use serde_json::json;

use crate::clusters::recovery::backups::good_backups;
use crate::clusters::recovery::cluster::{Cluster, Kind};

#[tokio::test(flavor = "multi_thread")]
async fn no_rollback_undoes_a_critical_setting_or_an_upgrade_of_etcd() -> Result<()> {
    let Some(newer_etcd) = newer_etcd_or_skip() else {
        return Ok(());
    };
    Cluster::run(Kind::SingleK3s, &[], async |cluster| {
        let encrypts = || cluster.on("cp-01", "grep secrets-encryption /etc/systemd/system/k3s.service").is_ok();
        let repository = cluster.lab.stack.sandbox().repository();
        let broken = r#"units."broken.service" = { wantedBy = [ "multi-user.target" ]; text = "[Service]\nExecStart=/bin/false"; }; units."#;
        repository.write("k3s.nix", &repository.read("k3s.nix")?.replacen("units.", broken, 1))?;
        cluster.edit("k3s-flags.nix", "--secrets-encryption", "").await?;
        let change = "secrets-encryption changes from true to false";
        cluster.wait_for_notice(change).await?;
        ensure!(encrypts());
        ensure!(cluster.nico(&["approve", "home", "--yes"]).await?.contains(change));
        cluster.wait_for_phase(Phase::Failed).await?;
        ensure!(!encrypts(), "the host was rolled back");
        ensure!(good_backups(cluster).await?.iter().any(|it| it.spec.trigger == Trigger::Upgrade));

        // Every unit works, so only the health check can fail this commit.
        cluster.patch(json!({"rollout": {"minHealthyTime": "5s", "nodeReadyTimeout": "15s"}})).await?;
        let silent_kubelet = ("RENEW_SECONDS=2", "RENEW_SECONDS=3600");
        an_upgrade_of_etcd_stays(cluster, &newer_etcd, broken.trim_end_matches("units."), silent_kubelet).await
    })
    .await
}

const MANIFEST: &str = "/var/lib/rancher/k3s/server/manifests/app.yaml";

/// The only change is a drop-in with a typo, and a manifest that is linked as NixOS does it.
async fn a_file_acts_and_is_undone_in_its_turn(cluster: &Cluster<'_>) -> Result<()> {
    let link =
        format!("mkdir -p $(dirname {MANIFEST}) && ln -s $(readlink -f /etc/hostname) {MANIFEST}");
    cluster.on("cp-01", &link)?;
    let files = format!(
        r#"etc."rancher/k3s/config.yaml.d/own.yaml" = "debug: [";
        etc."tmpfiles.d/10-k3s.conf" = "L+ {MANIFEST} - - - - /nix/store/app";
        units."#
    );
    cluster.edit("k3s.nix", "units.", &files).await?;
    cluster.wait_for_notice("which was rolled back").await?;
    cluster.on(
        "cp-01",
        &format!("systemctl is-active k3s && [ ! -L {MANIFEST} ]"),
    )?;
    cluster.write("cp-01", "rolled-back").await
}

/// A unit that fails once etcd has upgraded its data.
const LATE_FAILURE: &str = r#"units."late.service" = { wantedBy = [ "multi-user.target" ];
    text = "[Unit]\nAfter=k3s.service\n[Service]\nType=oneshot\nExecStart=/bin/sh -c 'until grep -q clusterVersion3.5 /var/lib/rancher/k3s/server/db/etcd/member/snap/db; do sleep 0.2; done; false'"; }; units."#;

/// Debian 12 has etcd 3.4, and `scripts/test` unpacks 3.5 beside its `etcdutl`.
fn newer_etcd_or_skip() -> Option<PathBuf> {
    let newer = find("etcdutl").map(|it| it.with_file_name("etcd"));
    let newer = newer.filter(|it| it.is_file() && Some(it) != find("etcd").as_ref());
    if newer.is_none() {
        skip("this test needs two minor versions of etcd");
    }
    newer
}

/// The commit brings the next minor version of etcd, and fails because of `fault`, which replaces a text in `k3s.nix`. It also
/// removes the `mistake` of the commit before it.
async fn an_upgrade_of_etcd_stays(
    cluster: &mut Cluster<'_>,
    newer_etcd: &Path,
    mistake: &str,
    fault: (&str, &str),
) -> Result<()> {
    std::fs::copy(newer_etcd, cluster.host("cp-01")?.disk().join("var/etcd"))?;
    let repository = cluster.lab.stack.sandbox().repository();
    let text = repository.read("k3s.nix")?.replace(mistake, "");
    let text = text.replace("PATH=", "PATH=/var:");
    repository.write("k3s.nix", &text)?;
    cluster.edit("k3s.nix", fault.0, fault.1).await?;
    cluster
        .wait_for_notice("because etcd has upgraded its data")
        .await?;
    cluster.write("cp-01", "upgraded").await?;
    cluster.on(
        "cp-01",
        "grep PATH=/var: /nix/var/nix/profiles/system/units/k3s.service",
    )?;
    let refusal = "the backup from before the change is home-";
    cluster
        .is_refused(&["rollback", "home", "--yes"], refusal)
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_commit_is_undone_unless_it_has_upgraded_etcd() -> Result<()> {
    let Some(newer_etcd) = newer_etcd_or_skip() else {
        return Ok(());
    };
    Cluster::run(Kind::SingleK3s, &[], async |cluster| {
        cluster.nico(&["etcd", "backup", "home"]).await?;
        a_file_acts_and_is_undone_in_its_turn(cluster).await?;
        an_upgrade_of_etcd_stays(cluster, &newer_etcd, "debug: [", ("units.", LATE_FAILURE)).await
    })
    .await
}

/// A k0s worker profile is in effect when its rollout ends.
pub(super) async fn change_a_worker_profile(cluster: &Cluster<'_>) -> Result<()> {
    let profile = r#"workerProfiles = [ { name = "default"; values.maxPods = 130; } ];"#;
    cluster
        .push("modules/k0s.nix", "telemetry.enabled = false;", profile)
        .await?;
    cluster.settle("the profile is rolled out").await?;
    let pods = cluster
        .kubectl(
            "cp-01",
            "get node w-01 --output=jsonpath={.status.capacity.pods}",
        )
        .await?;
    ensure!(pods == "130", "w-01 takes {pods} Pods");
    let status = cluster
        .lab
        .clusters()
        .get("home")
        .await?
        .status
        .context("no status")?;
    ensure!(
        status.history[0].kubernetes_version.is_some(),
        "{:?}",
        status.history
    );
    Ok(())
}
