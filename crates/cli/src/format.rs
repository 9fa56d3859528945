//! `--output`: a report as text, JSON or YAML.

use clap::{Args, ValueEnum};
use nico_terminal::tree::Line;
use serde::Serialize;
use serde_json::Value;

use crate::output::Screen;

/// More columns than any line has.
const UNWRAPPED: usize = 10_000;

#[derive(Args)]
pub(crate) struct Output {
    /// Output format. `wide` is text that is not fitted to the terminal width.
    #[arg(
        long = "output",
        short = 'o',
        visible_alias = "format",
        default_value = "text"
    )]
    pub(crate) format: Format,
}

/// Format of a report.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    Text,
    Wide,
    Json,
    Yaml,
}

/// Format of Kubernetes objects.
#[derive(Clone, Copy, ValueEnum)]
pub(crate) enum Manifests {
    Yaml,
    Json,
}

impl Format {
    pub(crate) fn is_text(self) -> bool {
        matches!(self, Self::Text | Self::Wide)
    }

    /// Prints the report, or its `lines` for a width.
    pub(crate) fn print(
        self,
        report: &impl Serialize,
        lines: impl FnOnce(usize) -> Vec<Line>,
    ) -> anyhow::Result<()> {
        self.print_with(report, |screen| {
            screen.print(&lines(if self == Self::Wide {
                UNWRAPPED
            } else {
                screen.width()
            }))
        })
    }

    /// Prints the report, or lets `text` write it.
    pub(crate) fn print_with(
        self,
        report: &impl Serialize,
        text: impl FnOnce(&Screen) -> std::io::Result<()>,
    ) -> anyhow::Result<()> {
        let screen = Screen::new();
        Ok(match self {
            Self::Text | Self::Wide => text(&screen),
            Self::Json => screen.say(&serde_json::to_string_pretty(report)?),
            Self::Yaml => screen.say(&yaml(report)?),
        }?)
    }
}

/// A YAML document, of which several make a stream.
pub(crate) fn yaml(report: &impl Serialize) -> anyhow::Result<String> {
    let text = serde_saphyr::to_string(&serde_json::to_value(report)?)?;
    Ok(format!("---\n{}", text.strip_suffix('\n').unwrap_or(&text)))
}

/// Objects as the `List` of `kubectl get --output json`.
pub(crate) fn json_list(items: impl Iterator<Item = Value>) -> String {
    let list =
        serde_json::json!({"apiVersion": "v1", "kind": "List", "items": Value::from_iter(items)});
    format!("{list:#}\n")
}
