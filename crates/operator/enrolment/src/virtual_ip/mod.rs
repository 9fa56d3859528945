//! Checks a virtual IP from the control plane nodes that will hold it.

mod network;
#[cfg(test)]
mod tests;
mod verdict;

use std::net::IpAddr;

use futures::{StreamExt, stream};
use kube::ResourceExt;
use kube::api::DynamicObject;
use nico_api::{KubernetesCluster, Machine, labels};
use nico_cluster_plan::naming::label_value;
use nico_cluster_plan::role::Role;
use nico_terminal::text::printable;

use crate::finding::Finding;
use crate::fleet::Fleet;
use crate::members::take_members;
use network::Network;
use verdict::{Host, Hosts};

const NEIGHBOR: &str = include_str!("neighbor.sh");

/// The number of hosts that are asked concurrently.
const CONCURRENCY: usize = 16;

/// The control plane nodes of a cluster, with their networks.
pub(crate) struct ControlPlane<'a> {
    fleet: &'a Fleet,
    hosts: Hosts,
}

impl<'a> ControlPlane<'a> {
    /// Reads the networks of the desired and the current control plane nodes of `cluster`. `machines` are all
    /// Machines of its namespace, and `manifests` may contain other clusters.
    pub(crate) async fn survey(
        fleet: &'a Fleet,
        cluster: &KubernetesCluster,
        machines: &[Machine],
        manifests: &[DynamicObject],
    ) -> Self {
        let label = label_value(&cluster.name_any());
        let is_member = |machine: &Machine| {
            machine.label(labels::CLUSTER).is_some_and(|it| it == label)
                && machine.label(labels::ROLE) == Some(Role::ControlPlane.as_str())
        };
        let mut others = machines.to_vec();
        let desired = take_members(&cluster.spec.control_plane, &mut others, &mut drop);
        let leaving = others.into_iter().filter(|it| is_member(it));
        let asked = (desired.into_iter().map(|it| (it, false))).chain(leaving.map(|it| (it, true)));
        let hosts = stream::iter(asked).map(async |(machine, is_leaving)| {
            let output = fleet.run(&machine, network::SCRIPT).await;
            Host {
                network: (output.map(|it| Network::parse(&it))).map_err(|it| it.to_string()),
                is_member: is_member(&machine),
                is_leaving,
                machine,
            }
        });
        let hosts = hosts.buffered(CONCURRENCY).collect().await;
        let endpoints = |only_virtual: bool| {
            manifests.iter().filter_map(move |it| {
                let (endpoint, name) = (&it.data["spec"]["controlPlaneEndpoint"], it.name_any());
                let host = endpoint["host"].as_str()?;
                let counts =
                    name != cluster.name_any() && (!only_virtual || endpoint["virtualIP"] == true);
                counts.then(|| (host, format!("cluster {name}")))
            })
        };
        let addresses = machines
            .iter()
            .filter_map(|it| Some((it.address()?, it.name_any())));
        Self {
            fleet,
            hosts: Hosts::new(hosts, addresses.chain(endpoints(false))).beside(endpoints(true)),
        }
    }

    /// Returns the subnets that all reachable control plane nodes are in.
    pub(crate) fn subnets(&self) -> Vec<String> {
        Vec::from_iter(self.hosts.subnets().iter().map(ToString::to_string))
    }

    /// Checks that `address` is in the subnet of the control plane nodes, and that no other device has it.
    pub(crate) async fn check(&self, address: &str) -> Vec<Finding> {
        let Ok(address) = address.parse::<IpAddr>() else {
            let address = printable(address);
            return vec![Finding::Failed(format!(
                "virtual IP {address} is not an IP address"
            ))];
        };
        let (mut findings, prober) = self.hosts.judge(address);
        if let Some(machine) = prober {
            let script = format!("address={address}\n{NEIGHBOR}");
            let entry = self.fleet.run(machine, &script).await;
            let entry = entry.map_err(|it| it.to_string());
            findings.push((self.hosts).judge_neighbor(address, &machine.name_any(), entry));
        }
        findings
    }
}
