//! The web UI from the first run to a rollout, a failure and a recovery, with real hosts.

use std::fs;

use anyhow::{Context, Result, ensure};
use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use nico_e2e::skipped_without;
use nico_sandbox::tutorial::REPOSITORY;
use serde_json::json;

use crate::browser::{self, Browser, ENTER};
use crate::first_cluster::{poll_every_second, rolled_out, shell};
use crate::laptop::Laptop;

const CLUSTER: &str = "clusters/default/home";
const SUBJECT: &str = "Set the <b>time zone</b>";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn the_web_ui_follows_a_first_run_a_rollout_a_failure_and_a_rollback() -> Result<()> {
    if skipped_without(browser::PROGRAMS) {
        return Ok(());
    }
    let laptop = Laptop::for_tutorial(&[("cp", 11), ("spare", 21)])?;
    let (_server, link) = laptop.serve().await?;
    let browser = Browser::log_in(laptop.sandbox()?, &link, true).await?;
    first_run(&laptop, &browser).await?;

    // The pause keeps the rollout on the screen.
    browser.click("[value=pause]").await?;
    browser.shows("Resume").await?;
    push(&laptop, r#"time.timeZone = "Europe/Berlin";"#, SUBJECT)?;
    for words in [SUBJECT, "Rolling out", "0 / 1", "Paused: no further update"] {
        browser.shows(words).await?;
    }
    browser.click("[value=compare]").await?;
    browser.shows("1 machine to change").await?;
    browser.click("[value=resume]").await?;
    rolled_out(&laptop).await?;
    browser.shows("Current revision").await?;
    browser
        .holds("document.querySelectorAll('td.done').length === 6")
        .await?;
    browser.photograph("rolled-out")?;
    browser.click("a[href$='/backups']").await?;
    browser.shows("Schedule").await?;
    browser.click("[value=backup]").await?;
    browser
        .holds("/Succeeded\\s+Manual/.test(document.body.innerText)")
        .await?;
    browser.photograph("backups")?;
    browser.open(CLUSTER)?;

    let good = shell(&laptop, "git -C clusters rev-parse --short=7 HEAD")?;
    push(
        &laptop,
        "environment.systemPackages = [ typo ];",
        "Make a typo",
    )?;
    let unchanged = format!("still running {}, and 1 of 1 nodes are ready", good.trim());
    for words in [
        "undefined variable 'typo'",
        "modules/base.nix:",
        &unchanged,
        "Rollout failed",
    ] {
        browser.shows(words).await?;
    }
    browser
        .holds("document.body.innerText.split('undefined variable').length === 2")
        .await?;
    browser.photograph("failed")?;
    browser.click("a[href*='/diff?']").await?;
    browser
        .shows("+environment.systemPackages = [ typo ];")
        .await?;
    browser.open("")?;
    browser.shows("Ready machines: 1 of 1").await?;
    browser.shows(&unchanged).await?;

    browser.open(CLUSTER)?;
    browser.click("a[href$='/rollback']").await?;
    browser.fill("confirm", &format!("hom{ENTER}")).await?;
    browser.shows("type home to confirm").await?;
    browser.fill("confirm", &format!("home{ENTER}")).await?;
    browser.shows(&format!("Pinned to {}", good.trim())).await?;
    browser.shows("Current revision").await?;
    browser.click("a[href$='/end-rollback']").await?;
    browser.fill("confirm", &format!("home{ENTER}")).await?;
    browser.shows("Make a typo").await?;

    the_machine_is_read_and_protected(&laptop, &browser).await
}

async fn first_run(laptop: &Laptop, browser: &Browser) -> Result<()> {
    let host = &laptop.sandbox()?.hosts()[0];
    browser
        .fill("address", &format!("{}{ENTER}", host.address()))
        .await?;
    browser.shows("does not accept NICO's SSH key").await?;
    authorize(laptop, "cp")?;
    // The form still has the address.
    browser.click("[value=add]").await?;
    browser.click("[value=accept-all]").await?;
    browser.shows("adopted in place").await?;
    laptop.nico(&format!(
        "init clusters --repository {REPOSITORY} --deploy-key"
    ))?;
    browser.shows("git -C clusters push").await?;
    poll_every_second(laptop)?;
    shell(
        laptop,
        "cd clusters && echo '  rollout: {minHealthyTime: 0s}' >>manifests/cluster.yaml
         git commit -qam 'Create the cluster' && git push -q",
    )?;
    browser.click("article h3 a").await?;
    browser.shows("Creating the cluster").await?;
    rolled_out(laptop).await?;
    browser.shows("Create the cluster").await
}

/// Pushes one more line in the module that all machines share.
fn push(laptop: &Laptop, line: &str, subject: &str) -> Result<()> {
    let module = laptop.path("clusters/modules/base.nix");
    let mut text = fs::read_to_string(&module)?;
    text.insert_str(text.rfind('}').context("no module")?, &format!("{line}\n"));
    fs::write(module, text)?;
    shell(
        laptop,
        &format!("cd clusters && git commit -qam '{subject}' && git push -q"),
    )
    .map(drop)
}

async fn the_machine_is_read_and_protected(laptop: &Laptop, browser: &Browser) -> Result<()> {
    let secrets: Api<Secret> = Api::default_namespaced(laptop.client().await?);
    let secret = json!({"metadata": {"name": "app"}, "stringData": {"password": "correct-horse"}});
    secrets
        .create(&Default::default(), &serde_json::from_value(secret)?)
        .await?;
    browser.open("machines/default/cp/journal")?;
    browser.shows("newest first").await?;
    let logged =
        laptop.sandbox()?.hosts()[0].run("echo '<i>login</i> with correct-horse' | systemd-cat")?;
    ensure!(logged.status.success(), "{logged:?}");
    browser.shows("<i>login</i> with [redacted]").await?;
    browser.open("machines/default/cp/generations")?;
    browser.shows("Running").await?;
    browser.open("machines/default/cp/remove")?;
    browser.shows("it is still in Git").await?;

    authorize(laptop, "spare")?;
    laptop.nico("machines add 10.0.0.21")?;
    browser.open("machines")?;
    browser.click("a[href$='/spare']").await?;
    browser.click("a[href$='/reboot']").await?;
    browser.fill("confirm", &format!("cp{ENTER}")).await?;
    browser.shows("type spare to confirm").await?;
    browser.fill("confirm", &format!("spare{ENTER}")).await?;
    browser.shows("RebootRequested").await?;
    laptop.until("machines exec spare -- true", 1, "").await
}

fn authorize(laptop: &Laptop, host: &str) -> Result<()> {
    let host = laptop.sandbox()?.host(host).context("no such host")?;
    let key = laptop.nico("machines key")?;
    let authorized = host.run(&format!("echo {} >>/etc/ssh/authorized_keys", key.trim()))?;
    ensure!(authorized.status.success(), "{authorized:?}");
    Ok(())
}
