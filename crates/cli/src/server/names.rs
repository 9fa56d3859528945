//! Names and addresses by which others reach this computer.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, ToSocketAddrs, UdpSocket};

/// The port of a server without `--listen`.
pub(super) const DEFAULT_PORT: u16 = 6443;

/// The URL of a server.
pub(super) fn url(host: &str, port: u16) -> String {
    match host.contains(':') {
        true => format!("https://[{host}]:{port}"),
        false => format!("https://{host}:{port}"),
    }
}

/// The URL that `nico server` has on this computer without any option.
pub(super) fn default_url() -> String {
    url(
        &of_this_computer(Ipv4Addr::UNSPECIFIED.into())[0],
        DEFAULT_PORT,
    )
}

/// A host name or an address, without a scheme or a port.
pub(super) fn parse(text: &str) -> Result<String, &'static str> {
    let name = text.trim().trim_matches(['[', ']']).to_ascii_lowercase();
    let is_name = !name.is_empty()
        && name
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || "-._".contains(it));
    (is_name || name.parse::<IpAddr>().is_ok())
        .then_some(name)
        .ok_or("expected a host name or IP address, without a scheme or port")
}

/// An address to listen on: `IP:PORT`, `HOST:PORT`, or `:PORT` for all IPv4 addresses.
pub(super) fn listen_address(text: &str) -> Result<SocketAddr, String> {
    let text = match text.trim() {
        port if port.starts_with(':') && !port.starts_with("::") => format!("0.0.0.0{port}"),
        text => text.to_owned(),
    };
    let expected = "expected an address and a port, such as :6443, localhost:6443 or [::1]:6443";
    let addresses = text.to_socket_addrs();
    let addresses = addresses.map_err(|error| format!("{error}; {expected}"))?;
    // Like kube-apiserver, prefer the IPv4 address of a name that has both.
    let address = addresses.min_by_key(SocketAddr::is_ipv6);
    address.ok_or_else(|| expected.to_owned())
}

/// The address first, for few homes resolve host names.
pub(super) fn of_this_computer(listening: IpAddr) -> Vec<String> {
    let address = match listening.is_unspecified() {
        true => of_default_route(listening),
        false => Some(listening),
    };
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let address = address.map_or_else(|| "localhost".to_owned(), |it| it.to_string());
    std::iter::once(address).chain(parse(&host)).collect()
}

/// Connecting a UDP socket sends nothing, and chooses the source address. These networks are for documentation.
fn of_default_route(any: IpAddr) -> Option<IpAddr> {
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket
        .connect("192.0.2.1:9")
        .or_else(|_| socket.connect("[2001:db8::1]:9"))
        .ok()?;
    Some(socket.local_addr().ok()?.ip().to_canonical())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listen_address_may_omit_its_host_or_name_it() {
        for (text, expected) in [
            (":6443", "0.0.0.0:6443"),
            ("localhost:6443", "127.0.0.1:6443"),
            ("[::]:0", "[::]:0"),
        ] {
            assert_eq!(listen_address(text).unwrap().to_string(), expected);
        }
        for bad in ["", "6443", "localhost", ":", ":65536"] {
            assert!(listen_address(bad).is_err(), "{bad}");
        }
    }
}
