//! Answers of servers, and the errors that their statuses stand for.

use std::time::Duration;

use http::{HeaderMap, StatusCode};
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;
use serde_json::Value;

use crate::document;
use crate::error::Error;
use crate::url::Url;

/// A complete answer.
pub(crate) struct Answer {
    /// The URL that gave it.
    pub(crate) url: Url,
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Vec<u8>,
}

impl Answer {
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    /// All values of a header that can be repeated.
    pub(crate) fn all(&self, name: &str) -> Vec<&str> {
        let values = self.headers.get_all(name).iter();
        values.filter_map(|value| value.to_str().ok()).collect()
    }

    pub(crate) fn is_refusal(&self) -> bool {
        matches!(self.status.as_u16(), 401 | 403)
    }

    pub(crate) fn broken(&self, problem: &str) -> Error {
        Error::broken(&self.url, problem)
    }

    pub(crate) fn refused(&self, advice: String) -> Error {
        Error::Refused {
            host: self.url.host.clone(),
            status: self.status.as_u16(),
            advice,
        }
    }

    /// The target of a redirect, if this is one.
    pub(crate) fn redirect(&self) -> Result<Option<Url>, Error> {
        if !matches!(self.status.as_u16(), 301..=303 | 307 | 308) {
            return Ok(None);
        }
        self.follow(self.header("location").unwrap_or_default())
            .map(Some)
    }

    /// The target of a reference in a header. It may not lead out of TLS.
    pub(crate) fn follow(&self, reference: &str) -> Result<Url, Error> {
        match self.url.join(reference).filter(|_| !reference.is_empty()) {
            None => Err(self.broken("refers to an invalid URL")),
            Some(next) if self.url.is_tls && !next.is_tls => {
                Err(self.broken(&format!("refers to {next}, which does not use TLS")))
            }
            Some(next) => Ok(next),
        }
    }

    /// Goes on with 200, and turns every other status into an error.
    pub(crate) fn success(self) -> Result<Self, Error> {
        match self.status.as_u16() {
            200 => Ok(self),
            429 => Err(Error::RateLimited {
                host: self.url.host.clone(),
                retry_after: self
                    .header("retry-after")
                    .and_then(|text| retry_after(text, Timestamp::now())),
            }),
            _ => {
                // The form of errors in the OCI distribution specification.
                let body: Value = serde_json::from_slice(&self.body).unwrap_or_default();
                let message = body["errors"][0]["message"].as_str();
                let message = message.map_or_else(String::new, |text| format!(": {text}"));
                Err(self.broken(&format!("responded with {}{message}", self.status)))
            }
        }
    }

    /// The body as an object of JSON. `what` is its name in an error.
    pub(crate) fn json(&self, what: &str) -> Result<Value, Error> {
        match serde_json::from_slice(&self.body) {
            Ok(value @ Value::Object(_)) => Ok(value),
            _ if document::is_html(&self.body) => {
                Err(self.broken(&format!("is not a valid {what}: it is an HTML page")))
            }
            _ => Err(self.broken(&format!("is not a valid {what}: it is not a JSON object"))),
        }
    }
}

/// Seconds or a date (RFC 9110, section 10.2.3).
fn retry_after(text: &str, now: Timestamp) -> Option<Duration> {
    let seconds = text.trim().parse().ok().or_else(|| {
        let then = DateTimeParser::new().parse_timestamp(text).ok()?;
        Some(u64::try_from(then.as_second() - now.as_second()).unwrap_or(0))
    });
    seconds.map(Duration::from_secs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_to_wait_is_seconds_or_a_date() {
        let now = "2026-03-01T12:00:00Z".parse().unwrap();
        for (text, expected) in [
            ("30", Some(30)),
            ("Sun, 01 Mar 2026 12:02:00 GMT", Some(120)),
            ("Sun, 01 Mar 2026 11:00:00 GMT", Some(0)),
            ("soon", None),
        ] {
            assert_eq!(retry_after(text, now), expected.map(Duration::from_secs));
        }
    }

    #[test]
    fn no_header_leads_out_of_tls() {
        let answer = Answer {
            url: Url::parse("https://example.org/a").unwrap(),
            status: StatusCode::FOUND,
            headers: HeaderMap::new(),
            body: Vec::new(),
        };
        assert!(answer.follow("https://cdn.example.org/a").is_ok());
        let error = answer.follow("http://example.org/a?sig=1").err().unwrap();
        assert!(error.to_string().ends_with("/a, which does not use TLS"));
    }
}
