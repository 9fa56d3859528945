//! The deprecated `nico sandbox kubelet` and `nico sandbox etcd` still work.

use std::fs;
use std::process::Command;

use anyhow::Result;
use k8s_openapi::api::core::v1::Node;
use kube::Api;
use kube::config::Kubeconfig;
use nico_e2e::{ApiServer, Process, eventually, nico_binary, skipped};
use tempfile::TempDir;

#[tokio::test(flavor = "multi_thread")]
async fn the_simulated_kubelet_registers_a_ready_node() -> Result<()> {
    let directory = TempDir::new()?;
    let token = directory.path().join("token");
    fs::write(&token, "a-token-for-this-test")?;
    let token = token.display().to_string();
    let server = ApiServer::start_with(&["--token-file", &token]).await?;
    let clusters = Kubeconfig::read_from(server.kubeconfig())?.clusters;
    let urls = clusters.into_iter().filter_map(|it| it.cluster?.server);

    let mut kubelet = Command::new(nico_binary()?);
    kubelet
        .args(["sandbox", "kubelet", "--name=w-01", "--role=worker"])
        .args(["--address=10.77.0.21", "--kubelet-version=v1.34.3"])
        .args(["--token-file", &token])
        .args(urls.map(|url| format!("--server={url}")));
    let _kubelet = Process::start(kubelet, directory.path().join("log"))?;

    let nodes: Api<Node> = Api::all(server.administrator().await?);
    eventually("a Ready Node", async || {
        let status = nodes.get_opt("w-01").await?.and_then(|node| node.status);
        let conditions = status.and_then(|it| it.conditions).unwrap_or_default();
        let mut conditions = conditions.into_iter();
        Ok(conditions.find(|it| it.type_ == "Ready" && it.status == "True"))
    })
    .await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_etcd_member_reaches_a_quorum() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let directory = TempDir::new()?;
    let ready = directory.path().join("ready");
    // etcd uses fixed ports, so it gets its own network. The PID namespace ends it with the test.
    let mut member = Command::new("unshare");
    member
        .args(["--net", "--pid", "--fork", "--kill-child", "sh", "-c"])
        .args([r#"ip link set lo up && exec "$@""#, "sh"])
        .arg(nico_binary()?)
        .args(["sandbox", "etcd", "--name=cp-01", "--peer=cp-01=127.0.0.2"])
        .arg("--data")
        .arg(directory.path().join("data"))
        .arg("--ready")
        .arg(&ready);
    let _member = Process::start(member, directory.path().join("log"))?;
    eventually("a quorum", async || Ok(ready.exists().then_some(()))).await
}
