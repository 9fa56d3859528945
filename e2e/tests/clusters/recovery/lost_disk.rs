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
pub async fn prepare(cluster: &Cluster<'_>, name: &str) -> Result<()> {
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
    back_up(cluster, name).await?;
    for user in ["replaced", "revoked"] {
        cluster
            .nico(&["kubeconfig", "home", "--revoke", user])
            .await?;
    }
    issue("replaced").await.map(drop)
}

/// Deletes the operator's backups, their objects and their key, and restores the last one. Returns the command's output.
pub async fn restore(cluster: &Cluster<'_>) -> Result<String> {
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
    let copies = eventually("the backup is fetched from the nodes", async || {
        let all = good_backups(cluster).await?;
        let found = all
            .into_iter()
            .find(|it| it.metadata.name == last.metadata.name);
        Ok(found.and_then(|it| it.status).map(|it| it.copies))
    })
    .await?;
    ensure!(
        cluster
            .control_plane
            .iter()
            .all(|host| copies.iter().any(|it| it == host)),
        "{copies:?}"
    );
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
