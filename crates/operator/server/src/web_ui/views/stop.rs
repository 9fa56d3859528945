//! The progress of a cluster's stop, and of its start.

use maud::{Html, html};
use nico_api::kubernetes_cluster::{Stop, StopPhase};
use nico_clusters::report::text::age;
use nico_terminal::tree::Tone;

use super::super::components::{Text, state};
use super::cluster::Cluster;

/// The state of a cluster in this phase, as a badge.
pub(super) fn badge(phase: StopPhase) -> Html {
    match phase {
        StopPhase::EndingPods | StopPhase::ShuttingDown => state(Tone::Busy, "Stopping"),
        StopPhase::Stopped => state(Tone::Plain, "Stopped"),
        StopPhase::Starting => state(Tone::Busy, "Starting"),
        StopPhase::Canceling | StopPhase::Resuming => state(Tone::Busy, "Resuming"),
    }
}

impl Cluster<'_> {
    /// Takes the place of the desired commit while the cluster is stopped.
    pub(super) fn stop(&self, stop: &Stop) -> Html {
        let (reports, phase, (ready, total)) = (self.reports, stop.phase(), self.report.nodes());
        let title = match phase {
            StopPhase::EndingPods => "The Pods are ending",
            StopPhase::ShuttingDown => "The hosts are shutting down",
            StopPhase::Stopped => "The cluster is stopped",
            StopPhase::Starting => "The cluster is starting",
            StopPhase::Canceling | StopPhase::Resuming => "The stop is canceled",
        };
        let is_returning = matches!(phase, StopPhase::Starting | StopPhase::Resuming);
        let is_stopping = matches!(phase, StopPhase::EndingPods | StopPhase::ShuttingDown);
        let times = [
            ("Requested ", Some(stop.requested_at)),
            ("Stopped ", stop.stopped_at),
            ("Canceled ", stop.canceled_at),
            (
                "Started ",
                stop.started_at.filter(|_| phase == StopPhase::Starting),
            ),
        ];
        html! {
            section.card.hero {
                div.top {
                    div {
                        p.eyebrow { "No rollouts and no repairs" }
                        h2 { (title) }
                        p.meta {
                            @for (label, time) in times { @if let Some(time) = time { span.i-clock { (label) (reports.ago(time)) } } }
                            @if is_stopping && stop.deadline > reports.now { span { "Deadline in " (age(reports.now, stop.deadline)) } }
                        }
                    }
                    @if is_returning { p.score { b { (ready) } " / " (total) small { "nodes ready" } } }
                }
                @if is_returning { progress aria-label="Ready nodes" value=(ready) max=(total.max(1)) {} }
                @if phase != StopPhase::Stopped { p.now aria-live="polite" { (Text(&self.report.explanation.activity)) } }
                @for problem in &stop.problems { p.now.bad { (Text(problem)) } }
                (self.facts())
            }
        }
    }
}
