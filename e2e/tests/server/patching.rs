//! The steps of docs/guide/staying-patched.md, on the cluster of the tutorial.

use anyhow::{Context, Result, ensure};
use kube::Api;
use nico_api::GitSync;
use nico_api::git_sync::BranchPreview;
use nico_e2e::eventually;

use crate::server::browser::Browser;
use crate::server::first_cluster::{KUBECTL, shell};
use crate::server::laptop::Laptop;

/// Pushes a branch with another line in the base module, and returns its preview.
async fn propose(laptop: &Laptop, branch: &str, line: &str) -> Result<BranchPreview> {
    let edit =
        format!("sed -i '/system.stateVersion/a {line}' modules/base.nix; git commit -qam Update");
    shell(
        laptop,
        &format!(
            "cd clusters; {edit}; git push -q origin HEAD:refs/heads/{branch} HEAD:refs/heads/other/{branch}; git reset -q --hard HEAD~"
        ),
    )?;
    let syncs = Api::<GitSync>::default_namespaced(laptop.client().await?);
    eventually("the branch is previewed", async || {
        let previews = syncs
            .get("main")
            .await?
            .status
            .context("no status")?
            .previews;
        ensure!(
            previews.iter().all(|it| it.branch.starts_with("renovate/")),
            "{previews:?}"
        );
        Ok(previews
            .into_iter()
            .find(|it| it.branch == branch && it.passed.is_some()))
    })
    .await
}

pub(super) async fn preview_branches(laptop: &Laptop, browser: &Browser) -> Result<()> {
    laptop.nico("sync enable --preview-branch renovate/*")?;
    let good = propose(
        laptop,
        "renovate/good",
        r#"environment.etc.patched.text = "";"#,
    )
    .await?;
    ensure!(
        good.passed == Some(true) && good.message.contains("7 to update"),
        "{good:?}"
    );
    browser.open(&format!("clusters/default/home/previews/{}", good.commit))?;
    browser.shows("/etc/patched").await?;
    browser.photograph("preview")?;
    let bad = propose(
        laptop,
        "renovate/bad",
        r#"environment.etc.patched.text = throw "<b>removed";"#,
    )
    .await?;
    ensure!(
        bad.passed == Some(false) && bad.message.contains("does not evaluate: <b>removed"),
        "{bad:?}"
    );
    browser.open("clusters/default/home")?;
    browser.shows("<b>removed").await?;

    shell(
        laptop,
        "nico sync enable --signing-key .ssh/id_ed25519.pub || true",
    )?;
    let unsigned = propose(
        laptop,
        "renovate/unsigned",
        r#"environment.etc.patched.text = throw "evaluated";"#,
    )
    .await?;
    ensure!(
        unsigned.passed == Some(false) && unsigned.message.starts_with("not previewed"),
        "{unsigned:?}"
    );
    laptop.nico("sync enable --allow-unsigned --no-previews")?;
    for host in laptop.sandbox()?.hosts() {
        ensure!(
            !host.run("test -e /etc/patched")?.status.success(),
            "a branch was deployed"
        );
    }
    Ok(())
}

pub(super) fn list_packages(laptop: &Laptop) -> Result<()> {
    laptop.expect("machines packages --cluster home", 0, "k3s")?;
    laptop.expect("machines packages k3s --below v1.0", 0, "ok")?;
    laptop.expect("machines packages linux --below 1000", 3, "below 1000")?;
    laptop.expect(
        "machines packages k3 --below 2",
        1,
        "no machine has a package named k3; there are k3s",
    )?;
    let host = laptop.sandbox()?.host("w-04").context("no w-04")?;
    host.set_link(false)?;
    let outcome = laptop.expect_all(
        "machines packages linux --below 1",
        1,
        &["no answer", "cannot tell what runs on w-04"],
    );
    host.set_link(true)?;
    outcome?;
    let supported = shell(
        laptop,
        &format!(
            r#"{KUBECTL} get kcluster home -o jsonpath='{{.status.conditions[?(@.type=="Supported")].reason}}'"#
        ),
    )?;
    ensure!(supported == "KubernetesEndOfLife", "{supported}");
    laptop.expect("status", 0, "reached its end of life")
}
