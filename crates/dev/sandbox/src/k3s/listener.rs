//! TLS connections, each with whom its certificate names.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::extract::connect_info::Connected;
use axum::serve::IncomingStream;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::certificates::Pair;

/// How long a client may take for the handshake.
const HANDSHAKE: Duration = Duration::from_secs(10);

/// Who a certificate says that a client is; nobody without one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Caller {
    pub(crate) user: Option<String>,
    pub(crate) groups: Vec<String>,
    /// Whether the connection comes from a loopback address.
    pub(crate) is_local: bool,
}

/// Connections after their handshake.
pub(crate) struct Listener {
    address: std::net::SocketAddr,
    accepted: mpsc::Receiver<(TlsStream<TcpStream>, Caller)>,
}

/// Why a server cannot listen.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ListenError {
    #[error("cannot listen on port {port}: {source}")]
    Port { port: u16, source: std::io::Error },
    #[error("cannot use the certificates for TLS: {0}")]
    Tls(String),
}

impl Listener {
    /// Listens on all addresses, with the certificate of a server and the authority of clients.
    pub(crate) async fn bind(port: u16, server: &Pair, clients: &str) -> Result<Self, ListenError> {
        let acceptor = TlsAcceptor::from(Arc::new(tls(server, clients)?));
        let failed = |source| ListenError::Port { port, source };
        // The first takes both families; not every kernel has it.
        let any = [
            SocketAddr::from((Ipv6Addr::UNSPECIFIED, port)),
            SocketAddr::from((Ipv4Addr::UNSPECIFIED, port)),
        ];
        let socket = TcpListener::bind(&any[..]).await.map_err(failed)?;
        let address = socket.local_addr().map_err(failed)?;
        let (sender, accepted) = mpsc::channel(16);
        tokio::spawn(async move {
            loop {
                let accepted = tokio::select! {
                    accepted = socket.accept() => accepted,
                    () = sender.closed() => return,
                };
                let Ok((stream, peer)) = accepted else {
                    continue;
                };
                let (acceptor, sender) = (acceptor.clone(), sender.clone());
                // One that takes its time holds up nobody.
                tokio::spawn(async move {
                    // Small answers must not wait for more.
                    let _ = stream.set_nodelay(true);
                    if let Ok(Ok(stream)) = timeout(HANDSHAKE, acceptor.accept(stream)).await {
                        let caller = Caller {
                            is_local: peer.ip().to_canonical().is_loopback(),
                            ..caller(&stream)
                        };
                        let _ = sender.send((stream, caller)).await;
                    }
                });
            }
        });
        Ok(Self { address, accepted })
    }
}

/// Answers the health checks of the controller manager and the scheduler, for as long as the process runs.
pub(crate) async fn serve_component_health(
    server: &Pair,
    clients: &str,
) -> Result<(), ListenError> {
    for port in [10257, 10259] {
        let listener = Listener::bind(port, server, clients).await?;
        let health = axum::Router::new().route("/healthz", axum::routing::get("ok"));
        tokio::spawn(axum::serve(listener, health).into_future());
    }
    Ok(())
}

impl axum::serve::Listener for Listener {
    type Io = TlsStream<TcpStream>;
    type Addr = Caller;

    async fn accept(&mut self) -> (Self::Io, Self::Addr) {
        match self.accepted.recv().await {
            Some(accepted) => accepted,
            // The task above ends with this listener only.
            None => std::future::pending().await,
        }
    }

    fn local_addr(&self) -> std::io::Result<Self::Addr> {
        tracing::trace!(address = %self.address, "asked for the address");
        Ok(Caller::default())
    }
}

impl Connected<IncomingStream<'_, Listener>> for Caller {
    fn connect_info(stream: IncomingStream<'_, Listener>) -> Self {
        stream.remote_addr().clone()
    }
}

fn tls(server: &Pair, clients: &str) -> Result<ServerConfig, ListenError> {
    fn failed(error: impl std::fmt::Display) -> ListenError {
        ListenError::Tls(error.to_string())
    }
    let certificate = |pem: &str| CertificateDer::from_pem_slice(pem.as_bytes()).map_err(failed);
    let provider = Arc::new(nico_tls::provider());
    let mut roots = RootCertStore::empty();
    roots.add(certificate(clients)?).map_err(failed)?;
    let clients = WebPkiClientVerifier::builder_with_provider(roots.into(), provider.clone())
        .allow_unauthenticated()
        .build()
        .map_err(failed)?;
    let key = PrivateKeyDer::from_pem_slice(server.key.as_bytes()).map_err(failed)?;
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(failed)?
        .with_client_cert_verifier(clients)
        .with_single_cert(vec![certificate(&server.certificate)?], key)
        .map_err(failed)?;
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(config)
}

fn caller(stream: &TlsStream<TcpStream>) -> Caller {
    let certificates = stream.get_ref().1.peer_certificates().unwrap_or_default();
    let Some(Ok((_, certificate))) = certificates
        .first()
        .map(|it| x509_parser::parse_x509_certificate(it))
    else {
        return Caller::default();
    };
    let subject = certificate.subject();
    let text =
        |it: &x509_parser::x509::AttributeTypeAndValue<'_>| it.as_str().ok().map(str::to_owned);
    Caller {
        user: subject.iter_common_name().next().and_then(text),
        groups: subject.iter_organization().filter_map(text).collect(),
        is_local: false,
    }
}
