//! Parses the addresses and subnets of a host. No I/O.

use std::net::IpAddr;

use ipnet::IpNet;

/// Prints what [`Network::parse`] reads. A kernel without IPv6 has no IPv6 routes to list.
pub(super) const SCRIPT: &str = r#"PATH="${PATH:-/bin}:/run/current-system/sw/bin:/usr/sbin:/usr/bin:/sbin:/bin"
ip -o address show && ip -o -4 route show && { ip -o -6 route show || true; }"#;

/// Prefixes of the names of interfaces whose subnets exist only on one host, or only for Pods.
const INTERNAL: [&str; 10] = [
    "br-", "cali", "cilium", "cni", "docker", "flannel", "kube-", "podman", "veth", "virbr",
];

/// The addresses and subnets of a host.
#[derive(Debug, Default)]
pub(super) struct Network {
    /// The addresses that the host has for itself.
    pub(super) own: Vec<IpAddr>,
    /// The addresses that were added beside those, as keepalived and kube-vip do.
    pub(super) added: Vec<IpAddr>,
    /// The subnets that the host reaches without a router.
    pub(super) subnets: Vec<IpNet>,
}

impl Network {
    /// Parses the output of [`SCRIPT`].
    pub(super) fn parse(output: &str) -> Self {
        let mut network = Self::default();
        for line in output.lines() {
            let words = Vec::from_iter(line.split_whitespace());
            match words[..] {
                [_, _, "inet" | "inet6", address, ..] => network.add_address(address, &words),
                // Routes also cover DHCPv6, whose addresses do not have the prefix length of their subnet.
                [subnet, "dev", interface, ..] => network.add_subnet(subnet, interface),
                _ => {}
            }
        }
        network
    }

    fn add_address(&mut self, address: &str, words: &[&str]) {
        let Ok(address) = address.parse::<IpNet>() else {
            return;
        };
        let is_single = address.prefix_len() == address.max_prefix_len();
        match (is_single || words.contains(&"secondary")) && !words.contains(&"dynamic") {
            true => self.added.push(address.addr()),
            false => self.own.push(address.addr()),
        }
    }

    fn add_subnet(&mut self, subnet: &str, interface: &str) {
        let is_link_local = |subnet: &IpNet| match subnet.addr() {
            IpAddr::V4(address) => address.is_link_local(),
            IpAddr::V6(address) => address.is_unicast_link_local(),
        };
        let is_internal = interface == "lo" || INTERNAL.iter().any(|it| interface.starts_with(it));
        if let Ok(subnet) = subnet.parse::<IpNet>()
            && !is_internal
            && !is_link_local(&subnet)
            && !self.subnets.contains(&subnet)
        {
            self.subnets.push(subnet);
        }
    }

    /// Returns the smallest subnet that contains `address`.
    pub(super) fn subnet_of(&self, address: IpAddr) -> Option<IpNet> {
        let subnets = self.subnets.iter().filter(|it| it.contains(&address));
        subnets.max_by_key(|it| it.prefix_len()).copied()
    }
}
