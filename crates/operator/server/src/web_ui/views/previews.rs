//! The previews of a cluster's branches.

use maud::{Html, html};
use nico_api::git_sync::BranchPreview;
use nico_clusters::report::text::sentence;
use nico_terminal::tree::Tone;

use super::super::components::{Text, card, empty, filled, hash, state, table};
use super::super::layout::View;
use super::super::revisions::Comparison;
use super::cluster::Cluster;

fn badge(preview: &BranchPreview) -> Html {
    match preview.passed {
        Some(true) => state(Tone::Good, "Passed"),
        Some(false) => state(Tone::Bad, "Failed"),
        None => state(Tone::Busy, "Pending"),
    }
}

impl Cluster<'_> {
    fn branches(&self) -> impl Iterator<Item = &BranchPreview> {
        let syncs = self
            .reports
            .snapshot
            .syncs
            .iter()
            .filter(|it| it.metadata.namespace == self.object.metadata.namespace);
        let previews = syncs.flat_map(|it| &it.status).flat_map(|it| &it.previews);
        previews.filter(|it| it.cluster == self.report.name)
    }

    pub(super) fn previews(&self) -> Html {
        let rows = html! {
            @for preview in self.branches() {
                tr {
                    td { a href={ (self.path()) "/previews/" (preview.commit) } { b { (Text(&preview.branch)) } } }
                    td { (badge(preview)) }
                    td { (Text(&preview.message)) }
                }
            }
        };
        html! { @if let Some(rows) = filled(rows) { (card("Branches", &html! {}, &table(&["Branch", "Preview", "Result"], &rows))) } }
    }

    /// The page to which a commit status links.
    pub(in super::super) fn preview(&self, commit: &str) -> View {
        let Some(branch) = self.branches().find(|it| it.commit == commit) else {
            let gone =
                empty("No branch has this commit as its head any more, so it has no preview.");
            return self.view("/previews", &card("Preview", &html! {}, &gone));
        };
        let list = |title: &str, items: &[String]| {
            let rows = html! { ul.rows { @for item in items { li { (self.reports.message(&sentence(item))) } } } };
            html! { @if !items.is_empty() { (card(title, &html! {}, &rows)) } }
        };
        let body = html! {
            section.card.hero {
                h2 { "Preview of " (Text(&branch.branch)) }
                p.meta { (badge(branch)) " " (hash(commit)) " " (Text(&branch.message)) }
            }
            @match self.details.and_then(|it| it.previews.get(commit)).map(|it| &it.1) {
                Some(Comparison::Done(preview)) => {
                    (list("Blockers", &preview.rollout.blockers))
                    (card("Changes", &html! {}, &self.changes(preview)))
                    (list("Manifests", &preview.manifests))
                    (list("Notes", &preview.remarks))
                }
                Some(Comparison::Failed(error)) => (card("Error", &html! {}, &html! { div.pad { (self.reports.message(error)) } })),
                Some(Comparison::Running) | None => (card("Changes", &html! {}, &empty("The systems are evaluated once no rollout builds any."))),
            }
        };
        self.view("/previews", &body)
    }
}
