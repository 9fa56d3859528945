//! Containers and files on a host that stay when k3s, RKE2 or k0s is stopped.

use std::net::IpAddr;
use std::process::Stdio;

use tokio::process::Command;

const SCRIPT: &str = include_str!("containers.sh");

/// Starts the container of this node and makes its interfaces and rules, where they are not there.
pub(crate) async fn start(distribution: &str, node: IpAddr) -> Result<(), String> {
    let last = match node {
        IpAddr::V4(address) => address.octets()[3],
        IpAddr::V6(_) => 1,
    };
    let done = Command::new("sh")
        .args(["-c", SCRIPT, "containerd", distribution])
        .arg(format!("10.42.{last}.1/24"))
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .output();
    let done = done.await.map_err(|error| error.to_string())?;
    if done.status.success() {
        return Ok(());
    }
    Err(String::from_utf8_lossy(&done.stderr).trim().to_owned())
}
