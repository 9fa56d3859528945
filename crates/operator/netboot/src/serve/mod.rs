//! The servers.

pub(crate) mod dhcp;
pub(crate) mod http;
pub(crate) mod tftp;

use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::UdpSocket;

/// The pause after a socket has failed, for example for lack of file descriptors.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Waits for the next datagram.
async fn receive(socket: &UdpSocket) -> (Vec<u8>, SocketAddr) {
    loop {
        let mut packet = Vec::with_capacity(1500);
        match socket.recv_buf_from(&mut packet).await {
            Ok((_, sender)) => return (packet, sender),
            Err(_) => tokio::time::sleep(RETRY_INTERVAL).await,
        }
    }
}
