//! Serves the reviews over HTTPS.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{DefaultBodyLimit, State};
use axum::http::StatusCode;
use axum::routing::post;
use axum::serve::Listener;
use axum::{Json, Router};
use hyper::server::conn::http1;
use hyper_util::rt::TokioIo;
use hyper_util::service::TowerToHyperService;
use serde_json::Value;
use tokio::net::TcpListener;
use tokio::sync::{Mutex, watch};
use tokio::task::{JoinSet, spawn_blocking};
use tokio_rustls::TlsAcceptor;

use crate::review::Review;

/// The API server waits for a webhook for at most this time.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A review has two objects, and the API server accepts 3 MiB for each.
const MAX_BODY: usize = 7 << 20;

/// Serves connections until the future is dropped. Without a certificate, a connection is closed at once.
pub(crate) async fn accept(
    mut listener: TcpListener,
    acceptor: watch::Receiver<Option<TlsAcceptor>>,
) {
    let router = Router::new()
        .route("/validate", post(validate))
        .layer(DefaultBodyLimit::max(MAX_BODY))
        .with_state(Arc::default());
    let mut connections = JoinSet::new();
    loop {
        let (stream, _) = Listener::accept(&mut listener).await;
        while connections.try_join_next().is_some() {}
        let acceptor = acceptor.borrow().clone();
        let service = TowerToHyperService::new(router.clone());
        connections.spawn(tokio::time::timeout(TIMEOUT, async move {
            let stream = TokioIo::new(acceptor?.accept(stream).await.ok()?);
            // The API server does not repeat a review that it sent while an idle connection was being closed.
            let connection = http1::Builder::new()
                .keep_alive(false)
                .serve_connection(stream, service);
            connection.await.ok()
        }));
    }
}

/// Callers are not authenticated, so reviews take turns and use at most one core.
async fn validate(
    State(turn): State<Arc<Mutex<()>>>,
    Json(review): Json<Review>,
) -> Result<Json<Value>, StatusCode> {
    let turn = turn.lock_owned().await;
    let answer = spawn_blocking(move || {
        let _turn = turn;
        Json(review.answer())
    });
    answer.await.map_err(|_| StatusCode::INTERNAL_SERVER_ERROR)
}
