//! Warns if the Pod network of RKE2 would bypass the address of a Machine.
//!
//! Canal's interface is one setting for the whole cluster, which no rollout could change node by node. The
//! generated flake therefore leaves it to the user.

use std::net::IpAddr;
use std::path::Path;

use futures::{StreamExt, stream};
use kube::ResourceExt;
use nico_api::Machine;

use crate::finding::Finding;
use crate::fleet::Fleet;
use crate::programs::git;

/// The number of hosts that are asked concurrently.
const CONCURRENCY: usize = 16;

pub(super) async fn check(fleet: &Fleet, flake: &Path, members: &[Machine]) -> Option<Finding> {
    let has = async |pattern, paths: &[&str]| {
        let grep = ["grep", "--quiet", "--extended-regexp", pattern, "--"];
        git(flake, &[&grep, paths].concat()).await.is_ok()
    };
    if !has(r#"^"rke2""#, &["distribution.nix"]).await
        || has(r"rke2-canal|rke2\.cni", &["*.nix", "*.yaml"]).await
    {
        return None;
    }
    let bypassed = async |machine: &Machine| {
        let address: IpAddr = machine.address()?.parse().ok()?;
        let family = if address.is_ipv4() { 4 } else { 6 };
        let script = format!(
            "PATH=$PATH:/run/current-system/sw/bin:/usr/sbin:/sbin\n\
             ip -o address show to {address}; ip -o -{family} route show default"
        );
        let output = fleet.run(machine, &script).await.ok()?;
        let (own, default) = interfaces(&output).filter(|(own, default)| own != default)?;
        Some(format!("{} ({default}, not {own})", machine.name_any()))
    };
    let hosts = stream::iter(members).map(bypassed).buffered(CONCURRENCY);
    let hosts = Vec::from_iter(hosts.collect::<Vec<_>>().await.into_iter().flatten());
    (!hosts.is_empty()).then(|| {
        Finding::Warning(format!(
            "Canal sends the traffic of Pods unencrypted through the interface of the default route, which does not \
             have the Machine's address on {}; set flannel.iface in a HelmChartConfig named rke2-canal",
            nico_terminal::text::printable(&hosts.join(", "))
        ))
    })
}

/// Returns the interface with the address, and that of the preferred default route.
fn interfaces(output: &str) -> Option<(&str, &str)> {
    let own = output.lines().find(|it| it.contains(" inet"))?;
    let default = output.lines().find(|it| it.starts_with("default "))?;
    let (_, default) = default.split_once(" dev ")?;
    Some((
        own.split_whitespace().nth(1)?,
        default.split_whitespace().next()?,
    ))
}
