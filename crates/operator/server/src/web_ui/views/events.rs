//! Lists of Events.

use maud::{Html, html};
use nico_terminal::tree::Tone;

use super::super::components::{Text, card, empty, filled, link, pages, state, table, tabs};
use super::super::layout::{Section, View};
use super::super::state::EventRecord;
use super::Reports;
use super::cluster::Cluster;

const EVENTS_PER_PAGE: usize = 50;

impl Reports<'_> {
    pub(in super::super) fn log(&self, log: &[EventRecord]) -> View {
        let (tab, query) = match self.draft.field("only") {
            "warnings" => ("?only=warnings", "?only=warnings&"),
            _ => ("", "?"),
        };
        let body = html! {
            (tabs("/ui/log", &[("", "All"), ("?only=warnings", "Warnings")], tab))
            (self.page_of_events(log, query))
        };
        View {
            section: Some(Section::Events),
            subtitle: html! { "What NICO and its users did in the last seven days" },
            ..View::new("Events", body)
        }
    }

    fn page_of_events(&self, log: &[EventRecord], query: &str) -> Html {
        let skip = self.draft.skip();
        html! {
            section.card { (self.events(log.iter().skip(skip).take(EVENTS_PER_PAGE))) }
            (pages(query, skip, EVENTS_PER_PAGE, log.len()))
        }
    }

    pub(super) fn latest_events(&self, log: &[EventRecord]) -> Html {
        card(
            "Events",
            &html! {},
            &self.events(log.iter().take(super::MAX_SECTION_ROWS)),
        )
    }

    fn events<'a>(&self, log: impl Iterator<Item = &'a EventRecord>) -> Html {
        let rows = html! {
            @for record in log {
                tr {
                    td { small { (self.ago(record.time)) } }
                    td { (state(if record.is_warning { Tone::Bad } else { Tone::Plain }, &record.reason)) }
                    td {
                        @match &*record.kind {
                            "Machine" => { (link("machines", &record.namespace, &record.name)) }
                            "KubernetesCluster" => { (link("clusters", &record.namespace, &record.name)) }
                            _ => { (Text(&record.name)) }
                        }
                    }
                    td.wide { (self.message(&record.message)) }
                    td { small { (Text(&record.reporter)) } }
                }
            }
        };
        match filled(rows) {
            None => empty("No events."),
            Some(rows) => table(&["Age", "Reason", "Object", "Message", "From"], &rows),
        }
    }
}

impl Cluster<'_> {
    pub(in super::super) fn events(&self, log: &[EventRecord]) -> View {
        self.view("/events", &self.reports.page_of_events(log, "?"))
    }
}
