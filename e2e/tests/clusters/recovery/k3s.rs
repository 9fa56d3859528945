//! The cases that are particular to k3s.

use anyhow::{Context, Result, ensure};
use nico_api::kubernetes_cluster::{KubernetesClusterStatus, Phase};
use nico_api::reason::ClusterReason;
use serde_json::json;

use super::backups::back_up;
use super::cluster::{Cluster, RESTORE};
use super::{fidelity, lost_disk};

/// The encryption of `nico init`, a flag that a shell would take for a redirection, and one that names cp-01 as `services.k3s.serverAddr` does.
pub(crate) const FLAGS: &str = r#"{ role, node }:
[ "--kubelet-arg=eviction-hard=memory.available<500Mi" ]
++ (if role == "server" then [ "--secrets-encryption" ] else [ ])
++ (if node.name == "cp-02" then [ "--server https://${builtins.head (builtins.match "(.*)12" node.ip)}11:6443" ] else [ ])
"#;

const CONTAINER: &str = "pgrep --full '^sleep (infinity|2147483647)'";

/// The backup is taken while only one server has the new token. The worker is unreachable during the restore.
pub(crate) async fn restore_a_backup_from_a_rotation(cluster: &mut Cluster<'_>) -> Result<()> {
    cluster.nico(&["rotate-token", "home", "--yes"]).await?;
    back_up(cluster, "in-a-rotation").await?;
    cluster.settle("the token is rotated").await?;
    let before = fidelity::objects(cluster).await?;
    let containers = || ["cp-01", "cp-02", "w-01"].map(|it| cluster.on(it, CONTAINER).ok());
    let old = containers();
    let rule = "INPUT -p tcp --dport 22 -j REJECT";
    cluster.on("w-01", &format!("iptables -I {rule}"))?;
    ensure!(
        cluster
            .nico(&RESTORE)
            .await?
            .contains("All containers restart")
    );
    cluster.on("w-01", &format!("iptables -D {rule}"))?;
    cluster.settle("restored across a rotation").await?;
    let new = containers();
    ensure!(
        old.iter()
            .zip(&new)
            .all(|(old, new)| new.is_some() && old != new),
        "{old:?} {new:?}"
    );
    cluster
        .expect("in-a-rotation", "in-a-rotation-later")
        .await?;
    fidelity::expect(cluster, &before, &["in-a-rotation-later"]).await
}

/// The server's first activation with the new token fails for another reason, and is rolled back.
pub(crate) async fn undo_a_rotation(cluster: &mut Cluster<'_>) -> Result<()> {
    let token = |cluster: &Cluster<'_>| cluster.on("cp-01", "cat /var/lib/nio/files/join-token");
    let old = token(cluster)?;
    lost_disk::prepare(cluster, "old-token").await?;
    let unit = "[Service]\nExecStartPost=-/usr/bin/systemd-run --unit=broken /bin/false";
    let directory = "/run/systemd/system/k3s.service.d";
    cluster.on(
        "cp-01",
        &format!("mkdir -p {directory}; echo '{unit}' >{directory}/break.conf"),
    )?;
    let said = cluster.nico(&["rotate-token", "home", "--yes"]).await?;
    let new = token(cluster)?;
    ensure!(
        new != old && !said.contains("cannot restart"),
        "the server would not survive a power cut: {said}"
    );
    cluster.wait_for_phase(Phase::Failed).await?;
    ensure!(
        token(cluster)? == new,
        "the rollback has returned the old token"
    );
    cluster.expect("old-token-later", "nothing").await?;
    cluster.on(
        "cp-01",
        &format!("rm -r {directory}; systemctl reset-failed"),
    )?;
    cluster.nico(&["reconcile", "home"]).await?;
    cluster.settle("rotated despite a rollback").await?;

    ensure!(
        lost_disk::restore(cluster)
            .await?
            .contains("becomes valid again")
    );
    await_rotation(cluster).await?;
    cluster.expect("old-token", "old-token-later").await?;
    let secret = cluster
        .lab
        .secrets()
        .get("home-join-token")
        .await?
        .data
        .unwrap_or_default();
    ensure!(
        secret["previous-token"].0 == old.as_bytes()
            && secret["token"].0 == token(cluster)?.as_bytes()
    );
    ensure!(
        token(cluster)? != old
            && !cluster
                .nico(&["status", "home"])
                .await?
                .contains("rotate-token")
    );
    Ok(())
}

/// Waits until NICO has replaced the token that a restore has brought back, and has rolled the new one out.
async fn await_rotation(cluster: &mut Cluster<'_>) -> Result<()> {
    let secrets = cluster.lab.secrets();
    let is_rotated = async |status: &KubernetesClusterStatus| {
        // A status from before the rotation is Ready too.
        let restored = ClusterReason::JoinTokenRestored.as_str();
        ensure!(status.conditions.iter().all(|it| it.reason != restored));
        let data = secrets
            .get("home-join-token")
            .await?
            .data
            .unwrap_or_default();
        ensure!(
            data.get("restored-token")
                .is_some_and(|it| *it != data["token"])
        );
        Ok(())
    };
    cluster
        .wait_for("the restored token is rotated", is_rotated)
        .await?;
    cluster.settle("the new token is rolled out").await
}

/// The new token is not yet in the Secret when a server restarts.
pub(crate) async fn restart_with_the_old_token(cluster: &mut Cluster<'_>) -> Result<()> {
    let directory = tempfile::tempdir()?;
    let file = directory.path().join("token");
    let option = format!("--token-file={}", file.display());
    let said = cluster
        .nico(&["rotate-token", "home", "--yes", &option])
        .await?;
    ensure!(said.contains("cannot restart"), "{said}");
    // The simulation learns of a rotation by polling.
    let has_learned = "cd /var/lib/rancher/k3s/server; [ ! -e db/bootstrap-key ] || [ db/bootstrap-key -nt cred/passwd ]";
    cluster
        .wait_for("the rotation", async |_| cluster.on("cp-02", has_learned))
        .await?;
    cluster.on("cp-02", "systemctl restart --no-block k3s")?;
    cluster
        .wait_for("k3s refuses to start", async |_| {
            cluster.on(
                "cp-02",
                "journalctl --unit k3s | grep 'newer than datastore'",
            )
        })
        .await?;
    let patch = json!({"stringData": {"token": std::fs::read_to_string(file)?}}).to_string();
    cluster
        .lab
        .kubectl(&["patch", "secret", "home-join-token", "--patch", &patch])
        .await?;
    cluster
        .wait_for("k3s starts", async |_| {
            cluster.write("cp-02", "new-token").await
        })
        .await?;
    cluster.settle("the server is back").await
}

/// A token in the Nix store is replaced by a mount, until the next system has the right one.
pub(crate) async fn undo_a_rotation_in_the_store(cluster: &mut Cluster<'_>) -> Result<()> {
    let verify = "! grep join-token /proc/self/mountinfo && nix-store --verify --check-contents";
    cluster
        .patch(json!({"unsafeSecretsInNixStore": ["join-token"]}))
        .await?;
    cluster.settle("the token is in the store").await?;
    back_up(cluster, "old-token").await?;
    for command in [&["rotate-token", "home", "--yes"][..], &RESTORE] {
        let system = cluster.on("cp-01", "readlink /run/current-system")?;
        cluster.nico(command).await?;
        cluster
            .wait_for("the next system", async |_| {
                cluster.on("cp-01", &format!("[ ! /run/current-system -ef {system} ]"))
            })
            .await?;
        match command == RESTORE {
            true => await_rotation(cluster).await?,
            false => cluster.settle("the token has changed").await?,
        }
        cluster.on("cp-01", verify)?;
    }
    cluster.on("cp-01", "nix-collect-garbage --delete-old")?;
    cluster.expect("old-token", "old-token-later").await
}

/// The reset works, but k3s crashes at each ordinary start.
pub(crate) async fn end_a_crash_loop(cluster: &mut Cluster<'_>) -> Result<()> {
    back_up(cluster, "crashed").await?;
    let directory = "/run/systemd/system/k3s.service.d";
    let crash = r#"/bin/sh -c "! grep -qs ready /var/lib/kubelet/nico-restore/stage || ! echo panic: unknown remote peer""#;
    cluster.on("cp-01", &format!("mkdir -p {directory}; echo '[Service]\nRestartSec=3\nExecStartPre={crash}' >{directory}/crash.conf"))?;
    cluster
        .is_refused(
            &RESTORE,
            "cp-01: panic: unknown remote peer\n  k3s has crashed",
        )
        .await?;
    cluster.on("cp-01", &format!("rm -r {directory}"))?;
    cluster.settle("a crash loop is undone").await?;
    cluster.expect("crashed-later", "nothing").await
}

/// A firewall that rejects looks like a Pod that refuses. Flannel needs UDP 8472.
pub(crate) async fn break_the_pod_network(cluster: &mut Cluster<'_>) -> Result<()> {
    cluster
        .patch(json!({"rollout": {"nodeReadyTimeout": "25s"}}))
        .await?;
    for (rule, cause) in [
        (
            "FORWARD -p tcp -j REJECT",
            "cannot reach its Pods: a firewall rejects",
        ),
        (
            "INPUT -p udp --dport 8472 -j DROP",
            "cannot reach its Pods: no response",
        ),
    ] {
        cluster
            .lab
            .stack
            .sandbox()
            .repository()
            .restore("k3s.nix")?;
        let unit = format!(
            r#"units."firewall.service" = {{ wantedBy = [ "multi-user.target" ]; text = "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/usr/sbin/iptables -I {rule}\nExecStop=/usr/sbin/iptables -D {rule}\n"; }};"#
        );
        cluster.push("k3s.nix", "\nin\n{", &unit).await?;
        cluster.wait_for_notice(cause).await?;
        cluster.wait_for_phase(Phase::Failed).await?;
        cluster.wait_for_notice("was rolled back").await?;
        cluster
            .wait_for("a healthy node", async |it| {
                it.rollout
                    .iter()
                    .all(|it| it.current.is_empty())
                    .then_some(())
                    .context("changing")
            })
            .await?;
    }
    Ok(())
}

/// The Git server goes down in the middle of a removal, and the operator loses its copy of the repository.
pub(crate) async fn remove_without_git(cluster: &mut Cluster<'_>) -> Result<()> {
    let closed = json!({"timeZone": "UTC", "windows": [{"start": hour(6), "end": hour(7)}]});
    cluster
        .patch(json!({"dataPlane": {"machines": []}, "rollout": {"maintenance": closed}}))
        .await?;
    cluster.wait_for_notice("nico approve home").await?;
    cluster.nico(&["approve", "home", "--yes"]).await?;
    cluster.wait_for_notice("maintenance window").await?;
    cluster.lab.stack.kill_operator();
    let repository = std::path::PathBuf::from(
        cluster
            .lab
            .stack
            .sandbox()
            .repository()
            .url()
            .replace("file://", ""),
    );
    std::fs::rename(&repository, repository.with_extension("away"))?;
    std::fs::remove_dir_all(
        cluster
            .lab
            .stack
            .sandbox()
            .directory()
            .join("operator/state"),
    )?;
    cluster.lab.restart_operator()?;
    cluster
        .patch(json!({"rollout": {"maintenance": null}}))
        .await?;
    cluster
        .wait_for("the release", async |it| {
            let machine = cluster.lab.machines().get("w-01").await?;
            ensure!(
                machine.label(nico_api::labels::CLUSTER).is_none(),
                "{:?}",
                it.blockers
            );
            Ok(())
        })
        .await?;
    cluster
        .on("w-01", "test ! -e /etc/systemd/system/k3s.service")
        .map(drop)
}

fn hour(from_now: i64) -> String {
    (jiff::Timestamp::now() + jiff::SignedDuration::from_hours(from_now))
        .strftime("%H:00")
        .to_string()
}
