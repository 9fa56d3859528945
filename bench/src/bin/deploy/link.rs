//! A TCP relay that counts bytes, and can act as a slow link. Not every kernel has `netem`.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Mutex, mpsc};
use tokio::time::{Instant, sleep_until};

/// 100 Mbit/s, and half of a round trip of 50 ms.
const PER_BYTE: Duration = Duration::from_nanos(80);
const DELAY: Duration = Duration::from_millis(25);

#[derive(Default)]
struct Direction {
    bytes: usize,
    busy_until: Option<Instant>,
}

/// A link that all relayed connections share.
#[derive(Clone, Default)]
pub(crate) struct Link {
    is_slow: bool,
    directions: Arc<[Mutex<Direction>; 2]>,
}

impl Link {
    pub(crate) fn new(is_slow: bool) -> Self {
        Self {
            is_slow,
            ..Self::default()
        }
    }

    /// The megabytes that clients have sent and received.
    pub(crate) async fn megabytes(&self) -> [f64; 2] {
        [
            self.directions[0].lock().await.bytes,
            self.directions[1].lock().await.bytes,
        ]
        .map(|it| it as f64 / 1e6)
    }

    /// Returns a new address on `interface` that leads to `target`.
    pub(crate) async fn relay(
        &self,
        interface: Ipv4Addr,
        target: SocketAddr,
    ) -> Result<SocketAddr> {
        let (listener, link) = (TcpListener::bind((interface, 0)).await?, self.clone());
        let address = listener.local_addr()?;
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let Ok(server) = TcpStream::connect(target).await else {
                    continue;
                };
                client.set_nodelay(true).and(server.set_nodelay(true)).ok();
                let [client, server] = [client, server].map(TcpStream::into_split);
                tokio::spawn(link.clone().carry(0, client.0, server.1));
                tokio::spawn(link.clone().carry(1, server.0, client.1));
            }
        });
        Ok(address)
    }

    async fn carry(self, direction: usize, mut from: OwnedReadHalf, mut to: OwnedWriteHalf) {
        let (sender, mut receiver) = mpsc::channel::<(Instant, Vec<u8>)>(32);
        tokio::spawn(async move {
            while let Some((arrival, data)) = receiver.recv().await {
                if self.is_slow {
                    sleep_until(arrival).await;
                }
                if to.write_all(&data).await.is_err() {
                    break;
                }
            }
        });
        let mut buffer = vec![0; 1 << 15];
        while let Ok(slot) = sender.reserve().await
            && let Ok(length @ 1..) = from.read(&mut buffer).await
        {
            let (mut state, now) = (self.directions[direction].lock().await, Instant::now());
            let sent = state.busy_until.unwrap_or(now).max(now) + PER_BYTE * length as u32;
            *state = Direction {
                bytes: state.bytes + length,
                busy_until: Some(sent),
            };
            slot.send((sent + DELAY, buffer[..length].to_vec()));
        }
    }
}
