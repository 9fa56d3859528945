//! The commits that a cluster has deployed, and the differences between them.

use maud::{Html, html};
use nico_api::kubernetes_cluster::HistoryResult;
use nico_clusters::report::history;
use nico_clusters::report::text::short;

use super::super::components::{Text, card, empty, encode, hash, state, table};
use super::super::layout::View;
use super::cluster::Cluster;

impl Cluster<'_> {
    pub(in super::super) fn history(&self) -> View {
        let (entries, is_admin) = (self.entries(), self.reports.session.is_admin());
        let rows = html! {
            @for (index, entry) in entries.iter().enumerate() {
                @let commit = self.commit(entry.name());
                @let [started, duration] = history::times(entry, self.reports.now);
                tr {
                    td.wide {
                        p { (hash(entry.name())) " " @if let Some(commit) = commit { b { (Text(&commit.subject)) } } }
                        small {
                            @if let Some(commit) = commit { (Text(&commit.author)) " " }
                            @if let Some(commit) = &entry.rollback_of { "· rollback of " (Text(short(commit))) }
                            @if entry.introduced_by.is_some() { " · same systems up to " (Text(short(&entry.commit))) }
                        }
                        @if let Some(cause) = history::cause(self.reports.snapshot, self.object, entry) { p { (Text(&cause)) } }
                    }
                    td { (state(history::tone(entry.result), &format!("{:?}", entry.result))) }
                    td { (started) }
                    td { (duration) }
                    td { (Text(entry.kubernetes_version.as_deref().unwrap_or("-"))) }
                    td.links {
                        @if let Some(previous) = entries.get(index + 1).filter(|_| is_admin) {
                            a href={ (self.path()) "/diff?from=" (encode(previous.name())) "&to=" (encode(entry.name())) } { "Diff" }
                        }
                        @if is_admin && entry.result == HistoryResult::Succeeded && entry.name() != entries[0].name() {
                            a href={ (self.path()) "/rollback?to=" (encode(entry.name())) } { "Roll back" }
                        }
                    }
                }
            }
        };
        let list = match entries.is_empty() {
            true => empty("No commit has been deployed yet."),
            false => table(
                &[
                    "Commit",
                    "Result",
                    "Started",
                    "Duration",
                    "Kubernetes",
                    "Actions",
                ],
                &rows,
            ),
        };
        self.view("/history", &card("Revisions", &self.picker(), &list))
    }

    /// Renders the form that chooses two commits.
    fn picker(&self) -> Html {
        let entries = self.entries();
        let select = |field: &str, label: &str, default: usize| {
            let chosen = entries
                .iter()
                .position(|it| it.name() == self.reports.draft.field(field));
            html! {
                select name=(field) aria-label=(label) {
                    @for (index, entry) in entries.iter().enumerate() {
                        option value=(Text(entry.name())) selected[index == chosen.unwrap_or(default)] { (Text(short(entry.name()))) }
                    }
                }
            }
        };
        html! {
            @if entries.len() > 1 && self.reports.session.is_admin() {
                form action={ (self.path()) "/diff" } { (select("from", "From", 1)) span { "→" } (select("to", "To", 0)) button.i-diff { "Diff" } }
            }
        }
    }

    pub(in super::super) fn diff(&self, diff: &str) -> View {
        let body = html! { @if diff.is_empty() { (empty("Both commits have the same files.")) } @else { (super::diff::render(diff)) } };
        self.view("/history", &card("Changed files", &self.picker(), &body))
    }
}
