//! Network interfaces with their static addresses and routes.

use std::net::IpAddr;

use ipnet::IpNet;

/// A network card, or a bond, bridge or VLAN on top of one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Interface {
    /// The name of the interface.
    pub name: String,
    /// The MAC address.
    pub mac: String,
    /// The kernel's device type, such as `bond`, `bridge`, `vlan` or `wlan`. Empty for wired Ethernet.
    pub kind: String,
    /// The module of its network card.
    pub module: Option<String>,
    /// Whether it has an IPv4 address from DHCP.
    pub uses_dhcp: bool,
    /// The static addresses.
    pub addresses: Vec<IpNet>,
    /// The static routes through a gateway.
    pub routes: Vec<Route>,
}

/// A route through a gateway.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Route {
    /// The destination network, or `None` for the default route.
    pub destination: Option<IpNet>,
    /// The gateway.
    pub via: IpAddr,
}

/// Parses a network, or a single address.
fn network(text: &str) -> Option<IpNet> {
    text.parse()
        .or_else(|_| text.parse::<IpAddr>().map(IpNet::from))
        .ok()
}

fn is_single(network: &IpNet) -> bool {
    network.prefix_len() == network.max_prefix_len()
}

/// Returns the word that follows `key` in a line of `ip`.
fn after<'a>(line: &'a str, key: &str) -> Option<&'a str> {
    line.split_whitespace().skip_while(|it| *it != key).nth(1)
}

impl Interface {
    /// Takes this interface's lines from the output of `ip -o address` and `ip -o route`. Returns whether it has any
    /// address.
    pub(super) fn read(&mut self, addresses: &[&str], routes: &[&str]) -> bool {
        let name = Some(self.name.as_str());
        let routes = Vec::from_iter(routes.iter().filter(|it| after(it, "dev") == name));
        let mut all = Vec::new();
        for line in addresses
            .iter()
            .filter(|it| it.split_whitespace().nth(1) == name)
        {
            let Some(text) = after(line, "inet").or_else(|| after(line, "inet6")) else {
                continue;
            };
            // An address from a lease without an end is not marked as dynamic, but its routes are.
            let is_leased = routes.iter().any(|it| {
                after(it, "proto") == Some("dhcp") && after(it, "src") == text.split('/').next()
            });
            let is_dynamic = is_leased
                || line
                    .split_whitespace()
                    .any(|it| ["dynamic", "temporary", "mngtmpaddr"].contains(&it));
            all.extend(network(text).map(|it| (it, is_dynamic)));
        }
        self.uses_dhcp = all
            .iter()
            .any(|(it, is_dynamic)| *is_dynamic && it.addr().is_ipv4());
        // kube-vip and keepalived add the cluster's virtual address as a single address beside the host's own.
        let is_virtual = |address: &IpNet| {
            let mut family = all
                .iter()
                .filter(|(it, _)| it.addr().is_ipv4() == address.addr().is_ipv4());
            is_single(address)
                && (family
                    .clone()
                    .any(|(it, is_dynamic)| *is_dynamic || !is_single(it))
                    || family.next().is_some_and(|(first, _)| first != address))
        };
        let fixed = all
            .iter()
            .filter(|(it, is_dynamic)| !is_dynamic && !is_virtual(it));
        self.addresses = fixed.map(|(it, _)| *it).collect();
        for line in routes {
            let via = after(line, "via").and_then(|it| it.parse::<IpAddr>().ok());
            let (Some(via), None | Some("static" | "boot")) = (via, after(line, "proto")) else {
                continue;
            };
            let destination = line.split_whitespace().next().and_then(network);
            // Flannel's host-gw backend adds its routes without a protocol, whereas NixOS marks its own as static.
            let is_configured = destination.is_none() || after(line, "proto").is_some();
            if is_configured
                && self
                    .addresses
                    .iter()
                    .any(|it| it.addr().is_ipv4() == via.is_ipv4())
            {
                self.routes.push(Route { destination, via });
            }
        }
        !all.is_empty()
    }
}
