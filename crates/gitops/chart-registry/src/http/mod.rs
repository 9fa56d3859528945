//! One request of HTTP, bounded in time and size. Redirects and logging in are left to the caller.

mod answer;
mod connect;

use std::io::Read;

use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use http::{HeaderValue, Method, Request, header};
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use nico_runtime::causes::chain;
use nico_runtime::proxy::Proxy;
use tokio_util::task::AbortOnDropHandle;

pub(crate) use self::answer::Answer;
use self::connect::Connector;
use crate::error::Error;
use crate::options::Options;
use crate::url::Url;

/// The count of redirects that are followed, as in Go.
pub(crate) const REDIRECTS: usize = 10;
/// The bytes that are read of an answer that is no success.
const LONGEST_FAILURE: usize = 64 << 10;
const AGENT: &str = concat!("nico/", env!("CARGO_PKG_VERSION"));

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
    connector: Connector,
}

impl Transport {
    pub(crate) fn new(options: Options) -> Self {
        Self {
            connector: Connector::new(options.variable("SSL_CERT_FILE")),
            options,
        }
    }

    pub(crate) async fn send(&self, ask: Ask<'_>) -> Result<Answer, Error> {
        let (host, timeout) = (ask.url.host.clone(), self.options.timeout);
        let mut received = None;
        let exchange = Box::pin(self.exchange(ask, &mut received));
        let ended = tokio::time::timeout(timeout, exchange).await;
        ended.unwrap_or(Err(Error::Slow {
            host,
            timeout,
            received,
        }))
    }

    async fn exchange(&self, ask: Ask<'_>, received: &mut Option<u64>) -> Result<Answer, Error> {
        let (url, wanted) = (ask.url, ask.wanted);
        let no_url = || Error::invalid(&format!("{url} is no URL"));
        let uri = url.uri().ok_or_else(no_url)?;
        let proxy = Proxy::on_the_way_to(&uri, |name| self.options.variable(name))
            .map_err(|error| Error::invalid(&error.to_string()))?;
        let request = request(ask, proxy.as_ref()).map_err(|_| no_url())?;
        let socket = self.connector.connect(url, &uri, proxy.as_ref()).await?;

        let silent = |error| Error::broken(url, &format!("gives no answer: {}", chain(&error)));
        let handshake = http1::handshake(TokioIo::new(socket)).await;
        let (mut sender, connection) = handshake.map_err(silent)?;
        let _connection = AbortOnDropHandle::new(tokio::spawn(connection));
        let response = sender.send_request(request).await.map_err(silent)?;
        let (head, mut body) = response.into_parts();
        let mut answer = Answer {
            url: url.clone(),
            status: head.status,
            headers: head.headers,
            body: Vec::new(),
        };

        let too_large =
            || Error::broken(url, &format!("is larger than {} MiB", wanted.limit >> 20));
        let is_success = answer.status.is_success();
        let length = answer.header("content-length");
        if is_success && length.and_then(|it| it.parse().ok()) > Some(wanted.limit) {
            return Err(too_large());
        }
        *received = Some(0);
        while let Some(frame) = body.frame().await {
            match frame {
                Ok(frame) => answer
                    .body
                    .extend_from_slice(&frame.into_data().unwrap_or_default()),
                Err(_) if is_success => {
                    let bytes = answer.body.len();
                    return Err(answer.broken(&format!("is cut off after {bytes} bytes")));
                }
                Err(_) => break,
            }
            *received = Some(answer.body.len() as u64);
            if !is_success && answer.body.len() > LONGEST_FAILURE {
                break;
            }
            if *received > Some(wanted.limit) {
                return Err(too_large());
            }
        }
        if is_success && wanted.is_compressible && answer.header("content-encoding") == Some("gzip")
        {
            let mut plain = Vec::new();
            let mut unzipped = MultiGzDecoder::new(answer.body.as_slice()).take(wanted.limit + 1);
            let read = unzipped.read_to_end(&mut plain);
            if read.map_err(|_| answer.broken("is cut off or damaged"))? as u64 > wanted.limit {
                return Err(too_large());
            }
            answer.body = plain;
        }
        Ok(answer)
    }
}

fn request(ask: Ask<'_>, proxy: Option<&Proxy>) -> http::Result<Request<Full<Bytes>>> {
    let url = ask.url;
    // Without TLS, a proxy asks the server in our place.
    let forwarder = proxy.filter(|_| !url.is_tls);
    let origin = forwarder.map_or_else(String::new, |_| url.origin());
    let mut request = Request::builder()
        .uri(format!("{origin}{}{}", url.path, url.query))
        .header(header::HOST, &url.host)
        .header(header::USER_AGENT, AGENT)
        .header(header::ACCEPT, ask.wanted.accept);
    if ask.wanted.is_compressible {
        request = request.header(header::ACCEPT_ENCODING, "gzip");
    }
    if let Some(value) = ask.authorization {
        request = request.header(header::AUTHORIZATION, value);
    }
    if let Some(value) = forwarder.and_then(Proxy::authorization) {
        request = request.header(header::PROXY_AUTHORIZATION, value);
    }
    if ask.form.is_some() {
        request = request
            .method(Method::POST)
            .header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
    }
    request.body(Full::from(ask.form.unwrap_or_default()))
}
