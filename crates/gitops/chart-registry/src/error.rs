//! The ways in which a source fails to hand out a chart.

use std::time::Duration;

use nico_terminal::text::{abridge, printable};

/// A chart or its versions cannot be had. The message is one complete line without secrets.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// There is no connection.
    #[error("{host} is unreachable: {reason}")]
    Unreachable {
        /// The server, with its port unless that is the usual one.
        host: String,
        /// The cause.
        reason: String,
    },
    /// An answer did not begin, or did not end, in time.
    #[error("{host} timed out: {} within {timeout:?}", progress(*.received))]
    Slow {
        /// The server.
        host: String,
        /// The time that one request has.
        timeout: Duration,
        /// The bytes of the body that had come; none if the answer did not begin.
        received: Option<u64>,
    },
    /// There is a connection, but no TLS on it.
    #[error("cannot establish TLS with {host}: {reason}")]
    Tls {
        /// The server.
        host: String,
        /// The cause, and what to do.
        reason: String,
    },
    /// 401 or 403.
    #[error("{host} denied access ({status}): {advice}")]
    Refused {
        /// The server.
        host: String,
        /// The status of HTTP.
        status: u16,
        /// The credentials that were tried, and the way to log in.
        advice: String,
    },
    /// 429.
    #[error("{host} is rate limiting requests (429); try again {}", when(*.retry_after))]
    RateLimited {
        /// The server.
        host: String,
        /// The time that it asks for.
        retry_after: Option<Duration>,
    },
    /// The source has no version of the chart.
    #[error("cannot find the chart {chart}")]
    NoSuchChart {
        /// The source, as it is shown.
        chart: String,
    },
    /// The source does not have this version.
    #[error("cannot find version {version} of {chart}")]
    NoSuchVersion {
        /// The source, as it is shown.
        chart: String,
        /// The version, tag or digest.
        version: String,
    },
    /// The answer is not that of a working registry, or it is no chart.
    #[error("{place} {problem}")]
    Broken {
        /// The URL or the file.
        place: String,
        /// The rest of the sentence.
        problem: String,
    },
    /// Nothing was asked, because the source or the environment cannot be used.
    #[error("{problem}")]
    Invalid {
        /// The mistake.
        problem: String,
    },
}

impl Error {
    pub(crate) fn broken(place: &dyn ToString, problem: &str) -> Self {
        Self::Broken {
            place: line(&place.to_string()),
            problem: line(problem),
        }
    }

    pub(crate) fn invalid(problem: &str) -> Self {
        Self::Invalid {
            problem: line(problem),
        }
    }

    pub(crate) fn no_chart(source: &dyn ToString) -> Self {
        Self::NoSuchChart {
            chart: source.to_string(),
        }
    }

    pub(crate) fn no_version(source: &dyn ToString, version: &str) -> Self {
        Self::NoSuchVersion {
            chart: source.to_string(),
            version: line(version),
        }
    }
}

/// Text from outside as one line of bounded length.
pub(crate) fn line(text: &str) -> String {
    abridge(printable(text), 400)
}

fn progress(received: Option<u64>) -> String {
    match received {
        None => "no response".to_owned(),
        Some(bytes) => format!("only {bytes} bytes of the response"),
    }
}

fn when(retry_after: Option<Duration>) -> String {
    match retry_after {
        None => "later".to_owned(),
        Some(time) => format!("in {} s", time.as_secs()),
    }
}
