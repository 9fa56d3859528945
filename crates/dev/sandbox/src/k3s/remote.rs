//! Requests of nodes to servers besides the Kubernetes API.
//!
//! After `pkg/clientaccess/token.go` of k3s-io/k3s.

use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use http::Request;
use http::header::AUTHORIZATION;
use kube::{Client, Config};
use nico_runtime::causes;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use serde::Serialize;
use tokio::time::timeout;

/// How long a server may take to answer.
pub(crate) const ANSWER: Duration = Duration::from_secs(10);

/// Why a server gave nothing, in the words of k3s.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RemoteError {
    #[error("{url}: {status}")]
    Status {
        url: String,
        status: http::StatusCode,
    },
    #[error("Get \"{url}\": {why}")]
    Silent { url: String, why: String },
}

impl RemoteError {
    pub(crate) fn status(&self) -> Option<http::StatusCode> {
        match self {
            Self::Status { status, .. } => Some(*status),
            Self::Silent { .. } => None,
        }
    }
}

/// A client that tries each request once. Without an authority, it checks no certificate.
fn client(uri: http::Uri, authority: Option<&str>) -> kube::Result<Client> {
    let mut config = Config::new(uri);
    config.accept_invalid_certs = authority.is_none();
    // Otherwise each client reads all authorities of the system.
    let roots = CertificateDer::pem_slice_iter(authority.unwrap_or_default().as_bytes());
    config.root_cert = Some(roots.flatten().map(|it| it.to_vec()).collect());
    config.default_retry = false;
    Client::try_from(config)
}

/// A server, and who asks it.
pub(crate) struct Remote {
    url: String,
    credentials: Option<String>,
    authority: Option<String>,
}

impl Remote {
    /// A server that is asked by nobody in particular.
    pub(crate) fn new(url: &str) -> Self {
        Self {
            url: url.trim_end_matches('/').to_owned(),
            credentials: None,
            authority: None,
        }
    }

    /// The same for `server` or `node`, the two users that know the password of a cluster.
    pub(crate) fn known_as(url: &str, user: &str, password: &str) -> Self {
        let encoded = BASE64_STANDARD.encode(format!("{user}:{password}"));
        Self {
            credentials: Some(format!("Basic {encoded}")),
            ..Self::new(url)
        }
    }

    /// A server with a certificate of `authority`, in PEM, that is asked with a bootstrap token.
    pub(crate) fn with_bearer(url: &str, authority: &str, token: &str) -> Self {
        Self {
            credentials: Some(format!("Bearer {token}")),
            authority: Some(authority.to_owned()),
            ..Self::new(url)
        }
    }

    /// Asks for a path, with further headers.
    pub(crate) async fn get(
        &self,
        path: &str,
        headers: &[(&str, &str)],
    ) -> Result<String, RemoteError> {
        self.send(Request::get(path), headers, Vec::new()).await
    }

    /// Sends something to a path.
    pub(crate) async fn put<T: Serialize>(&self, path: &str, body: &T) -> Result<(), RemoteError> {
        let body = serde_json::to_vec(body).unwrap_or_default();
        self.send(Request::put(path), &[], body).await?;
        Ok(())
    }

    /// Sends something to a path, for its answer.
    pub(crate) async fn post<T: Serialize>(
        &self,
        path: &str,
        body: &T,
    ) -> Result<String, RemoteError> {
        let body = serde_json::to_vec(body).unwrap_or_default();
        self.send(Request::post(path), &[], body).await
    }

    async fn send(
        &self,
        mut request: http::request::Builder,
        headers: &[(&str, &str)],
        body: Vec<u8>,
    ) -> Result<String, RemoteError> {
        let path = request.uri_ref().map_or("", http::Uri::path);
        let url = format!("{}{path}", self.url);
        let silent = |why: String| RemoteError::Silent {
            url: url.clone(),
            why: why.to_lowercase(),
        };
        let uri = self.url.parse();
        let uri = uri.map_err(|_| silent("this is no URL".to_owned()))?;
        let client = client(uri, self.authority.as_deref());
        let client = client.map_err(|error| silent(causes::chain(&error)))?;
        if let Some(credentials) = &self.credentials {
            request = request.header(AUTHORIZATION, credentials);
        }
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let request = request.body(body);
        let request = request.map_err(|error| silent(error.to_string()))?;
        match timeout(ANSWER, client.request_text(request)).await {
            Ok(Ok(text)) => Ok(text),
            Ok(Err(kube::Error::Api(answer))) => Err(RemoteError::Status {
                url,
                status: http::StatusCode::from_u16(answer.code)
                    .unwrap_or(http::StatusCode::INTERNAL_SERVER_ERROR),
            }),
            Ok(Err(error)) => {
                let causes = causes::of(&error);
                Err(silent(causes.last().cloned().unwrap_or_default()))
            }
            Err(_) => Err(silent("context deadline exceeded".to_owned())),
        }
    }
}
