//! Backups: when they are taken, where they are stored, and which ones are refused.

use std::fs;

use anyhow::{Context, Result, ensure};
use kube::api::ListParams;
use kube::{Api, ResourceExt};
use nico_api::EtcdBackup;
use nico_api::etcd_backup::Trigger;
use nico_e2e::eventually;
use nico_sandbox::distribution::{Distribution, set_version};
use nico_sandbox::state;
use serde_json::json;
use tokio::process::{Child, Command};

use super::cluster::{Cluster, RESTORE};

const SEAWEEDFS: &str = include_str!("../../../../crates/operator/backups/tests/seaweedfs.sh");

pub(crate) async fn good_backups(cluster: &Cluster<'_>) -> Result<Vec<EtcdBackup>> {
    let api: Api<EtcdBackup> = Api::default_namespaced(cluster.lab.client.clone());
    let mut all = api.list(&ListParams::default()).await?.items;
    all.retain(EtcdBackup::is_good);
    all.sort_by_key(EtcdBackup::time);
    Ok(all)
}

/// Writes the ConfigMap `NAME`, takes a backup, and writes `NAME-later`. Returns the backup's file.
pub(crate) async fn back_up(cluster: &Cluster<'_>, name: &str) -> Result<String> {
    cluster
        .wait_for("the first backup", async |it| {
            it.last_backup.clone().context("none")
        })
        .await?;
    cluster.write(cluster.control_plane[0], name).await?;
    let output = cluster.nico(&["etcd", "backup", "home"]).await?;
    let file = output.trim().rsplit('/').next().context("no location")?;
    let backup = format!("etcdbackup/{}", file.trim_end_matches(".tar.age"));
    cluster
        .lab
        .kubectl(&["wait", "--for=condition=Complete", &backup])
        .await?;
    cluster
        .write(cluster.control_plane[0], &format!("{name}-later"))
        .await?;
    Ok(output
        .trim()
        .rsplit(' ')
        .next()
        .context("no location")?
        .to_owned())
}

/// The EtcdBackups are lost too, so that the restore relies on the bucket alone.
pub(crate) async fn restore_from_s3(cluster: &mut Cluster<'_>) -> Result<()> {
    let secret = |key: &str| {
        let data = json!({"AWS_ACCESS_KEY_ID": "nico", "AWS_SECRET_ACCESS_KEY": key});
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s3"}, "stringData": data}).to_string()
    };
    cluster.lab.apply(&secret("mistyped")).await?;
    let s3 = json!({"endpoint": "http://127.0.0.1:8333", "bucket": "backups", "credentialsRef": {"name": "s3"}});
    let patch = format!("--patch={}", json!({"spec": {"backup": {"s3": s3}}}));
    cluster
        .lab
        .kubectl(&["patch", "kubernetescluster/home", "--type=merge", &patch])
        .await?;
    let backup = ["etcd", "backup", "home"];
    cluster
        .is_refused(&backup, ".tar.age: Connection refused")
        .await?;
    let _server = start_seaweedfs(cluster)?;
    eventually("the server refuses the key", async || {
        cluster.is_refused(&backup, "403 Forbidden").await.map(Some)
    })
    .await?;

    cluster.lab.apply(&secret("right")).await?;
    let location = back_up(cluster, "in-s3").await?;
    let name = location
        .strip_prefix("s3://backups/default/home/")
        .and_then(|it| it.strip_suffix(".tar.age"));
    let name = name.with_context(|| location.clone())?;
    cluster
        .lab
        .kubectl(&["delete", "etcdbackups", "--all"])
        .await?;
    eventually("the backup is listed again", async || {
        Ok(good_backups(cluster)
            .await?
            .into_iter()
            .find(|it| it.name_any() == name))
    })
    .await?;
    cluster
        .nico(&["etcd", "restore", "home", name, "--yes"])
        .await?;
    cluster.settle("restored from S3").await?;
    cluster.expect("in-s3", "in-s3-later").await
}

/// Starts SeaweedFS in the operator's network namespace, where its ports are free.
fn start_seaweedfs(cluster: &Cluster<'_>) -> Result<Child> {
    let network = state::namespace(cluster.lab.stack.sandbox().id(), None);
    Ok(Command::new("ip")
        .args([
            "netns", "exec", &network, "unshare", "--mount", "sh", "-c", SEAWEEDFS,
        ])
        .arg(cluster.lab.kubectl.directory())
        .kill_on_drop(true)
        .spawn()?)
}

pub(crate) async fn refuse_bad_backups(cluster: &mut Cluster<'_>) -> Result<()> {
    let file = back_up(cluster, "untouched").await?;
    let whole = fs::read(&file)?;
    fs::write(&file, &whole[..whole.len() - 1])?;
    cluster
        .is_refused(&RESTORE, "it is truncated or damaged")
        .await?;
    fs::write(&file, whole)?;

    let key = cluster
        .lab
        .secrets()
        .get("nico-backup-key")
        .await?
        .data
        .context("no data")?;
    let key = String::from_utf8(key["backup.agekey"].0.clone())?;
    let other = nico_sops::Identity::generate(nico_sops::KeyKind::Classic).to_text();
    for (key, fits) in [(other, false), (key, true)] {
        cluster
            .lab
            .kubectl(&["delete", "secret", "nico-backup-key"])
            .await?;
        cluster
            .lab
            .create_secret("nico-backup-key", "backup.agekey", &key)
            .await?;
        match fits {
            true => drop(
                cluster
                    .nico(&["etcd", "restore", "home", "--dry-run"])
                    .await?,
            ),
            false => {
                cluster
                    .is_refused(&RESTORE, "a key that is not in Secret nico-backup-key")
                    .await?;
            }
        }
    }
    for host in &cluster.control_plane {
        cluster.on(host, "test ! -e /var/lib/kubelet/nico-restore")?;
    }
    cluster.expect("untouched-later", "nothing").await
}

pub(crate) async fn back_up_before_an_upgrade(cluster: &mut Cluster<'_>) -> Result<()> {
    back_up(cluster, "old-version").await?;
    let old = good_backups(cluster)
        .await?
        .pop()
        .and_then(|it| it.status?.kubernetes_version);
    set_version(
        cluster.lab.stack.sandbox().repository(),
        &Distribution::K3s.version_with("1.33.1"),
    )?;
    let commit = cluster.lab.push("home", "Upgrade").await?;
    cluster
        .wait_for("the upgrade", async |it| {
            it.revision
                .clone()
                .filter(|it| it.commit == commit)
                .context("not yet")
        })
        .await?;
    let last = good_backups(cluster).await?.pop().context("no backup")?;
    let version = last
        .status
        .as_ref()
        .and_then(|it| it.kubernetes_version.clone());
    ensure!(
        last.spec.trigger == Trigger::Upgrade && old.is_some() && version == old,
        "{last:?}"
    );
    cluster.settle("upgraded").await
}

/// An upgrade whose backup fails waits until a user approves it with `--skip-backup`.
pub(crate) async fn upgrade_without_a_backup(cluster: &mut Cluster<'_>) -> Result<()> {
    let missing_key = json!({"backup": {"keyRef": {"name": "missing"}}});
    cluster.patch(missing_key).await?;
    set_version(
        cluster.lab.stack.sandbox().repository(),
        &Distribution::K3s.version_with("1.33.2"),
    )?;
    let commit = cluster.lab.push("home", "Upgrade again").await?;
    cluster
        .wait_for("the failed backup blocks the upgrade", async |status| {
            let mut blockers = status.blockers.iter();
            ensure!(blockers.any(|it| it.message.contains("nico approve --skip-backup home")));
            Ok(())
        })
        .await?;
    let approve = ["approve", "home", "--yes", "--skip-backup"];
    cluster
        .is_refused(&approve[..3], "waits for approval")
        .await?;
    cluster.nico(&approve).await?;
    cluster
        .wait_for("the upgrade", async |status| {
            ensure!(status.revision.iter().any(|it| it.commit == commit));
            Ok(())
        })
        .await?;
    cluster.patch(json!({"backup": {"keyRef": null}})).await?;
    cluster.settle("upgraded without a backup").await
}

pub(crate) async fn back_up_two_gigabytes(cluster: &mut Cluster<'_>) -> Result<()> {
    // A defragmentation would shrink the file before the backup.
    cluster.patch(json!({"defragmentEtcd": false})).await?;
    // etcd's default quota is 2 GiB, and its file grows faster than its values.
    let fill = "cd /var/lib/rancher/k3s/server/tls/etcd && head -c 1500000 /dev/urandom >/tmp/value && \
        while [ $(stat -c %s ../../db/etcd/member/snap/db) -lt 2060000000 ]; do key=$((key + 1)); \
            etcdctl --cacert server-ca.crt --cert client.crt --key client.key --command-timeout 60s put /fill/$key </tmp/value || exit; \
        done";
    cluster.on("cp-01", fill)?;
    cluster.say("filled etcd");
    let operator = cluster.lab.stack.operator_pid().context("no operator")?;
    let peak = || {
        let status = fs::read_to_string(format!("/proc/{operator}/status"))?;
        let line = status
            .lines()
            .find_map(|it| it.strip_prefix("VmHWM:"))
            .context("no VmHWM")?;
        anyhow::Ok(line.trim_end_matches("kB").trim().parse::<u64>()? / 1024)
    };
    let before = peak()?;
    let output = cluster.nico(&["etcd", "backup", "home"]).await?;
    let size = fs::metadata(output.trim().rsplit(' ').next().context("no location")?)?.len();
    let after = peak()?;
    cluster.say(&format!(
        "{size} bytes; the operator's peak memory rose from {before} to {after} MiB"
    ));
    ensure!(size > 2_000_000_000 && before > 10 && after < before + 100);
    Ok(())
}
