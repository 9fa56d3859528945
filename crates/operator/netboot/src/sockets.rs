//! Opens the ports, and names the process that has one already.

use std::fs;
use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, SocketAddrV4};

use socket2::{Socket, Type};
use tokio::net::{TcpListener, UdpSocket};

use crate::error::Error;
use crate::interface::Interface;

pub(crate) const DHCP_CLIENTS: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::BROADCAST, 68);

/// A socket at this address gets only broadcasts, so it cannot take renewals away from a DHCP server on the same host.
const DHCP_SERVERS: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::BROADCAST, 67);

const TFTP: u16 = 69;

/// The port on which UEFI asks a ProxyDHCP server for its file.
const PXE: u16 = 4011;

/// The sockets of one interface.
pub(crate) struct Sockets {
    /// `None` if a DHCP server on this host does not share the port.
    pub(crate) dhcp: Option<UdpSocket>,
    /// The reason why `dhcp` is missing.
    pub(crate) problem: Option<String>,
    /// Hears the offers of other servers. `None` if this host's DHCP client does not share the port.
    pub(crate) offers: Option<UdpSocket>,
    pub(crate) pxe: UdpSocket,
    pub(crate) tftp: UdpSocket,
    pub(crate) http: TcpListener,
}

impl Sockets {
    pub(crate) fn open(interface: &Interface, port: u16) -> Result<Self, Error> {
        let any = |port| SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, port);
        let open = |address: SocketAddrV4, advice| {
            udp(interface, address).map_err(explain("udp", address.port(), advice))
        };
        let shared = "give that DHCP server the settings that --print-dnsmasq prints, or let it share the port \
            (dnsmasq: `bind-interfaces`)";
        let (dhcp, problem) = match open(DHCP_SERVERS, shared) {
            Err(error @ Error::PortInUse { .. }) => {
                (None, Some(format!("NICO makes no boot offers: {error}")))
            }
            socket => (Some(socket?), None),
        };
        let listen = || {
            let socket = interface.socket(Type::STREAM)?;
            socket.set_reuse_address(true)?;
            socket.bind(&any(port).into())?;
            socket.listen(1024)?;
            TcpListener::from_std(socket.into())
        };
        let other_service = "stop its network boot service on this interface";
        Ok(Self {
            dhcp,
            problem,
            offers: udp(interface, DHCP_CLIENTS).ok(),
            pxe: open(any(PXE), other_service)?,
            tftp: open(any(TFTP), other_service)?,
            http: listen().map_err(explain("tcp", port, "choose another --boot-port"))?,
        })
    }
}

/// Opens a UDP socket. One for broadcasts shares its port.
pub(crate) fn udp(interface: &Interface, address: SocketAddrV4) -> io::Result<UdpSocket> {
    let socket: Socket = interface.socket(Type::DGRAM)?;
    socket.set_reuse_address(address.ip().is_broadcast())?;
    socket.set_broadcast(address.ip().is_broadcast())?;
    socket.bind(&address.into())?;
    UdpSocket::from_std(socket.into())
}

fn explain(
    protocol: &'static str,
    number: u16,
    advice: &'static str,
) -> impl FnOnce(io::Error) -> Error {
    move |error| {
        let port = format!("{} port {number}", protocol.to_uppercase());
        match error.kind() {
            ErrorKind::PermissionDenied => Error::Unprivileged(port),
            ErrorKind::AddrInUse => {
                let unknown = || {
                    format!("another process (see `sudo ss --{protocol} -lnp sport = {number}`)")
                };
                let holder = holder(protocol, number).unwrap_or_else(unknown);
                Error::PortInUse {
                    port,
                    holder,
                    advice,
                }
            }
            _ => Error::Socket(port, error),
        }
    }
}

/// The process that has a port, if this user may see it.
fn holder(protocol: &str, port: u16) -> Option<String> {
    let tables = ["", "6"].map(|version| {
        fs::read_to_string(format!("/proc/net/{protocol}{version}")).unwrap_or_default()
    });
    let socket = |line: &str| {
        let columns = Vec::from_iter(line.split_whitespace());
        let (address, inode) = (columns.get(1)?, columns.get(9)?);
        address
            .ends_with(&format!(":{port:04X}"))
            .then(|| format!("socket:[{inode}]"))
    };
    let sockets = Vec::from_iter(tables.iter().flat_map(|it| it.lines()).filter_map(socket));
    fs::read_dir("/proc").ok()?.flatten().find_map(|process| {
        let files = fs::read_dir(process.path().join("fd")).ok()?.flatten();
        let mut targets = files.filter_map(|it| fs::read_link(it.path()).ok());
        targets.find(|target| sockets.iter().any(|it| target.as_os_str() == it.as_str()))?;
        let name = fs::read_to_string(process.path().join("comm")).ok()?;
        Some(format!(
            "{} (process {})",
            name.trim(),
            process.file_name().display()
        ))
    })
}
