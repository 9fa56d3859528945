//! Output of reports and graphs.

use std::io::{self, IsTerminal};
use std::path::{Component, Path, PathBuf};

use clap::ValueEnum;
use nico_gitops::Severity;
use nico_gitops::graph::Graph;
use nico_gitops::report::{self, Report};

#[derive(Clone, Copy, ValueEnum)]
pub(super) enum Format {
    /// Human-readable text with annotated source lines.
    Text,
    /// A single JSON object.
    Json,
    /// SARIF 2.1.0, for code scanning.
    Sarif,
    /// JUnit XML with one test suite per rule, for CI systems.
    Junit,
    /// Annotations for GitHub Actions.
    Github,
    /// Markdown, for a pull request comment.
    Markdown,
}

#[derive(Clone, Copy, ValueEnum)]
pub(super) enum GraphFormat {
    /// Human-readable text.
    Text,
    /// The DOT language of Graphviz.
    Dot,
    /// JSON, for scripts.
    Json,
}

impl Format {
    pub(super) fn write(self, report: &Report<'_>, fail_on: Severity) -> String {
        match self {
            Self::Text => report::text(report, io::stdout().is_terminal()),
            Self::Json => report::json(report),
            Self::Sarif => report::sarif(report, env!("CARGO_PKG_VERSION")),
            Self::Junit => report::junit(report, fail_on),
            Self::Github => report::github(report),
            Self::Markdown => report::markdown(report),
        }
    }

    /// What stands before the paths of files below `root`: people find files from where they are, and
    /// services from the root of the Git repository.
    pub(super) fn prefix(self, root: &Path) -> String {
        let way = match self {
            Self::Text => root.to_owned(),
            Self::Sarif | Self::Github | Self::Markdown => way_in_git(root).unwrap_or_default(),
            Self::Json | Self::Junit => PathBuf::new(),
        };
        let is_way = |part: &Component<'_>| *part != Component::CurDir;
        let way: PathBuf = way.components().filter(is_way).collect();
        match way.to_string_lossy() {
            way if way.is_empty() => String::new(),
            way if way.ends_with('/') => way.into_owned(),
            way => format!("{way}/"),
        }
    }

    pub(super) fn is_for_people(self) -> bool {
        matches!(self, Self::Text | Self::Github)
    }
}

/// The way to a folder from the root of its Git repository; none outside of one.
fn way_in_git(folder: &Path) -> Option<PathBuf> {
    let folder = folder.canonicalize().ok()?;
    let mut above = folder.ancestors();
    let root = above.find(|folder| folder.join(".git").exists())?;
    folder.strip_prefix(root).ok().map(Path::to_owned)
}

impl GraphFormat {
    pub(super) fn write(self, clusters: &[Graph]) -> String {
        match self {
            Self::Text => report::graph_text(clusters),
            Self::Dot => report::graph_dot(clusters),
            Self::Json => report::graph_json(clusters),
        }
    }
}
