//! Replaces fault injection in builds without the feature `simulation`: every request is served as it is.

use std::sync::Arc;

use axum::response::Response;
use tokio::net::TcpStream;

use crate::request::Request;
use crate::router::handle;
use crate::state::Api;

/// An empty set of fault rules.
#[derive(Clone, Debug, Default)]
pub(crate) struct Faults {}

impl Faults {
    pub(crate) async fn serve(&self, api: &Arc<Api>, request: &Request, _: &Link) -> Response {
        handle(api, request).await
    }
}

/// A connection that no request can reset.
#[derive(Clone, Debug, Default)]
pub(crate) struct Link {}

impl Link {
    pub(crate) fn socket(&self, stream: TcpStream) -> TcpStream {
        stream
    }

    pub(crate) async fn was_reset(&self) {
        std::future::pending::<()>().await;
    }
}
