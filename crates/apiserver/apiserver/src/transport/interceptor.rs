//! The hook through which the program that embeds the server applies its own access policy.

use std::net::SocketAddr;
use std::sync::Arc;

use async_trait::async_trait;
use axum::extract::Request;
use axum::response::Response;
use futures::future::BoxFuture;

use crate::identity::Identity;

/// The two ends of a connection.
#[derive(Clone, Copy, Debug)]
pub struct Addresses {
    /// The client's address.
    pub peer: SocketAddr,
    /// The address at which the client reached the server.
    pub local: SocketAddr,
}

/// Serves a request as if its client certificate had the given identity.
pub type Next<'a> =
    Box<dyn FnOnce(Request, Option<Arc<Identity>>) -> BoxFuture<'a, Response> + Send + 'a>;

/// Handles every request before the server does, including those for mounted routes.
#[async_trait]
pub trait Interceptor: std::fmt::Debug + Send + Sync {
    /// Returns its own response, or that of `next`. `certificate` is the identity in the verified
    /// client certificate.
    async fn intercept(
        &self,
        request: Request,
        addresses: Addresses,
        certificate: Option<Arc<Identity>>,
        next: Next<'_>,
    ) -> Response;
}
