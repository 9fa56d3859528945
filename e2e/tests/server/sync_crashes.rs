//! Kills the process of `nico server` at each write of a sync.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, anyhow, ensure};
use nico_e2e::{Process, eventually, output, skipped_without};
use serde_json::{Value, json};

use crate::server::laptop::{Laptop, machine};

/// The number of objects that each commit creates or changes.
const OBJECTS: usize = 5;

/// Commits manifests that all have the label `round`, and returns the commit. The commit also replaces one Secret
/// with another, so that its sync creates, changes and deletes objects.
fn push(laptop: &Laptop, recipient: &str, round: usize) -> Result<String> {
    let secret = |name: String| {
        json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": {"name": name},
            "stringData": {"round": format!("round {round}")},
        })
    };
    let cluster = json!({
        "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster", "metadata": {"name": "home"},
        "spec": {"gitRepo": url(laptop), "ref": "main", "controlPlane": {"machines": ["cp"]}},
    });
    let objects: [Value; OBJECTS] = [
        secret("changed".to_owned()),
        secret(format!("only-in-{round}")),
        machine("cp"),
        machine("w"),
        cluster,
    ];
    let rules = format!("creation_rules: [{{age: {recipient}, encrypted_regex: '^stringData$'}}]");
    let rules = nico_sops::Rules::parse(&rules, "/")?;
    for (number, mut object) in objects.into_iter().enumerate() {
        object["metadata"]["labels"] = json!({"round": round.to_string()});
        let mut text = object.to_string();
        if object["kind"] == "Secret" {
            text = rules.encrypt(
                Path::new("/secret.yaml"),
                &serde_saphyr::to_string(&object)?,
            )?;
        }
        fs::write(
            laptop.path(&format!("clusters/manifests/{number}.yaml")),
            text,
        )?;
    }
    let script = "cd clusters; git add --all
        git -c user.name=Test -c user.email=test@example.org commit -qm Change; git rev-parse HEAD";
    Ok(shell(laptop, script)?.trim().to_owned())
}

fn url(laptop: &Laptop) -> String {
    format!("file://{}", laptop.path("clusters").display())
}

fn shell(laptop: &Laptop, script: &str) -> Result<String> {
    output(&mut laptop.shell(script)?)
}

/// The part of a commit's sync that is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Stored {
    is_accepted: bool,
    written: usize,
    /// The objects with the label of an earlier round.
    outdated: usize,
    is_reported: bool,
}

impl Stored {
    /// Reads a backup, which is created with these arguments.
    fn read(laptop: &Laptop, arguments: &str, round: usize, commit: &str) -> Result<Self> {
        let backup = laptop.nico(&format!("server backup - {arguments}"))?;
        let lines = backup.lines().filter(|line| line.starts_with(r#"{"key""#));
        let objects = lines.map(|line| Ok(serde_json::from_str::<Value>(line)?["object"].take()));
        let objects = objects.collect::<Result<Vec<_>>>()?;
        let sync = objects.iter().find(|it| it["kind"] == "GitSync");
        let status = &sync.context("the backup has no GitSync")?["status"];
        let rounds = objects
            .iter()
            .filter_map(|it| it["metadata"]["labels"]["round"].as_str());
        let round = round.to_string();
        let (written, outdated): (Vec<_>, Vec<_>) = rounds.partition(|it| *it == round);
        let cluster = objects.iter().find(|it| it["kind"] == "KubernetesCluster");
        let cluster = &cluster.context("the backup has no cluster")?["metadata"];
        ensure!(
            (cluster["labels"]["round"] == round)
                == (cluster["annotations"][nico_api::labels::SYNCED_COMMIT] == commit),
            "the cluster has the manifest of one commit and the flake of another: {cluster}"
        );
        Ok(Self {
            is_accepted: status["accepted"]["commit"] == commit,
            written: written.len(),
            outdated: outdated.len(),
            is_reported: status["lastAppliedCommit"] == commit,
        })
    }
}

/// Requests a sync, and kills the server when it flushes its nth transaction from now on, or else after the sync.
/// Returns whether the sync was completed.
async fn kill_during_sync(laptop: &Laptop, server: Process, nth: usize) -> Result<bool> {
    let mut strace = Command::new("strace");
    strace
        .args(["-f", "-e", "trace=fdatasync", "-e"])
        .arg(format!("inject=fdatasync:signal=KILL:when={nth}"))
        .args(["-p", &server.id().to_string()]);
    let strace = Process::start(strace, laptop.path("strace.log"))?;
    strace.says("attached").await?;
    let request = laptop.spawn("sync")?;
    eventually("the kill or the end of the sync", async || {
        if strace.log().contains("killed by SIGKILL") {
            return Ok(Some(false));
        }
        let log = request.log();
        log.contains("synced main@")
            .then_some(Some(true))
            .ok_or(anyhow!(log))
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn a_server_that_is_killed_at_any_write_of_a_sync_completes_it_after_a_restart() -> Result<()>
{
    if skipped_without(&[("strace", "strace")]) {
        return Ok(());
    }
    let laptop = Laptop::new()?;
    shell(
        &laptop,
        "git init -qb main clusters; mkdir clusters/manifests",
    )?;
    let (mut server, _) = laptop.serve().await?;
    let enable = format!("sync enable {} --ref main --interval 1h", url(&laptop));
    laptop.expect(&enable, 3, "waiting for the first push")?;
    let recipient = laptop.nico("sync recipient")?;
    push(&laptop, recipient.trim(), 0)?;
    laptop.nico("sync")?;

    let complete = Stored {
        is_accepted: true,
        written: OBJECTS,
        outdated: 0,
        is_reported: true,
    };
    // Before the first write; then after the accepted commit, each object, the deletion and the status.
    let states = 1 + 1 + OBJECTS + 1 + 1;
    let (mut seen, mut nth) = (BTreeSet::new(), 1);
    for round in 1.. {
        ensure!(
            round <= 100,
            "some writes were never the last one: {seen:#?}"
        );
        let commit = push(&laptop, recipient.trim(), round)?;
        let was_completed = kill_during_sync(&laptop, server, nth).await?;
        // Reading a copy leaves the recovery of the database to the server.
        shell(&laptop, "rm -rf killed; cp -a data killed")?;
        let stored = Stored::read(&laptop, "--data killed", round, &commit)?;
        ensure!(stored.is_accepted || stored.written == 0, "{stored:?}");
        seen.insert(stored);

        (server, _) = laptop.serve().await?;
        eventually("the sync is completed without a request", async || {
            let now = Stored::read(&laptop, "", round, &commit)?;
            ensure!(now == complete, "{now:?} after a kill at {stored:?}");
            Ok(Some(()))
        })
        .await?;
        let value = "kubectl get secret changed -o jsonpath={.data.round} | base64 -d";
        ensure!(shell(&laptop, value)? == format!("round {round}"));
        let status = laptop.nico("sync status")?;
        ensure!(!status.contains("drift"), "{status}");

        // Other controllers write too, so one pass over the numbers can miss a write of the sync.
        if was_completed && seen.len() >= states {
            break;
        }
        nth = if was_completed { 1 } else { nth + 1 };
    }
    ensure!(seen.len() == states, "{seen:#?}");
    server.stop().await
}
