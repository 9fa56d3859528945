//! Wake-on-LAN.

use std::io;

use nico_api::machine::WakeOnLan;
use tokio::net::UdpSocket;

pub(crate) async fn send(target: &WakeOnLan) -> io::Result<()> {
    let mac = Vec::from_iter(
        target
            .mac_address
            .split([':', '-'])
            .flat_map(|it| u8::from_str_radix(it, 16)),
    );
    let address = target.broadcast.as_deref().unwrap_or("255.255.255.255");
    let port = if address.contains(':') { "" } else { ":9" };
    let socket = UdpSocket::bind("0.0.0.0:0").await?;
    socket.set_broadcast(true)?;
    // Nothing acknowledges a packet, so it is repeated.
    for _ in 0..3 {
        socket
            .send_to(
                &[vec![0xff; 6], mac.repeat(16)].concat(),
                format!("{address}{port}"),
            )
            .await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_packet_has_the_mac_address_sixteen_times() {
        let (socket, mut packet) = (UdpSocket::bind("127.0.0.1:0").await.unwrap(), [0; 200]);
        send(&WakeOnLan {
            mac_address: "02-00-00-0A-0b-0c".to_owned(),
            broadcast: Some(socket.local_addr().unwrap().to_string()),
        })
        .await
        .unwrap();
        assert_eq!(socket.recv(&mut packet).await.unwrap(), 102);
        assert!(
            packet[..6] == [0xff; 6]
                && packet[6..102]
                    .chunks(6)
                    .all(|it| it == [2, 0, 0, 10, 11, 12])
        );
    }
}
