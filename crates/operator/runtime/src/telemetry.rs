//! Logs: structured, on standard error, filtered by `RUST_LOG`.

use std::io::{self, IsTerminal, Write};

use nico_terminal::text::is_bidi_control;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::{SubscriberInitExt, TryInitError};

/// How a log line looks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LogFormat {
    /// For people; in colours on a terminal.
    #[default]
    Text,
    /// One JSON object a line, for machines.
    Json,
}

/// Starts logging. `default_filter` holds where `RUST_LOG` is not set.
///
/// # Errors
/// When the process logs already.
pub fn start(format: LogFormat, default_filter: &str) -> Result<(), TryInitError> {
    let filter = EnvFilter::try_from_default_env().unwrap_or_else(|_| default_filter.into());
    let registry = tracing_subscriber::registry().with(filter);
    match format {
        LogFormat::Text => {
            let colours = io::stderr().is_terminal();
            registry
                .with(
                    fmt::layer()
                        .with_ansi(colours)
                        .with_writer(|| Escaping(io::stderr())),
                )
                .try_init()
        }
        LogFormat::Json => registry
            .with(fmt::layer().json().with_writer(|| Escaping(io::stderr())))
            .try_init(),
    }
}

/// Escapes the controls of bidirectional text as JSON does: one in a name would turn the rest of its line
/// around. Each write is a whole record.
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
