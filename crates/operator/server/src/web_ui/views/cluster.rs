//! What all views of one cluster share: its title, actions and summary.

use maud::{Html, html};
use nico_api::KubernetesCluster;
use nico_api::kubernetes_cluster::{HistoryEntry, HistoryResult, Phase};
use nico_api::reason::ClusterReason;
use nico_clusters::report::cause::Cause;
use nico_clusters::report::lane::Lane;
use nico_clusters::report::plan_report::PlanReport;
use nico_clusters::report::status::ClusterReport;
use nico_clusters::report::text::{age, cluster_tone, sentence};
use nico_terminal::tree::Tone;

use super::super::components::{Text, button, card, empty, fact, hash, link, path, state, tabs};
use super::super::layout::{Section, View};
use super::super::repository::{self, Commit};
use super::super::revisions::Details;
use super::{MAX_SECTION_ROWS, Reports};

/// One cluster.
pub(in super::super) struct Cluster<'a> {
    pub(in super::super) object: &'a KubernetesCluster,
    pub(super) report: &'a ClusterReport,
    pub(super) reports: &'a Reports<'a>,
    pub(super) details: Option<&'a Details>,
    /// The control plane nodes, and then the workers.
    pub(super) lanes: Vec<Lane<'a>>,
}

impl Reports<'_> {
    pub(in super::super) fn cluster(&self, namespace: &str, name: &str) -> Option<Cluster<'_>> {
        let mut reports = self.status.clusters.iter();
        let report = reports.find(|it| it.namespace == namespace && it.name == name)?;
        let mut cluster = Cluster {
            object: self.snapshot.clusters.get(namespace, name)?,
            report,
            reports: self,
            details: self
                .revisions
                .0
                .get(&(namespace.to_owned(), name.to_owned())),
            lanes: vec![],
        };
        let target = cluster.target().unwrap_or_default();
        cluster.lanes = (report.members())
            .map(|it| Lane::of(it, self.configuration(namespace, &it.name), target))
            .collect();
        Some(cluster)
    }

    pub(super) fn all_clusters(&self) -> Vec<Cluster<'_>> {
        let reports = self.status.clusters.iter();
        reports
            .filter_map(|it| self.cluster(&it.namespace, &it.name))
            .collect()
    }
}

impl<'a> Cluster<'a> {
    /// Returns the history, newest first.
    pub(in super::super) fn entries(&self) -> &'a [HistoryEntry] {
        self.object
            .status
            .as_ref()
            .map_or(&[][..], |it| &it.history)
    }

    /// Returns the commit that the cluster should run.
    pub(super) fn target(&self) -> Option<&'a str> {
        self.report.target()
    }

    /// Returns the last commit that every node ran.
    pub(super) fn running(&self) -> Option<&'a str> {
        self.report.running()
    }

    pub(super) fn commit(&self, id: &str) -> Option<&'a Commit> {
        self.details?.commits.get(id)
    }

    pub(super) fn path(&self) -> String {
        path("clusters", &self.report.namespace, &self.report.name)
    }

    pub(super) fn link(&self) -> Html {
        link("clusters", &self.report.namespace, &self.report.name)
    }

    /// Whether a rollout has stopped in a cluster that has worked before.
    pub(super) fn has_failed_rollout(&self) -> bool {
        self.report.phase == Some(Phase::Failed)
            && self.report.rollout.is_some()
            && self.running().is_some()
    }

    fn badge(&self) -> Html {
        let has =
            |reason: &str| (self.report.explanation.notices.iter()).any(|it| it.reason == reason);
        match self.report.state().as_str() {
            _ if let Some(stop) = self.object.stop() => super::stop::badge(stop.phase()),
            _ if has(ClusterReason::EtcdQuorumLost.as_str()) => state(Tone::Bad, "Down"),
            _ if self.has_failed_rollout() => state(Tone::Bad, "Rollout failed"),
            "Ready" if self.report.rollback.is_some() => state(Tone::Busy, "Pinned"),
            "ControlPlaneReady" => state(Tone::Busy, "Changing"),
            word => state(cluster_tone(self.report), word),
        }
    }

    fn version(&self) -> Option<String> {
        let mut finished = self
            .entries()
            .iter()
            .filter(|it| it.result == HistoryResult::Succeeded);
        let version = finished
            .next()
            .and_then(|it| it.kubernetes_version.as_deref());
        let parts = Vec::from_iter(
            self.report
                .distribution
                .as_deref()
                .into_iter()
                .chain(version),
        );
        (!parts.is_empty()).then(|| parts.join(" "))
    }

    fn etcd(&self) -> Option<String> {
        let members = &self.report.etcd.as_ref()?.members;
        Some(format!(
            "{} of {} healthy",
            members.iter().filter(|it| it.healthy).count(),
            members.len()
        ))
    }

    fn gates(&self) -> Option<String> {
        let gates = &self.object.spec.rollout.as_ref()?.gates;
        (!gates.is_empty()).then(|| Vec::from_iter(gates.iter().map(|it| &*it.name)).join(", "))
    }

    fn windows(&self) -> Option<String> {
        let maintenance = self.object.spec.rollout.as_ref()?.schedule()?;
        let windows = maintenance.windows.iter().map(|window| {
            let days = Vec::from_iter(
                window
                    .days
                    .iter()
                    .map(|it| format!("{it:?}")[..3].to_owned()),
            );
            let days = if days.is_empty() {
                "daily".to_owned()
            } else {
                days.join(", ")
            };
            format!("{days} {}–{}", window.start, window.end)
        });
        Some(format!(
            "{} ({})",
            Vec::from_iter(windows).join("; "),
            maintenance.time_zone
        ))
    }

    /// Renders the key figures.
    pub(super) fn facts(&self) -> Html {
        let (ready, total) = self.report.nodes();
        html! {
            dl.figures {
                (fact("Nodes", Some(if self.report.silent { "unknown".to_owned() } else { format!("{ready} of {total} ready") })))
                (fact("Kubernetes", self.version()))
                (fact("etcd", self.etcd()))
                (fact("Last backup", self.report.last_backup.as_ref().map(|it| format!("{} ago", age(it.time.0, self.reports.now)))))
                (fact("Certificates", self.report.certificate.as_ref().map(|it| format!("until {}", it.not_after.0.strftime("%Y-%m-%d")))))
                @if let Some(commit) = self.running() { div { dt { "Deployed revision" } dd { (hash(commit)) } } }
                (fact("Gates", self.gates()))
                (fact("Windows", self.windows()))
            }
        }
    }

    /// Renders the cluster as a card of the overview.
    pub(super) fn summary(&self) -> Html {
        let commit = self.target().and_then(|it| self.commit(it));
        html! {
            article.card.cluster {
                div.top { h3.i-cluster { (self.link()) } (self.badge()) }
                (self.facts())
                div.foot {
                    @if let Some(target) = self.target() {
                        p.commit { (hash(target)) " " @if let Some(commit) = commit { (Text(&commit.subject)) } }
                    }
                    @if self.is_moving() { (self.bar()) small { (Text(&self.report.explanation.activity)) } }
                }
            }
        }
    }

    /// Puts the title, the actions and the tabs around the body of the tab with the path `tab`.
    pub(super) fn view(&self, tab: &str, body: &Html) -> View {
        let (session, base) = (self.reports.session, self.path());
        let can_roll_back = self
            .entries()
            .iter()
            .skip(1)
            .any(|it| it.result == HistoryResult::Succeeded);
        let buttons = html! {
            @if self.object.is_paused() { (button("resume", "Resume")) } @else { (button("pause", "Pause")) }
            (button("reconcile", if self.report.phase == Some(Phase::Failed) { "Retry" } else { "Reconcile" }))
            @if can_roll_back { a.button.i-undo href={ (base) "/rollback" } { "Roll back" } }
            (button("kubeconfig", "Kubeconfig"))
        };
        let all = [
            ("", "Rollout"),
            ("/history", "History"),
            ("/backups", "Backups"),
            ("/plan", "Plan"),
            ("/events", "Events"),
        ];
        let branch = self
            .object
            .spec
            .reference
            .as_deref()
            .filter(|it| !it.is_empty());
        View {
            section: Some(Section::Clusters),
            badge: self.badge(),
            subtitle: html! {
                @if let Some(url) = repository::url(self.object, self.reports.settings) { span.i-branch { (Text(&nico_git::without_user_information(url))) } }
                @if let Some(branch) = branch { " · " (Text(branch)) }
            },
            actions: session.form(&base, &buttons),
            ..View::new(&self.report.name, html! { (tabs(&base, &all, tab)) (body) })
        }
    }

    pub(in super::super) fn plan(&self, plan: &PlanReport) -> View {
        let list = |title: &str, items: &[String]| {
            let list = html! { ul.rows { @for item in items.iter().take(MAX_SECTION_ROWS) { li { (self.reports.message(item)) } } } };
            html! { @if !items.is_empty() { (card(title, &more(items.len()), &list)) } }
        };
        let steps = html! {
            @if plan.steps.is_empty() { (empty("NICO has nothing to do right now.")) }
            @else {
                ol.rows {
                    @for step in plan.steps.iter().take(MAX_SECTION_ROWS) {
                        li { p { (Text(&sentence(&Cause::of(&step.what).headline))) } small { "Because " (Text(&Cause::of(&step.why).headline)) } }
                    }
                }
            }
        };
        let mut waits = plan.waits_for.clone();
        waits.retain(|it| !self.report.explanation.repeats(it));
        let body = html! {
            div.stack { (self.notices(false, |_| true)) }
            section.card.hero {
                h2 { (sentence(plan.state.describe())) }
                @if let Some(target) = &plan.target { p.meta { "Desired revision: " (hash(&target.commit)) } }
                @if let Some(order) = &plan.order { p.meta { (Text(&sentence(&order.describe()))) } }
            }
            (list("Waiting for", &waits))
            (card("Next steps", &more(plan.steps.len()), &steps))
            (list("Updated afterwards, in this order", &plan.later))
            (list("Effects of drains", &plan.drains))
            (list("Notes", &plan.remarks))
        };
        self.view("/plan", &body)
    }
}

/// Says that a list of `total` items was cut off.
pub(super) fn more(total: usize) -> Html {
    html! { @if total > MAX_SECTION_ROWS { small { "The first " (MAX_SECTION_ROWS) " of " (total) } } }
}
