//! A connection to a node: TLS in both modes, and the roles of the client.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use super::route::{self, Connection};
use crate::talos::certificates::{self, Error};
use crate::talos::kubernetes::Kubernetes;
use crate::talos::model::Api;
use crate::talos::shared::Shared;

/// How long a connection that is closed may take to send what it has.
const LINGER: Duration = Duration::from_millis(200);

/// The APIs of all nodes.
pub(crate) struct Apid {
    shared: Arc<Shared>,
    kubernetes: Arc<Kubernetes>,
    /// For each machine, so that its key stays the same while its API does.
    tls: Mutex<BTreeMap<usize, (Api, Arc<ServerConfig>)>>,
}

impl Apid {
    pub(in crate::talos) fn new(shared: Arc<Shared>, kubernetes: Arc<Kubernetes>) -> Self {
        Self {
            shared,
            kubernetes,
            tls: Mutex::default(),
        }
    }

    /// Serves a connection until the client or the node ends it.
    pub(crate) async fn serve(
        self: Arc<Self>,
        stream: TcpStream,
        machine: usize,
        closed: CancellationToken,
    ) {
        let tls = match self.tls(machine) {
            Ok(tls) => tls,
            Err(error) => return tracing::warn!(%error, "a node has no certificate"),
        };
        let handshake = TlsAcceptor::from(tls).accept(stream).into_fallible();
        let stream = match closed.run_until_cancelled(handshake).await {
            Some(Ok(stream)) => stream,
            Some(Err((_, mut stream))) => {
                // Closing with unread data would reset the connection before the alert is read.
                let _ = stream.shutdown().await;
                let mut nowhere = tokio::io::sink();
                let _ = timeout(10 * LINGER, tokio::io::copy(&mut stream, &mut nowhere)).await;
                return;
            }
            None => return,
        };
        let certificate = stream
            .get_ref()
            .1
            .peer_certificates()
            .and_then(<[_]>::first);
        let Ok(roles) = certificate.map(|it| roles(it)).transpose() else {
            return;
        };
        let broken = CancellationToken::new();
        let connection = Arc::new(Connection {
            shared: self.shared.clone(),
            kubernetes: self.kubernetes.clone(),
            endpoint: machine,
            roles,
            broken: broken.clone(),
        });
        let service = service_fn(move |request| {
            let connection = connection.clone();
            async move { Ok::<_, Infallible>(route::respond(connection, request).await) }
        });
        let builder = http2::Builder::new(TokioExecutor::new());
        let mut serving = std::pin::pin!(builder.serve_connection(TokioIo::new(stream), service));
        tokio::select! {
            _ = &mut serving => {}
            () = broken.cancelled() => {}
            () = closed.cancelled() => {
                serving.as_mut().graceful_shutdown();
                let _ = timeout(LINGER, broken.run_until_cancelled(serving)).await;
            }
        }
    }

    fn tls(&self, machine: usize) -> Result<Arc<ServerConfig>, Error> {
        let (api, address) = self.shared.look(|state| {
            let machine = &state.world.machines[machine];
            (machine.api().cloned(), machine.address.to_string())
        });
        let api = api.ok_or("it is down")?;
        let mut made = self.tls.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, tls)) = made.get(&machine).filter(|(known, _)| *known == api) {
            return Ok(tls.clone());
        }
        let provider = Arc::new(nico_tls::provider());
        let builder = ServerConfig::builder_with_provider(provider.clone())
            .with_protocol_versions(&[&rustls::version::TLS13])?;
        let (builder, identity) = match &api.trust {
            None => (
                builder.with_no_client_auth(),
                certificates::server(None, &[address])?,
            ),
            Some(trust) => {
                let mut roots = RootCertStore::empty();
                for authority in trust.accepted.iter().filter(|it| !it.is_empty()) {
                    roots.add(certificates::decode(authority)?)?;
                }
                let clients = WebPkiClientVerifier::builder_with_provider(roots.into(), provider);
                (
                    builder.with_client_cert_verifier(clients.build()?),
                    certificates::server(Some(&trust.issuer), &trust.names)?,
                )
            }
        };
        let (certificate, key) = identity.for_tls()?;
        let mut tls = builder.with_single_cert(vec![certificate], key)?;
        tls.alpn_protocols = vec![b"h2".to_vec()];
        let tls = Arc::new(tls);
        made.insert(machine, (api, tls.clone()));
        Ok(tls)
    }
}

/// The organizations of a certificate. apid takes none that is good for more than clientAuth.
fn roles(certificate: &[u8]) -> Result<Vec<String>, Error> {
    let (_, certificate) = x509_parser::parse_x509_certificate(certificate)?;
    let usage = certificate.extended_key_usage()?.map(|usage| usage.value);
    if !usage.is_some_and(|usage| usage.client_auth && !usage.server_auth && !usage.any) {
        return Err("it is not for clients alone".into());
    }
    let organizations = certificate.subject().iter_organization();
    let roles = organizations.filter_map(|role| role.as_str().ok());
    Ok(roles.map(str::to_owned).collect())
}
