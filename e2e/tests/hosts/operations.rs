//! MachineOperations on a host with systemd.

use anyhow::{Result, ensure};
use nico_e2e::{OneHost, eventually, skipped};
use serde_json::json;

/// Counts its starts.
const K3S: &str = "ExecStartPre=/bin/sh -c 'echo >>/var/starts'\nExecStart=/bin/sleep infinity";

async fn create(one: &OneHost, name: &str, type_: &str) -> Result<()> {
    let operation = json!({
        "apiVersion": "nio.homystack.com/v1alpha1", "kind": "MachineOperation",
        "metadata": {"name": name}, "spec": {"machineRef": {"name": "m"}, "type": type_},
    });
    one.lab.apply(&operation.to_string()).await.map(drop)
}

/// Waits until the phase and the message, joined by a colon, begin with `expected`.
async fn until(one: &OneHost, name: &str, expected: &str) -> Result<()> {
    let path = "jsonpath={.status.phase}: {.status.message}";
    eventually(expected, async || {
        let status = one
            .lab
            .kubectl(&["get", "machop", name, "-o", path])
            .await?;
        ensure!(status.starts_with(expected), "{status}");
        Ok(Some(()))
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn operations_run_once_and_never_together_with_an_activation() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let mut one = OneHost::start(&[]).await?;
    one.units(&[("k3s", K3S)])?;
    one.on_host("touch /var/block")?;
    let hang = "while [ -e /var/block ]; do touch /var/reached; sleep 0.05; done";
    let first = one.push("first", hang)?;
    one.configure(json!({})).await?;
    one.until("[ -e /var/reached ]").await?;
    create(&one, "restart", "RestartKubernetes").await?;
    until(&one, "restart", "Pending: Waiting for the activation").await?;
    one.on_host("rm /var/block")?;
    one.applied(&first).await?;
    until(&one, "restart", "Succeeded").await?;
    ensure!(one.on_host("wc -l </var/starts")? == "2");

    // A sandbox host that reboots stays off until the test powers it on.
    create(&one, "reboot", "Reboot").await?;
    until(&one, "reboot", "Running: The host is unreachable").await?;
    let second = one.push("second", "")?;
    one.web("the activation waits", |web| {
        let conditions = web.status.clone().unwrap_or_default().conditions;
        let waits = "waiting for MachineOperation reboot";
        conditions.iter().any(|it| it.message.contains(waits))
    })
    .await?;
    one.lab.stack.kill_operator();
    one.rebooted().await?;
    one.lab.restart_operator()?;
    until(&one, "reboot", "Succeeded").await?;
    one.applied(&second).await?;
    ensure!(one.on_host("wc -l </var/starts")? == "3");
    Ok(())
}
