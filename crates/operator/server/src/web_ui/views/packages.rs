//! The changes that the desired commit makes to the running systems, as `nico plan --ref` reports them.

use std::collections::BTreeSet;

use maud::{Markup, html};
use nico_preview::report::{
    ClusterPreview, Outcome, PackageChange, Reboot, UnitAction, VersionChange,
};
use nico_terminal::tree::Tone;

use super::super::components::{Text, button, card, count, empty, state, table};
use super::super::revisions::Comparison;
use super::cluster::Cluster;

/// Maximum number of packages. Those that the systems refer to directly come first.
const MAX_PACKAGES: usize = 60;

impl Cluster<'_> {
    pub(super) fn packages(&self) -> Markup {
        let comparison = self.details.and_then(|it| it.comparison.as_ref());
        let comparison = comparison
            .filter(|it| Some(&*it.0) == self.target())
            .map(|it| &it.1);
        let session = self.reports.session;
        let can_compare =
            session.is_admin() && self.report.rollout.is_some() && self.running().is_some();
        let body = match comparison {
            None if !can_compare => return html! {},
            None => empty(
                "Evaluate the running and the new systems to see which packages and units change.",
            ),
            Some(Comparison::Running) => {
                html! { div.empty { p { "Evaluating the systems…" } progress aria-label="Comparison" {} } }
            }
            Some(Comparison::Failed(error)) => html! { div.pad { (self.reports.message(error)) } },
            Some(Comparison::Done(preview)) => self.changes(preview),
        };
        let is_offered = can_compare && matches!(comparison, None | Some(Comparison::Failed(_)));
        let form = html! { @if is_offered { (session.form(&self.path(), &button("compare", "Compare"))) } };
        card("Package changes", &form, &body)
    }

    fn changes(&self, preview: &ClusterPreview) -> Markup {
        let mut packages: Vec<(&PackageChange, usize)> = vec![];
        let mut units: BTreeSet<&str> = BTreeSet::new();
        for changes in preview.machines.iter().map(|it| &it.changes) {
            for package in &changes.packages {
                match packages.iter().position(|it| it.0 == package) {
                    Some(index) => packages[index].1 += 1,
                    None => packages.push((package, 1)),
                }
            }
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
                p.foot { small {
                    @if packages.is_empty() { "No package changes its version. " }
                    @if packages.len() > MAX_PACKAGES { (count(packages.len() - MAX_PACKAGES, "more package")) ". " }
                    "Compared with what ran at the time, " (count(changed, "machine")) " to change"
                    @if reboots > 0 { ", " (reboots) " with a reboot" } "."
                    @if !units.is_empty() { " Restarted units: " (Text(&Vec::from_iter(units).join(", "))) "." }
                } }
            }
        }
    }
}
