//! Routes that share the port of the API.

use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::response::Response;
use http::header::ACCEPT;
use hyper::Request;
use tower::ServiceExt;

use crate::access::MASTERS;
use crate::identity::Identity;

/// The extension of a request to [mounted](crate::Server::mount) routes whose client certificate is of the
/// group `system:masters`.
#[derive(Clone, Copy, Debug)]
pub struct Administrator;

/// Routes that authenticate their requests themselves.
#[derive(Debug)]
pub(crate) struct Mount {
    /// The first segments of their paths.
    pub segments: &'static [&'static str],
    /// What answers.
    pub router: Router,
}

impl Mount {
    /// Whether a request is for these routes. So is that of a browser for `/`.
    pub(crate) fn takes(&self, request: &Request<Body>) -> bool {
        let first = request.uri().path().split('/').nth(1).unwrap_or_default();
        let accepted = request.headers().get(ACCEPT);
        self.segments.contains(&first)
            || first.is_empty()
                && accepted.is_some_and(|it| it.as_bytes().starts_with(b"text/html"))
    }

    /// Answers a request. `connection` is the user of the client certificate.
    pub(crate) async fn respond(
        &self,
        mut request: Request<Body>,
        connection: Option<&Arc<Identity>>,
    ) -> Response {
        if connection.is_some_and(|user| user.groups.iter().any(|group| group == MASTERS)) {
            request.extensions_mut().insert(Administrator);
        }
        let Ok(response) = self.router.clone().oneshot(request).await;
        response
    }
}
