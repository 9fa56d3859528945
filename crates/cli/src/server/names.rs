//! Names and addresses by which others reach this computer.

use std::net::{IpAddr, UdpSocket};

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
