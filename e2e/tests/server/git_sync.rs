//! `nico sync` and the webhook, with a server that is killed and restored.

use std::fs;

use anyhow::{Context, Result, ensure};
use kube::Api;
use nico_api::KubernetesCluster;
use nico_e2e::{eventually, output, skipped};
use nico_git_server::GitServer;
use serde_json::json;

use crate::server::laptop::{Laptop, machine};

#[tokio::test(flavor = "multi_thread")]
async fn a_server_takes_over_applied_objects_follows_its_webhook_and_waits_after_a_restore()
-> Result<()> {
    if skipped() {
        return Ok(());
    }
    let laptop = Laptop::new()?;
    let git = GitServer::start(&laptop.path(""), Some(("me", "password"))).await?;
    let shell = |script: &str| output(&mut laptop.shell(script)?);
    let push = |name: &str, text: String| {
        fs::write(laptop.path("clusters/manifests").join(name), text)?;
        let commit =
            "git add --all; git -c user.name=Test -c user.email=test@example.org commit -qm Change";
        anyhow::Ok(
            shell(&format!(
                "cd clusters; {commit}; git rev-parse --short=7 HEAD"
            ))?
            .trim()
            .to_owned(),
        )
    };
    shell("git init -qb main clusters; mkdir clusters/manifests")?;
    let cluster = json!({
        "apiVersion": "nico.homystack.com/v1alpha1", "kind": "KubernetesCluster", "metadata": {"name": "home"},
        "spec": {"gitRepo": git.url("clusters"), "credentialsRef": {"name": "git"}, "controlPlane": {"machines": ["cp"]}},
    });
    let first = push("cluster.json", cluster.to_string())?;
    let (server, _) = laptop.serve().await?;
    let login = json!({"username": "me", "password": "password"});
    laptop.apply(&json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "git"}, "stringData": login}))?;
    laptop.nico("apply clusters/manifests")?;
    laptop.expect("sync", 1, "nico sync enable")?;
    laptop.expect(
        "sync enable --interval 1h",
        0,
        &format!("synced HEAD@{first}: Change"),
    )?;
    laptop.expect("sync recipient", 0, "age1")?;
    laptop.expect("delete home --yes", 1, "Git")?;

    let webhook = laptop.nico("sync webhook")?;
    let value = |label| {
        webhook
            .lines()
            .find_map(|line| line.strip_prefix(label))
            .map(str::trim)
            .context(label)
    };
    let (url, secret) = (value("URL:")?, value("Secret:")?);
    let post = |url: &str, token: &str| {
        shell(&format!(
            "curl -sk --noproxy '*' -o /dev/null -w '%{{http_code}}' -H 'X-Gitlab-Token: {token}' -d '{{}}' {url}"
        ))
    };
    let invalid = push(
        "w.yaml",
        "apiVersion: v1\nkind: Pod\nmetadata: {name: w}\n".to_owned(),
    )?;
    ensure!(post(url, "wrong")? == "401" && post(&format!("{url}-other"), secret)? == "401");
    laptop.expect("sync status", 0, &first)?;
    ensure!(post(url, secret)? == "202");
    let error = "manifests/w.yaml:2: Pod/w: only Machine";
    laptop.until("sync status", 1, error).await?;
    for command in ["status", "health"] {
        let said = String::from_utf8(laptop.command("", command)?.output()?.stdout)?;
        let said = Vec::from_iter(said.split_whitespace()).join(" ");
        ensure!(said.contains(error) && said.contains(&invalid), "{said}");
    }

    laptop.nico("server backup before.jsonl")?;
    drop(server);
    let fixed = push("w.yaml", machine("w").to_string())?;
    laptop.nico("server restore before.jsonl --force")?;
    let (server, _) = laptop.serve().await?;
    laptop.expect("sync --timeout 1s", 1, "did not finish")?;
    laptop.nico("server resume")?;
    laptop.expect("sync", 0, &fixed)?;
    push("w.yaml", "[".to_owned())?;
    laptop.expect("reconcile home", 1, "w.yaml:1")?;
    let clusters: Api<KubernetesCluster> = Api::default_namespaced(laptop.client().await?);
    eventually("the cluster has the last valid commit", async || {
        let status = json!(clusters.get("home").await?.status).to_string();
        Ok(status
            .contains(&format!("resolves to commit {fixed}"))
            .then_some(()))
    })
    .await?;
    server.stop().await
}
