//! Rolls commits out to a cluster with the simulated k3s, and with the settings that `nico init` writes.

use std::time::Instant;

use anyhow::{Context, Result};
use kube::api::{Api, ListParams};
use nico_api::KubernetesCluster;
use nico_api::labels::RECONCILE_AT;
use nico_bench::process::heap;
use nico_bench::table::{Against, Table};
use nico_sandbox::flake::SUBDIRECTORY;
use serde_json::json;

use crate::lab::Lab;
use crate::{Arguments, medians};

pub(crate) async fn measure(lab: &Lab, arguments: &Arguments) -> Result<Table> {
    let (repository, mut table) = (lab.stack.sandbox().repository(), Table::default());
    repository.write(
        "k3s.nix",
        &repository
            .read("k3s.nix")?
            .replace("RENEW_SECONDS=2", "RENEW_SECONDS=10"),
    )?;
    repository.write("motd", "")?;
    repository.write(
        "system.nix",
        &repository.read("system.nix")?.replace(
            "files = {",
            r#"files = { "etc/motd" = builtins.readFile ./motd;"#,
        ),
    )?;
    roll_out(lab).await?;
    for file in ["README", "motd"] {
        let mut runs = vec![];
        for run in 0..arguments.runs {
            repository.write(file, &run.to_string())?;
            runs.push(roll_out(lab).await?);
        }
        let [seconds, read, writes] = medians(&runs);
        table.add(format!("{file}: time"), seconds, "s", Against::Nothing);
        table.add(
            format!("{file}: read from the API"),
            read,
            "MB",
            Against::Nothing,
        );
        table.add(
            format!("{file}: for each node"),
            writes / f64::from(arguments.hosts),
            "writes",
            Against::Nothing,
        );
    }
    let memory = heap(
        lab.stack
            .operator_pid()
            .context("the operator has stopped")?,
    )?;
    table.add(
        "the operator's heap",
        memory as f64 / 1e6,
        "MB",
        Against::AtMost(60.0),
    );
    Ok(table)
}

/// Commits, and returns the seconds, the megabytes and the writes until every node has the commit.
pub(crate) async fn roll_out(lab: &Lab) -> Result<[f64; 3]> {
    let (repository, names) = (
        lab.stack.sandbox().repository(),
        Vec::from_iter(lab.hosts.keys()),
    );
    let (commit, (control_plane, workers)) = (
        repository.commit("Change a file")?,
        names.split_at(names.len().min(3)),
    );
    let mut cluster = json!({"metadata": {"annotations": {RECONCILE_AT: commit}}, "spec": {
        "gitRepo": repository.url(), "configurationSubdir": SUBDIRECTORY,
        "controlPlane": {"machines": control_plane}, "dataPlane": {"machines": workers},
        "rollout": {"reboot": "IfNeeded", "harmlessChanges": {}},
    }});
    if lab.kubeadm.is_some() {
        let address = lab.stack.sandbox().network().virtual_ip();
        cluster["spec"]["controlPlaneEndpoint"] = json!({"host": address, "virtualIP": true});
    }
    let written = writes(lab).await?;
    let (started, [_, read]) = (Instant::now(), lab.api.megabytes().await);
    lab.apply::<KubernetesCluster>("home", cluster).await?;
    lab.wait_for("home", |it: &KubernetesCluster| {
        Some(it.status.as_ref()?.revision.as_ref()?.commit == commit)
    })
    .await?;
    Ok([
        started.elapsed().as_secs_f64(),
        lab.api.megabytes().await[1] - read,
        writes(lab).await? - written,
    ])
}

/// Counts all writes to the API, including Events and Leases. Each increases its revision by one.
async fn writes(lab: &Lab) -> Result<f64> {
    let list = Api::<KubernetesCluster>::all(lab.client.clone())
        .list_metadata(&ListParams::default())
        .await?;
    Ok(list
        .metadata
        .resource_version
        .context("the list has no version")?
        .parse()?)
}
