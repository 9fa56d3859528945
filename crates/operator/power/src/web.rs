//! HTTP requests to a device. They open no session, because a BMC has few.

use std::sync::Arc;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use http::header::{AUTHORIZATION, WWW_AUTHENTICATE};
use http::{Request, Response};

use crate::error::Error;
use crate::pin::{Pin, sha256};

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
        let response = self.exchange(request.clone(), None).await?;
        let challenge = response
            .headers()
            .get(WWW_AUTHENTICATE)
            .and_then(|it| it.to_str().ok());
        let Some(challenge) = challenge
            .filter(|_| response.status() == 401 && !request.headers().contains_key(AUTHORIZATION))
        else {
            return accepted(response);
        };
        let target = request.uri().path_and_query().map_or("/", |it| it.as_str());
        let authorization = match challenge.strip_prefix("Digest ") {
            Some(fields) => digest(
                &self.credentials,
                fields,
                (request.method().as_str(), target),
                &rand::random::<u32>().to_string(),
            )?,
            None => self.basic(),
        };
        accepted(self.exchange(request, Some(authorization)).await?)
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
        if let Some(value) = authorization.and_then(|it| it.parse().ok()) {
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

/// Answers a challenge of RFC 7616, which Shelly uses from its second generation on.
fn digest(
    credentials: &Credentials,
    challenge: &str,
    (method, target): (&str, &str),
    cnonce: &str,
) -> Result<String, Error> {
    let fields = challenge
        .split(',')
        .filter_map(|it| it.trim().split_once('='));
    let field = |name| {
        fields
            .clone()
            .find(|it| it.0 == name)
            .map(|it| it.1.trim_matches('"'))
    };
    let (Some("SHA-256"), Some(realm), Some(nonce)) =
        (field("algorithm"), field("realm"), field("nonce"))
    else {
        return Err("digest authentication is supported only with SHA-256".into());
    };
    let Credentials {
        username, password, ..
    } = credentials;
    let [user, request] = [
        format!("{username}:{realm}:{password}"),
        format!("{method}:{target}"),
    ]
    .map(sha256);
    let response = sha256(format!("{user}:{nonce}:00000001:{cnonce}:auth:{request}"));
    let quoted = [
        ("username", &**username),
        ("realm", realm),
        ("nonce", nonce),
        ("uri", target),
        ("cnonce", cnonce),
        ("response", &response),
    ];
    let quoted = quoted
        .into_iter()
        .chain(field("opaque").map(|it| ("opaque", it)));
    let start = "Digest algorithm=SHA-256, qop=auth, nc=00000001".to_owned();
    Ok(quoted.fold(start, |text, (name, value)| {
        format!("{text}, {name}={value:?}")
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_digest_is_that_of_the_example_in_its_rfc() {
        let credentials = Credentials {
            username: "Mufasa".to_owned(),
            password: "Circle of Life".to_owned(),
            ..Credentials::default()
        };
        let challenge = r#"realm="http-auth@example.org", algorithm=SHA-256, nonce="7ypf/xlj9XXwfDPEoM4URrv/xwf94BcCAzFZH4GiTo0v""#;
        let answer = digest(
            &credentials,
            challenge,
            ("GET", "/dir/index.html"),
            "f2/wE4q74E6zIJEtWaHKaf5wv/H5QzzpXusqGemxURZJ",
        )
        .unwrap();
        assert!(
            answer.contains("753927fa0e85d155564e2e272a28d1802ca10daf4496794697cf8db5856cb6c1"),
            "{answer}"
        );
    }
}
