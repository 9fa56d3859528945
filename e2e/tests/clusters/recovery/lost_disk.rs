//! A restore after the operator has lost its backups and their key, and what must stay revoked in it.

use std::fs;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use nico_e2e::{eventually, output};

use super::backups::{back_up, good_backups};
use super::cluster::{Cluster, RESTORE};

/// The owner's private SSH key, in the directory of the commands.
const KEY: &str = "owner";

/// Takes the backup `name`, which the owner's key opens. It has three personal kubeconfigs, of which one is revoked
/// afterwards, and one is replaced.
pub(super) async fn prepare(cluster: &Cluster<'_>, name: &str) -> Result<()> {
    let key = cluster.lab.kubectl.directory().join(KEY);
    output(
        Command::new("ssh-keygen")
            .args(["-q", "-t", "ed25519", "-N", "", "-f"])
            .arg(&key),
    )?;
    let public = fs::read_to_string(key.with_extension("pub"))?;
    for host in &cluster.control_plane {
        cluster.on(
            host,
            &format!(
                "mkdir -p ~root/.ssh; echo '{}' >>~root/.ssh/authorized_keys",
                public.trim()
            ),
        )?;
    }
    let issue = |user| {
        cluster.nico(&[
            "kubeconfig",
            "home",
            "--user",
            user,
            "--role",
            "view",
            "--file",
            user,
            "--force",
        ])
    };
    for user in ["kept", "replaced", "revoked"] {
        issue(user).await?;
    }
    let step = skips_a_full_disk(cluster, back_up(cluster, name));
    replaces_a_damaged_copy(cluster, step).await?;
    for user in ["replaced", "revoked"] {
        cluster
            .nico(&["kubeconfig", "home", "--revoke", user])
            .await?;
    }
    issue("replaced").await.map(drop)
}

/// Fills the last node's disk during `step`, which takes a backup. The other nodes still get their copies.
async fn skips_a_full_disk(
    cluster: &Cluster<'_>,
    step: impl Future<Output = Result<String>>,
) -> Result<String> {
    let (full, others) = cluster.control_plane.split_last().context("no node")?;
    if others.is_empty() {
        return step.await;
    }
    cluster.on(full, "mount -t tmpfs -o size=4k full /var/lib/nico/copies")?;
    let said = step.await?;
    let last = good_backups(cluster).await?.pop().context("no backup")?;
    let copies = last.status.unwrap_or_default().copies;
    ensure!(copies == others, "the copies are on {copies:?}");
    cluster.on(full, "umount /var/lib/nico/copies")?;
    Ok(said)
}

/// Damages the first node's copy of the last backup, which NICO has to replace during `step`.
pub(super) async fn replaces_a_damaged_copy(
    cluster: &Cluster<'_>,
    step: impl Future<Output = Result<String>>,
) -> Result<()> {
    let first = cluster.control_plane[0];
    let copied = async |_: &_| {
        let last = good_backups(cluster).await?.pop().context("no backup")?;
        let mut copies = last.status.iter().flat_map(|it| &it.copies);
        ensure!(copies.any(|it| it == first), "it has no copy yet");
        last.metadata.name.context("no name")
    };
    let name = cluster.wait_for("a copy", copied).await?;
    let file = format!("/var/lib/nico/copies/*/home/{name}.tar.age");
    let hash = || cluster.on(first, &format!("sha256sum {file}"));
    let intact = hash()?;
    cluster.on(first, &format!("printf damaged 1<>$(ls {file})"))?;
    ensure!(hash()? != intact);
    step.await?;
    ensure!(hash()? == intact, "the damaged copy was not replaced");
    Ok(())
}

/// Deletes the operator's backups, their objects and their key, and restores the last one. Returns the command's output.
pub(super) async fn restore(cluster: &Cluster<'_>) -> Result<String> {
    let last = good_backups(cluster).await?.pop().context("no backup")?;
    let name = last.metadata.name.clone().context("no name")?;
    fs::remove_dir_all(
        cluster
            .lab
            .stack
            .sandbox()
            .directory()
            .join("operator/backups"),
    )?;
    cluster
        .lab
        .kubectl(&["delete", "secret", "nico-backup-key"])
        .await?;
    cluster
        .lab
        .kubectl(&["delete", "etcdbackups", "--all"])
        .await?;
    eventually("the backup is fetched and on every node", async || {
        let mut all = good_backups(cluster).await?.into_iter();
        let found = all.find(|it| it.metadata.name == last.metadata.name);
        let copies = found.and_then(|it| it.status).unwrap_or_default().copies;
        let has_copy = |host: &&str| copies.iter().any(|it| it == host);
        ensure!(cluster.control_plane.iter().all(has_copy), "{copies:?}");
        Ok(Some(()))
    })
    .await?;
    let restore = [&RESTORE[..], &[&name]].concat();
    cluster.is_refused(&restore, "--ssh-key").await?;
    let said = cluster
        .nico(&[&restore[..], &["--ssh-key", KEY]].concat())
        .await?;
    let users = cluster
        .kubectl(
            cluster.control_plane[0],
            "get serviceaccounts -n nico-users -o name",
        )
        .await?;
    ensure!(users.contains("/kept") && !users.contains("/re"), "{users}");
    Ok(said)
}
