//! The packets of ProxyDHCP, which tells a machine what to boot and never leases an address.

use std::net::{Ipv4Addr, SocketAddrV4};

use dhcproto::Encodable;
use dhcproto::v4::{DhcpOption, Flags, Message, MessageType, Opcode, OptionCode, borrowed};

use crate::mac::Mac;
use crate::platform::Loader;

const PXE_CLASS: &[u8] = b"PXEClient";
const HTTP_CLASS: &[u8] = b"HTTPClient";

/// The vendor option that makes a PXE client load the named file, instead of looking for boot servers.
const SKIP_DISCOVERY: [u8; 4] = [6, 1, 8, 255];

/// The option in which iPXE lists its features, and the features that the installer needs.
const IPXE: u8 = 175;
const IPXE_HTTP: u8 = 0x13;
const IPXE_KERNELS: [u8; 2] = [0x18, 0x24];

/// Old firmwares drop packets that are shorter than one of BOOTP.
const MIN_LENGTH: usize = 300;

/// The program that asks what to boot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Client {
    /// A firmware that loads iPXE over TFTP.
    Pxe(Loader),
    /// A firmware that loads iPXE over HTTP.
    Http(Loader),
    /// An iPXE that can boot the installer.
    Ipxe,
    /// A firmware for which there is no installer, with its architecture type.
    Unsupported(u16),
}

/// A packet from a DHCP client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Request {
    pub(crate) mac: Mac,
    pub(crate) kind: MessageType,
    /// `None` for an operating system.
    pub(crate) client: Option<Client>,
    /// The address that the client takes or keeps.
    pub(crate) address: Option<Ipv4Addr>,
    transaction: u32,
    current_address: Ipv4Addr,
    uuid: Option<Vec<u8>>,
}

impl Request {
    /// Returns `None` for anything but a packet of an Ethernet client in this network.
    pub(crate) fn parse(packet: &[u8]) -> Option<Self> {
        let message = borrowed::Message::new(packet).ok()?;
        if message.opcode() != Opcode::BootRequest
            || message.hlen() != 6
            || !message.giaddr().is_unspecified()
        {
            return None;
        }
        let kind = MessageType::from(*option(&message, OptionCode::MessageType)?.first()?);
        let requested = address_in(&message, OptionCode::RequestedIpAddress);
        Some(Self {
            mac: Mac(message.chaddr().try_into().ok()?),
            kind,
            client: client(&message),
            address: Some(requested.unwrap_or(message.ciaddr()))
                .filter(|it| kind == MessageType::Request && !it.is_unspecified()),
            transaction: message.xid(),
            current_address: message.ciaddr(),
            uuid: option(&message, OptionCode::ClientMachineIdentifier).filter(|it| it.len() == 17),
        })
    }

    /// The packet that names the client's next file on `server`; `None` if there is none.
    pub(crate) fn reply(&self, server: SocketAddrV4) -> Option<Vec<u8>> {
        let (nobody, address) = (Ipv4Addr::UNSPECIFIED, *server.ip());
        let mut reply = Message::new_with_id(
            self.transaction,
            self.current_address,
            nobody,
            address,
            nobody,
            &self.mac.0,
        );
        reply.set_opcode(Opcode::BootReply);
        let kind = match self.kind {
            MessageType::Discover => {
                reply.set_flags(Flags::default().set_broadcast());
                MessageType::Offer
            }
            _ => MessageType::Ack,
        };
        let mut options = vec![
            DhcpOption::MessageType(kind),
            DhcpOption::ServerIdentifier(address),
        ];
        options.extend(self.uuid.clone().map(DhcpOption::ClientMachineIdentifier));
        let client = self.client?;
        let class = match client {
            Client::Pxe(loader) => {
                reply
                    .set_fname_str(loader.name())
                    .set_sname_str(address.to_string());
                PXE_CLASS
            }
            Client::Ipxe => {
                reply.set_fname_str(format!("http://{server}/boot/ipxe"));
                PXE_CLASS
            }
            Client::Http(loader) => {
                let url = format!("http://{server}/boot/{}", loader.name());
                options.push(DhcpOption::BootfileName(url.into_bytes()));
                HTTP_CLASS
            }
            Client::Unsupported(_) => return None,
        };
        options.push(DhcpOption::ClassIdentifier(class.to_vec()));
        // Without this option, UEFI asks again on port 4011. More firmwares get that right than the option.
        if matches!(client, Client::Pxe(Loader::Bios) | Client::Ipxe) {
            options.push(DhcpOption::VendorExtensions(SKIP_DISCOVERY.to_vec()));
        }
        reply.set_opts(options.into_iter().collect());
        let mut packet = reply.to_vec().ok()?;
        packet.resize(packet.len().max(MIN_LENGTH), 0);
        Some(packet)
    }
}

/// The sender of a boot offer that leads to another server than `own`.
pub(crate) fn other_boot_server(packet: &[u8], own: Ipv4Addr) -> Option<Ipv4Addr> {
    let message = borrowed::Message::new(packet).ok()?;
    let file = option(&message, OptionCode::BootfileName).unwrap_or(message.fname().to_vec());
    let class = option(&message, OptionCode::ClassIdentifier).unwrap_or_default();
    let is_boot_offer =
        message.opcode() == Opcode::BootReply && (!file.is_empty() || class.starts_with(PXE_CLASS));
    let is_own = message.siaddr() == own || file.starts_with(format!("http://{own}:").as_bytes());
    address_in(&message, OptionCode::ServerIdentifier).filter(|_| is_boot_offer && !is_own)
}

fn option(message: &borrowed::Message<'_>, code: OptionCode) -> Option<Vec<u8>> {
    Some(message.opts().find(|it| it.code() == code)?.data().to_vec())
}

fn address_in(message: &borrowed::Message<'_>, code: OptionCode) -> Option<Ipv4Addr> {
    <[u8; 4]>::try_from(option(message, code)?)
        .ok()
        .map(Into::into)
}

fn client(message: &borrowed::Message<'_>) -> Option<Client> {
    let class = option(message, OptionCode::ClassIdentifier)?;
    let is_http = class.starts_with(HTTP_CLASS);
    let types = option(message, OptionCode::ClientSystemArchitecture)
        .filter(|_| is_http || class.starts_with(PXE_CLASS))?;
    let firmware = u16::from_be_bytes(*types.first_chunk()?);
    let loader = Loader::ALL.into_iter().find(|loader| {
        let (pxe, http) = loader.firmwares();
        pxe.contains(&firmware) || http.contains(&firmware)
    });
    // The iPXE in some network cards lacks HTTP or cannot start Linux, and loads ours like any firmware.
    let features = option(message, IPXE.into()).unwrap_or_default();
    let features =
        Vec::from_iter(borrowed::DhcpOptionIterator::new(&features).map(|it| u8::from(it.code())));
    let is_capable =
        features.contains(&IPXE_HTTP) && IPXE_KERNELS.iter().any(|it| features.contains(it));
    Some(match loader {
        None => Client::Unsupported(firmware),
        Some(_) if is_capable => Client::Ipxe,
        Some(loader) if is_http => Client::Http(loader),
        Some(loader) => Client::Pxe(loader),
    })
}

#[cfg(test)]
mod tests;
