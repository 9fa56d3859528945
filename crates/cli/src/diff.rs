//! `nico gitops diff`: the objects that a change of a GitOps repository changes.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anstyle::{AnsiColor, Style};
use anyhow::ensure;
use clap::{Args, ValueEnum};
use nico_gitops::diff::{Diff, Snapshot};
use nico_gitops::git::Git;
use nico_gitops::graph::Clusters;
use nico_gitops::render::helm::Helm;
use nico_gitops::{Repository, disk, render};

use crate::check::{config_of, exit_code};
use crate::output::Screen;
use crate::rendering::{self, Charts};
use crate::tree::Tree;

#[derive(Args)]
pub(crate) struct Arguments {
    /// Commit or branch to compare from. `A..B` specifies both sides; `A...B` compares B with its merge base with
    /// A.
    #[arg(default_value = "HEAD")]
    from: String,
    /// Commit or branch to compare to. Defaults to the working tree.
    to: Option<String>,
    /// The repository root, or a subdirectory from which it is detected as in `nico gitops check`.
    #[arg(long, default_value = ".", value_name = "DIR")]
    path: PathBuf,
    /// Output format.
    #[arg(
        long,
        short,
        visible_alias = "format",
        value_name = "FORMAT",
        default_value = "text"
    )]
    output: Format,
    /// Exit with code 1 if any objects differ.
    #[arg(long)]
    exit_code: bool,
    #[command(flatten)]
    charts: Charts,
}

#[derive(Clone, Copy, ValueEnum)]
enum Format {
    /// Human-readable text.
    Text,
    /// Markdown, for a pull request comment.
    Markdown,
    /// JSON, for scripts.
    Json,
}

pub(crate) fn run(arguments: &Arguments) -> ExitCode {
    exit_code(diff(arguments))
}

fn diff(arguments: &Arguments) -> anyhow::Result<u8> {
    let tree = Tree::around(&arguments.path, None)?;
    let git = Git::around(&tree.root)?;
    let settings = config_of(&tree.repository, &tree.root)?.settings;
    let helm = arguments.charts.helm(&tree.root, &settings)?;
    let helm = helm.as_ref();
    let of_commit = |revision: &str| {
        let checkout = git.checkout(revision)?;
        snapshot(&checkout.root, &disk::load(&checkout.root)?, helm)
    };
    let (from, to) = arguments.revisions(&git)?;
    let old = of_commit(&from)?;
    let new = to.map_or_else(|| snapshot(&tree.root, &tree.repository, helm), of_commit)?;
    rendering::report_failed_pulls(helm);
    let diff = Diff::between(old, new);
    let screen = Screen::new();
    screen.write(&match arguments.output {
        Format::Text if screen.has_colors() => diff.text().lines().map(colored).collect(),
        Format::Text => diff.text(),
        Format::Markdown => diff.markdown(),
        Format::Json => serde_json::to_string_pretty(&diff)? + "\n",
    })?;
    Ok(if diff.errors.is_empty() {
        u8::from(arguments.exit_code && !diff.changes.is_empty())
    } else {
        2
    })
}

impl Arguments {
    /// Both sides, as `git diff` reads them.
    fn revisions(&self, git: &Git) -> anyhow::Result<(String, Option<&str>)> {
        let Some((from, rest)) = self.from.split_once("..") else {
            return Ok((self.from.clone(), self.to.as_deref()));
        };
        ensure!(
            self.to.is_none(),
            "{} already specifies both sides",
            self.from
        );
        let [from, to] = [from, rest.trim_start_matches('.')]
            .map(|side| if side.is_empty() { "HEAD" } else { side });
        let from = if rest.starts_with('.') {
            git.merge_base(from, to)?
        } else {
            from.to_owned()
        };
        Ok((from, Some(to)))
    }
}

fn snapshot(root: &Path, repository: &Repository, helm: Option<&Helm>) -> anyhow::Result<Snapshot> {
    let clusters = Clusters::of(repository);
    let releases = render::releases(root, repository, &clusters, helm)?;
    Ok(Snapshot::of(repository, &clusters, &releases))
}

fn colored(line: &str) -> String {
    let style = match line.chars().next() {
        Some('+') => AnsiColor::Green.on_default(),
        Some('-') => AnsiColor::Red.on_default(),
        Some('@') => AnsiColor::Cyan.on_default(),
        Some(' ') | None => Style::new(),
        Some(_) => Style::new().bold(),
    };
    format!("{style}{line}{style:#}\n")
}
