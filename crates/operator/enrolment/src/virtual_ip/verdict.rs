//! Decides whether the control plane nodes can hold a virtual IP. No I/O.

use std::net::IpAddr;

use ipnet::IpNet;
use kube::ResourceExt;
use nico_api::Machine;
use nico_terminal::text::printable;

use super::network::Network;
use crate::finding::Finding;

/// A desired or current control plane node.
pub(super) struct Host {
    pub(super) machine: Machine,
    /// Whether the cluster has claimed the machine as a control plane node.
    pub(super) is_member: bool,
    /// Whether the manifest no longer lists the machine. It can hold the address until it has left.
    pub(super) is_leaving: bool,
    /// The network, or the reason why the host could not be asked.
    pub(super) network: Result<Network, String>,
}

/// The control plane nodes, and the addresses that belong to machines and other clusters.
pub(super) struct Hosts {
    hosts: Vec<Host>,
    /// Addresses with the name of their machine or cluster, which may not be running.
    reserved: Vec<(IpAddr, String)>,
    /// The virtual IPs of the other clusters, with the name of each.
    routers: Vec<(IpAddr, String)>,
}

/// The VRRP router ID that `modules/virtual-ip/keepalived.sh` derives from an address.
fn router_id(address: IpAddr) -> u32 {
    let number = match address {
        IpAddr::V4(address) => u32::from(address.octets()[3]),
        IpAddr::V6(address) => u32::from(address.segments()[7]),
    };
    (number + 254) % 255 + 1
}

impl Hosts {
    /// `declared` are the addresses in the manifests, each with the name of its owner.
    pub(super) fn new<'a>(
        hosts: Vec<Host>,
        declared: impl IntoIterator<Item = (&'a str, String)>,
    ) -> Self {
        let parse =
            |(address, owner): (&str, String)| Some((address.parse().ok()?, printable(&owner)));
        let mut reserved: Vec<(IpAddr, String)> = declared.into_iter().filter_map(parse).collect();
        for host in &hosts {
            let own = host.network.iter().flat_map(|it| &it.own);
            reserved.extend(own.map(|it| (*it, host.machine.name_any())));
        }
        Self {
            hosts,
            reserved,
            routers: vec![],
        }
    }

    /// Adds the virtual IPs of other clusters.
    pub(super) fn beside<'a>(mut self, clusters: impl Iterator<Item = (&'a str, String)>) -> Self {
        self.routers = Vec::from_iter(
            clusters.filter_map(|(address, name)| Some((address.parse().ok()?, printable(&name)))),
        );
        self
    }

    /// Returns the problem if another cluster in the subnet takes part in the same election. If the address
    /// already has a holder, one of the clusters has set its own `ROUTER_ID`.
    fn shared_election(&self, address: IpAddr) -> Option<String> {
        let subnets = Vec::from_iter(self.reachable().filter_map(|(_, it)| it.subnet_of(address)));
        let id = router_id(address);
        let mut routers = self.routers.iter().filter(|(it, _)| router_id(*it) == id);
        let (other, name) =
            routers.find(|(other, _)| subnets.iter().any(|it| it.contains(other)))?;
        self.holders(address).is_none().then(|| {
            format!(
                "has the VRRP router ID {id}, like {other} of {name}, so only one of the two would be held; choose an \
                 address that ends in another number"
            )
        })
    }

    /// Returns the desired control plane nodes that could be asked.
    fn reachable(&self) -> impl Iterator<Item = (&Machine, &Network)> {
        let desired = self.hosts.iter().filter(|it| !it.is_leaving);
        desired.filter_map(|it| Some((&it.machine, it.network.as_ref().ok()?)))
    }

    /// Returns the subnets that all reachable control plane nodes are in.
    pub(super) fn subnets(&self) -> Vec<IpNet> {
        let first = self.reachable().take(1).flat_map(|(_, it)| &it.subnets);
        let is_shared = |subnet: &IpNet| self.reachable().all(|it| it.1.subnets.contains(subnet));
        first.copied().filter(is_shared).collect()
    }

    /// Returns the findings that follow from the networks of the hosts. If these do not tell whether the address is
    /// free, also returns the machine that should ask its neighbors.
    pub(super) fn judge(&self, address: IpAddr) -> (Vec<Finding>, Option<&Machine>) {
        if let Some(problem) = self
            .problem(address)
            .or_else(|| self.shared_election(address))
        {
            let failure = Finding::Failed(format!("virtual IP {address} {problem}"));
            return (vec![failure], None);
        }
        let desired = self.hosts.iter().filter(|it| !it.is_leaving);
        let mut findings = Vec::from_iter(desired.filter_map(|host| {
            let (name, error) = (host.machine.name_any(), host.network.as_ref().err()?);
            Some(Finding::Warning(format!(
                "cannot check whether virtual IP {address} is in the subnet of {name}: {error}"
            )))
        }));
        let Some((prober, _)) = self.reachable().next() else {
            findings.push(Finding::Warning(format!(
                "cannot check whether virtual IP {address} is free: no control plane node is reachable"
            )));
            return (findings, None);
        };
        if findings.is_empty() {
            findings.push(Finding::Passed(format!(
                "virtual IP {address} is in the subnet of the control plane nodes"
            )));
        }
        let held = self.holders(address);
        let prober = held.is_none().then_some(prober);
        findings.extend(held);
        (findings, prober)
    }

    /// Returns the reason why no control plane node can have this address, as the rest of a sentence about it.
    fn problem(&self, address: IpAddr) -> Option<String> {
        if let Some((_, name)) = self.reserved.iter().find(|(it, _)| *it == address) {
            return Some(format!("is the address of {name}; choose a free one"));
        }
        let outside = (self.reachable()).filter(|(_, it)| it.subnet_of(address).is_none());
        let outside = Vec::from_iter(outside.map(|(machine, _)| machine.name_any()));
        if !outside.is_empty() {
            let subnets = Vec::from_iter(self.subnets().iter().map(IpNet::to_string));
            let remedy = match &subnets[..] {
                [] => "the control plane nodes share no subnet, so use a load balancer".to_owned(),
                subnets => format!("choose an address in {}", subnets.join(" or ")),
            };
            let outside = outside.join(", ");
            return Some(format!("is not in the subnet of {outside}; {remedy}"));
        }
        self.reachable().find_map(|(_, network)| {
            // A subnet of two addresses has neither a network nor a broadcast address.
            let subnet = network.subnet_of(address)?;
            let kind = match address {
                _ if subnet.max_prefix_len() - subnet.prefix_len() < 2 => return None,
                _ if address == subnet.network() => "network",
                IpAddr::V4(_) if address == subnet.broadcast() => "broadcast",
                _ => return None,
            };
            Some(format!(
                "is the {kind} address of {subnet}; choose another one"
            ))
        })
    }

    /// Returns a finding if control plane nodes have the address.
    fn holders(&self, address: IpAddr) -> Option<Finding> {
        let holds = |host: &&Host| (host.network.iter()).any(|it| it.added.contains(&address));
        let holders = Vec::from_iter(self.hosts.iter().filter(holds));
        let names = Vec::from_iter(holders.iter().map(|it| it.machine.name_any())).join(", ");
        Some(match holders[..] {
            [] => return None,
            [holder] if holder.is_member => {
                Finding::Passed(format!("virtual IP {address} is held by {names}"))
            }
            [_] => Finding::Warning(format!(
                "virtual IP {address} is already assigned to {names}, which is not in the cluster yet; this works only \
                 if the new system replaces the service or setting that assigns it"
            )),
            _ => Finding::Warning(format!(
                "virtual IP {address} is held by several nodes at once ({names}); check that the network passes VRRP \
                 between them"
            )),
        })
    }

    /// Interprets the `entry` for the address in the neighbor table of the machine `prober`.
    pub(super) fn judge_neighbor(
        &self,
        address: IpAddr,
        prober: &str,
        entry: Result<String, String>,
    ) -> Finding {
        let unknown = |reason: &str| {
            Finding::Warning(format!(
                "cannot check whether virtual IP {address} is free: {reason}"
            ))
        };
        let entry = match entry {
            Ok(entry) => entry,
            Err(error) => return unknown(&error),
        };
        let has = |state: &str| entry.split_whitespace().any(|it| it == state);
        let mut words = entry.split_whitespace().skip_while(|it| *it != "lladdr");
        let silent = (self.hosts.iter()).find(|it| it.is_member && it.network.is_err());
        match (words.nth(1).map(printable), silent) {
            _ if has("PERMANENT") => {
                unknown(&format!("{prober} has a static neighbor entry for it"))
            }
            (Some(mac), Some(silent)) => unknown(&format!(
                "the device {mac} has it, and {} cannot be asked whether it is that device",
                silent.machine.name_any()
            )),
            (Some(mac), None) => Finding::Failed(format!(
                "virtual IP {address} is in use by the device with the MAC address {mac}; choose a free one"
            )),
            (None, _) if has("FAILED") => Finding::Passed(format!("virtual IP {address} is free")),
            (None, _) => unknown(&format!("{prober} did not resolve it with ARP or NDP")),
        }
    }
}
