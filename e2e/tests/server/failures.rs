//! What every view says after the mistakes that people make, with a real server, real Nix and real hosts.

use std::fs;

use anyhow::{Context, Result, ensure};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use nico_e2e::{eventually, say, skipped_without};
use nico_sandbox::tutorial::{HOSTS, PROGRAMS, REPOSITORY};

use crate::server::browser::{self, Browser};
use crate::server::first_cluster::{KUBECTL, add_machines, rolled_out, shell, shorten_git_poll};
use crate::server::laptop::Laptop;
use crate::server::web_ui_rollout::{CLUSTER, push};

const PASSWORD: &str = "Throwaway-Value-4711";
const UNHARMED: &str = "and 5 of 5 nodes are ready";

const BROKEN_PACKAGE: &str = r#"environment.etc."probe".text = toString (derivation {
  name = "probe"; system = "x86_64-linux"; builder = "/bin/sh";
  args = [ (builtins.toFile "b.sh" ''echo "password is Throwaway-Value-$((4710 + 1))"; echo "compile error"; exit 1'') ];
});"#;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes about six minutes; run it with ./scripts/test --long"]
async fn every_view_names_the_cause_of_a_failure_until_it_is_over() -> Result<()> {
    if skipped_without(&[browser::PROGRAMS, PROGRAMS].concat()) {
        return Ok(());
    }
    let mut laptop = Laptop::for_tutorial(&HOSTS[..5])?;
    let (_server, link) = laptop.serve().await?;
    let browser = Browser::log_in(laptop.sandbox()?, &link, true).await?;
    create_cluster(&laptop).await?;
    browser.open(CLUSTER)?;

    a_rollout(&laptop, &browser).await?;
    a_commit_without_changes(&laptop).await?;
    a_typo(&laptop, &browser).await?;
    a_failed_build(&laptop, &browser).await?;
    a_rejected_manifest(&laptop, &browser).await?;
    a_closed_window_and_gate(&laptop, &browser).await?;
    a_failed_unit(&laptop, &browser).await?;

    laptop.host_mut("w-02")?.power_off();
    laptop.until("status", 3, "w-02 is not ready").await?;
    browser.open("")?;
    browser.shows("Degraded").await?;
    browser.photograph_page("node-down")
}

async fn create_cluster(laptop: &Laptop) -> Result<()> {
    add_machines(laptop)?;
    laptop.nico("machines accept --all")?;
    laptop.nico(&format!(
        "init clusters --repository {REPOSITORY} --deploy-key --virtual-ip 10.0.0.10"
    ))?;
    shorten_git_poll(laptop)?;
    shell(
        laptop,
        "cd clusters && echo '    minHealthyTime: 8s' >>manifests/cluster.yaml
         git commit -qam 'Create the cluster' && git push -q",
    )?;
    rolled_out(laptop).await?;
    let health = String::from_utf8(laptop.command("", "health home")?.output()?.stdout)?;
    ensure!(
        health.contains("Nodes") && !health.contains("● Node"),
        "{health}"
    );
    Ok(())
}

/// Checks that each view has each of the phrases once.
async fn all_say(laptop: &Laptop, browser: &Browser, phrases: &[&str]) -> Result<()> {
    eventually(phrases[0], async || {
        let said = String::from_utf8(laptop.command("", "status")?.output()?.stdout)?;
        ensure!(phrases.iter().all(|it| said.contains(it)), "{said}");
        Ok(Some(()))
    })
    .await?;
    for command in ["status", "machines", "plan home", "health home"] {
        let said = String::from_utf8(laptop.command("", command)?.output()?.stdout)?;
        say(&format!("$ nico {command}\n{said}"));
        let said = Vec::from_iter(said.split_whitespace()).join(" ");
        ensure!(
            phrases.iter().all(|it| said.matches(it).count() == 1),
            "{command}: {said}"
        );
        ensure!(
            !said.contains("/nix/store") && !said.contains(PASSWORD),
            "{command}: {said}"
        );
    }
    for view in ["", CLUSTER] {
        browser.open(view)?;
        for phrase in phrases {
            let phrase = serde_json::json!(phrase);
            browser
                .holds(&format!(
                    "document.body.innerText.split({phrase}).length === 2"
                ))
                .await?;
        }
    }
    Ok(())
}

async fn revert(laptop: &Laptop) -> Result<()> {
    shell(
        laptop,
        "cd clusters && git revert --no-edit HEAD && git push -q",
    )?;
    rolled_out(laptop).await?;
    let status = laptop.nico("status")?;
    ensure!(!status.contains('●'), "{status}");
    Ok(())
}

async fn a_rollout(laptop: &Laptop, browser: &Browser) -> Result<()> {
    let message = "Set the time zone\n\nThe nightly jobs should run at night.";
    push(laptop, r#"time.timeZone = "Europe/Berlin";"#, message)?;
    for words in ["The nightly jobs", "/etc/timezone", "verifying cp-0"] {
        browser.shows(words).await?;
    }
    browser.photograph_page("rollout")?;
    browser.emulate(360, "light")?;
    let fits = "document.documentElement.scrollWidth <= 360";
    browser.holds(fits).await?;
    browser.photograph_page("rollout-phone")?;
    browser.open("access")?;
    browser.photograph_page("access-phone")?;
    browser.emulate(1280, "light")?;
    browser.open(CLUSTER)?;
    rolled_out(laptop).await?;
    browser.shows("Current revision").await?;
    // Every stage of every machine keeps its time.
    browser
        .holds("document.querySelectorAll('td.done span:not([role])').length === 30")
        .await
}

async fn a_commit_without_changes(laptop: &Laptop) -> Result<()> {
    let watch = laptop.spawn("status --watch")?;
    watch.says("is deployed").await?;
    shell(
        laptop,
        "cd clusters && echo >>README.md && git add . && git commit -qm Docs && git push -q",
    )?;
    rolled_out(laptop).await?;
    watch.says("is deployed, with the systems of").await?;
    let log = watch.log();
    let mut states = log.lines().filter(|it| it.contains("default/home: "));
    ensure!(
        states.all(|it| it.contains("control plane 3/3, workers 2/2")),
        "{log}"
    );
    Ok(())
}

async fn a_typo(laptop: &Laptop, browser: &Browser) -> Result<()> {
    push(
        laptop,
        "environment.systemPackages = [ pkg.htop ];",
        "Install htop",
    )?;
    let phrases = [
        "failed to evaluate for 5 machines: undefined variable 'pkg'",
        "modules/base.nix:",
        UNHARMED,
    ];
    all_say(laptop, browser, &phrases).await?;
    browser.emulate(1280, "dark")?;
    browser.photograph_page("evaluation")?;
    browser.emulate(1280, "light")?;
    revert(laptop).await
}

async fn a_failed_build(laptop: &Laptop, browser: &Browser) -> Result<()> {
    shell(
        laptop,
        &format!("{KUBECTL} create secret generic extra --from-literal=password={PASSWORD}"),
    )?;
    push(laptop, BROKEN_PACKAGE, "Add a probe")?;
    let cause = "failed to build for 5 machines: builder for 'probe' failed with exit code 1";
    all_say(
        laptop,
        browser,
        &[&format!("{cause}: compile error"), UNHARMED],
    )
    .await?;
    browser.shows("password is [redacted]").await?;
    browser.photograph_page("build")?;
    laptop.expect("status", 3, "password is [redacted]")?;
    only_administrators_see(laptop, cause, "compile error")?;
    revert(laptop).await
}

/// Checks everything that the role `view` can read.
fn only_administrators_see(laptop: &Laptop, cause: &str, line: &str) -> Result<()> {
    if !laptop.path("viewer").exists() {
        laptop.nico("server kubeconfig create viewer --role view --file viewer")?;
    }
    laptop.expect("status --kubeconfig viewer", 3, cause)?;
    let seen = shell(
        laptop,
        "export KUBECONFIG=viewer
         for command in status machines health; do nico $command -o json || true; done
         for kind in $(kubectl api-resources --verbs=list -o name); do kubectl get $kind -A -o json || true; done 2>&1",
    )?;
    ensure!(
        seen.contains("lastAttempt") && seen.contains("secrets is forbidden"),
        "{seen}"
    );
    ensure!(
        !seen.contains(line) && !seen.contains("password is [redacted]"),
        "{seen}"
    );
    Ok(())
}

async fn a_rejected_manifest(laptop: &Laptop, browser: &Browser) -> Result<()> {
    let manifest = laptop.path("clusters/manifests/cluster.yaml");
    let text = fs::read_to_string(&manifest)?;
    fs::write(
        manifest,
        text.replace("minHealthyTime: 8s", "maxUnavailableWorker: 2"),
    )?;
    let cause = "unknown field spec.rollout.maxUnavailableWorker";
    laptop.expect("plan --working-tree=clusters", 1, cause)?;
    shell(
        laptop,
        "cd clusters && git commit -qam 'Update faster' && git push -q",
    )?;
    all_say(laptop, browser, &[cause, "Fix the manifest", UNHARMED]).await?;
    browser.photograph_page("manifest")?;
    revert(laptop).await
}

async fn a_closed_window_and_gate(laptop: &Laptop, browser: &Browser) -> Result<()> {
    let hour = |hours| (Timestamp::now() + SignedDuration::from_hours(hours)).strftime("%H:00");
    let (start, end) = (hour(6), hour(7));
    let waits = format!(
        "minHealthyTime: 8s
    maintenance: {{timeZone: UTC, windows: [{{start: '{start}', end: '{end}'}}]}}
    gates: [{{name: storage, objects: {{apiVersion: v1, kind: Node, expression: has(metadata.labels.synced)}}}}]"
    );
    let manifest = laptop.path("clusters/manifests/cluster.yaml");
    let text = fs::read_to_string(&manifest)?;
    fs::write(manifest, text.replace("minHealthyTime: 8s", &waits))?;
    push(laptop, r#"environment.etc."motd".text = "Hi";"#, "Greet")?;
    let phrases = ["is waiting: the next maintenance window opens on"];
    all_say(laptop, browser, &phrases).await?;
    browser.photograph_page("window")?;

    laptop.nico("override home")?;
    all_say(laptop, browser, &["is waiting: the gate storage is closed"]).await?;
    browser.photograph_page("gate")?;
    laptop.nico("override home --cancel")?;
    revert(laptop).await
}

async fn a_failed_unit(laptop: &Laptop, browser: &Browser) -> Result<()> {
    shell(
        laptop,
        "sed -i 's/minHealthyTime: 8s/minHealthyTime: 0s\\n    maxUnavailableWorkers: 2/' clusters/manifests/cluster.yaml",
    )?;
    push(
        laptop,
        r#"services.k3s.extraFlags = [ "--kubelet-arg=max-pod=200" ];"#,
        "Allow more Pods",
    )?;
    let cause = "on w-01 and w-02, which were rolled back: k3s.service failed";
    all_say(laptop, browser, &[cause, UNHARMED]).await?;
    let status = String::from_utf8(laptop.command("", "status")?.output()?.stdout)?;
    let headline = status.lines().next().context("no output")?;
    ensure!(headline.contains("unknown flag: --max-pod"), "{status}");
    browser.photograph_page("activation")?;
    only_administrators_see(laptop, cause, "unknown flag")?;

    laptop.nico("rollback home --yes")?;
    laptop.until("status", 0, "is pinned to").await?;
    laptop.until("machines", 0, "is pinned to").await?;
    all_say(laptop, browser, &["is pinned to"]).await?;
    browser
        .holds("!/failed/i.test(document.body.innerText)")
        .await?;
    browser.photograph_page("rollback")?;
    let status = laptop.nico("status")?;
    ensure!(!status.contains(" Failed "), "{status}");
    Ok(())
}
