//! The home page, the list of machines, and the list of Events.

use maud::{Markup, html};
use nico_clusters::report::inventory::Entry;
use nico_clusters::report::text::{cluster_tone, sentence, sync_name, sync_tone};
use nico_terminal::text::abridge;
use nico_terminal::tree::Tone;

use super::super::components::{Text, View, button, events, link, message, path, state, table};
use super::super::state::EventRecord;
use super::{MAX_SECTION_ROWS, Reports};

/// Number of Events per page.
const EVENTS_PER_PAGE: usize = 100;

/// Maximum length in bytes of a message in a long list. The machine's own view shows it in full.
const MAX_MESSAGE_BYTES: usize = 120;

impl Reports<'_> {
    /// Renders the home page: problems first, then machines that await acceptance, then clusters
    /// and work in progress.
    pub(in super::super) fn home(&self) -> View {
        let section = |title: &str, tone: Tone| {
            let all = Vec::from_iter(self.inventory.machines.iter().filter(|it| it.tone == tone));
            html! { section { @if !all.is_empty() { h2 { (title) } (rows(&all[..all.len().min(MAX_SECTION_ROWS)])) (more(all.len())) } } }
        };
        let body = html! {
            (self.summary())
            (section("Needs attention", Tone::Bad))
            (self.pending())
            section { h2 { "Clusters" } (self.clusters()) }
            (self.syncs())
            (section("In progress", Tone::Busy))
        };
        View::new("Home", body)
    }

    pub(in super::super) fn machines(&self, only_not_ready: bool) -> View {
        let shown = Vec::from_iter(
            self.inventory
                .machines
                .iter()
                .filter(|it| !(only_not_ready && it.ready)),
        );
        let body = html! {
            (self.summary())
            (self.pending())
            p {
                @if only_not_ready { a href="?" { "Show all" } }
                @else { a href="?only=not-ready" { "Show only machines that are not ready" } }
            }
            @if !shown.is_empty() { (rows(&shown)) }
            p { "To add a machine: " code { "nico machines add ADDRESS" } }
        };
        View::new("Machines", body)
    }

    pub(in super::super) fn log(
        &self,
        log: &[EventRecord],
        only_warnings: bool,
        skip: usize,
    ) -> View {
        let next = skip.saturating_add(EVENTS_PER_PAGE);
        let body = html! {
            p { @if only_warnings { a href="?" { "Show all" } } @else { a href="?only=warnings" { "Show only warnings" } } }
            (events(log.iter().skip(skip).take(EVENTS_PER_PAGE), self.now))
            @if log.len() > next { p { a href={ "?skip=" (next) @if only_warnings { "&only=warnings" } } { "Older" } } }
        };
        View::new("Events", body)
    }

    fn summary(&self) -> Markup {
        let machines = &self.inventory.machines;
        let ready = machines.iter().filter(|it| it.ready).count();
        html! { p aria-live="polite" { "Ready machines: " (ready) " of " (machines.len()) } }
    }

    /// Renders the state of each Git sync.
    fn syncs(&self) -> Markup {
        html! {
            section {
                @for sync in &self.status.syncs {
                    h2 { "Git sync " (Text(&sync_name(sync))) }
                    p aria-live="polite" { (state(sync_tone(sync), &sentence(&sync.headline))) }
                    div { @for detail in &sync.details { pre { (Text(detail)) } } }
                    (self.session.form(&path("syncs", &sync.namespace, &sync.name), &button("sync", "Sync now")))
                }
            }
        }
    }

    fn clusters(&self) -> Markup {
        if self.status.clusters.is_empty() {
            return html! {
                p {
                    "No clusters yet. Add machines with " code { "nico machines add ADDRESS" } " and accept them here; "
                    code { "nico init" } " then generates a flake for them."
                }
            };
        }
        let rows = html! {
            @for cluster in &self.status.clusters {
                tr {
                    td { (link("clusters", &cluster.namespace, &cluster.name)) }
                    td { (state(cluster_tone(cluster), &cluster.state())) }
                    td {
                        (cluster.control_plane.ready + cluster.data_plane.ready) " of "
                        (cluster.control_plane.total + cluster.data_plane.total) " ready"
                    }
                    td {
                        @let concern = cluster.waits_for.first().map(|it| &it.message);
                        @if let Some(activity) = cluster.activity.as_ref().or(concern) { (message(activity)) }
                    }
                }
            }
        };
        table(&["Name", "State", "Nodes", "Activity"], &rows)
    }
}

fn rows(machines: &[&Entry]) -> Markup {
    let rows = html! {
        @for machine in machines {
            tr {
                td { (link("machines", &machine.namespace, &machine.name)) }
                td { (state(machine.tone, &machine.state)) }
                td { (Text(machine.cluster.as_deref().unwrap_or_default())) }
                td { small { (Text(&machine.hardware)) } }
                td { (reasons(&machine.reasons, machines.len())) }
            }
        }
    };
    table(&["Name", "State", "Cluster", "Hardware", "Message"], &rows)
}

/// Renders a machine's messages. `machines` is the number of machines in the list; in a long list, the
/// messages are abridged.
pub(super) fn reasons(reasons: &[String], machines: usize) -> Markup {
    html! {
        @if machines <= MAX_SECTION_ROWS { @for reason in reasons { (message(reason)) } }
        @else if !reasons.is_empty() { p { (Text(&abridge(reasons.join("; "), MAX_MESSAGE_BYTES))) } }
    }
}

fn more(all: usize) -> Markup {
    html! { @if all > MAX_SECTION_ROWS { p { a href="/ui/machines?only=not-ready" { "and " (all - MAX_SECTION_ROWS) " more" } } } }
}
