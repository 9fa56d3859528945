//! An answer before it is sent, and the faults that spoil it.

use std::io::{self, Read};
use std::time::Duration;

use axum::body::Body;
use axum::http::Response;
use flate2::Compression;
use flate2::read::GzEncoder;
use futures::{StreamExt, stream};
use serde_json::json;

/// A way in which a registry fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// No answer, ever.
    Slow,
    /// The body comes at ten bytes a second.
    Trickle,
    /// This status. 429 has `Retry-After: 30`.
    Status(u16),
    /// 200 and a page of HTML, as from the portal of a guest network.
    Garbage,
    /// The connection ends in the middle of the body.
    Cut,
    /// Archives and other blobs are not those of their digest.
    WrongDigest,
    /// Each page of tags has a next one.
    EndlessPages,
    /// Each URL redirects to itself.
    EndlessRedirects,
}

pub(super) struct Answer {
    status: u16,
    headers: Vec<(&'static str, String)>,
    body: Vec<u8>,
}

pub(super) const BYTES: &str = "application/octet-stream";

impl Answer {
    pub(super) fn new(status: u16, media_type: &str, body: impl Into<Vec<u8>>) -> Self {
        Self {
            status,
            headers: vec![("content-type", media_type.to_owned())],
            body: body.into(),
        }
    }

    /// In the form of the distribution specification, "Error Codes".
    pub(super) fn error(status: u16, code: &str) -> Self {
        let message = code.to_lowercase().replace('_', " ");
        let body = json!({"errors": [{"code": code, "message": message}]});
        Self::new(status, "application/json", body.to_string())
    }

    pub(super) fn redirect(target: String) -> Self {
        Self::new(307, "text/plain", "").with("location", target)
    }

    pub(super) fn with(mut self, name: &'static str, value: String) -> Self {
        self.headers.push((name, value));
        self
    }

    pub(super) fn compressed(mut self) -> Self {
        let plain = std::mem::take(&mut self.body);
        let read =
            GzEncoder::new(plain.as_slice(), Compression::fast()).read_to_end(&mut self.body);
        read.expect("memory can be read");
        self.with("content-encoding", "gzip".to_owned())
    }

    /// `target` is the path and the query that were asked for.
    pub(super) async fn send(mut self, fault: Option<Fault>, target: &str) -> Response<Body> {
        match fault {
            Some(Fault::Slow) => return std::future::pending().await,
            Some(Fault::Status(429)) => {
                self = Self::error(429, "TOOMANYREQUESTS").with("retry-after", "30".to_owned());
            }
            Some(Fault::Status(401)) => self = Self::error(401, "UNAUTHORIZED"),
            Some(Fault::Status(403)) => self = Self::error(403, "DENIED"),
            Some(Fault::Status(status)) => self = Self::new(status, "text/plain", "It failed."),
            Some(Fault::Garbage) => {
                self = Self::new(200, "text/html", "<!DOCTYPE html>\n<h1>Welcome</h1>\n");
            }
            Some(Fault::EndlessRedirects) => self = Self::redirect(target.to_owned()),
            // The time in the header of gzip: the archive can still be unpacked.
            Some(Fault::WrongDigest) if self.headers[0].1 == BYTES && self.body.len() > 4 => {
                self.body[4] ^= 1;
            }
            _ => {}
        }
        let mut response = Response::builder()
            .status(self.status)
            .header("content-length", self.body.len());
        for (name, value) in self.headers {
            response = response.header(name, value);
        }
        let body = match fault {
            Some(Fault::Trickle) => in_parts(self.body.iter().map(|it| Ok(vec![*it])).collect()),
            Some(Fault::Cut) => {
                self.body.truncate(self.body.len() / 2);
                in_parts(vec![Ok(self.body), Err(io::ErrorKind::BrokenPipe.into())])
            }
            _ => Body::from(self.body),
        };
        response.body(body).expect("status and headers are valid")
    }
}

/// A body with a pause before each part, in which the one before is sent.
fn in_parts(parts: Vec<io::Result<Vec<u8>>>) -> Body {
    Body::from_stream(stream::iter(parts).then(|part| async {
        tokio::time::sleep(Duration::from_millis(100)).await;
        part
    }))
}
