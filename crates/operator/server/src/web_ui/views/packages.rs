//! The changes that the desired commit makes to the running systems, as `nico plan --ref` reports them.

use std::collections::BTreeSet;

use maud::{Html, html};
use nico_api::kubernetes_cluster::RolloutStatus;
use nico_preview::report::{
    ClusterPreview, Outcome, PackageChange, Reboot, UnitAction, VersionChange,
};
use nico_terminal::text::count;
use nico_terminal::tree::Tone;

use super::super::components::{Text, button, card, state, table};
use super::super::revisions::Comparison;
use super::cluster::Cluster;

/// Maximum number of packages, and of files. The packages that the systems refer to directly come first.
const MAX_PACKAGES: usize = 60;

impl Cluster<'_> {
    /// Returns the comparison for the desired commit.
    fn comparison(&self) -> Option<&Comparison> {
        let (commit, comparison) = self.details?.comparison.as_ref()?;
        (Some(&**commit) == self.target()).then_some(comparison)
    }

    /// Whether a comparison should start now. It waits until the commit is staged, or the rollout is paused, so
    /// that it does not take memory from the rollout's own evaluation.
    pub(in super::super) fn awaits_comparison(&self) -> bool {
        let is_due = |it: &RolloutStatus| it.changed.map_or(self.object.is_paused(), |it| it > 0);
        self.reports.session.is_admin()
            && self.comparison().is_none()
            && self.running().is_some()
            && self.report.rollout.as_ref().is_some_and(is_due)
    }

    pub(super) fn packages(&self) -> Html {
        let (comparison, session) = (self.comparison(), self.reports.session);
        let body = match comparison {
            None => return html! {},
            Some(Comparison::Running) => {
                html! { div.empty { p { "Evaluating the systems…" } progress aria-label="Comparison" {} } }
            }
            Some(Comparison::Failed(error)) => html! { div.pad { (self.reports.message(error)) } },
            Some(Comparison::Done(preview)) => self.changes(preview),
        };
        let is_offered = session.is_admin() && matches!(comparison, Some(Comparison::Failed(_)));
        let form = html! { @if is_offered { (session.form(&self.path(), &button("compare", "Try again"))) } };
        card("Changes", &form, &body)
    }

    pub(super) fn changes(&self, preview: &ClusterPreview) -> Html {
        let mut packages: Vec<(&PackageChange, usize)> = vec![];
        let (mut units, mut files) = (BTreeSet::new(), BTreeSet::new());
        for changes in preview.machines.iter().map(|it| &it.changes) {
            for package in &changes.packages {
                match packages.iter().position(|it| it.0 == package) {
                    Some(index) => packages[index].1 += 1,
                    None => packages.push((package, 1)),
                }
            }
            files.extend(changes.files.iter().map(|it| &*it.path));
            units.extend(
                changes
                    .units
                    .iter()
                    .filter(|it| it.action == UnitAction::Restart)
                    .map(|it| &*it.name),
            );
        }
        packages.sort_by_key(|it| it.0.dependency);
        let changed = preview
            .machines
            .iter()
            .filter(|it| it.outcome != Outcome::Unchanged)
            .count();
        let reboots = preview
            .machines
            .iter()
            .filter(|it| it.changes.reboot != Reboot::No)
            .count();
        let rows = html! {
            @for (package, machines) in packages.iter().take(MAX_PACKAGES) {
                @let tone = match package.change {
                    VersionChange::Added => Tone::Good,
                    VersionChange::Removed | VersionChange::Downgraded => Tone::Bad,
                    VersionChange::Upgraded | VersionChange::Changed => Tone::Busy,
                };
                tr {
                    td { b { (Text(&package.name)) } }
                    td { (state(tone, &format!("{:?}", package.change))) }
                    td { code {
                        (Text(&package.from.join(", ")))
                        @if !package.from.is_empty() && !package.to.is_empty() { " → " }
                        (Text(&package.to.join(", ")))
                    } }
                    td { small { (count(*machines, "machine")) } }
                }
            }
        };
        html! {
            @if let Some(error) = preview.machines.iter().find_map(|it| it.changes.error.as_ref()) {
                div.pad { (self.reports.message(error)) }
            } @else {
                @if !packages.is_empty() { (table(&["Package", "Change", "Version", "On"], &rows)) }
                @if !files.is_empty() {
                    div.foot { p.chips {
                        small { "Changed files" }
                        @for file in files.iter().take(MAX_PACKAGES) { code { (Text(file)) } }
                        @if files.len() > MAX_PACKAGES { small { "and " (files.len() - MAX_PACKAGES) " more" } }
                    } }
                }
                p.foot { small {
                    @if packages.is_empty() { "No package changes its version. " }
                    @if packages.len() > MAX_PACKAGES { (count(packages.len() - MAX_PACKAGES, "more package")) ". " }
                    "The commit changes " (count(changed, "machine"))
                    @if reboots > 0 { ", " (reboots) " with a reboot" } "."
                    @if !units.is_empty() { " Restarted units: " (Text(&Vec::from_iter(units).join(", "))) "." }
                } }
            }
        }
    }
}
