//! Tests that another node reaches a Pod. The API server cannot tell: the proxy of k3s and RKE2 hides why a connection fails.

use std::net::{IpAddr, SocketAddr};

use nico_api::names::MachineName;
use nico_cluster_plan::plan::queries::Subject;
use nico_runtime::causes::chain;

use super::Sources;
use crate::kubeconfig::Script;

const FUNCTIONS: &str = include_str!("pod_network.sh");
const DISCARD_PORT: u16 = 9;

/// One peer is enough, because the other may be down.
pub(super) async fn test(
    sources: Sources<'_>,
    subject: &Subject,
    pod: IpAddr,
) -> Result<(), String> {
    let refusals = async || {
        let output = run(sources, &subject.machine, format!("refusals {pod}")).await?;
        Ok::<_, String>(String::from_iter(
            output.lines().filter(|it| it.starts_with("refusals: ")),
        ))
    };
    let before = refusals().await?;
    let mut failure = None;
    for peer in &subject.peers {
        let connect = format!("connect '{}'", SocketAddr::new(pod, DISCARD_PORT));
        let cause = match run(sources, peer, connect).await {
            // A firewall that rejects looks the same from outside. A Pod in a virtual machine may have no namespace.
            Ok(_) if before.is_empty() || refusals().await? != before => return Ok(()),
            Ok(_) => "a firewall rejects the connection".to_owned(),
            Err(cause) => cause,
        };
        failure.get_or_insert(format!("{peer} cannot reach its Pods: {cause}"));
    }
    Err(failure.unwrap_or_default())
}

async fn run(sources: Sources<'_>, name: &MachineName, call: String) -> Result<String, String> {
    let machine = sources
        .observed
        .machines
        .get(name)
        .ok_or("its Machine does not exist")?;
    let script = format!("{FUNCTIONS}{call} </dev/null\n");
    let output = sources
        .hosts
        .run(machine, Script(&script))
        .await
        .map_err(|error| chain(&error))?;
    match output.status {
        0 => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
        _ => Err(String::from_utf8_lossy(&output.stderr).trim().to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn refusals_are_counted_in_a_namespace_without_a_name() {
        let isolated = |script: &str| {
            Command::new("unshare")
                .args([
                    "--map-root-user",
                    "--net",
                    "--pid",
                    "--fork",
                    "--mount-proc",
                    "sh",
                    "-c",
                    script,
                ])
                .output()
                .unwrap()
        };
        if !isolated("true").status.success() {
            return nico_requirements::skip("user namespaces are not available");
        }
        let output = isolated(&format!(
            "{FUNCTIONS}ip link set lo up; refusals 127.0.0.1; connect 127.0.0.1:9 && refusals 127.0.0.1"
        ));
        assert_eq!(output.stdout, b"refusals: 0\nrefusals: 1\n", "{output:?}");
    }
}
