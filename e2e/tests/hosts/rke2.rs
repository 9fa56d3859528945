//! The simulated RKE2 alone, without an operator: where it differs from k3s.

use anyhow::{Result, ensure};
use nico_e2e::skipped;
use nico_sandbox::distribution::Distribution;

use crate::k3s::lab::Lab;

const TOKEN: &str = "0123456789abcdef0123456789abcdef0123456789abcdef";

#[tokio::test(flavor = "multi_thread")]
async fn a_node_joins_at_port_9345_and_not_at_the_api_server() -> Result<()> {
    if skipped() {
        return Ok(());
    }
    let lab = Lab::start_with(Distribution::Rke2, &["cp-01", "w-01"])?;
    lab.run("cp-01", "cp-01", TOKEN)?;
    let use_port = |from: u16, to: u16| {
        lab.on(
            "w-01",
            &format!("sed -i s/:{from}/:{to}/ /root/flake/rke2.nix"),
        )?;
        lab.run("w-01", "cp-01", TOKEN)
    };
    use_port(9345, 6443)?;
    lab.says("w-01", ":6443/cacerts: 401 Unauthorized").await?;
    lab.shows("get nodes -o name", "node/cp-01").await?;

    use_port(6443, 9345)?;
    let versions = "get nodes -o jsonpath={.items[*].status.nodeInfo.kubeletVersion}";
    lab.shows(versions, "v1.32.4+rke2r1 v1.32.4+rke2r1").await?;
    lab.kubectl("cp-01", "get secret -n kube-system w-01.node-password.rke2")?;

    let refusal = lab.on(
        "w-01",
        "! /nix/store/*-rke2-*/bin/rke2 server --cluster-init 2>&1",
    )?;
    ensure!(refusal.contains("not defined: --cluster-init"), "{refusal}");
    Ok(())
}
