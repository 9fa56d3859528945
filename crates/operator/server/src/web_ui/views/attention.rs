//! The matters that need a person. Each says what happened and why, and ends with the next step.

use maud::{Html, html};
use nico_api::explanation::{Level, Notice};
use nico_api::git_sync::{Severity, Summary};
use nico_api::reason::ClusterReason::{
    self, DataLost, RemovalNotApproved, SettingNotApproved, TaintNotApproved,
};
use nico_clusters::report::cause::Cause;
use nico_clusters::report::explanation::advice;
use nico_clusters::report::inventory::Entry;
use nico_clusters::report::text::{MAX_NOTICES, sentence, sync_name, sync_tone};
use nico_terminal::text::count;
use nico_terminal::tree::Tone;

use super::super::components::{Text, button, link, notice, path, prose};
use super::Reports;
use super::cluster::Cluster;

/// Maximum number of machines with problems of their own, and of the links to the machines of a notice.
const MAX_MACHINES: usize = 5;

impl Reports<'_> {
    /// Renders the problems of all clusters, Git syncs and machines.
    pub(super) fn attention(&self, clusters: &[Cluster<'_>]) -> Html {
        let machines = self.inventory.machines.iter();
        let machines =
            Vec::from_iter(machines.filter(|it| it.tone == Tone::Bad && !it.is_explained));
        let syncs = self.status.syncs.iter();
        html! {
            @for cluster in clusters { (cluster.notices(true, |_| true)) }
            @for sync in syncs.filter(|it| matches!(it.severity, Severity::Warning | Severity::Error)) { (self.sync_problem(sync)) }
            @for warning in &self.status.warnings { (notice(Tone::Plain, warning, &html! {})) }
            @for machine in machines.iter().take(MAX_MACHINES) {
                @let reason = machine.reasons.first().unwrap_or(&machine.state);
                @let about = html! { p { "Machine " (link("machines", &machine.namespace, &machine.name)) " · " (Text(&machine.state)) } };
                (self.problem(machine, &format!("{}: {reason}", machine.name), &about))
            }
            @if machines.len() > MAX_MACHINES {
                p { a href="/ui/machines?only=bad" { (count(machines.len() - MAX_MACHINES, "more machine")) " with problems" } }
            }
        }
    }

    /// Whether the notice of a cluster already says what `text` says.
    pub(super) fn is_explained(&self, text: &str) -> bool {
        (self.status.clusters.iter()).any(|it| it.explanation.repeats(text))
    }

    fn sync_problem(&self, sync: &Summary) -> Html {
        let details = Vec::from_iter(sync.details.iter().filter(|it| !self.is_explained(it)));
        if details.is_empty() && (!sync.details.is_empty() || self.is_explained(&sync.headline)) {
            return html! {};
        }
        let body = html! {
            @for detail in details { pre { (Text(detail)) } }
            (self.session.form(&path("syncs", &sync.namespace, &sync.name), &button("sync", "Sync now")))
        };
        let tone = if sync_tone(sync) == Tone::Bad {
            Tone::Bad
        } else {
            Tone::Plain
        };
        notice(
            tone,
            &format!("Git sync {}: {}", sync_name(sync), sync.headline),
            &body,
        )
    }

    /// Renders a message about one machine, with its cause on top.
    pub(super) fn problem(&self, machine: &Entry, message: &str, about: &Html) -> Html {
        let body = html! {
            div.about { (about) @if let Some(advice) = advice(&machine.state) { p { (prose(advice)) } } }
            (self.output(message))
        };
        let tone = if machine.tone == Tone::Bad {
            Tone::Bad
        } else {
            Tone::Busy
        };
        notice(tone, &Cause::of(message).headline, &body)
    }
}

impl Cluster<'_> {
    /// Renders the notices and the warnings of the cluster.
    pub(super) fn problems(&self) -> Html {
        html! {
            (self.notices(false, |_| true))
            @for warning in &self.report.warnings { (notice(Tone::Plain, &sentence(warning), &html! {})) }
        }
    }

    /// Renders the notices that are `wanted`. `is_named` adds a link to the cluster, for a view about more than it.
    pub(super) fn notices(&self, is_named: bool, wanted: impl Fn(&Notice) -> bool) -> Html {
        let notices = Vec::from_iter(
            self.report
                .explanation
                .notices
                .iter()
                .filter(|it| wanted(it)),
        );
        html! {
            @for (index, it) in notices.iter().take(MAX_NOTICES).enumerate() { (self.notice(it, is_named, index == 0)) }
            @if notices.len() > MAX_NOTICES {
                p { a href="/ui/machines?only=bad" { (count(notices.len() - MAX_NOTICES, "more problem")) } }
            }
        }
    }

    fn notice(&self, it: &Notice, is_named: bool, is_first: bool) -> Html {
        let (explanation, namespace) = (&self.report.explanation, &self.report.namespace);
        let needs_approval = matches!(
            ClusterReason::parse(&it.reason),
            Some(DataLost | RemovalNotApproved | SettingNotApproved | TaintNotApproved)
        );
        let lines =
            |lines: &[String]| html! { pre.excerpt tabindex="0" { (Text(&lines.join("\n"))) } };
        let body = html! {
            @if let Some(location) = &it.location { p { code.i-file { (Text(location)) } } }
            @if !it.details.is_empty() { (lines(&it.details)) }
            @if let Some(machine) = it.machines.first().filter(|_| !it.log.is_empty()) {
                figure { figcaption { "Log of " (Text(machine)) } (lines(&it.log)) }
            }
            div.about {
                @if is_first && it.level > Level::Info { p.calm.good[explanation.healthy] { (Text(&explanation.service)) } }
                p { (prose(&it.next_step)) }
                @if needs_approval && self.reports.session.is_admin() {
                    p { a.button href={ (self.path()) "/approve" } { "Review and approve" } }
                }
                p.meta {
                    @if is_named { span.i-cluster { (self.link()) } }
                    @if !it.machines.is_empty() {
                        span.i-machine {
                            @for (index, name) in it.machines.iter().take(MAX_MACHINES).enumerate() {
                                @if index > 0 { ", " } (link("machines", namespace, name))
                            }
                            @if it.machines.len() > MAX_MACHINES { " and " (it.machines.len() - MAX_MACHINES) " more" }
                        }
                    }
                    @if let Some(since) = &it.since { span.i-clock { (self.reports.ago(since.0)) } }
                    @if it.level > Level::Info { span { (Text(&it.reason)) } }
                    @if it.reason == "Pinned" && self.reports.session.is_admin() {
                        a.i-undo href={ (self.path()) "/end-rollback" } { "End the rollback" }
                    }
                }
            }
        };
        let tone = match it.level {
            Level::Info => Tone::Busy,
            Level::Warning => Tone::Plain,
            Level::Error => Tone::Bad,
        };
        let headline = it.headline();
        // A name keeps its case.
        match it.machines.iter().any(|name| headline.starts_with(name))
            || headline.starts_with("etcd")
        {
            true => notice(tone, &headline, &body),
            false => notice(
                tone,
                sentence(&headline).strip_suffix('.').unwrap_or_default(),
                &body,
            ),
        }
    }
}
