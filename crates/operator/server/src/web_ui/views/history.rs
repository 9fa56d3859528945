//! The commits that a cluster has deployed, and the differences between them.

use maud::{Markup, html};
use nico_api::kubernetes_cluster::HistoryResult;
use nico_clusters::report::history;
use nico_clusters::report::text::short;
use nico_terminal::text::abridge;

use super::super::components::{Text, card, empty, encode, hash, state, table};
use super::super::layout::View;
use super::cluster::Cluster;

/// Maximum size in bytes of a rendered diff, and of one of its lines.
const MAX_DIFF_BYTES: usize = 100_000;
const MAX_LINE_BYTES: usize = 400;

impl Cluster<'_> {
    pub(in super::super) fn history(&self) -> View {
        let (entries, is_admin) = (self.entries(), self.reports.session.is_admin());
        let rows = html! {
            @for (index, entry) in entries.iter().enumerate() {
                @let commit = self.commit(&entry.commit);
                @let [started, duration] = history::times(entry, self.reports.now);
                tr {
                    td.wide {
                        p { (hash(&entry.commit)) " " @if let Some(commit) = commit { b { (Text(&commit.subject)) } } }
                        small {
                            @if let Some(commit) = commit { (Text(&commit.author)) " " }
                            @if let Some(commit) = &entry.rollback_of { "· rollback of " (Text(short(commit))) }
                        }
                    }
                    td { (state(history::tone(entry.result), &format!("{:?}", entry.result))) }
                    td { (started) }
                    td { (duration) }
                    td { (Text(entry.kubernetes_version.as_deref().unwrap_or("-"))) }
                    td.links {
                        @if let Some(previous) = entries.get(index + 1).filter(|_| is_admin) {
                            a href={ (self.path()) "/diff?from=" (encode(&previous.commit)) "&to=" (encode(&entry.commit)) } { "Diff" }
                        }
                        @if is_admin && entry.result == HistoryResult::Succeeded && Some(&*entry.commit) != self.target() {
                            a href={ (self.path()) "/rollback?to=" (encode(&entry.commit)) } { "Roll back" }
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
    fn picker(&self) -> Markup {
        let entries = self.entries();
        let select = |field: &str, label: &str, default: usize| {
            let chosen = entries
                .iter()
                .position(|it| it.commit == self.reports.draft.field(field));
            html! {
                select name=(field) aria-label=(label) {
                    @for (index, entry) in entries.iter().enumerate() {
                        option value=(Text(&entry.commit)) selected[index == chosen.unwrap_or(default)] { (Text(short(&entry.commit))) }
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

    /// Renders the output of `git diff`.
    pub(in super::super) fn diff(&self, diff: &str) -> View {
        let (mut lines, mut is_header) = (html! {}, false);
        for line in diff.lines() {
            if lines.0.len() > MAX_DIFF_BYTES {
                lines.0.push_str(
                    &html! { span.file { "The rest is too long to show. Use git diff." } }.0,
                );
                break;
            }
            let file = line.strip_prefix("diff --git ");
            is_header = file.is_some() || (is_header && !line.starts_with("@@"));
            let text = abridge(line.to_owned(), MAX_LINE_BYTES);
            let is_noise = is_header
                && ["index ", "--- ", "+++ "]
                    .iter()
                    .any(|it| line.starts_with(it));
            let markup = html! {
                @if file.is_some() { span.file { (Text(text.rsplit(" b/").next().unwrap_or_default())) } }
                @else if is_noise {}
                @else if is_header || line.starts_with("@@") { span.hunk { (Text(&text)) } }
                @else if line.starts_with('+') { ins { (Text(&text)) } }
                @else if line.starts_with('-') { del { (Text(&text)) } }
                @else { span { (Text(&text)) } }
            };
            lines.0.push_str(&markup.0);
        }
        let body = html! { @if diff.is_empty() { (empty("Both commits have the same files.")) } @else { pre.diff { (lines) } } };
        self.view("/history", &card("Changed files", &self.picker(), &body))
    }
}
