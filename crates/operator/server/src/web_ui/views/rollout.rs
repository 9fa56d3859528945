//! The main view of a cluster: the desired commit, and each machine's way to it.

use std::time::Duration;

use maud::{Html, html};
use nico_api::kubernetes_cluster::{HistoryResult, Phase};
use nico_clusters::report::cause::Cause;
use nico_clusters::report::lane::{Lane, Stage, Status};
use nico_clusters::report::machine_state::MachineState;
use nico_clusters::report::text::age;
use nico_terminal::text::abridge;

use super::super::components::{Text, card, encode, hash, link, state, table};
use super::super::layout::View;
use super::MAX_SECTION_ROWS;
use super::cluster::{Cluster, more};

/// Maximum number of lanes for each role. Those that have failed or are running come first.
const MAX_LANES: usize = 40;

/// Maximum length in bytes of the note below a machine's name.
const MAX_NOTE_BYTES: usize = 160;

impl Cluster<'_> {
    pub(in super::super) fn rollout(&self) -> View {
        let body = html! {
            div.stack { (self.problems()) }
            div.stack { @if let Some(stop) = self.object.stop() { (self.stop(&stop)) } @else { (self.hero()) } }
            div.stack { (self.lanes_table()) }
            div.stack { (self.leaving()) (self.packages()) (self.previews()) }
        };
        self.view("", &body)
    }

    fn is_deleted(&self) -> bool {
        self.report.phase == Some(Phase::Deleting)
    }

    /// Whether the cluster is being created or updated.
    pub(super) fn is_moving(&self) -> bool {
        !self.is_deleted() && (self.report.rollout.is_some() || self.running().is_none())
    }

    /// Returns the stages that apply. A cluster that is being created has nothing to drain.
    fn stages(&self) -> Vec<Stage> {
        let all = Stage::ALL.into_iter();
        all.filter(|it| *it != Stage::Drain || self.running().is_some())
            .collect()
    }

    /// Returns the number of machines that have finished, and of all machines.
    fn progress(&self) -> (i32, i32) {
        let rollout = self
            .report
            .rollout
            .as_ref()
            .filter(|_| self.running().is_some());
        rollout.map_or_else(|| self.report.nodes(), |it| (it.updated, it.total))
    }

    pub(super) fn bar(&self) -> Html {
        let (done, total) = self.progress();
        html! { progress.bad[self.report.phase == Some(Phase::Failed)] aria-label="Finished nodes" value=(done) max=(total.max(1)) {} }
    }

    fn hero(&self) -> Html {
        let (reports, (done, total)) = (self.reports, self.progress());
        let entry = self.entries().first();
        let commit = self.target().and_then(|it| self.commit(it));
        let has_failed = self.report.phase == Some(Phase::Failed);
        let label = match self.running() {
            _ if self.is_deleted() => "Deleting the cluster",
            None => "Creating the cluster",
            Some(it) if self.report.awaits_approval() && self.target() != Some(it) => {
                "Waiting for approval"
            }
            Some(_) if !self.is_moving() => "Current revision",
            Some(_) if has_failed => "Rollout stopped",
            Some(_) if self.object.is_paused() => "Rollout paused",
            Some(_) if self.report.rollback.is_some() => "Rolling back",
            Some(_) => "Rolling out",
        };
        let started = self
            .report
            .rollout
            .as_ref()
            .and_then(|it| it.started_at.as_ref());
        let started = started
            .or(entry.and_then(|it| it.started_at.as_ref()))
            .map(|it| it.0);
        let finished =
            entry.filter(|it| it.result == HistoryResult::Succeeded && !self.is_moving());
        let finished = finished
            .and_then(|it| it.finished_at.as_ref())
            .map(|it| it.0);
        let stored = self
            .object
            .status
            .as_ref()
            .and_then(|it| it.rollout.as_ref());
        let is_unchanged = stored
            .is_some_and(|it| it.changed == Some(0) && Some(&*it.target_commit) == self.target());
        let change = self
            .running()
            .zip(self.target())
            .filter(|(from, to)| from != to);
        html! {
            section.card.hero {
                div.top {
                    div {
                        p.eyebrow.i-commit { (label) }
                        h2 {
                            @match (commit, self.target()) {
                                (Some(commit), _) => { (Text(&commit.subject)) }
                                (None, Some(target)) => { "Commit " (hash(target)) }
                                (None, None) => { "Waiting for the Git repository" }
                            }
                        }
                        @if let Some(commit) = commit.filter(|it| !it.body.is_empty()) { p.message.body { (Text(&commit.body)) } }
                        p.meta {
                            @if let Some(commit) = commit { span.i-user { (Text(&commit.author)) } }
                            @if let Some(target) = self.target() {
                                span { @if let Some((from, _)) = change { (hash(from)) " → " } (hash(target)) }
                            }
                            @if let Some(finished) = finished {
                                span.i-clock { "Finished " (reports.ago(finished)) @if let Some(started) = started { ", took " (age(started, finished)) } }
                            } @else if let Some(started) = started { span.i-clock { "Started " (reports.ago(started)) } }
                            @if is_unchanged { span { "No system changes" } }
                            @if let Some((from, to)) = change.filter(|_| reports.session.is_admin()) {
                                a.i-diff href={ (self.path()) "/diff?from=" (encode(from)) "&to=" (encode(to)) } { "View diff" }
                            }
                        }
                    }
                    @if self.is_moving() {
                        p.score { b { (done) } " / " (total) small { @if self.running().is_some() { "nodes updated" } @else { "nodes ready" } } }
                    }
                }
                @if self.is_moving() { (self.bar()) }
                @if self.report.explanation.in_progress { p.now.bad[has_failed] aria-live="polite" { (Text(&self.report.explanation.activity)) } }
                (self.facts())
            }
        }
    }

    fn lanes_table(&self) -> Html {
        let stages = self.stages();
        let (control_plane, workers) = self
            .lanes
            .split_at(self.report.control_plane.machines.len());
        let group = |title: &str, lanes: &[Lane<'_>]| {
            let mut shown = Vec::from_iter(lanes);
            if shown.len() > MAX_LANES {
                shown.sort_by_key(|it| it.status);
                shown.truncate(MAX_LANES);
            }
            html! {
                @if !lanes.is_empty() {
                    tbody {
                        tr.group { th colspan=(stages.len() + 2) scope="rowgroup" {
                            (title)
                            @if shown.len() < lanes.len() {
                                " · " (shown.len()) " of " (lanes.len()) " · "
                                a href={ "/ui/machines?q=" (encode(&self.report.name)) } { "all machines" }
                            }
                        } }
                        @for lane in &shown { (self.lane(lane, &stages)) }
                    }
                }
            }
        };
        html! {
            @if !self.lanes.is_empty() && !self.is_deleted() {
                section.card aria-label="Machines" { table.lanes {
                    thead { tr {
                        th { "Machine" }
                        @for stage in &stages {
                            @let done = self.lanes.iter().filter(|it| it.at(*stage) == Some(Status::Done)).count();
                            th { (format!("{stage:?}")) " " small { (done) "/" (self.lanes.len()) } }
                        }
                        th { "State" }
                    } }
                    (group("Control plane", control_plane))
                    (group("Workers", workers))
                } }
            }
        }
    }

    fn lane(&self, lane: &Lane<'_>, stages: &[Stage]) -> Html {
        let (machine, reports) = (lane.machine, self.reports);
        let entry = reports.entry(&self.report.namespace, &machine.name);
        let is_explained = self.report.explanation.covers(&machine.name);
        let waits = machine.waits_for.first().filter(|_| !is_explained);
        let note = lane.progress.or(waits.map(String::as_str));
        let note = note.map(|it| abridge(Cause::of(it).headline, MAX_NOTE_BYTES));
        html! {
            tr.active[lane.status == Status::Running] {
                th scope="row" {
                    (link("machines", &self.report.namespace, &machine.name))
                    @if let Some(revision) = &machine.revision { " " (hash(revision)) }
                    @if let Some(note) = note { small { (Text(&note)) } }
                }
                @for stage in stages { (self.cell(lane, *stage)) }
                td.end {
                    @match entry {
                        Some(entry) => { (state(entry.tone, &entry.state)) }
                        None => { (state(machine.state.tone(), &format!("{:?}", machine.state))) }
                    }
                }
            }
        }
    }

    fn cell(&self, lane: &Lane<'_>, stage: Stage) -> Html {
        let seconds = lane.seconds(stage, self.reports.now);
        let time = seconds.map(nico_terminal::age::of);
        let required = Duration::from(self.object.spec.rollout().min_healthy_time).as_secs();
        let fraction = match stage {
            Stage::Verify => seconds.zip(i64::try_from(required).ok()),
            Stage::Build | Stage::Copy => lane.fraction(),
            _ => None,
        };
        let name = format!("{stage:?}");
        html! {
            @match lane.at(stage) {
                Some(Status::Done) => { td.done { i {} @if let Some(time) = &time { span { (time) } } @else { span role="img" aria-label="done" { "✓" } } } }
                Some(Status::Running) => {
                    td.running {
                        progress aria-label=(name) value=[fraction.map(|it| it.0)] max=[fraction.map(|it| it.1.max(1))] {}
                        span { @if let Some(time) = &time { (time) } @else { "running" } }
                    }
                }
                Some(Status::Failed) => { td.failed { i {} span { "failed" } } }
                Some(Status::Waiting) => { td.waiting { i {} span { @if lane.machine.state == MachineState::Prepared { "queued" } @else { "waiting" } } } }
                None => { td { i {} } }
            }
        }
    }

    fn leaving(&self) -> Html {
        let members = self.report.members().filter(|_| self.is_deleted());
        let leaving = Vec::from_iter(members.chain(&self.report.leaving));
        let rows = html! {
            @for machine in leaving.iter().take(MAX_SECTION_ROWS) {
                @let applying = machine.configuration.iter().flat_map(|it| &it.waits_for);
                tr {
                    td { (link("machines", &self.report.namespace, &machine.name)) }
                    td { (state(machine.state.tone(), &format!("{:?}", machine.state))) }
                    @let is_explained = self.report.explanation.covers(&machine.name);
                    td.wide { @for reason in applying.chain(&machine.waits_for).filter(|_| !is_explained) { (self.reports.message(reason)) } }
                }
            }
        };
        html! { @if !leaving.is_empty() { (card("Leaving", &more(leaving.len()), &table(&["Machine", "State", "Message"], &rows))) } }
    }
}
