//! The network of a sandbox: a bridge in a namespace of its own, on which the hosts are, and
//! one interface of this machine that leads to it.
//!
//! The bridge has its own namespace because frames between two hosts would otherwise pass the
//! firewall of this machine, and container engines set that to drop what they do not know.
//! Hosts have no default route: they reach each other and this machine, nothing else.
//!
//! The tutorial's hosts have fixed addresses, which the real network of this machine may use too.
//! Their bridge is therefore not connected to this machine, which reaches only the management address.

use std::io::Read;
use std::net::{Ipv4Addr, TcpStream};
use std::time::Duration;

use crate::command::{CommandError, run, run_with_input};
use crate::state::{self, StateError};

/// How long an SSH server may take to answer one connection. Each attempt starts over, so with a short timeout, none
/// would succeed on a busy machine.
const SSH_TIMEOUT: Duration = Duration::from_secs(30);

/// The name of the bridge, which is also the interface of the tutorial's workstation.
pub const BRIDGE: &str = "eth0";

/// Why the network of a sandbox cannot be made.
#[derive(Debug, thiserror::Error)]
pub enum NetworkError {
    /// `ip` failed.
    #[error("cannot create the sandbox network")]
    Command(#[from] CommandError),
    /// The lock that sandboxes share cannot be taken.
    #[error(transparent)]
    State(#[from] StateError),
    /// Every subnet is taken.
    #[error("no free subnet in 10.77.0.0/16: every 10.77.N.0/24 is used by an address or a route")]
    NoFreeSubnet,
}

/// The addresses that the hosts of a sandbox get.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Addresses {
    /// A free `10.77.N.0/24`, which this machine can reach.
    Routed,
    /// `10.0.0.0/24`, which exists only inside the sandbox.
    Isolated,
}

/// The network of one sandbox. The last numbers 1 and 2 of its addresses are taken.
#[derive(Clone, Debug)]
pub struct Network {
    id: String,
    subnet: u8,
    addresses: Addresses,
}

impl Network {
    /// Makes the network. It is removed with the sandbox.
    pub(crate) fn create(id: &str, addresses: Addresses) -> Result<Self, NetworkError> {
        // Until the address is on the interface, another sandbox would choose the same.
        let _lock = state::lock()?;
        let used = run("ip", &["-4", "-oneline", "address", "show"])?
            + &run("ip", &["-4", "route", "show", "table", "all"])?;
        let subnet = free_subnet(&used).ok_or(NetworkError::NoFreeSubnet)?;
        let network = Self {
            id: id.to_owned(),
            subnet,
            addresses,
        };
        let namespace = state::namespace(id, None);
        let interface = state::interface(id);
        let gateway = network.gateway();
        ip(&format!(
            "netns add {namespace}\n\
             link add {interface} type veth peer name uplink netns {namespace}\n\
             address add {gateway}/24 dev {interface}\n\
             link set {interface} up\n"
        ))?;
        let management = network.management();
        let uplink = match addresses {
            Addresses::Routed => format!("link set uplink master {BRIDGE} up\n"),
            // The default route leads nowhere. `nico server` advertises the source address of that route.
            Addresses::Isolated => format!(
                "address add {management}/24 dev uplink\n\
                 link set uplink up\n\
                 route add default dev {BRIDGE} src {management}\n"
            ),
        };
        ip_in(
            &namespace,
            &format!(
                "link set lo up\n\
                 link add {BRIDGE} type bridge\n\
                 address add {}/24 dev {BRIDGE}\n\
                 link set {BRIDGE} up\n\
                 {uplink}",
                network.address(2)
            ),
        )?;
        Ok(network)
    }

    /// Makes the namespace of a host, with one interface that has the host's address.
    pub(crate) fn attach(&self, host: &str, number: u8) -> Result<(), NetworkError> {
        let namespace = state::namespace(&self.id, Some(host));
        let bridge = state::namespace(&self.id, None);
        let address = self.address(number);
        ip(&format!("netns add {namespace}\n"))?;
        ip_in(
            &bridge,
            &format!(
                "link add port{number} type veth peer name eth0 netns {namespace}\n\
                 link set port{number} master {BRIDGE} up\n"
            ),
        )?;
        ip_in(
            &namespace,
            &format!("link set lo up\naddress add {address}/24 dev eth0\nlink set eth0 up\n"),
        )?;
        Ok(())
    }

    /// Gives a host a new namespace with the same interface, because a kernel forgets its firewall, bridges and routes at a reboot.
    pub(crate) fn reset(&self, host: &str, number: u8) -> Result<(), NetworkError> {
        let (namespace, bridge) = (
            state::namespace(&self.id, Some(host)),
            state::namespace(&self.id, None),
        );
        ip_in(
            &namespace,
            &format!("link set eth0 netns {bridge} name card{number}\n"),
        )?;
        ip(&format!(
            "netns delete {namespace}\nnetns add {namespace}\n"
        ))?;
        ip_in(
            &bridge,
            &format!("link set card{number} netns {namespace} name eth0\n"),
        )?;
        ip_in(&namespace, "link set lo up\nlink set eth0 up\n")?;
        self.set_address(host, number)
    }

    /// Gives a host another address.
    pub(crate) fn set_address(&self, host: &str, number: u8) -> Result<(), NetworkError> {
        let commands = format!(
            "address flush dev eth0 scope global\naddress add {}/24 dev eth0\n",
            self.address(number)
        );
        ip_in(&state::namespace(&self.id, Some(host)), &commands)
    }

    /// Plugs the cable of a host in or out.
    pub(crate) fn set_link(&self, number: u8, up: bool) -> Result<(), NetworkError> {
        let bridge = state::namespace(&self.id, None);
        let direction = if up { "up" } else { "down" };
        ip_in(&bridge, &format!("link set port{number} {direction}\n"))
    }

    /// Removes the virtual IPs of a host. Its namespace outlives its processes, and would go on answering
    /// for them.
    pub(crate) fn remove_virtual_ips(&self, host: &str) -> Result<(), NetworkError> {
        let namespace = state::namespace(&self.id, Some(host));
        let list = ["-netns", &namespace, "-brief", "address", "show", "eth0"];
        let addresses = run("ip", &list)?;
        for address in addresses.split_whitespace() {
            if address.ends_with("/32") {
                ip_in(&namespace, &format!("address delete {address} dev eth0\n"))?;
            }
        }
        Ok(())
    }

    /// Returns whether the SSH server of the host with this number answers.
    pub(crate) fn answers_as_ssh(&self, number: u8) -> bool {
        let address = self.address(number);
        if self.addresses == Addresses::Isolated {
            let (namespace, address) = (state::namespace(&self.id, None), address.to_string());
            let scan = [
                "netns",
                "exec",
                &namespace,
                "ssh-keyscan",
                &format!("-T{}", SSH_TIMEOUT.as_secs()),
                "-ted25519",
                &address,
            ];
            return run("ip", &scan).is_ok_and(|keys| !keys.is_empty());
        }
        let banner = || {
            let mut stream =
                TcpStream::connect_timeout(&(address, 22).into(), Duration::from_secs(1))?;
            stream.set_read_timeout(Some(SSH_TIMEOUT))?;
            let mut start = [0; 4];
            stream.read_exact(&mut start)?;
            Ok::<_, std::io::Error>(start)
        };
        banner().is_ok_and(|start| start == *b"SSH-")
    }

    /// The address on the bridge with this last number.
    pub fn address(&self, number: u8) -> Ipv4Addr {
        match self.addresses {
            Addresses::Routed => Ipv4Addr::new(10, 77, self.subnet, number),
            Addresses::Isolated => Ipv4Addr::new(10, 0, 0, number),
        }
    }

    /// The address of the management cluster and of the operator, which run where the bridge
    /// is: there every port is free, and no firewall of this machine is between them and the
    /// hosts.
    pub fn management(&self) -> Ipv4Addr {
        Ipv4Addr::new(10, 77, self.subnet, 2)
    }

    /// An address that no host has, for the control plane endpoint.
    pub fn virtual_ip(&self) -> Ipv4Addr {
        self.address(100)
    }

    /// The address of this machine as the hosts see it.
    pub fn gateway(&self) -> Ipv4Addr {
        Ipv4Addr::new(10, 77, self.subnet, 1)
    }
}

fn ip(commands: &str) -> Result<(), NetworkError> {
    run_with_input("ip", &["-batch", "-"], commands.as_bytes())?;
    Ok(())
}

fn ip_in(namespace: &str, commands: &str) -> Result<(), NetworkError> {
    run_with_input(
        "ip",
        &["-netns", namespace, "-batch", "-"],
        commands.as_bytes(),
    )?;
    Ok(())
}

/// The lowest N for which no address and no route names 10.77.N.
fn free_subnet(addresses_and_routes: &str) -> Option<u8> {
    (0..=u8::MAX).find(|subnet| {
        let prefix = format!("10.77.{subnet}.");
        !addresses_and_routes
            .split_whitespace()
            .any(|word| word.starts_with(&prefix))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subnet_that_an_address_or_a_route_names_is_not_free() {
        let used = "2: eth0    inet 10.77.0.5/24 brd 10.77.0.255 scope global eth0\n\
                    10.77.1.0/24 dev wg0 scope link\n\
                    default via 10.77.2.1 dev eth1\n";
        assert_eq!(free_subnet(used), Some(3));
    }

    #[test]
    fn a_longer_number_does_not_take_the_shorter_one() {
        assert_eq!(
            free_subnet("1: x inet 10.77.10.1/24 scope global x"),
            Some(0)
        );
    }

    #[test]
    fn there_is_none_when_all_are_taken() {
        let used: String = (0..=255).map(|n| format!(" 10.77.{n}.0/24\n")).collect();
        assert_eq!(free_subnet(&used), None);
    }
}
