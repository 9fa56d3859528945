//! The host's rollback runs whatever NixOS' activation program does, and reports its result.

use anyhow::{Context, Result, ensure};
use nico_api::labels::{ACTIVATION_TIMEOUT, CHANGING_SINCE, FAILED_ROLLOUT};
use nico_e2e::{OneHost, skipped};
use serde_json::json;

use crate::hosts::strict_activation::{NEWER_WEB, WEB, current, start};

const BAD: (&str, &str) = ("bad", "Type=oneshot\nExecStart=/bin/false");

async fn annotate(one: &OneHost, key: &str, value: &str) -> Result<()> {
    let annotation = format!("{key}={value}");
    one.lab
        .kubectl(&["annotate", "nixconf", "web", &annotation])
        .await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_passes_a_check_against_downgrades_and_survives_accidents() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let mut one = OneHost::start(&[]).await?;
    let check = r#"[ "$(cat "$1/etc/content")" -ge "$(cat /etc/content || echo 0)" ] ||
        { echo this is a downgrade; exit 1; }"#;
    one.write("check.sh", check)?;
    let hang = "while [ -e /run/block ]; do touch /var/reached; sleep 0.05; done";
    let first = one.push("1", hang)?;
    one.configure(json!({})).await?;
    one.applied(&first).await?;
    one.units(&[BAD])?;
    one.push("2", "")?;
    one.reason("RolledBack").await?;
    ensure!(one.running()? == "1");

    one.units(&[])?;
    let third = one.push("3", "")?;
    one.applied(&third).await?;
    one.configure(json!({"ref": first})).await?;
    let message = one.reason("RolledBack").await?;
    ensure!(message.contains("a pre-switch check"), "{message}");
    ensure!(message.contains("this is a downgrade"), "{message}");

    // A cluster marks the configuration that it rolls back.
    let failure = r#"{"attempt":"a","step":"NodeReady","message":"not ready"}"#;
    annotate(&one, FAILED_ROLLOUT, failure).await?;
    one.on_host("touch /run/block")?;
    let retry = json!({"ref": first, "activation": {"confirmTimeout": "5s"}});
    one.configure(retry).await?;

    // No confirmation arrives, and the host must still not return to the failed system.
    one.until("[ -e /var/reached ]").await?;
    one.host()?.set_link(false)?;
    one.on_host("rm /run/block")?;
    one.until("[ ! -e /run/nio/activation ]").await?;
    ensure!(one.running()? == "1", "{:?}", one.switches()?);
    one.host()?.set_link(true)?;
    one.applied(&first).await?;

    // Nor may a power cut bring it back.
    one.configure(json!({"ref": third})).await?;
    one.applied(&third).await?;
    one.on_host("rm /var/reached && touch /run/block")?;
    one.configure(json!({"ref": first})).await?;
    one.until("[ -e /var/reached ]").await?;
    one.power_cycle()?;
    ensure!(one.running()? == "1", "{:?}", one.switches()?);
    one.applied(&first).await?;
    ensure!(one.running()? == "1", "{:?}", one.switches()?);
    one.no_guard_is_left().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_switch_that_stops_halfway_with_the_code_of_a_taken_lock_is_rolled_back_at_once()
-> Result<()> {
    if skipped() {
        return Ok(());
    }
    let one = start(&[("web", WEB)]).await?;
    one.on_host(": >/var/log/activations")?;
    one.units(&[("web", NEWER_WEB)])?;
    // logind stays away, so the switch back stops halfway too.
    one.push(
        "second",
        "ln -sf /dev/null /run/systemd/system/systemd-logind.service",
    )?;
    let message = one.reason("RolledBack").await?;
    ensure!(message.contains("exited with code 11"), "{message}");
    ensure!(message.contains("Unable to list users"), "{message}");
    ensure!(!message.contains("did not come back"), "{message}");
    ensure!(one.switches()?[..2] == ["test second", "test first"]);
    one.until("systemctl status web | grep 'sleep infinity'")
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_unit_that_does_not_come_back_with_the_rollback_is_named() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let old = "ExecStart=/bin/sh -c '[ ! -e /var/new ] || { echo unknown data format; exit 1; }; exec sleep infinity'";
    let one = start(&[("web", WEB), ("db", old)]).await?;
    let new = "ExecStart=/bin/sh -c 'touch /var/new; exit 1'";
    one.units(&[("web", NEWER_WEB), ("db", new)])?;
    one.push("second", "")?;
    let message = one.reason("RolledBack").await?;
    ensure!(
        message.contains("did not come back with the rollback: db.service\n"),
        "{message}"
    );
    ensure!(message.contains("unknown data format"), "{message}");
    let status = one.lab.configurations().get("web").await?.status;
    ensure!(status.context("a status")?.failed_units == ["db.service"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_service_whose_first_crash_comes_late_is_rolled_back() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let one = start(&[]).await?;
    one.configure(json!({"activation": {}})).await?;
    one.units(&[("late", "ExecStart=/bin/sh -c 'sleep 5; exit 1'")])?;
    one.push("second", "")?;
    let message = one.reason("RolledBack").await?;
    ensure!(message.contains("late.service failed"), "{message}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_returns_to_the_system_of_a_manual_switch_that_was_waited_for() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let slow =
        format!("{WEB}\nExecStop=/bin/sh -c 'until [ -e /var/stopped ]; do sleep 0.1; done'");
    let one = start(&[("web", &slow)]).await?;
    one.units(&[("web", WEB)])?;
    let manual = one.staged(&one.push("manual", "")?, json!({})).await?;
    one.on_host(&format!(
        "nix-env -p /nix/var/nix/profiles/system --set {manual}; \
         setsid {manual}/bin/switch-to-configuration switch >/dev/null 2>&1 &"
    ))?;
    one.asked_for("switch manual").await?;
    one.units(&[("web", WEB), BAD])?;
    one.staged(&one.push("second", "")?, json!({})).await?;
    one.configure(json!({})).await?;
    one.until("grep refused /var/log/activations").await?;
    one.on_host("touch /var/stopped")?;
    one.reason("RolledBack").await?;
    ensure!(current(&one)? == manual);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_activation_that_hangs_is_stopped_and_a_read_only_boot_partition_is_explained()
-> Result<()> {
    if skipped() {
        return Ok(());
    }
    let one = start(&[]).await?;
    annotate(&one, ACTIVATION_TIMEOUT, "10").await?;
    one.units(&[("endless", "Type=oneshot\nExecStart=/bin/sleep infinity")])?;
    one.push("second", "")?;
    let message = one.reason("RolledBack").await?;
    ensure!(
        message.contains("timed out while it waited for endless.service"),
        "{message}"
    );

    one.on_host("mount --bind -o ro /var/lib/boot-loader /var/lib/boot-loader")?;
    one.units(&[])?;
    let third = one.push("third", "")?;
    let message = one.reason("HostReadOnly").await?;
    ensure!(
        message.contains("cannot create the boot entry"),
        "{message}"
    );
    ensure!(message.contains("remount it read-write"), "{message}");
    one.on_host("umount /var/lib/boot-loader")?;
    one.applied(&third).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_is_finished_and_undone_without_git_or_a_copy_of_it() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let mut one = OneHost::start(&[]).await?;
    let first = one.push("1", "")?;
    one.configure(json!({"ref": first})).await?;
    one.applied(&first).await?;
    let second = one.push("2", "")?;
    one.staged(&second, json!({"ref": second})).await?;

    one.lab.stack.kill_operator();
    std::fs::remove_dir_all(one.repository().join(".git"))?;
    let state = one.lab.stack.sandbox().directory().join("operator/state");
    std::fs::rename(&state, state.with_extension("lost"))?;
    one.lab.restart_operator()?;
    annotate(&one, CHANGING_SINCE, "2026-01-01T00:00:00Z").await?;
    for (commit, content) in [(second, "2"), (first, "1")] {
        one.configure(json!({"ref": commit})).await?;
        one.applied(&commit).await?;
        ensure!(one.running()? == content);
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_boot_default_that_cannot_be_restored_is_reported_and_keeps_its_root() -> Result<()> {
    const ROOTS: &str = "/nix/var/nix/gcroots/nio-boot-default";
    if skipped() {
        return Ok(());
    }
    let one = OneHost::start(&[]).await?;
    let first = one.push("1", "")?;
    one.configure(json!({})).await?;
    one.applied(&first).await?;
    one.on_host("mkdir /var/lib/boot-loader/default.new")?;
    one.push("2", "")?;
    let message = one.reason("RolledBack").await?;
    let expected = "do not reboot the host, because its old boot default could not be restored (Failed to install";
    ensure!(message.contains(expected), "{message}");
    ensure!(one.on_host(&format!("cat {ROOTS}/*/etc/content"))?.trim() == "2");

    one.on_host("rm -r /var/lib/boot-loader/default.new")?;
    one.applied(&one.push("3", "")?).await?;
    one.on_host(&format!("test ! -e {ROOTS}")).map(drop)
}
