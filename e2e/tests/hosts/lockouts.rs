//! A host reboots after its rollback only if the commit has left it unreachable.

use anyhow::{Result, ensure};
use nico_e2e::{OneHost, skipped};
use serde_json::json;

/// NixOS rebuilds its own chain at each activation.
fn firewall(port: u16) -> String {
    format!(
        "iptables -N nixos-fw; iptables -F nixos-fw; iptables -D INPUT -j nixos-fw; iptables -A INPUT -j nixos-fw
        iptables -A nixos-fw -p tcp --dport {port} -j DROP"
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rule_that_survives_its_rollback_costs_a_reboot_and_a_stopped_operator_does_not()
-> Result<()> {
    if skipped() {
        return Ok(());
    }
    let mut one = OneHost::start(&[]).await?;
    let settings = |timeout| json!({"activation": {"minHealthyTime": "0s", "confirmTimeout": timeout, "rebootAfterLockout": true}});
    let first = one.push("first", &firewall(80))?;
    one.configure(settings("60s")).await?;
    one.applied(&first).await?;

    one.configure(settings("6s")).await?;
    let slowly = "touch /run/began; until [ -e /run/go ]; do sleep 0.1; done";
    one.push(
        "good",
        &format!(
            "{}; iptables -I INPUT -p tcp --dport 443 -j ACCEPT; {slowly}",
            firewall(81)
        ),
    )?;
    one.until("test -e /run/began").await?;
    one.lab.stack.kill_operator();
    one.on_host("iptables -N KUBE-SERVICES && iptables -I INPUT -j KUBE-SERVICES && ip link add type veth && touch /run/go")?;
    one.until("journalctl --unit nio-lockout | grep Started && test ! -e /run/nio")
        .await?;
    one.on_host("grep -x leftovers= /var/lib/nio/activation/record")?;
    ensure!(one.running()? == "first");

    // Two faults at once: the session of the activation outlives this rule, and reports the failed unit.
    one.units(&[("bad", "Type=oneshot\nExecStart=/bin/false")])?;
    one.push(
        "locked",
        "iptables -I INPUT -p tcp --syn --dport 22 -j REJECT",
    )?;
    one.lab.restart_operator()?;
    one.rebooted().await?;
    let message = one.reason("RolledBack").await?;
    ensure!(
        message.contains("bad.service failed; the host rebooted") && message.contains("--dport 22"),
        "{message}"
    );
    ensure!(one.running()? == "first");
    one.no_guard_is_left().await?;

    // The rollback undoes a closed port.
    one.units(&[])?;
    let closed = Some(one.push("closed", &firewall(22))?);
    one.web("a rollback without a reboot", |web| {
        let mut attempts = web.status.iter().flat_map(|it| &it.last_attempt);
        attempts.any(|it| it.commit == closed && it.rollbacks.is_some())
    })
    .await
    .map(drop)
}
