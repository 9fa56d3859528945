//! A member of a cluster gets another name, and its host is never used under both.

use std::process::Command;

use anyhow::{Context, Result, ensure};
use nico_api::labels;
use nico_e2e::{Lab, eventually, nico_binary, reason, skipped};
use serde_json::json;

/// Runs `nico machines`, and returns whether it succeeded and what it printed.
fn machines(lab: &Lab, arguments: &[&str]) -> Result<(bool, String)> {
    let mut command = Command::new(nico_binary()?);
    command.env("KUBECONFIG", lab.stack.kubeconfig());
    let output = command.arg("machines").args(arguments).output()?;
    let text = [output.stdout, output.stderr].concat();
    Ok((output.status.success(), String::from_utf8(text)?))
}

async fn create(lab: &Lab, name: &str, host: u8, manager: &str) -> Result<String> {
    let address = lab.stack.sandbox().network().address(host);
    let machine = json!({
        "apiVersion": "nio.homystack.com/v1alpha1", "kind": "Machine", "metadata": {"name": name},
        "spec": {"ipAddress": address, "sshKeySecretRef": {"name": "machine-key"}},
    });
    let create = ["create", "--field-manager", manager, "-f", "-"];
    Ok(lab
        .kubectl
        .run_with_input(&create, &machine.to_string())
        .await?)
}

async fn set_worker(lab: &Lab, worker: &str) -> Result<String> {
    let cluster = json!({
        "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster",
        "metadata": {"name": "home"},
        "spec": {
            "gitRepo": lab.stack.sandbox().repository().url(), "ref": "main",
            "configurationSubdir": nico_sandbox::flake::SUBDIRECTORY,
            "rollout": {"minHealthyTime": "1s"},
            "controlPlane": {"machines": ["cp-01"]}, "dataPlane": {"machines": [worker]},
        },
    });
    lab.apply(&cluster.to_string()).await
}

/// Waits until the workload cluster has exactly these Nodes, and all are Ready.
async fn has_nodes(lab: &Lab, names: [&str; 2]) -> Result<()> {
    eventually("the Nodes are Ready", async || {
        let template = "{{.data.kubeconfig | base64decode}}";
        let get = ["get", "secret", "home-kubeconfig", "--template", template];
        let file = lab.kubectl.directory().join("home.kubeconfig");
        std::fs::write(&file, lab.kubectl(&get).await?)?;
        let home = lab.kubectl.clone().with_kubeconfig(&file);
        let nodes = home.run(&["get", "nodes", "--no-headers"]).await?;
        let found = nodes.lines().map(|line| line.split_whitespace().take(2));
        let expected = names.into_iter().flat_map(|name| [name, "Ready"]);
        ensure!(found.flatten().eq(expected), "{nodes}");
        Ok(Some(()))
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn a_renamed_worker_leaves_under_its_old_name_before_it_joins_under_the_new_one() -> Result<()>
{
    if skipped() {
        return Ok(());
    }
    let mut lab = Lab::start(&[("cp-01", 11), ("w-02", 22)], &[]).await?;
    lab.run(async |lab| {
        lab.create_key().await?;
        create(lab, "cp-01", 11, "kubectl-edit").await?;
        create(lab, "w-02", 22, "kubectl-edit").await?;
        set_worker(lab, "w-02").await?;
        has_nodes(lab, ["cp-01", "w-02"]).await?;
        let (is_renamed, output) = machines(lab, &["rename", "w-02", "nuc"])?;
        ensure!(
            !is_renamed && output.contains("belongs to cluster home"),
            "{output}"
        );

        // A second Machine for the host, listed instead of the first, does not get the host.
        create(lab, "nuc", 22, "kustomize-controller").await?;
        set_worker(lab, "nuc").await?;
        let duplicate = reason(&lab.machines(), "nuc", "Ready", "DuplicateHost").await?;
        ensure!(duplicate.message.contains("Machine w-02"), "{duplicate:?}");
        reason(&lab.clusters(), "home", "Ready", "RemovalNotApproved").await?;
        lab.nico(&["approve", "home", "--yes"]).await?;
        eventually("w-02 is released", async || {
            let machine = lab.machines().get("w-02").await?;
            Ok(machine.label(labels::CLUSTER).is_none().then_some(()))
        })
        .await?;
        let nuc = lab.machines().get("nuc").await?;
        ensure!(nuc.label(labels::CLUSTER).is_none() && !nuc.has_configuration());

        let installed = format!("{}=home-w-02", labels::FULL_INSTALLATION_APPLIED);
        lab.kubectl(&["annotate", "machine", "w-02", "nuc", &installed])
            .await?;
        let (is_renamed, output) = machines(lab, &["rename", "nuc", "other"])?;
        ensure!(
            !is_renamed && output.contains("cannot change Machine nuc"),
            "{output}"
        );
        let (_, manifest) = output.split_once("\n\n").context("a manifest")?;
        let apply = ["apply", "--dry-run=client", "-o", "yaml", "-f", "-"];
        let manifest = lab.kubectl.run_with_input(&apply, manifest).await?;
        ensure!(
            manifest.contains("fullInstallationApplied: home-w-02"),
            "{manifest}"
        );
        lab.kubectl(&["delete", "machine", "nuc"]).await?;
        let (is_renamed, output) = machines(lab, &["rename", "w-02", "nuc"])?;
        ensure!(is_renamed, "{output}");
        let nuc = lab.machines().get("nuc").await?.metadata.annotations;
        ensure!(nuc.is_some_and(|it| it.contains_key(labels::FULL_INSTALLATION_APPLIED)));
        has_nodes(lab, ["cp-01", "nuc"]).await?;

        let host = lab.stack.sandbox().host("w-02").context("the host")?;
        let log = host
            .run("cut -d- -f4- /var/log/activations | sed 's/-sandbox.*//' | uniq")?
            .stdout;
        let log = String::from_utf8(log)?;
        let systems = Vec::from_iter(log.lines());
        ensure!(systems == ["w-02", "minimal", "nuc"], "{log}");
        Ok(())
    })
    .await
}
