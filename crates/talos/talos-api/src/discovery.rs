//! The nodes of a cluster, found from some of its addresses.

use std::net::IpAddr;

use futures::future::join_all;
use futures::{StreamExt, stream};

use crate::address::Address;
use crate::dial::{Dialer, Dialled};
use crate::messages::EtcdMember;
use crate::resources::{MachineType, Member};
use crate::tls::Fingerprint;

/// How many nodes are dialled at once: a process may have as few as 256 files open.
const AT_ONCE: usize = 64;

/// A node that was found.
#[derive(Clone, Debug)]
pub struct Node {
    /// The name of its Node; none if neither it nor another node has told it.
    pub name: Option<String>,
    /// The address at which it was dialled.
    pub address: Address,
    /// Its type.
    pub machine_type: MachineType,
    /// What is at the address.
    pub dialled: Dialled,
}

/// An address that was given, and what was learned there.
struct Seed {
    node: Node,
    key: Option<Fingerprint>,
    members: Vec<Member>,
    etcd: Vec<EtcdMember>,
}

/// A node that another has named.
#[derive(Debug, PartialEq)]
struct Known {
    name: String,
    machine_type: MachineType,
    addresses: Vec<IpAddr>,
    /// Its addresses in etcd, where Talos never uses a virtual IP.
    peers: Vec<IpAddr>,
}

/// Dials these addresses, as [`Context::addresses`](crate::Context::addresses) gives them, and all
/// nodes that those know by discovery or from etcd. Each node is given once, at an address of its
/// own rather than at a virtual IP or a load balancer; control planes first, then by name.
///
/// A node that was not given is missing if no node answers, or if it is a worker and discovery is
/// turned off or has forgotten it, which it does half an hour after the node went silent.
pub async fn discover(dialer: &Dialer, addresses: &[Address]) -> Vec<Node> {
    let seeds = join_all(addresses.iter().map(|address| seed(dialer, address))).await;
    let members = seeds.iter().flat_map(|seed| &seed.members);
    let etcd = seeds.iter().flat_map(|seed| &seed.etcd);
    let known = known(members, etcd);
    let reached = known.iter().map(|known| reach(dialer, known, &seeds));
    let reached = stream::iter(reached.collect::<Vec<_>>()).buffer_unordered(AT_ONCE);
    let mut nodes: Vec<Node> = reached.collect().await;
    let mut seen = Vec::new();
    for seed in &seeds {
        let identity = seed.key.map(|key| (key, &seed.node.name));
        let is_repeated = identity.is_some() && seen.contains(&identity);
        if !is_repeated && !known.iter().any(|known| known.is(&seed.node)) {
            nodes.push(seed.node.clone());
        }
        seen.push(identity);
    }
    nodes.sort_by_key(|node| {
        let is_worker = node.machine_type != MachineType::ControlPlane;
        (is_worker, node.name.clone(), node.address.clone())
    });
    nodes
}

async fn seed(dialer: &Dialer, address: &Address) -> Seed {
    let (dialled, key) = dialer.identify(address, &[]).await;
    let (mut name, mut machine_type) = (None, MachineType::Unknown);
    let (mut members, mut etcd) = (Vec::new(), Vec::new());
    // A node that cannot tell one of these is still a node; its caller will meet the same failure.
    if let Dialled::Ours(client) = &dialled {
        let told = tokio::join!(
            client.node_name(),
            client.machine_type(),
            client.members(),
            client.services(),
        );
        name = told.0.ok();
        machine_type = told.1.unwrap_or(MachineType::Unknown);
        members = told.2.unwrap_or_default();
        // An etcd without quorum would let the call wait to its end.
        let mut services = told.3.unwrap_or_default().into_iter();
        if services.any(|service| service.id == "etcd" && service.healthy == Some(true)) {
            etcd = client.etcd_members().await.unwrap_or_default();
        }
    }
    let node = Node {
        name,
        address: address.clone(),
        machine_type,
        dialled,
    };
    Seed {
        node,
        key,
        members,
        etcd,
    }
}

fn known<'a>(
    members: impl Iterator<Item = &'a Member>,
    etcd: impl Iterator<Item = &'a EtcdMember>,
) -> Vec<Known> {
    let mut all: Vec<Known> = Vec::new();
    for member in members.filter(|member| !member.addresses.is_empty()) {
        if all.iter().all(|known| known.name != member.name) {
            all.push(Known {
                name: member.name.clone(),
                machine_type: member.machine_type,
                addresses: member.addresses.clone(),
                peers: Vec::new(),
            });
        }
    }
    for member in etcd {
        let urls = member.peer_urls.iter();
        let peers = urls.filter_map(|url| url.parse::<Address>().ok()?.ip());
        let peers: Vec<IpAddr> = peers.collect();
        let same = all.iter_mut().find(|known| {
            known.name == member.hostname || peers.iter().any(|ip| known.addresses.contains(ip))
        });
        match same {
            Some(known) => known.peers = peers,
            None if peers.is_empty() || member.hostname.is_empty() => {}
            None => all.push(Known {
                name: member.hostname.clone(),
                machine_type: MachineType::ControlPlane,
                addresses: peers.clone(),
                peers,
            }),
        }
    }
    all
}

impl Known {
    /// Whether an address that was given leads to this node.
    fn is(&self, given: &Node) -> bool {
        let host = given.address.host();
        match (&given.name, given.address.ip()) {
            (Some(name), _) => *name == self.name,
            (None, Some(ip)) => self.addresses.contains(&ip),
            (None, None) => host == self.name || host.split('.').next() == Some(&self.name),
        }
    }

    /// Its addresses, the best first: its own before others that lead to it, and of these, those
    /// that were given, since they can be reached from here.
    fn candidates(&self, given: &[&Address]) -> Vec<Address> {
        let is_own = |ip: &IpAddr| self.addresses.contains(ip);
        let is_given = |ip: &&IpAddr| given.iter().any(|address| address.ip() == Some(**ip));
        let others = self.addresses.iter().filter(|ip| !is_given(ip));
        let others = others.map(|ip| Address::from(*ip));
        let mut all: Vec<Address> = given.iter().copied().cloned().chain(others).collect();
        all.sort_by_key(|address| match address.ip().filter(is_own) {
            Some(ip) => (
                self.may_be_virtual(ip),
                !given.contains(&address),
                !self.peers.contains(&ip),
                ip.is_ipv6(),
            ),
            None => (true, true, true, true),
        });
        all
    }

    /// A virtual IP is a second address in the network of the node's own.
    fn may_be_virtual(&self, ip: IpAddr) -> bool {
        let is_neighbour = |peer: &IpAddr| match (ip, peer) {
            (IpAddr::V4(ip), IpAddr::V4(peer)) => ip.octets()[..2] == peer.octets()[..2],
            (IpAddr::V6(ip), IpAddr::V6(peer)) => ip.segments()[..4] == peer.segments()[..4],
            _ => false,
        };
        !self.peers.contains(&ip) && self.peers.iter().any(is_neighbour)
    }
}

/// Dials a node at its best address, and at the others if it is not ours there.
async fn reach(dialer: &Dialer, known: &Known, seeds: &[Seed]) -> Node {
    let given = seeds.iter().map(|seed| &seed.node);
    let given: Vec<&Node> = given.filter(|node| known.is(node)).collect();
    let dial = async |address: &Address| Node {
        name: Some(known.name.clone()),
        address: address.clone(),
        machine_type: known.machine_type,
        dialled: match given.iter().find(|node| node.address == *address) {
            Some(node) => node.dialled.clone(),
            None => dialer.dial(address).await,
        },
    };
    let addresses: Vec<&Address> = given.iter().map(|node| &node.address).collect();
    let candidates = known.candidates(&addresses);
    let (best, others) = candidates
        .split_first()
        .expect("a known node has addresses");
    let best = dial(best).await;
    if !matches!(best.dialled, Dialled::Off { .. } | Dialled::Refused { .. }) {
        return best;
    }
    let mut attempts = Vec::new();
    for address in others {
        attempts.push(dial(address));
    }
    for other in join_all(attempts).await {
        // A virtual IP that the node held has moved on to another one.
        if let Dialled::Ours(client) = &other.dialled
            && client.node_name().await.ok() == other.name
        {
            return other;
        }
    }
    best
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ips(text: &str) -> Vec<IpAddr> {
        text.split_whitespace()
            .map(|ip| ip.parse().unwrap())
            .collect()
    }

    #[test]
    fn a_node_is_dialled_at_its_own_address_before_a_virtual_one_or_a_balancer() {
        for (addresses, peers, given, expected) in [
            ("192.0.2.5 192.0.2.11", "192.0.2.11", "", "192.0.2.11"),
            (
                "192.0.2.5 192.0.2.11",
                "192.0.2.11",
                "192.0.2.5",
                "192.0.2.11",
            ),
            (
                "10.0.0.1 192.0.2.11",
                "10.0.0.1",
                "192.0.2.11",
                "192.0.2.11",
            ),
            ("192.0.2.11", "", "balancer.example.com", "192.0.2.11"),
            ("192.0.2.11", "", "192.0.2.11:50001", "192.0.2.11:50001"),
            ("2001:db8::1 192.0.2.11", "", "", "192.0.2.11"),
        ] {
            let known = Known {
                name: "node".to_owned(),
                machine_type: MachineType::ControlPlane,
                addresses: ips(addresses),
                peers: ips(peers),
            };
            let given: Option<Address> = given.parse().ok();
            let candidates = known.candidates(&given.iter().collect::<Vec<_>>());
            assert_eq!(candidates[0].to_string(), expected, "{addresses} {given:?}");
        }
    }

    #[test]
    fn etcd_adds_the_control_planes_that_discovery_lacks() {
        let member = Member {
            name: "cp-1.example.com".to_owned(),
            node_id: "id".to_owned(),
            hostname: "cp-1.example.com".to_owned(),
            addresses: ips("192.0.2.5 192.0.2.11"),
            machine_type: MachineType::ControlPlane,
            operating_system: String::new(),
        };
        let etcd =
            [("cp-1", "192.0.2.11"), ("cp-2", "[2001:db8::2]")].map(|(name, ip)| EtcdMember {
                hostname: name.to_owned(),
                peer_urls: vec![format!("https://{ip}:2380")],
                ..EtcdMember::default()
            });
        let all = known([&member, &member].into_iter(), etcd.iter().chain(&etcd));
        let all: Vec<_> = all.iter().map(|it| (&*it.name, it.peers.clone())).collect();
        let expected = [
            ("cp-1.example.com", ips("192.0.2.11")),
            ("cp-2", ips("2001:db8::2")),
        ];
        assert_eq!(all, expected);
    }
}
