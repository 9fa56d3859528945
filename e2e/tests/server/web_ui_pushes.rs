//! The web UI's pushes to Git: the first repository, and the removal of a machine.

use std::fs;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use kube::Api;
use nico_api::{KubernetesCluster, Machine};
use nico_e2e::{eventually, output, skipped_without};
use nico_git_server::GitServer;
use nico_sandbox::tutorial::REPOSITORY;
use serde_json::json;

use crate::server::browser::{self, Browser, CURL, ENTER};
use crate::server::first_cluster::{add_machines, rolled_out, shell};
use crate::server::laptop::{Laptop, machine};

const CLUSTER: &str = "apiVersion: nico.homystack.com/v1alpha1
kind: KubernetesCluster
metadata: {name: home}
spec:
  gitRepo: file:///nonexistent
  controlPlane: {machines: [cp]}
  dataPlane:
    machines:
    - w-1 # In the basement.
    - w-2 # In the attic.
";

/// Returns the hidden fields of a page, URL-encoded.
fn hidden_fields(page: &str) -> String {
    let inputs = page.split("type=\"hidden\" name=\"").skip(1);
    let fields = inputs.filter_map(|it| Some(it.split_once("\">")?.0.replace("\" value=\"", "=")));
    Vec::from_iter(fields).join("&")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_machine_in_git_is_removed_by_the_commit_that_the_user_has_seen() -> Result<()> {
    if skipped_without(&[("curl", "curl")]) {
        return Ok(());
    }
    let laptop = Laptop::new()?;
    let git = GitServer::start(&laptop.path(""), Some(("me", "password"))).await?;
    let shell = |script: &str| shell(&laptop, script);
    let push = || {
        shell(
            "cd work; git add --all
             git -c user.name=Test -c user.email=test@example.org commit -q --allow-empty -m Change
             git push -q ../remote main",
        )
    };
    shell("git init -q --bare -b main remote; git init -qb main work; mkdir work/manifests")?;
    fs::write(laptop.path("work/manifests/cluster.yaml"), CLUSTER)?;
    for name in ["cp", "w-1", "w-2"] {
        let file = laptop.path(&format!("work/manifests/{name}.json"));
        fs::write(file, machine(name).to_string())?;
    }
    push()?;
    let (_server, link) = laptop.serve().await?;
    let login = json!({"username": "me", "password": "password"});
    laptop.apply(&json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "git"}, "stringData": login}))?;
    laptop.apply(&json!({
        "apiVersion": "nico.homystack.com/v1alpha1", "kind": "GitSync", "metadata": {"name": "main"},
        "spec": {"gitRepo": git.url("remote"), "credentialsRef": {"name": "git"}, "interval": "1h"},
    }))?;
    laptop.nico("sync")?;

    let machines = format!(
        "{}/ui/machines/default",
        link.split("/ui/").next().context("a link")?
    );
    let ask = |url: &str, form: Option<&str>, words: &str| {
        let (mut curl, jar) = (Command::new("curl"), laptop.path("cookies"));
        curl.args(CURL)
            .args(["--insecure", "--include", "--cookie"]);
        curl.arg(&jar).arg("--cookie-jar").arg(&jar);
        let answer = output(
            curl.args(form.iter().flat_map(|it| ["--data", it]))
                .arg(url.trim()),
        )?;
        ensure!(answer.contains(words), "{url}: {answer}");
        Ok(answer)
    };
    let question = |name: &str, words| ask(&format!("{machines}/{name}/remove"), None, words);
    let remove = |page: &str, token: &str, words| {
        let form = format!(
            "{}&action=remove&confirm=w-1&write-token={token}",
            hidden_fields(page)
        );
        ask(&format!("{machines}/w-1"), Some(&form), words)
    };
    ask(&link, Some(""), "HTTP/2 303")?;
    eventually("the web UI has the cluster", async || {
        Ok(question("cp", "would have no control plane node").ok())
    })
    .await?;

    let outdated = question("w-1", "<del>-    - w-1 # In the basement.</del>")?;
    push()?;
    question("w-1", "has not applied the latest commit")?;
    laptop.nico("sync")?;
    let page = remove(&outdated, "", "confirm again")?;
    let page = remove(&page, "not-the-password", "Authentication failed")?;
    ensure!(!page.contains("not-the-password"));
    shell("git -C remote config http.receivepack false")?;
    let page = remove(&page, "", "enter a token with write access")?;
    ensure!(shell("git -C remote log --format=%s")? == "Change\nChange\n");

    shell("git -C remote config http.receivepack true")?;
    remove(&page, "", "HTTP/2 303")?;
    let log = shell("cd work; git pull -q ../remote main; git log -1 --format=%s; ls manifests")?;
    ensure!(
        log == "Remove w-1\ncluster.yaml\ncp.json\nw-2.json\n",
        "{log}"
    );
    let cluster = fs::read_to_string(laptop.path("work/manifests/cluster.yaml"))?;
    ensure!(cluster == CLUSTER.replace("    - w-1 # In the basement.\n", ""));
    let api: Api<Machine> = Api::default_namespaced(laptop.client().await?);
    eventually("the Machine is deleted", async || {
        Ok(api.get_opt("w-1").await?.is_none().then_some(()))
    })
    .await?;

    laptop.nico("sync pause")?;
    question("w-2", "the Git sync is suspended").map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn the_web_ui_pushes_the_first_repository_and_removes_its_worker() -> Result<()> {
    if skipped_without(browser::PROGRAMS) {
        return Ok(());
    }
    let laptop = Laptop::for_tutorial(&[("cp", 11), ("w", 21)])?;
    let (_server, link) = laptop.serve().await?;
    let browser = Browser::log_in(laptop.sandbox()?, &link, true).await?;
    add_machines(&laptop)?;
    laptop.nico("machines accept --all")?;
    browser.shows("adopted in place").await?;
    browser.click("a[href='/ui/repository']").await?;
    browser.fill("url", &format!("{REPOSITORY}{ENTER}")).await?;
    browser.shows("Push from here").await?;

    let on_git_server = |script: &str| {
        let ran = laptop.tutorial()?.git_server().run(script)?;
        ensure!(ran.status.success(), "{ran:?}");
        Ok(())
    };
    let hook = "/var/git/clusters.git/hooks/pre-receive";
    on_git_server(&format!(
        r"mkdir -p $(dirname {hook}); printf '#!/bin/sh\necho this key is read-only\nexit 1\n' >{hook}; chmod +x {hook}"
    ))?;
    browser.click("[value=push]").await?;
    browser.shows("this key is read-only").await?;
    browser.shows("give the deploy key write access").await?;
    browser.photograph_page("push-rejected")?;
    on_git_server(&format!("rm {hook}"))?;
    browser.click("[value=push]").await?;
    browser.click("article h3 a").await?;
    shell(&laptop, &format!("git clone -q {REPOSITORY} clusters"))?;
    rolled_out(&laptop).await?;

    browser.open("machines/default/w/remove")?;
    browser.shows("-  dataPlane:").await?;
    browser.photograph_page("remove")?;
    browser.fill("confirm", &format!("w{ENTER}")).await?;
    browser
        .holds("location.pathname === '/ui/machines'")
        .await?;
    let subject = shell(&laptop, "cd clusters; git pull -q; git log -1 --format=%s")?;
    ensure!(subject.trim() == "Remove w", "{subject}");
    rolled_out(&laptop).await?;
    let machines: Api<Machine> = Api::default_namespaced(laptop.client().await?);
    eventually("the Machine is deleted", async || {
        Ok(machines.get_opt("w").await?.is_none().then_some(()))
    })
    .await?;
    let clusters: Api<KubernetesCluster> = Api::default_namespaced(laptop.client().await?);
    ensure!(clusters.get("home").await?.spec.data_plane.is_none());
    let worker = laptop.sandbox()?.host("w").context("a host")?;
    let emptied = worker.run("test ! -e /var/lib/rancher/k3s")?;
    ensure!(emptied.status.success(), "the worker still has its data");
    laptop.expect("sync", 0, "Remove w")
}
