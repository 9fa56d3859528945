//! Serves iPXE over TFTP, from memory.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::time::Duration;

use tokio::net::UdpSocket;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::receive;
use crate::sockets;
use crate::state::Shared;
use crate::tftp::{self, Answer, Reply, Transfer};

/// The maximum number of transfers at once. A client whose request is dropped repeats it.
const MAX_TRANSFERS: usize = 256;

const ACK_TIMEOUT: Duration = Duration::from_secs(1);
const MAX_ATTEMPTS: usize = 5;
const TRANSFER_TIMEOUT: Duration = Duration::from_mins(2);

pub(crate) async fn run(shared: &Shared, socket: &UdpSocket) {
    let mut transfers = JoinSet::new();
    loop {
        let (packet, client) = receive(socket).await;
        while transfers.try_join_next().is_some() {}
        match tftp::answer(&packet, |name| shared.files.loader(name)) {
            Some(Answer::Error(error)) => drop(socket.send_to(&error, client).await),
            Some(Answer::Transfer(transfer)) if transfers.len() < MAX_TRANSFERS => {
                let own = sockets::udp(
                    &shared.interface,
                    SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0),
                );
                transfers.spawn(timeout(TRANSFER_TIMEOUT, async move {
                    send(&own?, client, &transfer).await
                }));
            }
            Some(Answer::Transfer(_)) | None => {}
        }
    }
}

async fn send(socket: &UdpSocket, client: SocketAddr, transfer: &Transfer) -> io::Result<()> {
    socket.connect(client).await?;
    'packets: for (number, packet) in transfer.packets() {
        for _ in 0..MAX_ATTEMPTS {
            socket.send(&packet).await?;
            if let Ok(received) = timeout(ACK_TIMEOUT, acknowledged(socket, number)).await {
                received?;
                continue 'packets;
            }
        }
        return Err(io::ErrorKind::TimedOut.into());
    }
    Ok(())
}

/// Ignores the acknowledgements of earlier blocks. Answering them would double every later packet.
async fn acknowledged(socket: &UdpSocket, number: u16) -> io::Result<()> {
    let mut packet = [0; 64];
    loop {
        let length = socket.recv(&mut packet).await?;
        match Reply::parse(&packet[..length]) {
            Some(Reply::Received(block)) if block == number => return Ok(()),
            Some(Reply::Ended) => return Err(io::ErrorKind::ConnectionAborted.into()),
            Some(Reply::Received(_)) | None => {}
        }
    }
}
