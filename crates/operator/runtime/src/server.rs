//! Probes and metrics over HTTP.
//!
//! `/metrics` uses the OpenMetrics text format. `/healthz` and `/livez` succeed while the process
//! is running. `/readyz` succeeds once the process is the leader or a healthy standby.

use std::fmt;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::get;
use axum::serve::Listener;
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use prometheus_client::encoding::text::encode;
use prometheus_client::registry::Registry;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// The time within which the headers of a request must arrive. The API server has the same limit.
const HEADER_TIMEOUT: Duration = Duration::from_secs(32);

/// The readiness flag that `/readyz` reports.
#[derive(Clone, Debug, Default)]
pub struct Readiness(Arc<AtomicBool>);

impl Readiness {
    /// Marks the process as ready or not ready.
    pub fn set(&self, ready: bool) {
        self.0.store(ready, Ordering::Relaxed);
    }

    /// Whether the process is ready.
    pub fn get(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// The place where a server listens. A plain port converts to that port on all addresses.
#[derive(Clone, Copy, Debug)]
pub struct Endpoint {
    /// The address, or `None` for all IPv4 and IPv6 addresses.
    pub address: Option<IpAddr>,
    /// The port, or 0 for any free port.
    pub port: u16,
}

impl Endpoint {
    /// Returns a listener and its address. `purpose` names the server in an error.
    ///
    /// # Errors
    /// Fails if the port cannot be bound.
    pub async fn listen(
        self,
        purpose: &'static str,
    ) -> Result<(TcpListener, SocketAddr), ListenError> {
        let failed = |source| ListenError {
            endpoint: self,
            purpose,
            source,
        };
        let listener = bind(self).await.map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        Ok((listener, address))
    }
}

impl From<u16> for Endpoint {
    fn from(port: u16) -> Self {
        Self {
            address: None,
            port,
        }
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.address {
            Some(address) => SocketAddr::new(address, self.port).fmt(formatter),
            None => write!(formatter, "port {}", self.port),
        }
    }
}

/// The error returned when a server cannot bind its port.
#[derive(Debug, thiserror::Error)]
#[error("cannot listen on {endpoint} for {purpose}")]
pub struct ListenError {
    endpoint: Endpoint,
    purpose: &'static str,
    source: std::io::Error,
}

/// Serves `/metrics` until `shutdown` is cancelled.
///
/// Returns the address that it listens on.
///
/// # Errors
/// Fails if the port cannot be bound.
pub async fn serve_metrics(
    endpoint: impl Into<Endpoint>,
    registry: Registry,
    shutdown: CancellationToken,
) -> Result<SocketAddr, ListenError> {
    let router = Router::new()
        .route("/metrics", get(metrics))
        .with_state(Arc::new(registry));
    serve(endpoint.into(), "metrics", router, shutdown).await
}

/// Serves `/healthz`, `/livez` and `/readyz` until `shutdown` is cancelled.
///
/// Returns the address that it listens on.
///
/// # Errors
/// Fails if the port cannot be bound.
pub async fn serve_probes(
    endpoint: impl Into<Endpoint>,
    readiness: Readiness,
    shutdown: CancellationToken,
) -> Result<SocketAddr, ListenError> {
    let router = Router::new()
        .route("/healthz", get(|| async { "ok" }))
        .route("/livez", get(|| async { "ok" }))
        .route("/readyz", get(ready))
        .with_state(readiness);
    serve(endpoint.into(), "probes", router, shutdown).await
}

async fn serve(
    endpoint: Endpoint,
    purpose: &'static str,
    router: Router,
    shutdown: CancellationToken,
) -> Result<SocketAddr, ListenError> {
    let (listener, address) = endpoint.listen(purpose).await?;
    tokio::spawn(shutdown.run_until_cancelled_owned(accept(listener, router, HEADER_TIMEOUT)));
    Ok(address)
}

/// Serves connections until the future is dropped, which closes them.
async fn accept(mut listener: TcpListener, router: Router, header_timeout: Duration) {
    let mut connections = JoinSet::new();
    loop {
        let (stream, _) = Listener::accept(&mut listener).await;
        while connections.try_join_next().is_some() {}
        let service = TowerToHyperService::new(router.clone());
        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(header_timeout)
            .serve_connection(TokioIo::new(stream), service);
        connections.spawn(connection);
    }
}

/// Without an address, listens on IPv6 and IPv4, or only on IPv4 if the host has no IPv6.
async fn bind(Endpoint { address, port }: Endpoint) -> std::io::Result<TcpListener> {
    if let Some(address) = address {
        return TcpListener::bind((address, port)).await;
    }
    match TcpListener::bind((Ipv6Addr::UNSPECIFIED, port)).await {
        Err(error) if error.kind() != std::io::ErrorKind::AddrInUse => {
            TcpListener::bind(("0.0.0.0", port)).await
        }
        bound => bound,
    }
}

async fn metrics(State(registry): State<Arc<Registry>>) -> impl IntoResponse {
    let mut text = String::new();
    match encode(&mut text, &registry) {
        Ok(()) => {
            let kind = "application/openmetrics-text; version=1.0.0; charset=utf-8";
            ([(header::CONTENT_TYPE, kind)], text).into_response()
        }
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

async fn ready(State(readiness): State<Readiness>) -> impl IntoResponse {
    if readiness.get() {
        (StatusCode::OK, "ok")
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, "not ready")
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpStream;

    use super::*;

    #[tokio::test]
    async fn half_a_request_does_not_keep_a_connection_open() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let router = Router::new().route("/", get(|| async { "served" }));
        tokio::spawn(accept(listener, router, Duration::from_secs(1)));
        for (request, is_served) in [("GET / HTTP/1.1\r\n\r\n", true), ("GET / HT", false)] {
            let mut stream = TcpStream::connect(address).await.unwrap();
            stream.write_all(request.as_bytes()).await.unwrap();
            let mut response = String::new();
            let closed = stream.read_to_string(&mut response);
            let closed = tokio::time::timeout(Duration::from_secs(60), closed).await;
            closed.expect("the connection is still open").unwrap();
            assert_eq!(response.contains("served"), is_served);
        }
    }
}
