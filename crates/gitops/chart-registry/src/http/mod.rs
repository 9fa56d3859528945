//! Requests to registries, with their headers and errors. Redirects and logging in are left to the caller.

mod answer;

use std::io::Read;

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

pub(crate) struct Transport {
    pub(crate) options: Options,
    client: nico_http::Client,
}

impl Transport {
    pub(crate) fn new(options: Options) -> Self {
        Self {
            client: nico_http::Client::new(options.environment.clone(), options.timeout),
            options,
        }
    }

    pub(crate) async fn send(&self, ask: Ask<'_>) -> Result<Answer, Error> {
        let (url, wanted) = (ask.url, ask.wanted);
        let request =
            request(ask).ok_or_else(|| Error::invalid(&format!("{url} is not a valid URL")))?;
        let failed = |error| failure(url, wanted, error);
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

fn failure(url: &Url, wanted: Wanted, error: nico_http::Error) -> Error {
    use nico_http::Error as Http;
    let (host, reason) = (url.host.clone(), line(&error.to_string()));
    match error {
        Http::Invalid(problem) => Error::invalid(&problem),
        Http::Connect(_) => Error::Unreachable { host, reason },
        Http::UnknownIssuer | Http::Tls(_) => Error::Tls { host, reason },
        Http::NotTls => Error::Tls {
            host,
            reason: format!(
                "{reason}; use `insecure: true` for an OCI source (--plain-http for a new app), \
                 or an http:// URL for a Helm repository"
            ),
        },
        Http::NoResponse(cause) => Error::broken(url, &format!("sent no response: {cause}")),
        Http::TimedOut { timeout, received } => Error::Slow {
            host,
            timeout,
            received,
        },
        Http::Truncated(bytes) => Error::broken(url, &format!("was truncated after {bytes} bytes")),
        Http::TooLarge => Error::broken(url, &format!("is larger than {} MiB", wanted.limit >> 20)),
    }
}
