//! Requests to registries, with their headers and errors. Redirects and logging in are left to the caller.

mod answer;

use std::collections::BTreeMap;
use std::io::Read;
use std::sync::Arc;

use flate2::read::MultiGzDecoder;
use http::{HeaderValue, Method, Request, header};

pub(crate) use self::answer::Answer;
use crate::error::{Error, line};
use crate::options::Options;
use crate::url::Url;

/// The count of redirects that are followed, as in Go.
pub(crate) const REDIRECTS: usize = 10;

/// The kind of content that is asked for.
#[derive(Clone, Copy)]
pub(crate) struct Wanted {
    /// The header `Accept`.
    pub(crate) accept: &'static str,
    /// Its greatest size in bytes.
    pub(crate) limit: u64,
    /// True for text that may be sent compressed.
    pub(crate) is_compressible: bool,
}

pub(crate) struct Ask<'a> {
    pub(crate) url: &'a Url,
    pub(crate) wanted: Wanted,
    pub(crate) authorization: Option<&'a HeaderValue>,
    /// A form to post. Without one, the request is a GET.
    pub(crate) form: Option<String>,
}

#[derive(Clone)]
pub(crate) struct Transport {
    pub(crate) options: Arc<Options>,
    client: Arc<nico_http::Client>,
    /// The reason why the certificates of the source are not used, which may explain a failed connection.
    pub(crate) unused_certificates: Option<String>,
}

impl Transport {
    pub(crate) fn new(options: Options) -> Self {
        Self {
            client: nico_http::Client::new(options.environment.clone(), options.timeout).into(),
            options: options.into(),
            unused_certificates: None,
        }
    }

    /// A transport with the certificates in the data of a Secret, as Flux reads them. `place` names the Secret.
    pub(crate) fn with_certificates(
        &self,
        data: &BTreeMap<String, String>,
        place: &str,
    ) -> Result<Self, String> {
        let pem = |key: &str, older: &str| data.get(key).or(data.get(older)).map(String::as_str);
        let ca = pem("ca.crt", "caFile");
        let identity = match (pem("tls.crt", "certFile"), pem("tls.key", "keyFile")) {
            (Some(certificate), Some(key)) => Some((certificate, key)),
            (None, None) if ca.is_some() => None,
            (None, None) => return Err(format!("{place} has neither `ca.crt` nor `tls.crt`")),
            _ => return Err(format!("{place} has only one of `tls.crt` and `tls.key`")),
        };
        let client = self.client.with_certificates(ca, identity);
        let client = client.map_err(|error| format!("{place} cannot be used: {error}"))?;
        Ok(Self {
            client: client.into(),
            ..self.clone()
        })
    }

    pub(crate) async fn send(&self, ask: Ask<'_>) -> Result<Answer, Error> {
        let (url, wanted) = (ask.url, ask.wanted);
        let request =
            request(ask).ok_or_else(|| Error::invalid(&format!("{url} is not a valid URL")))?;
        let failed = |error| failure(url, wanted, error, self.unused_certificates.as_deref());
        let (head, body) = self
            .client
            .send(request, wanted.limit)
            .await
            .map_err(failed)?
            .into_parts();
        let mut answer = Answer {
            url: url.clone(),
            status: head.status,
            headers: head.headers,
            body,
        };
        if answer.status.is_success()
            && wanted.is_compressible
            && answer.header("content-encoding") == Some("gzip")
        {
            let mut plain = Vec::new();
            let mut unzipped = MultiGzDecoder::new(answer.body.as_slice()).take(wanted.limit + 1);
            let read = unzipped.read_to_end(&mut plain);
            if read.map_err(|_| answer.broken("is truncated or corrupt"))? as u64 > wanted.limit {
                return Err(failed(nico_http::Error::TooLarge));
            }
            answer.body = plain;
        }
        Ok(answer)
    }
}

fn request(ask: Ask<'_>) -> Option<Request<String>> {
    let mut request = Request::get(ask.url.uri()?).header(header::ACCEPT, ask.wanted.accept);
    if ask.wanted.is_compressible {
        request = request.header(header::ACCEPT_ENCODING, "gzip");
    }
    if let Some(value) = ask.authorization {
        request = request.header(header::AUTHORIZATION, value);
    }
    if ask.form.is_some() {
        request = request
            .method(Method::POST)
            .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
    }
    request.body(ask.form.unwrap_or_default()).ok()
}

fn failure(url: &Url, wanted: Wanted, error: nico_http::Error, unused: Option<&str>) -> Error {
    use nico_http::Error as Http;
    let unused = unused.map_or_else(String::new, |why| format!("; {}", line(why)));
    let (host, reason) = (url.host.clone(), line(&error.to_string()));
    match error {
        Http::Invalid(problem) | Http::Save(problem) => Error::invalid(&problem),
        Http::Connect(_) => Error::Unreachable { host, reason },
        Http::UnknownIssuer | Http::Tls(_) => Error::Tls {
            host,
            reason: reason + &unused,
        },
        Http::NotTls => Error::Tls {
            host,
            reason: format!(
                "{reason}; use `insecure: true` for an OCI source (--plain-http for a new app), \
                 or an http:// URL for a Helm repository"
            ),
        },
        // With TLS 1.3, a server refuses a client without a certificate after the handshake.
        Http::NoResponse(cause) => {
            Error::broken(url, &format!("sent no response: {cause}{unused}"))
        }
        Http::TimedOut { timeout, received } => Error::Slow {
            host,
            timeout,
            received,
        },
        Http::Truncated(bytes) => Error::broken(url, &format!("was truncated after {bytes} bytes")),
        Http::TooLarge => Error::broken(url, &format!("is larger than {} MiB", wanted.limit >> 20)),
    }
}
