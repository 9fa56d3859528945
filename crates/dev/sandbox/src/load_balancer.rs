//! The control plane endpoint of a sandbox: a TCP load balancer that checks `/readyz`.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use http::Request;
use kube::{Client, Config};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Asks one API server for `/readyz`, without verifying its certificate.
pub(crate) struct ReadinessProbe(Client);

impl ReadinessProbe {
    /// `identity` names the files of a client certificate and its key; without it the probe is anonymous.
    pub(crate) fn new(server: SocketAddr, identity: Option<[String; 2]>) -> io::Result<Self> {
        let url = format!("https://{server}").parse();
        let mut config = Config::new(url.map_err(io::Error::other)?);
        config.accept_invalid_certs = true;
        // Otherwise each client loads the certificate authorities of the machine.
        config.root_cert = Some(Vec::new());
        config.default_retry = false;
        if let Some([certificate, key]) = identity {
            config.auth_info.client_certificate = Some(certificate);
            config.auth_info.client_key = Some(key);
        }
        Client::try_from(config).map(Self).map_err(io::Error::other)
    }

    pub(crate) async fn is_ready(&self) -> bool {
        let request = Request::get("/readyz").body(Vec::new());
        let response = self.0.request_text(request.expect("the path is valid"));
        matches!(timeout(CHECK_TIMEOUT, response).await, Ok(Ok(_)))
    }
}

struct Backend {
    address: SocketAddr,
    is_ready: AtomicBool,
}

/// Forwards each connection to one of the API servers, until the future is dropped.
///
/// # Errors
/// When connections cannot be accepted.
pub async fn serve(listener: TcpListener, servers: &[SocketAddr]) -> io::Result<()> {
    let backends: Arc<[Backend]> = servers
        .iter()
        .map(|address| Backend {
            address: *address,
            is_ready: AtomicBool::new(false),
        })
        .collect();
    let mut tasks = JoinSet::new();
    for (index, server) in servers.iter().enumerate() {
        let (probe, backends) = (ReadinessProbe::new(*server, None)?, backends.clone());
        tasks.spawn(async move {
            loop {
                let is_ready = probe.is_ready().await;
                backends[index].is_ready.store(is_ready, Ordering::Relaxed);
                sleep(CHECK_INTERVAL).await;
            }
        });
    }
    for turn in 0.. {
        let (client, _) = listener.accept().await?;
        let candidates = candidates(&backends, turn);
        tasks.spawn(async move {
            if let Err(error) = forward(client, &candidates).await {
                tracing::debug!(%error, "a forwarded connection was lost");
            }
        });
        while tasks.try_join_next().is_some() {}
    }
    Ok(())
}

/// The order in which backends are tried: the ready ones in rotation, then the others, because an API
/// server has to be reachable while it initializes the cluster.
fn candidates(backends: &[Backend], turn: usize) -> Vec<SocketAddr> {
    let (mut ready, others): (Vec<_>, Vec<_>) = backends
        .iter()
        .partition(|backend| backend.is_ready.load(Ordering::Relaxed));
    let first = turn.checked_rem(ready.len()).unwrap_or(0);
    ready.rotate_left(first);
    ready.iter().chain(&others).map(|it| it.address).collect()
}

async fn forward(mut client: TcpStream, candidates: &[SocketAddr]) -> io::Result<()> {
    for address in candidates {
        if let Ok(Ok(mut server)) = timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await {
            client.set_nodelay(true)?;
            server.set_nodelay(true)?;
            tokio::io::copy_bidirectional(&mut client, &mut server).await?;
            break;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ports(readiness: [bool; 3], turn: usize) -> Vec<u16> {
        let backends = (1..).zip(readiness).map(|(port, is_ready)| Backend {
            address: SocketAddr::from(([127, 0, 0, 1], port)),
            is_ready: is_ready.into(),
        });
        let candidates = candidates(&backends.collect::<Vec<_>>(), turn);
        candidates.iter().map(SocketAddr::port).collect()
    }

    #[test]
    fn ready_servers_take_turns_and_come_before_the_others() {
        assert_eq!(ports([false, true, true], 0), [2, 3, 1]);
        assert_eq!(ports([false, true, true], 1), [3, 2, 1]);
    }

    #[test]
    fn all_servers_are_tried_while_none_is_ready() {
        assert_eq!(ports([false; 3], 7), [1, 2, 3]);
    }
}
