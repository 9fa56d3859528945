//! Containers and files on a host that stay when k3s, RKE2 or k0s is stopped.

use std::net::{IpAddr, Ipv4Addr};
use std::process::Stdio;

use tokio::process::Command;

const SCRIPT: &str = include_str!("containers.sh");

/// Starts the container of this node and makes its interfaces and rules, where they are not there.
pub(crate) async fn start(distribution: &str, node: IpAddr) -> Result<(), String> {
    let done = Command::new("sh")
        .args(["-c", SCRIPT, "containerd", distribution])
        .arg(ipv4(node).to_string())
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .output();
    let done = done.await.map_err(|error| error.to_string())?;
    if done.status.success() {
        return Ok(());
    }
    Err(String::from_utf8_lossy(&done.stderr).trim().to_owned())
}

/// The address of the node's one Pod.
pub(super) fn pod_address(node: IpAddr) -> Ipv4Addr {
    Ipv4Addr::new(10, 42, ipv4(node).octets()[3], 2)
}

/// Only nodes with an IPv4 address reach each other's Pods.
fn ipv4(node: IpAddr) -> Ipv4Addr {
    match node {
        IpAddr::V4(address) => address,
        IpAddr::V6(_) => Ipv4Addr::LOCALHOST,
    }
}
