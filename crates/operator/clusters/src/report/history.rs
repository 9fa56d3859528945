//! The report of `nico history`. Performs no I/O.

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::KubernetesCluster;
use nico_api::kubernetes_cluster::{HistoryEntry, HistoryFailure, HistoryResult, Rollback};
use nico_terminal::text::printable;
use nico_terminal::tree::{Branch, Line, Span, Tone, list, set};
use serde::Serialize;

use super::cause::Cause;
use super::snapshot::Snapshot;
use super::text::{self, age, short};

/// The output of `nico history`.
#[derive(Clone, Debug, Serialize)]
pub struct History {
    /// URL of the API that the report is about.
    pub api: String,
    /// Namespace of the cluster.
    pub namespace: String,
    /// Name of the cluster.
    pub name: String,
    /// The rollback that pins the cluster to an earlier commit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollback: Option<Rollback>,
    /// The deployed commits, newest first.
    pub entries: Vec<Entry>,
}

/// The deployment of one commit.
#[derive(Clone, Debug, Serialize)]
pub struct Entry {
    /// The entry of the cluster's status.
    #[serde(flatten)]
    pub deployment: HistoryEntry,
    /// Author of the commit, if known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub author: Option<String>,
    /// First line of the commit message, if known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
    /// The last failure in one line, with the program's own error for a user who may read Secrets.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
}

/// The name of the Secret with the program's error for each failed commit.
pub(crate) fn causes_secret(cluster: &KubernetesCluster) -> String {
    format!("nico-causes-{}", cluster.uid().unwrap_or_default())
}

/// Describes the last failure of a deployment in one line.
pub fn cause(
    snapshot: &Snapshot,
    cluster: &KubernetesCluster,
    entry: &HistoryEntry,
) -> Option<String> {
    let HistoryFailure {
        machine,
        step,
        message,
    } = entry.failure.as_ref()?;
    let cause = Cause::of(message);
    let secret = snapshot.logs.get(
        &cluster.namespace().unwrap_or_default(),
        &causes_secret(cluster),
    );
    let quote = secret.and_then(|it| str::from_utf8(&it.data.as_ref()?.get(entry.name())?.0).ok());
    // A retry may have failed in another way.
    let text = quote
        .filter(|it| it.starts_with(cause.headline.trim_end_matches('.')))
        .unwrap_or(&cause.headline);
    let location = cause
        .location
        .as_ref()
        .map_or_default(|it| format!(" ({it})"));
    let time = if entry.result == HistoryResult::Failed {
        ""
    } else {
        "before a retry, "
    };
    Some(printable(&format!(
        "{time}{machine} failed at step {step}: {text}{location}"
    )))
}

/// Returns the display style of a result.
pub fn tone(result: HistoryResult) -> Tone {
    match result {
        HistoryResult::Succeeded => Tone::Good,
        HistoryResult::InProgress => Tone::Busy,
        HistoryResult::Failed => Tone::Bad,
        HistoryResult::Superseded => Tone::Faint,
    }
}

/// Returns the start and the duration of a deployment, such as `2h ago` and `5m`.
pub fn times(entry: &HistoryEntry, now: Timestamp) -> [String; 2] {
    let started = entry.started_at.as_ref().map(|time| time.0);
    let times = started.zip(entry.finished_at.as_ref());
    [
        started.map(|started| format!("{} ago", age(started, now))),
        times.map(|(started, finished)| age(started, finished.0)),
    ]
    .map(|text| text.unwrap_or_else(|| "-".to_owned()))
}

impl History {
    /// Renders the report.
    pub fn lines(&self, now: Timestamp, width: usize) -> Vec<Line> {
        let rows = Vec::from_iter(self.entries.iter().map(|entry| entry.row(now)));
        let titles = ["COMMIT", "RESULT", "STARTED", "DURATION", "KUBERNETES"];
        let mut lines = match rows.is_empty() {
            true => list("", &["No commit has been deployed yet.".into()], width),
            false => set(&titles, &rows, width),
        };
        if let Some(rollback) = &self.rollback {
            let note = format!(
                "The cluster is pinned to {} instead of {} until a newer commit changes a system, or you run `nico rollback {} --cancel`.",
                text::short(&rollback.commit),
                text::short(&rollback.instead_of),
                self.name
            );
            lines.extend(list("", &[Span::new(Tone::Busy, note)], width));
        }
        lines.extend(text::api(Some(&self.api), width));
        lines
    }
}

impl Entry {
    /// Returns the subject of the commit, followed by its author.
    pub fn description(&self) -> Option<String> {
        let author: String = self.author.iter().map(|it| format!(" ({it})")).collect();
        Some(printable(&format!("{}{author}", self.subject.as_ref()?)))
    }

    fn row(&self, now: Timestamp) -> Branch {
        let entry = &self.deployment;
        let [started, duration] = times(entry, now);
        let rollback = entry.rollback_of.iter();
        let notes = rollback.map(|commit| format!("rollback of {}", short(commit)));
        let later = entry
            .introduced_by
            .iter()
            .map(|_| format!("same systems up to {}", short(&entry.commit)));
        let notes = notes.chain(self.description()).chain(later);
        Branch {
            name: Span::new(Tone::Strong, short(entry.name())),
            cells: vec![
                Span::new(tone(entry.result), format!("{:?}", entry.result)),
                started.as_str().into(),
                duration.as_str().into(),
                entry.kubernetes_version.as_deref().unwrap_or("-").into(),
            ],
            notes: notes
                .map(|note| Span::new(Tone::Faint, note))
                .chain(self.cause.iter().map(|it| Span::new(Tone::Plain, it)))
                .collect(),
            branches: vec![],
        }
    }
}
