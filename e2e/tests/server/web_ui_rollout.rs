//! The web UI from the first run to a rollout, a failure and a recovery, with real hosts.

use std::fs;

use anyhow::{Context, Result, ensure};
use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use nico_e2e::skipped_without;
use nico_sandbox::tutorial::REPOSITORY;
use serde_json::json;

use crate::server::browser::{self, Browser, ENTER};
use crate::server::first_cluster::{rolled_out, shell, shorten_git_poll};
use crate::server::laptop::Laptop;

pub(crate) const CLUSTER: &str = "clusters/default/home";
const PASSWORD: &str = "correct horse";
/// SHA-512 crypt of [`PASSWORD`].
const HASH: &str = "$6$nicotest$gknt27zUiauSUJeDPV/XnAo2klzObXXKRoQhyqvLmqNxmCB7LRRONB9bu1wWxi5zBcDDmIBxzte7Mb4hEXXBn/";
const SUBJECT: &str = "Set the <b>time zone</b>";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "run it with ./scripts/test --long"]
async fn the_web_ui_follows_a_first_run_a_rollout_a_failure_and_a_rollback() -> Result<()> {
    if skipped_without(browser::PROGRAMS) {
        return Ok(());
    }
    let laptop = Laptop::for_tutorial(&[("cp", 11), ("spare", 21)])?;
    set_password(&laptop, "cp")?;
    let (_server, link) = laptop.serve().await?;
    let browser = Browser::log_in(laptop.sandbox()?, &link, true).await?;
    first_run(&laptop, &browser).await?;

    // The pause keeps the rollout on the screen.
    browser.click("[value=pause]").await?;
    browser.shows("Resume").await?;
    push(&laptop, r#"time.timeZone = "Europe/Berlin";"#, SUBJECT)?;
    for words in [SUBJECT, "Rollout paused", "0 / 1", "The cluster is paused"] {
        browser.shows(words).await?;
    }
    browser.shows("The commit changes 1 machine").await?;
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
    let unchanged = format!("still runs {}, and 1 of 1 nodes are ready", good.trim());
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
    browser.shows(&format!("pinned to {}", good.trim())).await?;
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
    // The form still has the address.
    browser.fill("password", &format!("wrong{ENTER}")).await?;
    browser
        .shows("does not accept this password for root")
        .await?;
    browser.photograph("add")?;
    browser
        .fill("password", &format!("{PASSWORD}{ENTER}"))
        .await?;
    browser.click("[value=accept-all]").await?;
    browser.shows("adopted in place").await?;
    create_repository(laptop, browser).await?;
    shorten_git_poll(laptop)?;
    shell(
        laptop,
        "cd clusters && echo '    minHealthyTime: 0s' >>manifests/cluster.yaml
         git commit -qam 'Create the cluster' && git push -q --set-upstream origin HEAD",
    )?;
    browser.shows("The server has a repository now").await?;
    browser.open("")?;
    browser.click("article h3 a").await?;
    browser.shows("Creating the cluster").await?;
    rolled_out(laptop).await?;
    browser.shows("Create the cluster").await
}

async fn create_repository(laptop: &Laptop, browser: &Browser) -> Result<()> {
    browser.click("a[href='/ui/repository']").await?;
    browser.fill("url", REPOSITORY).await?;
    browser
        .fill("virtual-ip", &format!("10.0.0.11{ENTER}"))
        .await?;
    browser.shows("The repository was not created").await?;
    browser.photograph_page("repository-refused")?;
    // The form still has the URL.
    browser.evaluate("document.querySelector('[name=virtual-ip]').value = ''")?;
    browser.click("[value=create]").await?;
    browser.shows("No disk will be erased").await?;
    browser
        .holds("document.querySelector('#deploy-key').innerText.startsWith('ssh-ed25519 ')")
        .await?;
    browser.photograph_page("repository")?;
    let archive = browser.download("[value=download]").await?;
    fs::write(laptop.path("clusters.tar"), archive)?;
    shell(laptop, "tar xf clusters.tar").map(drop)
}

/// Lets root log in with [`PASSWORD`], as on an installer after `passwd`.
fn set_password(laptop: &Laptop, host: &str) -> Result<()> {
    let host = laptop.sandbox()?.host(host).context("no such host")?;
    for (file, old, new) in [
        ("etc/shadow", "root:*:", &*format!("root:{HASH}:")),
        (
            "etc/ssh/sshd_config",
            "PermitRootLogin prohibit-password\nPasswordAuthentication no",
            "PermitRootLogin yes",
        ),
    ] {
        let file = host.disk().join(file);
        fs::write(&file, fs::read_to_string(&file)?.replace(old, new))?;
    }
    let restarted = host.run("systemctl restart sshd")?;
    ensure!(restarted.status.success(), "{restarted:?}");
    Ok(())
}

/// Pushes one more line in the module that all machines share.
pub(crate) fn push(laptop: &Laptop, line: &str, subject: &str) -> Result<()> {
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
    browser.open("machines/default/cp/build")?;
    browser.shows("building '/nix/store/").await?;
    browser.photograph("build-log")?;
    browser.open("machines/default/cp/generations")?;
    browser.shows("Running").await?;
    browser.open("machines/default/cp/remove")?;
    browser.shows("would have no control plane node").await?;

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
