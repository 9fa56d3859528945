//! Backups, restores and upgrades, also when they are killed.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::ExitStatusExt;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use nico_api::operator::LEASE;
use nico_e2e::{output, skipped, skipped_without};
use serde_json::{Value, json};

use crate::server::laptop::{Laptop, machine};

/// System calls that change a file, or follow a change. `?` is for those that not all architectures have.
pub(crate) const WRITES: &str =
    "write pwrite64 ftruncate fsync fdatasync ?mkdir mkdirat ?rename ?renameat renameat2";

/// Runs a command again and again on a fresh copy of the data folder, and kills it at each of these system
/// calls in turn. Gives how often it was killed.
pub(crate) fn kill_at_each(
    laptop: &Laptop,
    calls: &str,
    arguments: &str,
    mut check: impl FnMut() -> Result<()>,
) -> Result<usize> {
    let copy = |script| {
        output(
            Command::new("sh")
                .args(["-c", script])
                .current_dir(laptop.path("")),
        )
    };
    copy("rm -rf original && cp -a data original")?;
    let mut kills = 0;
    for call in calls.split(' ') {
        for number in 1.. {
            copy("rm -rf data && cp -a original data")?;
            let strace = format!(
                "strace -f -o /dev/null -e trace={call} -e inject={call}:signal=KILL:when={number}"
            );
            let ended = laptop.command(&strace, arguments)?.output()?;
            check().with_context(|| format!("nico {arguments} was killed at {call} {number}"))?;
            if ended.status.signal().is_none() {
                break;
            }
            kills += 1;
        }
    }
    Ok(kills)
}

/// Gives the laptop the data directory of an earlier release.
pub(crate) fn unpack_format_2(laptop: &Laptop) -> Result<()> {
    fs::write(
        laptop.path("data.tar.gz"),
        include_bytes!("data/format-2.tar.gz"),
    )?;
    output(&mut laptop.shell("tar -xzf data.tar.gz")?).map(drop)
}

/// The lines of the objects in a data folder.
fn objects(laptop: &Laptop, folder: &str) -> Result<Vec<String>> {
    let backup = laptop.nico(&format!("server backup - --data {folder}"))?;
    Ok(backup
        .lines()
        .filter(|line| line.starts_with(r#"{"key""#))
        .map(str::to_owned)
        .collect())
}

/// The UID of the operator's Lease, which identifies a server to its hosts.
fn server_id(objects: &[String]) -> Result<String> {
    let key = format!(r#""coordination.k8s.io/leases/default/{LEASE}""#);
    let line = objects.iter().find(|it| it.contains(&key));
    let lease: Value = serde_json::from_str(line.context("the operator's Lease")?)?;
    let uid = lease["object"]["metadata"]["uid"].as_str();
    Ok(uid.context("the UID of the Lease")?.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn killed_at_any_write_of_a_backup_or_a_restore_nothing_is_lost() -> Result<()> {
    if skipped_without(&[("strace", "strace")]) {
        return Ok(());
    }
    let laptop = Laptop::new()?;
    let (server, _) = laptop.serve().await?;
    server.says("leading").await?;
    laptop.apply(&machine("older"))?;
    laptop.nico("server backup older.jsonl")?;
    ensure!(laptop.path("older.jsonl").metadata()?.permissions().mode() & 0o777 == 0o600);
    laptop.apply(&machine("newer"))?;
    laptop.expect("server restore older.jsonl --force", 1, "is in use")?;
    laptop.nico("server backup newer.jsonl")?;
    server.stop().await?;
    let kills = kill_at_each(
        &laptop,
        WRITES,
        "server backup newer.jsonl --data data",
        || {
            laptop
                .nico("server restore newer.jsonl --force --data other")
                .map(drop)
        },
    )?;
    ensure!(kills >= 4, "{kills}");

    laptop.expect("server restore older.jsonl", 1, "--force")?;
    laptop.nico("server restore older.jsonl --force --data other")?;
    let (older, newer) = (objects(&laptop, "other")?, objects(&laptop, "data")?);
    let (older_id, newer_id) = (server_id(&older)?, server_id(&newer)?);
    // Two restores of a backup differ in the server's ID, and in nothing else.
    let equals_older = |objects: &[String]| -> Result<bool> {
        let id = server_id(objects)?;
        ensure!(id != older_id, "two servers have the same ID");
        Ok(Vec::from_iter(objects.iter().map(|it| it.replace(&id, &older_id))) == older)
    };
    ensure!(!equals_older(&newer)?);
    let kills = kill_at_each(
        &laptop,
        WRITES,
        "server restore older.jsonl --force",
        || {
            let now = objects(&laptop, "data")?;
            if now != newer {
                ensure!(
                    equals_older(&now)?,
                    "it has neither all old objects nor all new ones"
                );
                ensure!(server_id(&now)? != newer_id, "it has the original's ID");
                let backups = fs::read_dir(laptop.path("data/backups"))?.flatten();
                let replaced = backups
                    .map(|it| it.path())
                    .find(|it| it.is_dir())
                    .context("the replaced objects")?;
                ensure!(objects(&laptop, &replaced.to_string_lossy())? == newer);
            }
            Ok(())
        },
    )?;
    ensure!(kills >= 20, "{kills}");
    ensure!(equals_older(&objects(&laptop, "data")?)?);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn format_1_gets_a_backup_and_is_migrated_whole_wherever_that_is_killed() -> Result<()> {
    if skipped_without(&[("strace", "strace")]) {
        return Ok(());
    }
    let laptop = Laptop::new()?;
    let old = laptop.spawn(
        "apiserver --data data --listen 127.0.0.1:0 --kubeconfig-out data/admin.kubeconfig",
    )?;
    old.says("serving").await?;
    laptop.nico("crds --output-dir crds")?;
    laptop.nico("apply crds")?;
    laptop.until("machines", 0, "No machines").await?;
    laptop.apply(&machine("kept"))?;
    old.stop().await?;
    let (before, authority) = (
        objects(&laptop, "data")?,
        fs::read(laptop.path("data/certificates/certificates.pem"))?,
    );

    // With a port that is taken, the server ends right after the upgrade.
    let taken = std::net::TcpListener::bind("127.0.0.1:0")?;
    let upgrade = format!("server --listen {}", taken.local_addr()?);
    let kills = kill_at_each(&laptop, "fsync", &upgrade, || {
        laptop.expect(&upgrade, 1, "cannot listen")?;
        ensure!(objects(&laptop, "data/objects")? == before);
        ensure!(fs::read(laptop.path("data/objects/certificates/certificates.pem"))? == authority);
        let backup = fs::read_dir(laptop.path("data/backups"))?
            .next()
            .context("a backup")??;
        ensure!(fs::read_to_string(backup.path())?.contains(&before.join("\n")));
        Ok(())
    })?;
    ensure!(kills >= 8, "{kills}");

    for day in 1..=9 {
        // Those from a wrong clock go first.
        for year in [2020, 2200] {
            fs::write(
                laptop.path(&format!("data/backups/daily-{year}-01-0{day}.jsonl")),
                "",
            )?;
        }
    }
    let (server, _) = laptop.serve().await?;
    laptop
        .until("machines", 3, "kept  MissingCredentials")
        .await?;
    server.stop().await?;
    ensure!(fs::read_dir(laptop.path("data/backups"))?.count() == 7 + 1);
    ensure!(laptop.path("data/backups/daily-2020-01-04.jsonl").exists());
    fs::write(laptop.path("data/format"), "4\n")?;
    laptop.expect(&upgrade, 1, "has format 4")?;
    laptop.expect(
        &format!("{upgrade} --data crds"),
        1,
        "is not the data directory",
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn a_machine_that_was_installed_after_the_backup_keeps_its_disk() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let mut laptop = Laptop::with_hosts(&[("m", 11)])?;
    laptop.environment.extend([
        ("NIO_RETRY_MAX_DELAY", "5s".to_owned()),
        ("NIO_INSTALLER_PACKAGE", "path:/nonexistent".to_owned()),
    ]);
    let sandbox = laptop.sandbox()?;
    let (server, _) = laptop.serve().await?;
    crate::server::first_cluster::add_machines(&laptop)?;
    laptop.nico("machines accept m")?;
    laptop.apply(&json!({
    "apiVersion": "nio.homystack.com/v1alpha1", "kind": "NixosConfiguration",
    "metadata": {"name": "m", "annotations": {nico_api::labels::REPEAT_FULL_INSTALL: "2026-01-01T00:00:00Z"}},
    "spec": {
        "gitRepo": sandbox.repository().url(), "configurationSubdir": nico_sandbox::flake::SUBDIRECTORY,
        "flake": "#minimal", "machineRef": {"name": "m"}, "fullInstall": true,
    },
}))?;
    laptop.until("machines", 3, "InstallerMissing").await?;
    laptop.apply(&json!({
        "apiVersion": "nio.homystack.com/v1alpha1", "kind": "MachineOperation", "metadata": {"name": "reboot"},
        "spec": {"machineRef": {"name": "absent"}, "type": "Reboot"},
    }))?;
    laptop.nico("server backup backup.jsonl")?;
    drop(server);

    // These hosts have no disks to install to: this is the mark that an installation leaves.
    sandbox.hosts()[0].run("mkdir -p /var/lib/nio && echo 1234 2026-01-01T00:00:00Z default/m >/var/lib/nio/installation")?;
    let installer = laptop.path("bin/nixos-anywhere");
    fs::write(
        &installer,
        format!("#!/bin/sh\n: >{}\n", laptop.path("wiped").display()),
    )?;
    fs::set_permissions(installer, fs::Permissions::from_mode(0o755))?;
    laptop.nico("server restore backup.jsonl --force")?;
    let _server = laptop.serve().await?;
    laptop.expect("machines", 3, "is paused after restoring the backup")?;
    let operations = output(&mut laptop.shell("kubectl get machop -o name")?)?;
    ensure!(operations.is_empty(), "restored: {operations}");
    laptop.nico("server resume")?;
    laptop.until("machines", 3, "nothing was changed").await?;
    ensure!(!laptop.path("wiped").exists());
    Ok(())
}
