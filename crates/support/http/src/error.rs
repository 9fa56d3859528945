//! Request failures, classified by what the user can do about them.

use std::io;
use std::iter::successors;
use std::time::Duration;

use crate::proxy::{Proxy, ProxyError};

type Cause = dyn std::error::Error + 'static;

/// A request did not produce a complete response. The message never contains the URL, whose query may be a secret.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// The request, the proxy variable or `SSL_CERT_FILE` is invalid. Nothing was sent.
    #[error("{0}")]
    Invalid(String),
    /// The connection to the server or the proxy failed.
    #[error("{0}")]
    Connect(String),
    /// The server's certificate is signed by a CA that is not trusted.
    #[error(
        "the certificate is from an unknown authority; set SSL_CERT_FILE to a file with the CA certificate"
    )]
    UnknownIssuer,
    /// The server did not respond with TLS.
    #[error("the server seems to speak plain HTTP")]
    NotTls,
    /// The TLS handshake failed for another reason.
    #[error("{0}")]
    Tls(String),
    /// The server closed the connection or sent something other than HTTP.
    #[error("no response: {0}")]
    NoResponse(String),
    /// The response was not complete in time.
    #[error("timed out after {timeout:?}")]
    TimedOut {
        /// The timeout of the request.
        timeout: Duration,
        /// The number of body bytes received, or `None` if the response had not started.
        received: Option<u64>,
    },
    /// The connection closed after this many bytes of the body.
    #[error("the response is cut off after {0} bytes")]
    Truncated(u64),
    /// The body exceeds the size limit.
    #[error("the response is too large")]
    TooLarge,
    /// The body cannot be written to its file.
    #[error("cannot save the response: {0}")]
    Save(String),
}

impl From<ProxyError> for Error {
    fn from(error: ProxyError) -> Self {
        Self::Invalid(error.to_string())
    }
}

impl Error {
    /// Classifies a failure before the response started.
    pub(crate) fn from_reqwest(error: reqwest::Error, proxy: Option<&Proxy>) -> Self {
        let error = error.without_url();
        let root = successors(Some(&error as &Cause), |&cause| source(cause)).last();
        let root = root.unwrap_or(&error);
        let cause = match proxy {
            Some(proxy) => format!("through the proxy {proxy}: {root}"),
            None => root.to_string(),
        };
        match root.downcast_ref() {
            Some(rustls::Error::InvalidCertificate(rustls::CertificateError::UnknownIssuer)) => {
                Self::UnknownIssuer
            }
            // With a proxy that uses TLS, either of the two handshakes may have failed.
            Some(rustls::Error::InvalidMessage(_)) if !proxy.is_some_and(Proxy::uses_tls) => {
                Self::NotTls
            }
            Some(_) => Self::Tls(cause),
            None if error.is_builder() => Self::Invalid(cause),
            None if error.is_connect() => Self::Connect(cause),
            None => Self::NoResponse(cause),
        }
    }
}

/// `io::Error::source` skips the error that it wraps, which would hide errors of rustls.
fn source(error: &Cause) -> Option<&Cause> {
    match error.downcast_ref::<io::Error>() {
        Some(error) => error.get_ref().map(|inner| inner as &Cause),
        None => error.source(),
    }
}
