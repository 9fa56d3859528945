//! The losses that a cluster survives. Each step starts and ends with a healthy cluster.

use std::fs;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use kube::api::ListParams;
use kube::{Api, ResourceExt};
use nico_api::etcd_backup::Trigger;
use nico_api::kubernetes_cluster::conditions::READY;
use nico_api::{EtcdBackup, condition};
use nico_e2e::eventually;
use nico_sandbox::distribution::{Distribution, set_version};
use nico_sandbox::kubeadm::WORKLOAD;
use nico_sandbox::state;
use serde_json::json;
use tokio::process::{Child, Command};
use tokio::task::block_in_place;

use super::cluster::Cluster;
use crate::bring_up::BY_HAND;

const RESTORE: [&str; 4] = ["etcd", "restore", "home", "--yes"];
const SEAWEEDFS: &str = include_str!("../../../../crates/operator/backups/tests/seaweedfs.sh");

async fn good_backups(cluster: &Cluster<'_>) -> Result<Vec<EtcdBackup>> {
    let api: Api<EtcdBackup> = Api::default_namespaced(cluster.lab.client.clone());
    let mut all = api.list(&ListParams::default()).await?.items;
    all.retain(EtcdBackup::is_good);
    all.sort_by_key(EtcdBackup::time);
    Ok(all)
}

/// Writes the ConfigMap `NAME`, takes a backup, and writes `NAME-later`. Returns the backup's file.
async fn back_up(cluster: &Cluster<'_>, name: &str) -> Result<String> {
    cluster
        .wait_for("the first backup", async |it| {
            it.last_backup.clone().context("none")
        })
        .await?;
    cluster.write(cluster.control_plane[0], name).await?;
    let output = cluster.nico(&["etcd", "backup", "home"]).await?;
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

async fn is_refused(cluster: &Cluster<'_>, arguments: &[&str], expected: &str) -> Result<()> {
    let error = cluster
        .nico(arguments)
        .await
        .err()
        .context("the command has succeeded")?;
    ensure!(error.to_string().contains(expected), "{error}");
    Ok(())
}

/// The survivor is the one node that no other names as its join target. The lost ones return together, so that they
/// would have a quorum of their own.
pub async fn recover(cluster: &mut Cluster<'_>) -> Result<()> {
    cluster.write("cp-01", "before-the-loss").await?;
    is_refused(
        cluster,
        &["etcd", "recover", "home", "--yes"],
        "etcd has a quorum",
    )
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
    is_refused(cluster, &["etcd", "recover", "home"], "use --yes").await?;
    let asked = Instant::now();
    cluster.nico(&["etcd", "recover", "home", "--yes"]).await?;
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
    for name in ["cp-01", "cp-02"] {
        block_in_place(|| anyhow::Ok(cluster.host(name)?.power_on()?))?;
    }
    cluster.settle("the lost nodes have joined again").await?;
    cluster.expect("after-the-loss", "before-the-loss").await
}

pub async fn restore_onto_empty_hosts(cluster: &mut Cluster<'_>) -> Result<()> {
    back_up(cluster, "on-empty-hosts").await?;
    for name in cluster.control_plane.clone() {
        block_in_place(|| anyhow::Ok(cluster.host(name)?.replace_disk()?))?;
    }
    for name in cluster.control_plane.clone() {
        block_in_place(|| anyhow::Ok(cluster.host(name)?.power_on()?))?;
        cluster.on(name, BY_HAND)?;
    }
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
        .await
}

/// The host's system has an init that cannot switch to the cluster's.
pub async fn restore_after_a_reboot(cluster: &mut Cluster<'_>) -> Result<()> {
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

/// The EtcdBackups are lost too, so that the restore relies on the bucket alone.
pub async fn restore_from_s3(cluster: &mut Cluster<'_>) -> Result<()> {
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
    is_refused(cluster, &backup, ".tar.age: Connection refused").await?;
    let _server = start_seaweedfs(cluster)?;
    eventually("the server refuses the key", async || {
        is_refused(cluster, &backup, "403 Forbidden")
            .await
            .map(Some)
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

/// The operator is killed while the first node gets its data.
pub async fn restore_onto_new_machines(cluster: &mut Cluster<'_>) -> Result<()> {
    back_up(cluster, "on-new-machines").await?;
    let old = std::mem::replace(&mut cluster.control_plane, vec!["new-01"]);
    for name in &old {
        block_in_place(|| cluster.host(name).map(nico_sandbox::host::Host::power_off))?;
    }
    cluster.add_machines(&[("new-01", 31)]).await?;
    cluster.apply().await?;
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
pub async fn restore_a_deleted_cluster(cluster: &mut Cluster<'_>) -> Result<()> {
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
    cluster.nico(&["etcd", "backups"]).await?;
    cluster
        .nico(&["etcd", "restore", "home", &last.name_any(), "--yes"])
        .await?;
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
        .await?;
    cluster.settle("restored after the deletion").await?;
    cluster.expect("before-the-deletion", "nothing").await
}

pub async fn refuse_bad_backups(cluster: &mut Cluster<'_>) -> Result<()> {
    let file = back_up(cluster, "untouched").await?;
    let whole = fs::read(&file)?;
    fs::write(&file, &whole[..whole.len() - 1])?;
    is_refused(cluster, &RESTORE, "it is truncated or damaged").await?;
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
                is_refused(
                    cluster,
                    &RESTORE,
                    "a key that is not in Secret nico-backup-key",
                )
                .await?;
            }
        }
    }
    for host in &cluster.control_plane {
        cluster.on(host, "test ! -e /var/lib/kubelet/nico-restore")?;
    }
    cluster.expect("untouched-later", "nothing").await
}

/// The tool fails after the old data has been moved aside.
pub async fn undo_a_failed_restore(cluster: &mut Cluster<'_>) -> Result<()> {
    back_up(cluster, "undone").await?;
    cluster.on("cp-01", "mount --bind /bin/false /usr/bin/etcdctl")?;
    is_refused(cluster, &RESTORE, "return to their previous data").await?;
    cluster.on("cp-01", "umount /usr/bin/etcdctl")?;
    cluster.settle("a failed restore is undone").await?;
    cluster.expect("undone-later", "nothing").await
}

/// As for an adopted cluster, or a flake from an earlier version.
pub async fn restore_without_the_hook(cluster: &mut Cluster<'_>) -> Result<()> {
    back_up(cluster, "in-place").await?;
    cluster.on("cp-01", "rm /etc/nico/kubernetes/init")?;
    cluster.nico(&RESTORE).await?;
    cluster.settle("restored in place").await?;
    cluster.expect("in-place", "in-place-later").await
}

pub async fn run_pods(cluster: &mut Cluster<'_>) -> Result<()> {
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

pub async fn back_up_before_an_upgrade(cluster: &mut Cluster<'_>) -> Result<()> {
    back_up(cluster, "old-version").await?;
    let old = good_backups(cluster)
        .await?
        .pop()
        .and_then(|it| it.status?.kubernetes_version);
    // A backup from the second in which a rollout starts would be recent enough.
    cluster
        .wait_for("the next second", async |it| {
            it.last_backup
                .clone()
                .filter(|it| it.time.0.as_second() < jiff::Timestamp::now().as_second())
                .context("none")
        })
        .await?;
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

pub async fn back_up_two_gigabytes(cluster: &mut Cluster<'_>) -> Result<()> {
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
