//! Commits whose activation succeeds and whose Nodes stay Ready, although the nodes do not work.

use anyhow::{Result, ensure};
use nico_e2e::{Lab, eventually};
use serde_json::json;

use super::token::starts;
use super::{follow, on_host, rolling};

/// Enough for a restart of the simulated k3s; the default would make the test wait for minutes.
const NODE_READY_TIMEOUT: &str = "15s";

pub(super) async fn stop_the_rollout(lab: &Lab) -> Result<()> {
    set_node_ready_timeout(lab, Some(NODE_READY_TIMEOUT)).await?;
    an_agent_that_never_connects_stops_the_rollout(lab).await?;
    a_failing_api_server_stops_the_rollout(lab).await?;
    lab.stack.sandbox().repository().restore("k3s-flags.nix")?;
    let commit = lab.push("home", "Remove the flag").await?;
    // Only after the push, because a change of the spec retries a failed commit.
    set_node_ready_timeout(lab, None).await?;
    follow(lab, &commit).await.map(drop)
}

/// The old Ready condition of a Node is no evidence that its new agent has connected.
async fn an_agent_that_never_connects_stops_the_rollout(lab: &Lab) -> Result<()> {
    let flag = "--server=https://127.0.0.1:1";
    let failed = stops_at_the_first(lab, "agent", flag).await?;
    ensure!(failed.starts_with("w-"), "{failed}");
    Ok(())
}

/// The other API servers answer at the endpoint, and the kubelet renews its Lease through them.
async fn a_failing_api_server_stops_the_rollout(lab: &Lab) -> Result<()> {
    let flag = "--kube-apiserver-arg=audit-log-maxagee=30";
    let failed = stops_at_the_first(lab, "server", flag).await?;
    ensure!(failed.starts_with("cp-"), "{failed}");
    Ok(())
}

/// Pushes a flag for all nodes of a role, and checks that only one gets it and is rolled back.
/// Returns the name of that node.
async fn stops_at_the_first(lab: &Lab, role: &str, flag: &str) -> Result<String> {
    let before = starts(lab)?;
    let repository = lab.stack.sandbox().repository();
    let flags = format!(r#"{{ role, node }}: if role == "{role}" then [ "{flag}" ] else [ ]"#);
    repository.write("k3s-flags.nix", &flags)?;
    let commit = lab.push("home", "Set a flag").await?;
    eventually("the rollout of the commit starts", async || {
        let status = lab.clusters().get("home").await?.status.unwrap_or_default();
        Ok(status.rollout.filter(|it| it.target_commit == commit))
    })
    .await?;
    let message = rolling(lab, "NodeFailed").await?;
    eventually("no host runs k3s with the flag", async || {
        for host in lab.stack.sandbox().hosts() {
            let command = "systemctl is-active k3s && systemctl show --property=ExecStart k3s";
            ensure!(!on_host(host, command)?.contains(flag), "{}", host.name());
        }
        Ok(Some(()))
    })
    .await?;
    let mut restarted = starts(lab)?;
    restarted.retain(|start| !before.contains(start));
    let [(failed, _)] = &restarted[..] else {
        anyhow::bail!("restarted: {restarted:?}; {message}");
    };
    ensure!(message.contains(failed), "{failed}: {message}");
    Ok(failed.clone())
}

async fn set_node_ready_timeout(lab: &Lab, timeout: Option<&str>) -> Result<()> {
    let patch = json!({"spec": {"rollout": {"nodeReadyTimeout": timeout}}}).to_string();
    lab.kubectl(&["patch", "kcluster", "home", "--type=merge", "-p", &patch])
        .await?;
    Ok(())
}
