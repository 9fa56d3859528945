//! The views of one cluster and of its plan.

use maud::{Markup, html};
use nico_api::kubernetes_cluster::HistoryEntry;
use nico_clusters::report::history;
use nico_clusters::report::plan_report::PlanReport;
use nico_clusters::report::status::{ClusterReport, MachineReport};
use nico_clusters::report::text::{self, age, cluster_tone, short};

use super::super::components::{Text, View, button, events, link, message, path, state, table};
use super::super::state::EventRecord;
use super::lists::reasons;
use super::{MAX_SECTION_ROWS, Reports};

impl Reports<'_> {
    pub(in super::super) fn cluster(
        &self,
        namespace: &str,
        name: &str,
        log: &[EventRecord],
    ) -> Option<View> {
        let cluster = self
            .status
            .clusters
            .iter()
            .find(|it| it.namespace == namespace && it.name == name)?;
        let object = self.snapshot.clusters.get(namespace, name)?;
        let is_paused = object.is_paused();
        let history = object.status.as_ref().map_or(&[][..], |it| &it.history);
        let path = path("clusters", namespace, name);
        let buttons = html! {
            (button("reconcile", "Reconcile"))
            @if is_paused { (button("resume", "Resume")) } @else { (button("pause", "Pause")) }
            (button("kubeconfig", "Download kubeconfig"))
        };
        let body = html! {
            p aria-live="polite" {
                (state(cluster_tone(cluster), &cluster.state()))
                @if let Some(revision) = &cluster.revision { " at " code { (Text(short(&revision.commit))) } }
                @if let Some(rollout) = &cluster.rollout {
                    " · rollout of " code { (Text(short(&rollout.target_commit))) } ": "
                    (rollout.updated) " of " (rollout.total) " nodes updated"
                }
                @if let Some(activity) = &cluster.activity { " · " (activity) }
            }
            (self.session.form(&path, &buttons))
            p { a href={ (path) "/plan" } { "Plan: what NICO will do next, and why" } }
            div {
                @if let Some(pin) = &cluster.rollback { p.banner { (Text(&text::sentence(&text::rollback(name, pin)))) } }
                @for warning in &cluster.warnings { p.banner { (Text(&text::sentence(warning))) } }
                @if !cluster.waits_for.is_empty() {
                    dl { @for concern in &cluster.waits_for { dt { (Text(&concern.reason)) } dd { (message(&concern.message)) } } }
                }
            }
            (self.plane("Control plane", cluster, &cluster.control_plane.machines))
            (self.plane("Workers", cluster, &cluster.data_plane.machines))
            (self.plane("Leaving", cluster, &cluster.leaving))
            (self.history(history))
            h2 { "Events" }
            (events(log.iter().take(MAX_SECTION_ROWS), self.now))
            p { "To browse workloads, open the kubeconfig in " a href="https://headlamp.dev" { "Headlamp" } "." }
        };
        Some(View::new(name, body))
    }

    pub(in super::super) fn plan(report: &PlanReport) -> View {
        // Leave line wrapping to the browser.
        let lines = text::of_plan(report, usize::MAX);
        let body = html! {
            pre { @for line in &lines { (Text(&line.plain())) "\n" } }
            p { "Back to " (link("clusters", &report.namespace, &report.name)) }
        };
        View::new(&format!("Plan for {}", report.name), body)
    }

    fn history(&self, entries: &[HistoryEntry]) -> Markup {
        let rows = html! {
            @for entry in entries {
                tr {
                    td {
                        code { (Text(short(&entry.commit))) }
                        @if let Some(commit) = &entry.rollback_of { small { " rollback of " (Text(short(commit))) } }
                    }
                    td { (state(history::tone(entry.result), &format!("{:?}", entry.result))) }
                    @for time in history::times(entry, self.now) { td { (time) } }
                }
            }
        };
        html! {
            section { @if !entries.is_empty() { h2 { "History" } (table(&["Commit", "Result", "Started", "Duration"], &rows)) } }
        }
    }

    fn plane(&self, title: &str, cluster: &ClusterReport, machines: &[MachineReport]) -> Markup {
        let rows = html! {
            @for machine in machines {
                @let applying = machine.configuration.iter().flat_map(|it| &it.waits_for);
                tr {
                    td { (link("machines", &cluster.namespace, &machine.name)) }
                    td { (state(machine.state.tone(), &format!("{:?}", machine.state))) }
                    td { code { (Text(machine.revision.as_deref().map_or("", short))) } }
                    td { @if let Some(since) = &machine.since { (age(since.0, self.now)) } }
                    td { (reasons(&Vec::from_iter(applying.chain(&machine.waits_for).cloned()), machines.len())) }
                }
            }
        };
        html! {
            section {
                @if !machines.is_empty() { h2 { (title) } (table(&["Name", "State", "Revision", "Since", "Message"], &rows)) }
            }
        }
    }
}
