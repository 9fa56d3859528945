//! Answers the requests on a connection.

use std::error::Error;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use axum::body::Body;
use axum::extract::Query;
use axum::response::Response;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use tokio::io::{AsyncRead, AsyncWrite};

use super::{Addresses, Interceptor, Mount, Next, timeouts};
use crate::faults::{Faults, Link};
use crate::identity::Identity;
use crate::request::Request;
use crate::request::options;
use crate::request::warnings::Warnings;
use crate::response;
use crate::state::Api;
use crate::status::Status;

/// The largest body that is read, in bytes; the real server takes 3 MiB.
const BODY_LIMIT: usize = 3 * 1024 * 1024;

/// Reads requests and has them answered.
#[derive(Clone, Debug)]
pub(crate) struct Responder {
    /// What is served.
    pub api: Arc<Api>,
    /// What goes wrong on purpose.
    pub faults: Faults,
    /// Routes beside the API.
    pub mount: Arc<OnceLock<Mount>>,
    /// The embedding program's interceptor, and the addresses of this connection.
    pub interceptor: Option<(Arc<dyn Interceptor>, Addresses)>,
}

impl Responder {
    /// Answers the requests that come on a stream, in HTTP/1.1 or HTTP/2, until it ends.
    /// `connection` is who the connection itself says that the client is.
    ///
    /// # Errors
    /// If what comes is not HTTP, or the stream breaks.
    pub(crate) async fn serve(
        &self,
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        connection: Option<&Arc<Identity>>,
        link: &Link,
    ) -> Result<(), Box<dyn Error + Send + Sync>> {
        timeouts::serve(stream, timeouts::TIMEOUTS, |request| {
            let (responder, identity, link) = (self.clone(), connection.cloned(), link.clone());
            async move { responder.intercept(request, identity, &link).await }
        })
        .await
    }

    async fn intercept(
        &self,
        request: hyper::Request<Body>,
        certificate: Option<Arc<Identity>>,
        link: &Link,
    ) -> Response {
        let next: Next<'_> = Box::new(move |request, identity| {
            Box::pin(async move { self.respond(request, identity.as_ref(), link).await })
        });
        match &self.interceptor {
            Some((interceptor, addresses)) => {
                interceptor
                    .intercept(request, *addresses, certificate, next)
                    .await
            }
            None => next(request, certificate).await,
        }
    }

    async fn respond(
        &self,
        request: hyper::Request<Body>,
        connection: Option<&Arc<Identity>>,
        link: &Link,
    ) -> Response {
        if let Some(mount) = self.mount.get().filter(|mount| mount.takes(&request)) {
            return mount.respond(request, connection).await;
        }
        let begun = Instant::now();
        let method = request.method().clone();
        let uri = request.uri().clone();
        let response = match self.read(request, connection).await {
            Ok(request) => self.faults.serve(&self.api, &request, link).await,
            Err(status) => response::error(&status),
        };
        tracing::debug!(
            %method,
            path = uri.path(),
            query = uri.query().unwrap_or_default(),
            status = response.status().as_u16(),
            elapsed = ?begun.elapsed(),
            "request"
        );
        response::finish(response, &method)
    }

    async fn read(
        &self,
        request: hyper::Request<Body>,
        connection: Option<&Arc<Identity>>,
    ) -> Result<Request, Status> {
        let (head, body) = request.into_parts();
        let access = &self.api.access;
        let identity = access
            .identify(
                &*self.api.storage,
                head.uri.path(),
                &head.headers,
                connection,
            )
            .await?;
        let Query(query) = Query::<Vec<(String, String)>>::try_from_uri(&head.uri)
            .map_err(|error| Status::bad_request(format!("cannot read the query: {error}")))?;
        let body = Limited::new(body, BODY_LIMIT)
            .collect()
            .await
            .map_err(|error| {
                if error.is::<LengthLimitError>() {
                    Status::too_large(format!("limit is {BODY_LIMIT} bytes"))
                } else {
                    Status::bad_request(format!("cannot read the body: {error}"))
                }
            })?;
        Ok(Request {
            method: head.method,
            path: head.uri.path().to_owned(),
            query: options::Query(query),
            headers: head.headers,
            body: body.to_bytes(),
            identity,
            warnings: Warnings::default(),
        })
    }
}
