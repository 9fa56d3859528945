//! An operator that restarts with an empty Nix store, as a new Pod does.

use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use nico_api::condition::is_true;
use nico_api::kubernetes_cluster::conditions::STALLED;
use nico_e2e::{commit_runs, eventually};
use serde_json::json;

use crate::clusters::recovery::cluster::{Cluster, Kind};

const FLAGS: &str = "k3s-flags.nix";

/// Gives the workers a flag, in a system whose every build adds that flag to the file `builds`.
async fn push(cluster: &Cluster<'_>, builds: &Path, flag: &str) -> Result<String> {
    let repository = cluster.lab.stack.sandbox().repository();
    let (others, builds) = (crate::clusters::recovery::k3s::FLAGS, builds.display());
    let flags = format!(
        r#"arguments:
let
  counted = derivation {{
    name = "counted";
    system = import ./platform.nix;
    builder = "/bin/sh";
    args = [ "-c" "echo {flag} >>{builds}; echo >$out" ];
  }};
in
({others}
) arguments ++ (if arguments.role == "agent" then [ "{flag}" "\n# ${{counted}}" ] else [ ])"#
    );
    repository.write(FLAGS, &flags)?;
    cluster.lab.push("home", "Set a flag").await
}

fn restart_with_empty_store(cluster: &mut Cluster<'_>) -> Result<()> {
    tokio::task::block_in_place(|| cluster.lab.stack.stop_operator());
    for name in ["nix", "state", "home"] {
        let directory = cluster.lab.stack.sandbox().directory();
        fs::remove_dir_all(directory.join("operator").join(name))?;
    }
    cluster.lab.restart_operator()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_pod_activates_and_rolls_back_without_a_build() -> Result<()> {
    Cluster::run(Kind::SingleK3s, &["w-01", "w-02"], async |cluster| {
        let builds = cluster.lab.stack.sandbox().directory().join("builds");
        let (good, bad) = ("--kubelet-arg=max-pods=80", "--server=https://127.0.0.1:1");
        let rollout = json!({"minHealthyTime": "4s"});
        cluster.patch(json!({"rollout": rollout})).await?;
        let commit = push(cluster, &builds, good).await?;
        eventually("the first worker is being updated", async || {
            let configuration = cluster.lab.configurations().get("home-w-01").await?;
            let applied = configuration.status.and_then(|it| it.applied_commit);
            Ok(applied.filter(|it| *it == commit))
        })
        .await?;
        restart_with_empty_store(cluster)?;
        let has_flag = format!("systemctl show --property=ExecStart k3s | grep -e {good}");
        ensure!(
            cluster.on("w-02", &has_flag).is_err(),
            "the restart is late"
        );
        commit_runs(&cluster.lab.clusters(), "home", &commit).await?;
        cluster.on("w-02", &has_flag)?;

        // Any earlier, the restart of the operator could use up this time.
        let rollout = json!({"nodeReadyTimeout": "20s"});
        cluster.patch(json!({"rollout": rollout})).await?;
        push(cluster, &builds, bad).await?;
        cluster
            .wait_for("the rollback", async |it| {
                let has_ended = it.rollout.iter().all(|it| it.current.is_empty());
                ensure!(is_true(&it.conditions, STALLED) && has_ended, "{it:?}");
                cluster.on("w-01", &has_flag)
            })
            .await?;
        let built = fs::read_to_string(&builds)?;
        ensure!(built == format!("{good}\n{bad}\n"), "{built}");
        Ok(())
    })
    .await
}
