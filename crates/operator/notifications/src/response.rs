//! Decides from a provider's response whether a message is delivered, retried or dropped.

use std::time::Duration;

use http::Response;
use k8s_openapi::jiff::Timestamp;
use k8s_openapi::jiff::fmt::rfc2822::DateTimeParser;
use nico_terminal::text::{abridge, printable};
use serde_json::Value;

use crate::request::Endpoint;

/// A failed attempt to deliver a message.
#[derive(Debug)]
pub(crate) struct Failure {
    pub(crate) cause: String,
    /// The least time until the next attempt; `None` if the message itself is refused.
    pub(crate) retry_after: Option<Duration>,
    /// Whether any other message would fail too.
    pub(crate) affects_all: bool,
}

impl From<String> for Failure {
    fn from(cause: String) -> Self {
        Self {
            cause,
            retry_after: Some(Duration::ZERO),
            affects_all: true,
        }
    }
}

/// A wrong address or token is retried, so that nothing is lost until a user has corrected the Secret.
pub(crate) fn judge(
    endpoint: &Endpoint,
    response: &Response<Vec<u8>>,
    now: Timestamp,
) -> Result<(), Failure> {
    let (status, body) = (response.status(), String::from_utf8_lossy(response.body()));
    // GitLab refuses the state that a commit has already.
    if status.is_success() || status == 400 && body.contains("Cannot transition status") {
        return Ok(());
    }
    let json: Value = serde_json::from_str(&body).unwrap_or_default();
    let code = body
        .bytes()
        .all(|it| it.is_ascii_lowercase() || it == b'_')
        .then_some(&*body);
    let detail = match status.is_redirection() {
        true => Some("redirects are not followed"),
        false => json["message"].as_str().or(json["error"].as_str()).or(code),
    };
    let detail = abridge(
        printable(&redact(endpoint, detail.unwrap_or_default())),
        200,
    );
    let seconds = requested_wait(response, now).unwrap_or(if status == 429 { 60 } else { 0 });
    Err(Failure {
        affects_all: seconds > 0
            || matches!(status.as_u16(), 300..=399 | 401 | 408 | 429 | 502..=504),
        cause: format!("{status}: {detail}")
            .trim_end_matches([':', ' '])
            .to_owned(),
        retry_after: (!matches!(status.as_u16(), 400 | 413 | 422))
            .then(|| Duration::from_secs(seconds.clamp(0, 3600).unsigned_abs())),
    })
}

fn requested_wait(response: &Response<Vec<u8>>, now: Timestamp) -> Option<i64> {
    let header = |name| response.headers().get(name)?.to_str().ok();
    let until = match header("retry-after") {
        Some(text) if let Ok(seconds) = text.parse() => return Some(seconds),
        Some(text) => DateTimeParser::new()
            .parse_timestamp(text)
            .ok()?
            .as_second(),
        None if header("x-ratelimit-remaining") == Some("0") => {
            header("x-ratelimit-reset")?.parse().ok()?
        }
        None => return None,
    };
    Some(until.saturating_sub(now.as_second()))
}

/// Removes the token and the parts of the address, which servers repeat in their errors.
pub(crate) fn redact(endpoint: &Endpoint, text: &str) -> String {
    let parts = endpoint
        .address
        .split(['/', '?', '&', '='])
        .skip(2)
        .filter(|it| it.len() > 3);
    let secrets = [&*endpoint.token]
        .into_iter()
        .filter(|it| !it.is_empty())
        .chain(parts);
    secrets.fold(text.to_owned(), |text, it| text.replace(it, "…"))
}

#[cfg(test)]
mod tests {
    use nico_api::kubernetes_cluster::ProviderType;

    use super::*;

    #[test]
    fn a_response_decides_the_retry_and_reveals_no_secret() {
        let endpoint = Endpoint {
            kind: ProviderType::Slack,
            address: "https://chat.example/s3cret".to_owned(),
            token: "t0ken".to_owned(),
        };
        for (status, headers, body, expected) in [
            (201, "", "", None),
            (
                400,
                "",
                r#"{"message":"Cannot transition status via :enqueue from :pending"}"#,
                None,
            ),
            (400, "", "invalid_payload", Some(("invalid_payload", None))),
            (
                404,
                "",
                r#"{"error":"no /s3cret for t0ken"}"#,
                Some(("no /… for …", Some(0))),
            ),
            (
                302,
                "location=https://other.example",
                "",
                Some(("not followed", Some(0))),
            ),
            (429, "retry-after=30", "", Some(("Requests", Some(30)))),
            (429, "", "", Some(("Requests", Some(60)))),
            (
                503,
                "retry-after=Thu, 01 Jan 1970 00:02:00 GMT",
                "<html>",
                Some(("Unavailable", Some(120))),
            ),
            (
                403,
                "x-ratelimit-remaining=0;x-ratelimit-reset=900",
                "",
                Some(("Forbidden", Some(900))),
            ),
        ] {
            let headers = headers.split(';').filter_map(|it| it.split_once('='));
            let response = headers.fold(Response::builder().status(status), |it, (name, value)| {
                it.header(name, value)
            });
            let failure = judge(
                &endpoint,
                &response.body(body.into()).unwrap(),
                Timestamp::UNIX_EPOCH,
            )
            .err();
            assert_eq!(failure.is_some(), expected.is_some(), "{status}");
            if let Some((failure, (end, seconds))) = failure.zip(expected) {
                assert!(
                    failure.cause.ends_with(end)
                        && failure.retry_after == seconds.map(Duration::from_secs),
                    "{failure:?}"
                );
            }
        }
    }
}
