//! The network interface. Its addresses are read whenever they are needed, because those of a laptop change.

use std::net::Ipv4Addr;
use std::time::Duration;

use if_addrs::IfAddr;
use ipnet::Ipv4Net;
use socket2::{Domain, Socket, Type};

use crate::error::Error;
use crate::mac::Mac;

/// The shortest prefix of a subnet that is scanned. The kernel keeps at most 1,024 neighbors by default.
const MIN_SCANNED_PREFIX: u8 = 23;

/// The time in which a neighbor answers an ARP request.
const ARP_TIMEOUT: Duration = Duration::from_secs(1);

/// The port of the discard protocol.
const DISCARD: u16 = 9;

/// An interface of this host.
#[derive(Clone, Debug)]
pub(crate) struct Interface {
    pub(crate) name: String,
}

impl Interface {
    /// Finds an interface by its name, or by one of its addresses.
    pub(crate) fn find(name: &str) -> Result<Self, Error> {
        let all = if_addrs::get_if_addrs().unwrap_or_default();
        let owner = all.iter().find(|it| name.parse() == Ok(it.ip()));
        let interface = Self {
            name: owner.map_or(name, |it| &it.name).to_owned(),
        };
        if !name.is_empty() && interface.socket(Type::DGRAM).is_ok() {
            return Ok(interface);
        }
        let others = all
            .iter()
            .filter(|it| it.ip().is_ipv4() && !it.is_loopback());
        Err(Error::NoInterface {
            name: interface.name,
            others: Vec::from_iter(others.map(|it| format!("{} ({})", it.name, it.ip())))
                .join(", "),
        })
    }

    /// A socket that sends and receives only on this interface.
    pub(crate) fn socket(&self, kind: Type) -> std::io::Result<Socket> {
        let socket = Socket::new(Domain::IPV4, kind, None)?;
        socket.bind_device(Some(self.name.as_bytes()))?;
        socket.set_nonblocking(true)?;
        Ok(socket)
    }

    pub(crate) fn address(&self) -> Result<Ipv4Addr, Error> {
        let first = self.networks().first().map(Ipv4Net::addr);
        first.ok_or_else(|| Error::NoAddress(self.name.clone()))
    }

    /// Whether an address belongs to another host in one of the interface's subnets.
    pub(crate) fn is_neighbor(&self, address: Ipv4Addr) -> bool {
        let networks = self.networks();
        networks.iter().any(|it| it.contains(&address))
            && networks.iter().all(|it| it.addr() != address)
    }

    /// Returns the hosts in the interface's subnets. An empty datagram to each address makes the kernel ask for its
    /// MAC address, which needs no privileges.
    pub(crate) async fn scan(&self) -> Vec<(Mac, Ipv4Addr)> {
        let small = self
            .networks()
            .into_iter()
            .filter(|it| it.prefix_len() >= MIN_SCANNED_PREFIX);
        for address in small.flat_map(|it| it.hosts()) {
            // A socket's buffer would fill up with the datagrams for absent hosts.
            let destination = std::net::SocketAddrV4::new(address, DISCARD).into();
            self.socket(Type::DGRAM)
                .and_then(|it| it.send_to(&[], &destination))
                .ok();
        }
        tokio::time::sleep(ARP_TIMEOUT).await;
        let table = std::fs::read_to_string("/proc/net/arp").unwrap_or_default();
        let neighbor = |line: &str| match Vec::from_iter(line.split_whitespace())[..] {
            [address, _, flags, mac, _, device] if flags != "0x0" && device == self.name => {
                Some((mac.parse().ok()?, address.parse().ok()?))
            }
            _ => None,
        };
        table.lines().filter_map(neighbor).collect()
    }

    fn networks(&self) -> Vec<Ipv4Net> {
        let all = if_addrs::get_if_addrs().unwrap_or_default().into_iter();
        let network = |it: if_addrs::Interface| match it.addr {
            IfAddr::V4(own) if it.name == self.name && !own.ip.is_link_local() => {
                Ipv4Net::new(own.ip, own.prefixlen).ok()
            }
            IfAddr::V4(_) | IfAddr::V6(_) => None,
        };
        all.filter_map(network).collect()
    }
}
