//! Answers boot requests, and listens for addresses and for other boot servers.

use std::net::SocketAddrV4;

use dhcproto::v4::MessageType;
use nico_clock as clock;
use tokio::net::UdpSocket;

use super::receive;
use crate::dhcp::{self, Client, Request};
use crate::sockets::{DHCP_CLIENTS, Sockets};
use crate::state::Shared;
use crate::traffic::Incident;

pub(crate) async fn run(shared: &Shared, sockets: &Sockets) {
    let discoveries = async {
        if let Some(socket) = &sockets.dhcp {
            answer(shared, socket, MessageType::Discover).await;
        }
    };
    let others = async {
        while let Some(socket) = &sockets.offers {
            let (packet, _) = receive(socket).await;
            let own = shared.interface.address().ok();
            if let Some(other) = own.and_then(|own| dhcp::other_boot_server(&packet, own)) {
                shared
                    .state()
                    .traffic
                    .record(Incident::OtherServer(other), clock::now());
            }
        }
    };
    tokio::join!(
        discoveries,
        others,
        answer(shared, &sockets.pxe, MessageType::Request)
    );
}

/// Answers the packets of one type. A broadcast `DHCPREQUEST` is meant for the router.
async fn answer(shared: &Shared, socket: &UdpSocket, kind: MessageType) {
    loop {
        let (packet, sender) = receive(socket).await;
        let Some(request) = Request::parse(&packet) else {
            continue;
        };
        shared.state().traffic.heard();
        if let Some(address) = request
            .address
            .filter(|it| shared.interface.is_neighbor(*it))
        {
            shared.state().hint(request.mac, address, |_| true);
        }
        if request.kind == kind
            && let Some(reply) = reply(shared, &request)
        {
            let to = if kind == MessageType::Discover {
                DHCP_CLIENTS.into()
            } else {
                sender
            };
            if let Err(error) = socket.send_to(&reply, to).await {
                tracing::debug!(mac = %request.mac, %error, "cannot send a boot offer");
            }
        }
    }
}

/// A machine that gets no reply goes on to its next boot device.
fn reply(shared: &Shared, request: &Request) -> Option<Vec<u8>> {
    let (client, mut state, now) = (request.client?, shared.state(), clock::now());
    state.admit(request.mac, false)?.ok()?;
    let incident = match client {
        Client::Unsupported(firmware) => Some(Incident::Unsupported(request.mac, firmware)),
        Client::Pxe(loader) | Client::Http(loader) => {
            let is_missing = !shared.files.loaders.get()?.contains_key(&loader);
            is_missing.then(|| Incident::NoLoader(loader.name()))
        }
        Client::Ipxe => None,
    };
    if let Some(incident) = incident {
        state.traffic.record(incident, now);
        return None;
    }
    state.traffic.offered(request.mac, now);
    request.reply(SocketAddrV4::new(
        shared.interface.address().ok()?,
        shared.port,
    ))
}
