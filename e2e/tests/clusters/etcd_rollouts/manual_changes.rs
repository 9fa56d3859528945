//! Changes that an administrator makes on the hosts of a cluster.

use anyhow::{Context, Result, ensure};
use k8s_openapi::api::core::v1::Node;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client, ResourceExt};
use nico_api::kubernetes_cluster::{Phase, conditions};
use nico_e2e::{Lab, condition, eventually, nico_binary};
use serde_json::json;

use super::token::starts;
use super::user::User;
use super::{control_planes, on_host, rolling};

const ROLL_BACK: &str = "profile=/nix/var/nix/profiles/system
    nix-env --profile $profile --rollback && $profile/bin/switch-to-configuration switch";

/// Two control plane nodes are rolled back by hand. Repairing both at once would cost the quorum.
pub(super) async fn drift_waits_for_its_turn(lab: &Lab, user: &Client) -> Result<()> {
    set_paused(lab, true).await?;
    let hosts = &control_planes(lab)?[1..];
    for host in hosts {
        on_host(host, ROLL_BACK)?;
        reconcile(lab, "machine", host.name()).await?;
    }
    let by_hand = starts(lab)?;
    eventually(
        "the drift is reported, and the phase is Ready",
        async || {
            let status = lab.clusters().get("home").await?.status.unwrap_or_default();
            let is_reported = status.drifted_machines == ["cp-02", "cp-03"];
            Ok((is_reported && status.phase == Some(Phase::Ready)).then_some(()))
        },
    )
    .await?;
    let paused = rolling(lab, "Paused").await?;
    ensure!(paused.contains("cp-02, cp-03 have drifted"), "{paused}");
    let events = lab
        .kubectl(&["get", "events", "--field-selector=reason=MachineDrifted"])
        .await?;
    ensure!(events.contains("the cluster is paused"), "{events}");
    for command in ["status", "plan"] {
        let output = tokio::process::Command::new(nico_binary()?)
            .args([command, "home"])
            .env("KUBECONFIG", lab.stack.kubeconfig())
            .output()
            .await?;
        let output = String::from_utf8_lossy(&output.stdout);
        nico_e2e::say(&output);
        ensure!(output.contains("drifted"), "nico {command}: {output}");
    }
    ensure!(starts(lab)? == by_hand, "a paused cluster was changed");

    let writer = User::start(user.clone());
    set_paused(lab, false).await?;
    let nodes: Api<Node> = Api::all(user.clone());
    let mut cordoned = vec![];
    eventually("the drift is repaired", async || {
        for host in hosts {
            let spec = nodes.get(host.name()).await?.spec.unwrap_or_default();
            if spec.unschedulable == Some(true) && !cordoned.contains(&host.name()) {
                cordoned.push(host.name());
            }
        }
        let status = lab.clusters().get("home").await?.status.unwrap_or_default();
        let is_ready = nico_api::condition::is_true(&status.conditions, conditions::READY);
        Ok((is_ready && status.drifted_machines.is_empty()).then_some(()))
    })
    .await?;
    let seen = writer.stop().await?;
    ensure!(seen.is_kept(), "{seen:#?}");
    ensure!(cordoned.len() == 2, "only {cordoned:?} was drained");
    let mut restarted = starts(lab)?;
    restarted.retain(|start| !by_hand.contains(start));
    ensure!(restarted.len() == 2, "{restarted:?}");
    Ok(())
}

/// A host whose root file system is on tmpfs boots with all its data and a new ID.
pub(super) async fn a_new_machine_id_removes_nothing(lab: &Lab, user: &Client) -> Result<()> {
    let nodes: Api<Node> = Api::all(user.clone());
    let uid = nodes.get("cp-03").await?.uid();
    let host = lab.stack.sandbox().host("cp-03").context("no cp-03")?;
    let renew = "systemctl stop k3s; rm /etc/machine-id
        tr -d - </proc/sys/kernel/random/uuid >/etc/machine-id";
    on_host(host, renew)?;
    reconcile(lab, "machine", "cp-03").await?;
    eventually("the cluster sees the new ID", async || {
        // This saves the time that the node controller takes to notice the stopped kubelet.
        let down = json!({"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}});
        nodes
            .patch_status("cp-03", &PatchParams::default(), &Patch::Strategic(down))
            .await?;
        reconcile(lab, "kcluster", "home").await?;
        let status = lab.clusters().get("home").await?.status.unwrap_or_default();
        let mut messages = status.conditions.iter().map(|it| &it.message);
        Ok(messages
            .any(|it| it.contains("new /etc/machine-id"))
            .then_some(()))
    })
    .await?;
    on_host(host, "systemctl start k3s")?;
    reconcile(lab, "kcluster", "home").await?;
    condition(&lab.clusters(), "home", conditions::READY, "True").await?;
    ensure!(
        nodes.get("cp-03").await?.uid() == uid,
        "the Node was deleted"
    );
    Ok(())
}

async fn set_paused(lab: &Lab, paused: bool) -> Result<()> {
    let patch = json!({"spec": {"paused": paused}}).to_string();
    lab.kubectl(&["patch", "kcluster", "home", "--type=merge", "-p", &patch])
        .await
        .map(drop)
}

async fn reconcile(lab: &Lab, kind: &str, name: &str) -> Result<()> {
    let request = format!("nio.homystack.com/reconcile-at={}", Timestamp::now());
    lab.kubectl(&["annotate", kind, name, &request, "--overwrite"])
        .await
        .map(drop)
}
