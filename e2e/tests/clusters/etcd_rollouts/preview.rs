//! Compares a preview with the rollout that follows it.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use nico_e2e::{Lab, eventually, nico_binary};
use nico_sandbox::flake::SUBDIRECTORY;
use serde_json::{Value, json};
use tokio::process::Command;

use super::on_host;

/// Prints each service of the system with the ID of its current run.
const INVOCATIONS: &str = r#"cd /etc/systemd/system && for unit in *.service; do
    echo "$unit $(systemctl show --property=InvocationID --value "$unit")"; done"#;

/// A preview, and the services that ran when it was made.
pub(crate) struct Prediction {
    cluster: Value,
    invocations: BTreeMap<String, String>,
}

fn repository(lab: &Lab) -> PathBuf {
    lab.stack.sandbox().directory().join("repository")
}

/// Runs `nico plan` with a Nix store of its own, checks its exit code, and returns its output.
pub(crate) async fn plan(lab: &Lab, arguments: &[&str], code: i32) -> Result<String> {
    let scratch = tempfile::tempdir()?;
    let output = Command::new(nico_binary()?)
        .arg("plan")
        .args(arguments)
        .current_dir(scratch.path())
        .env("KUBECONFIG", lab.stack.kubeconfig())
        .env(
            "NIX_CONFIG",
            format!("store = {}/store", scratch.path().display()),
        )
        .env("XDG_CACHE_HOME", scratch.path())
        .env("COLUMNS", "200")
        .output()
        .await?;
    let text = String::from_utf8([output.stdout, output.stderr].concat())?;
    ensure!(
        output.status.code() == Some(code),
        "{arguments:?}: {}\n{text}",
        output.status
    );
    Ok(text)
}

async fn shell(lab: &Lab, script: &str) -> Result<()> {
    let mut command = Command::new("sh");
    let status = command
        .args(["-c", script])
        .current_dir(repository(lab))
        .status()
        .await?;
    ensure!(status.success(), "{script}: {status}");
    Ok(())
}

fn invocations(lab: &Lab) -> Result<BTreeMap<String, String>> {
    let hosts = lab.stack.sandbox().hosts().iter();
    hosts
        .map(|host| Ok((host.name().to_owned(), on_host(host, INVOCATIONS)?)))
        .collect()
}

/// Previews an upgrade of Kubernetes as a user would, and leaves it uncommitted in the working tree.
pub(crate) async fn of_upgrade(lab: &Lab, version: &str) -> Result<Prediction> {
    let (before, directory) = (invocations(lab)?, repository(lab));
    let tree = format!("--working-tree={}", directory.display());
    let files = lab.stack.sandbox().repository();
    let text = plan(lab, &["--ref", "main"], 0).await?;
    ensure!(text.contains("No machine changes."), "{text}");

    files.write("kubernetes-version.nix", "# A comment.\n\"1.32.4+k3s1\"\n")?;
    let text = plan(lab, &[&tree], 0).await?;
    ensure!(
        text.contains("1 changed file)\nNo machine changes."),
        "{text}"
    );

    let manifest = json!({
        "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster", "metadata": {"name": "home"},
        "spec": {"dataPlane": {"count": 1}},
    });
    files.write("cluster.json", &manifest.to_string())?;
    shell(lab, "git add --all").await?;
    let text = plan(lab, &[&tree, "--manifests", SUBDIRECTORY], 3).await?;
    ensure!(
        text.contains("Machines: 1 to remove, 4 unchanged."),
        "{text}"
    );
    ensure!(text.contains("1. w-02: drain, remove"), "{text}");
    shell(lab, "git reset --quiet --hard").await?;

    files.write("kubernetes-version.nix", "import ./new.nix\n")?;
    files.write("new.nix", &format!("\"{version}\"\n"))?;
    let text = plan(lab, &[&tree, "-o", "markdown"], 1).await?;
    ensure!(text.contains("Machines: 5 with an error."), "{text}");
    ensure!(
        text.contains("Nix cannot see clusters/home/new.nix"),
        "{text}"
    );
    fs::remove_file(directory.join(SUBDIRECTORY).join("new.nix"))?;

    files.write("kubernetes-version.nix", &format!("\"{version}\"\n"))?;
    shell(
        lab,
        "git branch next $(git -c user.name=t -c user.email=t@localhost stash create)",
    )
    .await?;
    let text = plan(lab, &["home", "--ref", "next", "-o", "json"], 3).await?;
    let cluster = serde_json::from_str::<Value>(&text)?["clusters"][0].take();
    ensure!(cluster["rollout"]["blockers"] == json!([]), "{text}");
    for machine in cluster["machines"].as_array().context("no machines")? {
        let k3s = json!([{
            "name": "k3s", "change": "Upgraded", "from": ["1.32.4+k3s1"], "to": [version], "dependency": false,
        }]);
        ensure!(
            machine["packages"] == k3s && machine["reboot"] == "No",
            "{text}"
        );
    }
    ensure!(
        invocations(lab)? == before,
        "a preview has restarted a service"
    );
    Ok(Prediction {
        cluster,
        invocations: before,
    })
}

impl Prediction {
    /// Checks the order, the systems, the restarts and the drains of the finished rollout.
    pub(crate) async fn assert_came_true(&self, lab: &Lab, order: &[String]) -> Result<()> {
        let cluster = &self.cluster;
        let steps = cluster["rollout"]["steps"].as_array().context("no steps")?;
        let mut predicted = Vec::from_iter(steps.iter().map(|it| it["machines"].to_string()));
        let mut actual = Vec::from_iter(order.iter().map(|it| json!([it]).to_string()));
        // etcd can elect another leader at any time, which reorders the control plane nodes.
        predicted.get_mut(..3).context("too few steps")?.sort();
        actual[..3].sort();
        ensure!(predicted == actual, "{order:?}: {cluster:#}");

        let invocations = invocations(lab)?;
        for machine in cluster["machines"].as_array().context("no machines")? {
            let name = machine["name"].as_str().context("no name")?;
            let configuration = lab.configurations().get(&format!("home-{name}")).await?;
            let status = configuration.status.context("no status")?;
            ensure!(
                status.system_path.is_some() && machine["systemPath"] == json!(status.system_path),
                "{status:?}: {machine:#}"
            );
            ensure!(status.reboot_required != Some(true), "{status:?}");

            let restarted = invocations[name]
                .lines()
                .filter(|it| !self.invocations[name].contains(it));
            let restarted = restarted.map(|it| json!([it.split(' ').next(), "Restart"]));
            let units = machine["units"].as_array().context("no units")?;
            let units = Vec::from_iter(units.iter().map(|it| json!([it["name"], it["action"]])));
            ensure!(
                !units.is_empty() && Vec::from_iter(restarted) == units,
                "{invocations:?}: {machine:#}"
            );

            eventually("the drain is as predicted", async || {
                let events = [
                    "get",
                    "events",
                    "--field-selector=reason=NodeDraining",
                    "-o=yaml",
                ];
                let was_drained = lab.kubectl(&events).await?.contains(name);
                Ok((machine["drain"] == was_drained).then_some(()))
            })
            .await?;
        }
        Ok(())
    }
}
