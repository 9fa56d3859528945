//! The problems that need a person. Each leads with its cause, and ends with the next step.

use maud::{Markup, html};
use nico_api::git_sync::Severity;
use nico_api::kubernetes_cluster::conditions::{
    CONTROL_PLANE_READY, DATA_PLANE_READY, PAUSED, READY, ROLLING_OUT,
};
use nico_clusters::report::inventory::Entry;
use nico_clusters::report::status::Concern;
use nico_clusters::report::text::{cluster_tone, sentence, short, sync_name, sync_tone};
use nico_terminal::tree::Tone;

use super::super::cause::Cause;
use super::super::components::{Text, button, count, hash, link, notice, path};
use super::super::lane::{Lane, Stage};
use super::Reports;
use super::cluster::Cluster;

/// Maximum number of different causes for one cluster, and of machines with problems of their own.
const MAX_PROBLEMS: usize = 4;

impl Reports<'_> {
    /// Renders the problems of all clusters, Git syncs and machines.
    pub(super) fn attention(&self, clusters: &[Cluster<'_>]) -> Markup {
        let is_explained = |entry: &Entry| {
            let clusters = clusters
                .iter()
                .filter(|it| it.report.namespace == entry.namespace);
            let mut lanes = clusters.flat_map(|it| &it.lanes);
            lanes.any(|it| it.error.is_some() && it.machine.name == entry.name)
        };
        let machines = self.inventory.machines.iter();
        let machines =
            Vec::from_iter(machines.filter(|it| it.tone == Tone::Bad && !is_explained(it)));
        html! {
            @for cluster in clusters {
                (cluster.failures(true))
                @if cluster_tone(cluster.report) == Tone::Bad && !cluster.has_failures() {
                    @if let Some(concern) = cluster.report.waits_for.first() {
                        (self.problem(Tone::Bad, &concern.message, &html! { "Cluster " (cluster.link()) " · " (Text(&concern.reason)) }))
                    }
                }
            }
            @for sync in self.status.syncs.iter().filter(|it| matches!(it.severity, Severity::Warning | Severity::Error)) {
                @let body = html! {
                    @for detail in &sync.details { pre { (Text(detail)) } }
                    (self.session.form(&path("syncs", &sync.namespace, &sync.name), &button("sync", "Sync now")))
                };
                @let tone = if sync_tone(sync) == Tone::Bad { Tone::Bad } else { Tone::Plain };
                (notice(tone, &format!("Git sync {}: {}", sync_name(sync), sync.headline), &body))
            }
            @for machine in machines.iter().take(MAX_PROBLEMS) {
                @let about = html! { "Machine " (link("machines", &machine.namespace, &machine.name)) " · " (Text(&machine.state)) (advice(&machine.state)) };
                @let reason = machine.reasons.first().unwrap_or(&machine.state);
                (self.problem(Tone::Bad, &format!("{}: {reason}", machine.name), &about))
            }
            @if machines.len() > MAX_PROBLEMS {
                p { a href="/ui/machines?only=bad" { (count(machines.len() - MAX_PROBLEMS, "more machine")) " with problems" } }
            }
        }
    }

    /// Renders a message with its cause on top. `about` says what it affects, and what to do.
    pub(super) fn problem(&self, tone: Tone, message: &str, about: &Markup) -> Markup {
        let cause = Cause::of(message);
        let body = html! {
            @if let Some(location) = &cause.location { p { code.i-file { (Text(location)) } } }
            @if !cause.excerpt.is_empty() { pre.excerpt tabindex="0" { (Text(&cause.excerpt)) } }
            div.about { (about) }
            (self.output(message))
        };
        notice(tone, &cause.headline, &body)
    }
}

/// Renders the next step for a machine in a bad state.
pub(super) fn advice(state: &str) -> Markup {
    let advice = match state {
        "HostKeyChanged" => {
            "Find out why the key changed. If that was intended, trust the new key on the machine's page."
        }
        "AuthenticationFailed" => "Authorize the key that `nico machines key` prints on the host.",
        "ConnectionRefused" => "Start sshd on the host, and open its port.",
        "Unreachable" | "TimedOut" | "DnsFailure" => {
            "Check that the host is on, and that the NICO server can reach its address."
        }
        _ => "",
    };
    html! { @if !advice.is_empty() { p { (advice) } } }
}

impl Cluster<'_> {
    fn has_failures(&self) -> bool {
        self.lanes.iter().any(|it| it.error.is_some())
    }

    /// Renders the failures, the rollback and the warnings of the cluster.
    pub(super) fn problems(&self) -> Markup {
        let is_shown_elsewhere = |it: &&Concern| match &*it.condition {
            PAUSED => self.is_moving(),
            READY | ROLLING_OUT | CONTROL_PLANE_READY | DATA_PLANE_READY => {
                self.has_failures() || (self.is_moving() && cluster_tone(self.report) != Tone::Bad)
            }
            // These conditions only wait while the cluster is being created.
            _ => self.running().is_none() && it.reason.starts_with("Waiting"),
        };
        let tone = if cluster_tone(self.report) == Tone::Bad {
            Tone::Bad
        } else {
            Tone::Plain
        };
        html! {
            (self.failures(false))
            @for concern in self.report.waits_for.iter().filter(|it| !is_shown_elsewhere(it)) {
                (self.reports.problem(tone, &concern.message, &html! { (Text(&concern.reason)) " · since " (self.reports.ago(concern.since.0)) }))
            }
            @if let Some(pin) = &self.report.rollback {
                @let title = format!("Pinned to {} instead of {} until a newer commit arrives.", short(&pin.commit), short(&pin.instead_of));
                (notice(Tone::Busy, &title, &html! { @if self.reports.session.is_admin() { a href={ (self.path()) "/end-rollback" } { "End the rollback" } } }))
            }
            @for warning in &self.report.warnings { (notice(Tone::Plain, &sentence(warning), &html! {})) }
        }
    }

    /// Renders each cause of a failure once, however many machines it affects.
    fn failures(&self, is_named: bool) -> Markup {
        let mut groups: Vec<(Cause, &str, Vec<&Lane<'_>>)> = vec![];
        for lane in &self.lanes {
            let Some(error) = lane.error.as_deref() else {
                continue;
            };
            let cause = Cause::of(error);
            match groups.iter().position(|it| it.0 == cause) {
                Some(index) => groups[index].2.push(lane),
                None if groups.len() < MAX_PROBLEMS => groups.push((cause, error, vec![lane])),
                None => {}
            }
        }
        html! {
            @for (index, (_, error, lanes)) in groups.iter().enumerate() {
                @let about = html! {
                    p {
                        @if is_named { "Cluster " (self.link()) ": " }
                        @if let Some(target) = self.target() { (hash(target)) " " }
                        "failed at " (format!("{:?}", lanes[0].stage)) " on "
                        @match lanes[..] {
                            [lane] => { (link("machines", &self.report.namespace, &lane.machine.name)) }
                            _ => { (count(lanes.len(), "machine")) }
                        }
                        ". "
                        @if lanes[0].stage <= Stage::Build { "Push a fix, or retry if the cause was temporary." }
                        @else if self.running().is_some() { "Fix the cause and retry, push a fix, or roll back." }
                        @else { "Fix the cause and retry, or push a fix." }
                    }
                    @if index == 0 { (self.reassurance()) }
                };
                (self.reports.problem(Tone::Bad, error, &about))
            }
        }
    }

    /// Says what still works after a failure.
    fn reassurance(&self) -> Markup {
        let (ready, total) = self.nodes();
        let kept = self
            .lanes
            .iter()
            .filter(|it| it.machine.revision.as_deref() == self.running())
            .count();
        html! {
            @if let Some(running) = self.running().filter(|_| !self.report.silent) {
                p.calm.good[ready == total] {
                    @if kept == self.lanes.len() { "The cluster is still running " (hash(running)) }
                    @else { (kept) " of " (self.lanes.len()) " nodes still run " (hash(running)) }
                    ", and " (ready) " of " (total) " nodes are ready."
                }
            }
        }
    }
}
