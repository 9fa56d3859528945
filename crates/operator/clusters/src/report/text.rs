//! Renders reports as lines of text. This file has the phrases that they share. Performs no I/O.

mod explanation;
mod inventory;
mod plan;
mod status;

use k8s_openapi::jiff::Timestamp;
use nico_api::git_sync::{Severity, Summary};
use nico_api::kubernetes_cluster::Phase;
use nico_terminal::tree::{Line, Span, Tone, list};

use super::status::ClusterReport;

pub use explanation::{MAX_NOTICES, tone as notice_tone};
pub use inventory::of_inventory;
pub use nico_cluster_plan::naming::short;
pub use plan::of_plan;
pub use status::of_status;

/// Formats the time since `since` in a single unit, such as `9m`.
pub fn age(since: Timestamp, now: Timestamp) -> String {
    nico_terminal::age::of(now.duration_since(since).as_secs())
}

/// Renders the line that names the API that a report is about.
pub fn api(url: Option<&str>, width: usize) -> Vec<Line> {
    let line = url.map(|url| Span::new(Tone::Faint, format!("API: {url}")));
    list("", line.as_slice(), width)
}

/// Returns the name of a Git sync, with its namespace unless that is `default`.
pub fn sync_name(sync: &Summary) -> String {
    match sync.namespace.as_str() {
        "default" => sync.name.clone(),
        namespace => format!("{namespace}/{}", sync.name),
    }
}

/// Returns the display style of a Git sync's state.
pub fn sync_tone(sync: &Summary) -> Tone {
    match sync.severity {
        Severity::Ok => Tone::Plain,
        Severity::Waiting | Severity::Warning => Tone::Busy,
        Severity::Error => Tone::Bad,
    }
}

fn operator(absence: Option<&str>, width: usize) -> Vec<Line> {
    let warning = absence.map(|absence| Span::new(Tone::Bad, sentence(absence)));
    list("", warning.as_slice(), width)
}

fn unread(unread: &[String], width: usize) -> Vec<Line> {
    if unread.is_empty() {
        return vec![];
    }
    let sentences: Vec<Span> = unread
        .iter()
        .map(|sentence| Span::new(Tone::Plain, &**sentence))
        .collect();
    let mut lines = vec![Line(vec![Span::new(Tone::Bad, "Could not be read:")])];
    lines.extend(list("  ", &sentences, width));
    lines
}

/// Returns the display style of a cluster's state.
pub fn cluster_tone(cluster: &ClusterReport) -> Tone {
    match cluster.phase {
        Some(Phase::Ready) if cluster.ready => Tone::Good,
        Some(Phase::Stopped) => Tone::Plain,
        Some(Phase::Failed) => Tone::Bad,
        _ if cluster.silent || cluster.state() == "Degraded" => Tone::Bad,
        _ => Tone::Busy,
    }
}

fn faint(sentences: &[String]) -> Vec<Span> {
    sentences
        .iter()
        .map(|sentence| Span::new(Tone::Faint, &**sentence))
        .collect()
}

fn plain(sentences: &[String]) -> Vec<Span> {
    sentences
        .iter()
        .map(|sentence| Span::new(Tone::Plain, &**sentence))
        .collect()
}

/// Turns a phrase into a sentence by capitalizing it and adding a period.
pub fn sentence(phrase: &str) -> String {
    let mut letters = phrase.chars();
    let first: String = letters
        .next()
        .into_iter()
        .flat_map(char::to_uppercase)
        .collect();
    format!("{first}{}.", letters.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_commit_is_shortened_and_a_branch_is_not() {
        assert_eq!(short(&"a1".repeat(20)), "a1a1a1a");
        assert_eq!(short("release-2026"), "release-2026");
    }
}
