//! The etcd backups of a cluster.

use kube::ResourceExt;
use maud::{Html, html};
use nico_api::EtcdBackup;
use nico_clusters::report::backups::{TITLES, caveats, cells};
use nico_clusters::report::text::sentence;

use super::super::components::{Text, button, card, empty, state, table};
use super::super::layout::View;
use super::MAX_SECTION_ROWS;
use super::cluster::Cluster;

impl Cluster<'_> {
    /// Lists `backups`, which are sorted from the newest to the oldest.
    pub(in super::super) fn backups(&self, backups: &[EtcdBackup]) -> View {
        let rows = html! {
            @for backup in backups.iter().take(MAX_SECTION_ROWS) {
                @let cells = cells(backup, self.reports.now);
                @let message = backup.status.as_ref().and_then(|it| it.message.as_deref());
                tr {
                    td.wide { p { b { (Text(&backup.name_any())) } } @if let Some(message) = message { small { (Text(&sentence(message))) } } }
                    td { (state(cells[0].tone, &cells[0].text)) }
                    @for cell in &cells[1..] { td { (Text(&cell.text)) } }
                }
            }
        };
        let list = match backups.is_empty() {
            true => empty("etcd has not been backed up yet."),
            false => table(&TITLES, &rows),
        };
        let start = self
            .reports
            .session
            .form(&self.path(), &button("backup", "Back up now"));
        let body = html! { (card("etcd backups", &start, &list)) (self.backup_advice()) };
        self.view("/backups", &body)
    }

    fn backup_advice(&self) -> Html {
        html! {
            p.meta { span {
                @if let Some(last) = &self.report.last_backup {
                    "The last backup is " (Text(&last.places())) ". "
                    @for caveat in caveats(last) { b { (sentence(caveat)) ". " } }
                }
                "A backup has no volumes. To restore the last one, run " code { "nico etcd restore " (Text(&self.report.name)) } "."
            } }
        }
    }
}
