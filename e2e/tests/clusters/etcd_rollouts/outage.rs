//! A push while the Kubernetes API is down.

use anyhow::{Context, Result, ensure};
use k8s_openapi::api::core::v1::Node;
use kube::{Api, Client};
use nico_e2e::{Lab, eventually};

use super::{applied, control_planes, on_host, push_version};

/// Two of three control plane nodes stop, and etcd loses its quorum. The fix is activated on one of
/// them, and not on the node that still has a running member.
pub(super) async fn a_fix_reaches_a_stopped_control_plane(lab: &Lab, user: &Client) -> Result<()> {
    let stopped = &control_planes(lab)?[1..];
    for host in stopped {
        on_host(host, "systemctl stop k3s || true")?;
    }
    let commit = push_version(lab, "1.33.3+k3s1").await?;
    let fixed = eventually("a node runs the fix", async || {
        Ok(Some(applied(lab, &commit).await?).filter(|it| !it.is_empty()))
    })
    .await?;
    let was_stopped = |name: &String| stopped.iter().any(|host| host.name() == name);
    ensure!(fixed.iter().all(was_stopped), "{fixed:?}");
    let nodes: Api<Node> = Api::all(user.clone());
    eventually("the API responds", async || {
        nodes.get("cp-01").await.map(Some).context("no response")
    })
    .await
    .map(drop)
}
