//! HTTP requests to a device. They open no session, because a BMC has few.

use std::sync::Arc;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use http::header::{AUTHORIZATION, WWW_AUTHENTICATE};
use http::{Request, Response};

use crate::digest::Challenge;
use crate::error::Error;
use crate::pin::Pin;

/// Parts of the errors by which rustls reports ciphers, keys or certificates that it does not support.
const OLD_TLS: [&str; 5] = [
    "HandshakeFailure",
    "ProtocolVersion",
    "InsufficientSecurity",
    "peer is incompatible",
    "invalid peer certificate",
];

/// All are empty for a device without a password.
#[derive(Clone, Default)]
pub(crate) struct Credentials {
    pub(crate) username: String,
    pub(crate) password: String,
    pub(crate) token: String,
}

pub(crate) struct Web {
    client: nico_http::Client,
    pin: Arc<Pin>,
    pub(crate) credentials: Credentials,
}

impl Web {
    pub(crate) fn new(credentials: Credentials, fingerprint: &str, timeout: Duration) -> Self {
        let (pin, tls) = Pin::config(fingerprint);
        Self {
            client: nico_http::Client::direct(tls, timeout),
            pin,
            credentials,
        }
    }

    /// Sends a request with basic authentication. A BMC may count one without it as a failed login.
    pub(crate) async fn send(
        &self,
        request: http::Result<Request<String>>,
    ) -> Result<Response<Vec<u8>>, Error> {
        accepted(self.exchange(valid(request)?, Some(self.basic())).await?)
    }

    /// Sends a request, and authenticates as the device demands, unless the request has its own `Authorization`.
    pub(crate) async fn negotiate(
        &self,
        request: http::Result<Request<String>>,
    ) -> Result<Response<Vec<u8>>, Error> {
        let request = valid(request)?;
        let mut response = self.exchange(request.clone(), None).await?;
        if request.headers().contains_key(AUTHORIZATION) {
            return accepted(response);
        }
        let target = request.uri().path_and_query().map_or("/", |it| it.as_str());
        for is_repeated in [false, true] {
            let headers = response.headers().get_all(WWW_AUTHENTICATE).iter();
            let headers = Vec::from_iter(headers.filter_map(|it| it.to_str().ok()));
            if response.status() != 401 || headers.is_empty() {
                break;
            }
            // Only a nonce that has expired is worth another attempt. Any other refusal may count as a failed login.
            let authorization = match Challenge::among(&headers)? {
                Some(challenge) if !is_repeated || challenge.is_stale() => challenge.answer(
                    (&self.credentials.username, &self.credentials.password),
                    (request.method().as_str(), target, request.body()),
                    &format!("{:032x}", rand::random::<u128>()),
                ),
                None if !is_repeated => self.basic(),
                _ => break,
            };
            response = self.exchange(request.clone(), Some(authorization)).await?;
        }
        accepted(response)
    }

    fn basic(&self) -> String {
        let Credentials {
            username, password, ..
        } = &self.credentials;
        format!(
            "Basic {}",
            BASE64_STANDARD.encode(format!("{username}:{password}"))
        )
    }

    async fn exchange(
        &self,
        mut request: Request<String>,
        authorization: Option<String>,
    ) -> Result<Response<Vec<u8>>, Error> {
        if let Some(value) = authorization.and_then(|it| it.into_bytes().try_into().ok()) {
            request.headers_mut().insert(AUTHORIZATION, value);
        }
        self.client
            .send(request, 1 << 20)
            .await
            .map_err(|error| match self.pin.refused.get() {
                Some(fingerprint) => Error::Certificate(fingerprint.clone()),
None if OLD_TLS.iter().any(|it| error.to_string().contains(it)) => Error::Other(format!(
"the device's TLS is too old ({error}): NICO needs TLS 1.2 with ECDHE and GCM, and an X.509 v3 certificate with at \
                     least RSA-2048; update its firmware or its certificate, or use IPMI")),
                None => Error::Unreachable(error.to_string()),
            })
    }
}

fn valid(request: http::Result<Request<String>>) -> Result<Request<String>, Error> {
    request.map_err(|_| "the device's URL or a header is invalid".into())
}

fn accepted(response: Response<Vec<u8>>) -> Result<Response<Vec<u8>>, Error> {
    if response.status() == 401 {
        Err(Error::Rejected)
    } else {
        Ok(response)
    }
}
