//! Probes and metrics over HTTP.
//!
//! `/metrics` uses the OpenMetrics text format. `/healthz` and `/livez` succeed while the process
//! is running. `/readyz` succeeds once the process is the leader or a healthy standby.

use std::fmt;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::get;
use prometheus_client::encoding::text::encode;
use prometheus_client::registry::Registry;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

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
    let failed = |source| ListenError {
        endpoint,
        purpose,
        source,
    };
    let listener = listen(endpoint).await.map_err(failed)?;
    let address = listener.local_addr().map_err(failed)?;
    tokio::spawn(async move {
        let server = axum::serve(listener, router);
        if let Err(error) = server
            .with_graceful_shutdown(shutdown.cancelled_owned())
            .await
        {
            tracing::error!(%error, purpose, "the HTTP server failed");
        }
    });
    Ok(address)
}

/// Without an address, listens on IPv6 and IPv4, or only on IPv4 if the host has no IPv6.
async fn listen(Endpoint { address, port }: Endpoint) -> std::io::Result<TcpListener> {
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
