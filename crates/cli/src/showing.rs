//! Reports and progress of `nico talos` and `nico bootstrap`: `--output` and `--redact`.

use std::process::ExitCode;

use clap::Args;
use nico_health::report::redact;
use nico_terminal::text::printable;
use nico_terminal::tree::Line;
use serde::Serialize;
use serde_json::Value;

use crate::NOT_THERE_YET;
use crate::format::Output;
use crate::output::Screen;

/// How a report is shown.
#[derive(Args)]
pub(crate) struct Showing {
    #[command(flatten)]
    pub(crate) output: Output,
    /// Redact IP addresses and host names.
    #[arg(long)]
    redact: bool,
}

/// The reason why a command stopped before it was done.
pub(crate) struct Stop {
    pub(crate) reason: String,
    /// Whether a timeout expired.
    pub(crate) is_late: bool,
    /// The last log messages of the affected node.
    pub(crate) messages: Vec<String>,
}

#[cfg(feature = "talos")]
impl From<&nico_talos::runner::Stopped> for Stop {
    fn from(stopped: &nico_talos::runner::Stopped) -> Self {
        Self {
            reason: stopped.reason.clone(),
            is_late: stopped.is_late,
            messages: stopped.messages.clone(),
        }
    }
}

impl Showing {
    /// Text from a cluster, without credentials, and without addresses if that is asked for.
    pub(crate) fn rewrite(&self, text: &str) -> String {
        match self.redact {
            true => redact::without_addresses(text),
            false => redact::without_credentials(text),
        }
    }

    pub(crate) fn print(
        &self,
        report: &impl Serialize,
        lines: impl FnOnce(usize) -> Vec<Line>,
    ) -> anyhow::Result<()> {
        let mut value = serde_json::to_value(report)?;
        self.rewrite_all(&mut value);
        self.output.format.print(&value, |width| {
            let mut lines = lines(width);
            for span in lines.iter_mut().flat_map(|line| &mut line.0) {
                span.text = self.rewrite(&span.text);
            }
            lines
        })
    }

    /// Beside a plan for programs, progress goes to standard error.
    #[cfg(feature = "talos")]
    pub(crate) fn tell(&self, text: &str) {
        let text = printable(&self.rewrite(text));
        match self.output.format.is_text() {
            // A rollout does not end because its terminal has.
            true => drop(Screen::new().say(&text)),
            false => Screen::remark(&text),
        }
    }

    /// Says why a command that writes has ended early, and gives its exit code.
    pub(crate) fn stopped(&self, stopped: &Stop) -> ExitCode {
        let remark = |text: &str| Screen::remark(&printable(&self.rewrite(text)));
        if !stopped.messages.is_empty() {
            remark("Last log messages of the node:");
        }
        for message in &stopped.messages {
            remark(&format!("  {message}"));
        }
        let (verdict, code) = match stopped.is_late {
            true => ("timed out", ExitCode::from(NOT_THERE_YET)),
            false => ("stopped", ExitCode::FAILURE),
        };
        match stopped.reason.contains('\n') {
            false => remark(&format!("nico: {verdict}: {}", stopped.reason)),
            true => {
                remark(&format!("nico: {verdict}:"));
                (stopped.reason.lines()).for_each(|line| remark(&format!("  {line}")));
            }
        }
        remark("Run the same command again to resume.");
        code
    }

    fn rewrite_all(&self, value: &mut Value) {
        match value {
            Value::String(text) => *text = self.rewrite(text),
            Value::Array(items) => items.iter_mut().for_each(|it| self.rewrite_all(it)),
            Value::Object(fields) => fields.values_mut().for_each(|it| self.rewrite_all(it)),
            _ => {}
        }
    }
}
