//! Each fact of NixOS's activation program, first shown by its stand-in when a person runs it, and
//! then what NICO makes of it.

use anyhow::{Context, Result, ensure};
use nico_api::{NixosConfigurationStatus, condition};
use nico_e2e::{OneHost, eventually, skipped};
use serde_json::json;

pub(super) const WEB: &str = "ExecStart=/bin/sleep infinity";
/// The same after a change.
pub(super) const NEWER_WEB: &str = "ExecStart=/bin/sleep 1000000";
/// Needs a disk.
const DATA: &str = "Type=oneshot\nRemainAfterExit=yes\nExecStart=/bin/test -e /var/disk";

/// A host that runs `first` with these units.
pub(super) async fn start(units: &[(&str, &str)]) -> Result<OneHost> {
    let one = OneHost::start(&[]).await?;
    one.on_host("touch /var/disk")?;
    one.units(units)?;
    let first = one.push("first", "")?;
    one.configure(json!({})).await?;
    one.applied(&first).await?;
    Ok(one)
}

/// Applies what was staged, and gives the status.
async fn apply(one: &OneHost, commit: &str) -> Result<NixosConfigurationStatus> {
    one.configure(json!({})).await?;
    let web = one.applied(commit).await?;
    web.status.context("a status")
}

fn message(status: &NixosConfigurationStatus, kind: &str) -> String {
    let found = condition::find(&status.conditions, kind);
    found.map_or_default(|it| it.message.clone())
}

/// What the conditions and the events say.
async fn events(one: &OneHost) -> Result<String> {
    let path = "jsonpath={range .items[*]}{.reason} {.message}{\"\\n\"}{end}";
    one.lab.kubectl(&["get", "events", "-o", path]).await
}

pub(super) fn current(one: &OneHost) -> Result<String> {
    one.on_host("readlink /run/current-system")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_unit_that_failed_before_undoes_no_change_and_is_named() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let one = start(&[("web", WEB), ("data", DATA)]).await?;
    let script = "[ -e /var/disk ] || { echo 'the key server is away'; false; }";
    apply(&one, &one.push("with-a-key", script)?).await?;
    let first = current(&one)?;
    one.on_host("rm /var/disk; ! systemctl restart data")?;
    one.units(&[("web", NEWER_WEB), ("data", DATA)])?;
    let second = one.push("second", script)?;
    let system = one.staged(&second, json!({})).await?;

    // The verdict is over all units; the new system stays; much is said of each that failed.
    ensure!(one.by_hand(&system, "test")? == 4);
    ensure!(current(&one)? == system);
    one.on_host("systemctl is-active web")?;
    one.on_host("grep 'units failed: data.service$' /var/said")?;
    let lines = one.on_host("wc -l </var/said")?.parse::<u32>()?;
    ensure!((8..25).contains(&lines), "{lines} lines");
    ensure!(one.by_hand(&first, "test")? == 4);

    let status = apply(&one, &second).await?;
    ensure!(status.failed_units == ["data.service"], "{status:?}");
    for kind in ["Ready", "Activated"] {
        let message = message(&status, kind);
        ensure!(message.contains("still failing: data.service"), "{message}");
        // The failed unit has replaced the exit code of the script.
        ensure!(message.contains("activation script failed"), "{message}");
        ensure!(!message.contains("the key server is away"), "{message}");
        let message = one.with_log(message).await?;
        ensure!(message.contains("the key server is away"), "{message}");
    }
    let events = events(&one).await?;
    ensure!(
        events.contains("ActivationNotPerfect units that had failed"),
        "{events}"
    );
    ensure!(!events.contains("RolledBack"), "{events}");
    one.no_guard_is_left().await?;

    // What failed is tried again by each activation, and one that the change broke undoes it.
    one.on_host("touch /var/disk")?;
    let third = one.push("third", "")?;
    let status = apply(&one, &third).await?;
    ensure!(
        status.failed_units.is_empty() && status.remark.is_none(),
        "{status:?}"
    );
    one.on_host("systemctl is-active data && rm /var/disk && ! systemctl restart data")?;
    one.units(&[
        ("data", DATA),
        ("bad", "ExecStart=/bin/sh -c 'echo no such flag; exit 1'"),
    ])?;
    one.push("fourth", "")?;
    let message = one.reason("RolledBack").await?;
    ensure!(message.contains("bad.service failed"), "{message}");
    ensure!(message.contains("no such flag"), "{message}");
    ensure!(one.running()? == "third");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_loop_that_is_seen_at_some_moments_undoes_nothing() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let crashing = "ExecStart=/bin/sh -c '[ -e /var/disk ] || { sleep 0.7; exit 3; }; exec sleep infinity'\n\
                    Restart=always\nRestartSec=500ms";
    let one = start(&[("web", WEB), ("mail", crashing)]).await?;
    one.on_host("rm /var/disk; systemctl restart mail")?;
    let system = current(&one)?;
    let mut seen = [false, false];
    eventually("it is seen, and it is not", async || {
        match one.by_hand(&system, "test")? {
            0 => seen[0] = true,
            4 => seen[1] = true,
            other => anyhow::bail!("status {other}"),
        }
        Ok((seen == [true, true]).then_some(()))
    })
    .await?;
    one.until("[ $(systemctl show --property=NRestarts --value mail) -gt 1 ]")
        .await?;
    for (content, web) in [("second", NEWER_WEB), ("third", WEB), ("fourth", NEWER_WEB)] {
        one.units(&[("web", web), ("mail", crashing)])?;
        let commit = one.push(content, "")?;
        one.applied(&commit).await?;
        one.until("[ $(systemctl show --property=NRestarts --value mail) -gt 1 ]")
            .await?;
    }
    let events = events(&one).await?;
    ensure!(!events.contains("RolledBack"), "{events}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_unit_that_crashed_counts_as_up_only_once_it_is_active() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let one = start(&[]).await?;
    // The first run crashes. The second one starts for longer than a unit needs to count as
    // steady, and crashes, too. As on a busy host, journald reads its last line only during the next run.
    let slow = "Type=notify\nRestart=always\nTimeoutStartSec=0\n\
                ExecStartPre=/bin/systemctl kill --signal=CONT systemd-journald\n\
                ExecStart=/bin/sh -c 'mkdir /var/once || { sleep 28; systemctl kill --signal=STOP systemd-journald; \
                echo unknown flag; }; exit 1'";
    one.units(&[("slow", slow)])?;
    one.push("second", "")?;
    let message = one.reason("RolledBack").await?;
    ensure!(message.contains("slow.service failed"), "{message}");
    ensure!(message.contains("\nunknown flag\n"), "{message}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_unit_is_waited_for_and_a_background_job_is_not() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let one = start(&[]).await?;
    let slow = "Type=notify\nNotifyAccess=all\nExecStart=/bin/sh -c \
                'until [ -e /var/ready ]; do sleep 0.1; done; systemd-notify --ready; sleep infinity'";
    let slow = format!("cat >/run/systemd/system/slow.service <<'END'\n[Service]\n{slow}\nEND");
    let background = "systemctl daemon-reload; systemctl start --no-block slow\n\
                      systemd-run --no-block --unit=backup --property=Type=oneshot sleep infinity";
    let second = one.push("second", &format!("{slow}\n{background}"))?;
    // The guard sleeps for whole seconds only while it waits for a unit.
    let waits = "for process in $(cat /sys/fs/cgroup/system.slice/nio-activation.service/cgroup.procs); \
                 do tr '\\0' ' ' </proc/$process/cmdline; echo; done | grep -x 'sleep 1 '";
    one.until(waits).await?;
    ensure!(!one.switches()?.contains(&"boot second".to_owned()));
    one.on_host("touch /var/ready")?;
    one.applied(&second).await?;
    ensure!(one.on_host("systemctl is-active slow backup")? == "active\nactivating");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_unit_that_an_earlier_attempt_broke_fails_the_configuration_until_it_works() -> Result<()>
{
    if skipped() {
        return Ok(());
    }
    // The host has no system to go back to.
    let one = OneHost::start(&[]).await?;
    one.units(&[("data", DATA)])?;
    let first = one.push("first", "")?;
    one.configure(json!({})).await?;
    let web = one.web("the third attempt has ended", |web| {
        let status = web.status.clone().unwrap_or_default();
        status.applied_commit.is_some() || status.last_attempt.and_then(|it| it.failures) >= Some(3)
    });
    let status = web.await?.status.context("a status")?;
    ensure!(status.applied_commit.is_none(), "{status:?}");
    let message = one.reason("ActivationFailed").await?;
    ensure!(message.contains("data.service"), "{message}");
    one.on_host("touch /var/disk")?;
    one.applied(&first).await?;
    one.no_guard_is_left().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_that_boots_is_waited_for_so_that_new_units_start() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let slow = "Type=oneshot\nRemainAfterExit=yes\n\
                ExecStart=/bin/sh -c 'until [ -e /var/disk ]; do sleep 0.1; done'";
    let mut one = start(&[("slow", slow)]).await?;
    one.units(&[("slow", slow), ("new", WEB)])?;
    let second = one.push("second", "")?;
    let system = one.staged(&second, json!({})).await?;

    // While the host boots, `multi-user.target` is not active, and what it newly wants not started.
    one.on_host("rm /var/disk")?;
    one.power_cycle()?;
    ensure!(one.by_hand(&system, "test")? == 0);
    one.on_host("touch /var/disk")?;
    one.until("systemctl is-system-running").await?;
    ensure!(one.on_host("systemctl is-active new || true")? == "inactive");

    one.on_host("rm /var/disk")?;
    one.power_cycle()?;
    ensure!(one.running()? == "first");
    one.configure(json!({})).await?;
    let message = one.reason("InProgress").await?;
    let waiting = one.web("the boot is waited for", |web| {
        let status = web.status.clone().unwrap_or_default();
        crate::hosts::strict_activation::message(&status, "Activated").contains("to finish booting")
    });
    waiting.await.context(message)?;
    ensure!(one.running()? == "first");
    one.on_host("touch /var/disk")?;
    one.applied(&second).await?;
    one.on_host("systemctl is-active new")?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_part_of_the_activation_script_that_newly_fails_undoes_the_change() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let one = start(&[("web", WEB)]).await?;
    let first = current(&one)?;
    one.units(&[("web", NEWER_WEB), ("new", WEB)])?;
    let second = one.push("second", "echo 'the key server is away'; false")?;
    let system = one.staged(&second, json!({})).await?;
    ensure!(one.by_hand(&system, "test")? == 2);
    one.on_host("systemctl is-active web new")?;
    ensure!(current(&one)? == system);
    ensure!(one.by_hand(&first, "test")? == 0);

    one.configure(json!({})).await?;
    let message = one.reason("RolledBack").await?;
    ensure!(message.contains("activation script failed"), "{message}");
    ensure!(message.contains("the key server is away"), "{message}");
    ensure!(current(&one)? == first);

    // A user who is logged in and whose systemd does not answer undoes nothing.
    one.on_host("mkdir -p /run/user/0")?;
    let third = one.push("third", "")?;
    let system = one.staged(&third, json!({})).await?;
    ensure!(one.by_hand(&system, "test")? == 4);
    let status = apply(&one, &third).await?;
    let remark = one.with_log(status.remark.context("a remark")?).await?;
    ensure!(remark.contains("user activation for 0 failed"), "{remark}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn what_a_running_system_refuses_comes_with_the_next_reboot() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let mut one = OneHost::start(&[]).await?;
    one.write("inhibitors", "dbus=dbus\n")?;
    let first = one.push("first", "")?;
    one.configure(json!({})).await?;
    one.applied(&first).await?;
    let refusals = [
        ("inhibitors", "dbus=broker\n", 1, "dbus: dbus -> broker"),
        ("interface", "systemd 3", 100, "until you reboot"),
    ];
    for (file, content, expected, words) in refusals {
        let before = current(&one)?;
        one.write(file, content)?;
        let commit = one.push(file, "")?;
        let system = one.staged(&commit, json!({})).await?;
        ensure!(one.by_hand(&system, "test")? == expected);
        ensure!(one.by_hand(&system, "check")? == i32::from(expected == 1));
        ensure!(current(&one)? == before);

        // Without the right to reboot it is said what is due.
        let status = apply(&one, &commit).await?;
        ensure!(status.reboot_required == Some(true), "{status:?}");
        ensure!(
            status.running_system_path.as_ref() == Some(&before),
            "{status:?}"
        );
        let message = one.with_log(message(&status, "Ready")).await?;
        ensure!(message.contains(words), "{message}");
        ensure!(current(&one)? == before);
        // Only the record of the pending reboot stays.
        one.until("! ls -d /run/nio /var/lib/nio/* /nix/var/nix/gcroots/nio-* | grep -v /unbooted")
            .await?;
        one.power_cycle()?;
        ensure!(current(&one)? == system);
        one.web("the reboot is seen", |web| {
            let status = web.status.clone().unwrap_or_default();
            status.reboot_required == Some(false)
                && status.running_system_path.is_none()
                && crate::hosts::strict_activation::message(&status, "Ready")
                    .ends_with("applied and confirmed")
        })
        .await?;
    }
    // With it, the host is rebooted. What is only to be tried out cannot be.
    one.write("interface", "systemd 4")?;
    let commit = one.push("fourth", "")?;
    one.configure(json!({"activation": {"reboot": "IfNeeded"}}))
        .await?;
    one.rebooted().await?;
    let web = one.applied(&commit).await?;
    let status = web.status.context("a status")?;
    ensure!(
        status.reboot_required == Some(false) && status.remark.is_none(),
        "{status:?}"
    );
    ensure!(one.running()? == "fourth");
    one.write("interface", "systemd 5")?;
    one.push("fifth", "")?;
    one.configure(json!({"activation": {"action": "Test"}}))
        .await?;
    let message = one.reason("ActivationFailed").await?;
    ensure!(message.contains("without a reboot"), "{message}");
    ensure!(one.running()? == "fourth");
    let events = events(&one).await?;
    ensure!(!events.contains("RolledBack"), "{events}");
    let activations = one.switches()?;
    ensure!(
        activations
            == [
                "test first",
                "boot first",
                "boot inhibitors",
                "boot interface",
                "boot fourth"
            ],
        "{activations:?}"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_for_the_next_boot_is_booted_where_that_is_allowed() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let mut one = start(&[]).await?;
    let first = current(&one)?;
    let second = one.push("second", "")?;
    let system = one.staged(&second, json!({})).await?;
    // Only a generation of the profile can become the default of the boot loader.
    let entry = "readlink /var/lib/boot-loader/default";
    ensure!(one.by_hand(&system, "boot")? == 0);
    ensure!(one.on_host(entry)? == first);

    let for_boot = json!({"activation": {"action": "Boot"}});
    one.configure(for_boot).await?;
    let web = one.applied(&second).await?;
    let status = web.status.context("a status")?;
    ensure!(one.on_host(entry)? == system);
    ensure!(current(&one)? == first);
    ensure!(status.reboot_required == Some(true), "{status:?}");
    let message = message(&status, "Ready");
    ensure!(message.contains("takes effect after a reboot"), "{message}");

    one.configure(json!({"activation": {"action": "Boot", "reboot": "IfNeeded"}}))
        .await?;
    one.rebooted().await?;
    one.web("the second system runs", |web| {
        let status = web.status.clone().unwrap_or_default();
        status.reboot_required == Some(false) && condition::is_true(&status.conditions, "Ready")
    })
    .await?;
    ensure!(current(&one)? == system);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_activation_by_hand_is_waited_for() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let one = start(&[]).await?;
    one.on_host(
        "rm /var/disk; mkdir -p /run/nixos; setsid flock /run/nixos/switch-to-configuration.lock \
         sh -c 'until [ -e /var/disk ]; do sleep 0.1; done' >/dev/null 2>&1 &",
    )?;
    let second = one.push("second", "")?;
    let system = one.staged(&second, json!({})).await?;
    ensure!(one.by_hand(&system, "test")? == 11);
    one.on_host("grep 'Could not acquire lock' /var/said; : >/var/log/activations")?;
    one.configure(json!({})).await?;
    one.until("grep refused /var/log/activations").await?;
    ensure!(one.running()? == "first");
    one.on_host("touch /var/disk")?;
    one.applied(&second).await?;
    let events = events(&one).await?;
    ensure!(!events.contains("RolledBack"), "{events}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn units_come_and_go_in_the_order_of_nixos_and_the_guard_survives_it() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let unit = |name: &str, more: &str| {
        format!(
            "Type=oneshot\nRemainAfterExit=yes\nExecStart=/bin/sh -c 'echo start {name} >>/var/order'\n\
             ExecStop=/bin/sh -c 'echo stop {name} >>/var/order'\n{more}"
        )
    };
    let (usual, restarted) = (
        unit("usual", ""),
        unit("restarted", "X-StopIfChanged=false"),
    );
    let one = start(&[("usual", &usual), ("restarted", &restarted)]).await?;
    let first = current(&one)?;
    let process = "cat /proc/1/environ | md5sum";
    let before = one.on_host(process)?;
    let (usual, restarted) = (format!("{usual}\nNice=1"), format!("{restarted}\nNice=1"));
    // It takes a while, which is waited for without end.
    let slow =
        "Type=oneshot\nRemainAfterExit=yes\nExecStart=/bin/sh -c 'sleep 2; echo slow >>/var/order'";
    one.units(&[("usual", &usual), ("restarted", &restarted), ("slow", slow)])?;
    one.write("system.conf", "[Manager]\nDefaultTasksMax=1000\n")?;
    let second = one.push(
        "second",
        "echo activate >>/var/order; hostname >>/var/order",
    )?;
    let system = one.staged(&second, json!({})).await?;

    let expected = "stop usual\nactivate\nold\nstop restarted\nstart restarted\nstart usual\nslow";
    one.on_host("hostname old; rm /var/order")?;
    ensure!(one.by_hand(&system, "test")? == 0);
    let order = one.on_host("cat /var/order")?;
    ensure!(order == expected, "{order}");
    one.on_host("grep 'restarting systemd' /var/said")?;
    ensure!(one.on_host("hostname")? == "old" && one.on_host("cat /etc/hostname")? == "m");
    ensure!(one.by_hand(&first, "test")? == 0);

    one.on_host("rm /var/order")?;
    apply(&one, &second).await?;
    let order = one.on_host("cat /var/order")?;
    ensure!(order == expected, "{order}");
    ensure!(
        one.on_host(process)? == before,
        "systemd is another process"
    );
    one.no_guard_is_left().await
}
