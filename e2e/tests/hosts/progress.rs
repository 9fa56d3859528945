//! Progress of builds and copies, their errors, and builds for another architecture.

use anyhow::{Result, ensure};
use nico_e2e::{OneHost, skipped};
use serde_json::json;

/// Waits until status and log have this progress.
async fn progress(one: &OneHost, words: &str) -> Result<()> {
    one.web(words, |web| {
        let attempt = web.status.clone().and_then(|status| status.last_attempt);
        attempt
            .and_then(|it| it.progress)
            .is_some_and(|it| it.contains(words))
    })
    .await?;
    ensure!(one.lab.operator_log().contains(words));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_build_and_a_copy_tell_how_far_they_are_and_an_error_stays_whole() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let mut one = OneHost::start(&[]).await?;
    one.with_programs()?;
    let gated = "#!/bin/sh\nwhile [ $1 = --import ] && [ ! -e /var/go ]; do sleep 0.1; done\nexec /usr/bin/nix-store \"$@\"";
    one.program("nix-store", gated)?;
    let gate = one.repository().join(".git/go");
    one.write(
        "build.sh",
        &format!("until [ -e {} ]; do sleep 0.1; done", gate.display()),
    )?;
    let commit = one.push("first", "")?;
    one.configure(json!({})).await?;
    progress(
        &one,
        "building nixos-system-web-99.11.20991101.sandbox, 1 of 1",
    )
    .await?;
    std::fs::write(gate, "")?;
    progress(&one, "kB, 0 B/s").await?;
    one.on_host("touch /var/go")?;
    let status = one.applied(&commit).await?.status.unwrap_or_default();
    ensure!(status.last_attempt.is_some_and(|it| it.progress.is_none()));

    one.write(
        "build.sh",
        "seq 500; echo 'error: the cause'; seq -f '  detail %g' 40; exit 1",
    )?;
    one.push("second", "")?;
    let message = one.reason("BuildFailed").await?;
    ensure!(
        message.contains("error: the cause") && message.contains("detail 40"),
        "{message}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_machine_of_another_architecture_than_the_operator_builds_for_itself() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let foreign = "system = riscv64-linux\nextra-platforms =\nbuild-users-group =\nsandbox = false\nsubstitute = false";
    let mut one = OneHost::start(&[("NIX_CONFIG", foreign)]).await?;
    one.write("build.sh", "until [ -e /var/go ]; do sleep 0.1; done")?;
    let commit = one.push("first", "")?;
    one.configure(json!({})).await?;
    progress(
        &one,
        "building nixos-system-web-99.11.20991101.sandbox, 1 of 1",
    )
    .await?;
    one.on_host("touch /var/go")?;
    one.applied(&commit).await?;
    one.lab.stack.stop_operator();
    one.lab.restart_operator()?;
    let warned = async || {
        Ok(one
            .lab
            .operator_log()
            .find("Nix on this machine builds for riscv64-linux"))
    };
    nico_e2e::eventually("the warning at the start", warned)
        .await
        .map(drop)
}
