//! Logs: structured, on standard error, filtered by `RUST_LOG`.

use std::collections::VecDeque;
use std::io::{self, IsTerminal, Write};
use std::sync::{Mutex, PoisonError};

use nico_terminal::text::is_bidi_control;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::{SubscriberInitExt, TryInitError};

/// The URL path at which the NICO server gives its [`recent`] log to an administrator.
pub const LOG_PATH: &str = "/nico/log";

const MAX_RECENT_BYTES: usize = 256 << 10;

static RECENT: Mutex<VecDeque<u8>> = Mutex::new(VecDeque::new());

/// Returns the end of this process's log.
pub fn recent() -> String {
    let mut bytes = RECENT.lock().unwrap_or_else(PoisonError::into_inner);
    String::from_utf8_lossy(bytes.make_contiguous()).into_owned()
}

/// Drops whole lines only, because a part of a secret could not be redacted.
fn remember(record: &[u8]) {
    let mut bytes = RECENT.lock().unwrap_or_else(PoisonError::into_inner);
    bytes.extend(record);
    while bytes.len() > MAX_RECENT_BYTES {
        while bytes.pop_front().is_some_and(|it| it != b'\n') {}
    }
}

/// The format of log lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LogFormat {
    /// Human-readable text, colored on a terminal.
    #[default]
    Text,
    /// One JSON object per line.
    Json,
}

/// Initializes logging. `default_filter` applies if `RUST_LOG` is not set.
///
/// # Errors
/// Fails if logging is already initialized.
pub fn start(format: LogFormat, default_filter: &str) -> Result<(), TryInitError> {
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| default_filter.into());
    let registry = tracing_subscriber::registry().with(filter);
    match format {
        LogFormat::Text => {
            let colors = io::stderr().is_terminal();
            registry
                .with(
                    fmt::layer()
                        .with_ansi(colors)
                        .with_writer(|| Escaping(io::stderr())),
                )
                .try_init()
        }
        LogFormat::Json => registry
            .with(fmt::layer().json().with_writer(|| Escaping(io::stderr())))
            .try_init(),
    }
}

/// A writer that escapes Unicode bidirectional control characters in JSON style. Unescaped, such a
/// character in a name would reverse the rest of the log line. Each write must be a whole log record.
struct Escaping<W>(W);

impl<W: Write> Write for Escaping<W> {
    fn write(&mut self, record: &[u8]) -> io::Result<usize> {
        let mut escaped = String::with_capacity(record.len());
        for character in String::from_utf8_lossy(record).chars() {
            match is_bidi_control(character) {
                true => escaped += &format!("\\u{:04x}", u32::from(character)),
                false => escaped.push(character),
            }
        }
        remember(escaped.as_bytes());
        self.0.write_all(escaped.as_bytes())?;
        Ok(record.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_right_to_left_override_is_written_as_an_escape() {
        let mut log = Escaping(Vec::new());
        log.write_all("disk \u{202e}<script>ü\n".as_bytes())
            .unwrap();
        assert_eq!(log.0, "disk \\u202e<script>ü\n".as_bytes());
    }
}
