//! The addresses of a node: those of `--node-ip`, else that of the interface with the default route.
//!
//! After `GetHostnameAndIPs` in `pkg/util/net.go` of k3s-io/k3s, `ChooseHostInterface` in
//! `pkg/util/net/interface.go` of kubernetes/apimachinery, and `validateNodeIP` in
//! `pkg/kubelet/kubelet_node_status.go` of kubernetes/kubernetes.

use std::net::IpAddr;

use serde::Deserialize;

use crate::command::{CommandError, run};

/// Why a node has no address.
#[derive(Debug, thiserror::Error)]
pub enum AddressError {
    /// Neither a host name nor an address with a zone will do.
    #[error("invalid node-ip: invalid ip format '{0}'")]
    Format(String),
    /// The real k3s goes on, and its kubelet never gets an address; this one ends.
    #[error("failed to validate nodeIP: nodeIP can't be {0}")]
    Kind(&'static str),
    /// There is no default route, or no address on its interface.
    #[error("unable to select an IP from default routes")]
    NoDefaultRoute,
    /// The routes cannot be read.
    #[error("cannot read the addresses of this host")]
    Unread(#[from] CommandError),
}

/// An interface as `ip -json` shows it.
#[derive(Deserialize)]
struct Interface {
    #[serde(default)]
    addr_info: Vec<Address>,
}

#[derive(Deserialize)]
struct Address {
    local: IpAddr,
}

#[derive(Deserialize)]
struct Route {
    dev: String,
}

/// The addresses in the values of `--node-ip`, each of which may be a list.
pub(crate) fn parse(values: &[String]) -> Result<Vec<IpAddr>, AddressError> {
    let texts = values.iter().flat_map(|value| value.split(','));
    texts.map(parse_one).collect()
}

fn parse_one(text: &str) -> Result<IpAddr, AddressError> {
    let address: IpAddr = text
        .parse()
        .map_err(|_| AddressError::Format(text.to_owned()))?;
    let is_link_local = match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    };
    for (is_wrong, kind) in [
        (address.is_loopback(), "loopback address"),
        (address.is_multicast(), "a multicast address"),
        (is_link_local, "a link-local unicast address"),
        (address.is_unspecified(), "an all zeros address"),
    ] {
        if is_wrong {
            return Err(AddressError::Kind(kind));
        }
    }
    Ok(address)
}

/// The address of the interface with the default route, IPv4 first.
pub(crate) fn of_default_route() -> Result<IpAddr, AddressError> {
    for family in ["-4", "-6"] {
        let routes = run("ip", &["-json", family, "route", "show", "default"])?;
        let routes: Vec<Route> = read(&routes);
        for Route { dev } in routes {
            let scope = ["scope", "global"];
            let show = ["-json", family, "address", "show", "dev", &dev];
            let shown = run("ip", &[&show[..], &scope].concat())?;
            let interfaces: Vec<Interface> = read(&shown);
            let mut addresses = interfaces.into_iter().flat_map(|it| it.addr_info);
            if let Some(address) = addresses.next() {
                return Ok(address.local);
            }
        }
    }
    Err(AddressError::NoDefaultRoute)
}

/// What `ip` shows; nothing where it shows nothing.
fn read<T: for<'de> Deserialize<'de>>(shown: &str) -> Vec<T> {
    serde_json::from_str(shown).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_addresses_by_which_others_can_reach_a_node_are_taken() {
        for (value, expected) in [
            ("10.0.0.11", Ok(vec!["10.0.0.11"])),
            ("fd00::11", Ok(vec!["fd00::11"])),
            ("10.0.0.11,fd00::11", Ok(vec!["10.0.0.11", "fd00::11"])),
            (
                "NAS-Keller.lan",
                Err("invalid node-ip: invalid ip format 'NAS-Keller.lan'"),
            ),
            ("", Err("invalid node-ip: invalid ip format ''")),
            (
                "[fd00::11]",
                Err("invalid node-ip: invalid ip format '[fd00::11]'"),
            ),
            (
                "fe80::1%eth0",
                Err("invalid node-ip: invalid ip format 'fe80::1%eth0'"),
            ),
            (
                "fe80::1",
                Err("failed to validate nodeIP: nodeIP can't be a link-local unicast address"),
            ),
            (
                "169.254.0.7",
                Err("failed to validate nodeIP: nodeIP can't be a link-local unicast address"),
            ),
            (
                "127.0.0.1",
                Err("failed to validate nodeIP: nodeIP can't be loopback address"),
            ),
        ] {
            let parsed = parse(&[value.to_owned()]).map_err(|error| error.to_string());
            let expected = expected.map(|all| all.iter().map(|it| it.parse().unwrap()).collect());
            assert_eq!(parsed, expected.map_err(str::to_owned), "{value}");
        }
    }
}
