//! The searchable list of machines.

use maud::html;
use nico_api::labels;
use nico_clusters::report::cause::Cause;
use nico_clusters::report::inventory::Entry;
use nico_enrolment::acceptance::ROLE;
use nico_terminal::text::abridge;

use super::super::components::{Text, class, empty, encode, link, pages, state, table};
use super::super::layout::{Section, View};
use super::Reports;
use super::overview::GROUPS;

const MACHINES_PER_PAGE: usize = 50;

/// Maximum length in bytes of a message in the list. The machine's own view shows it in full.
const MAX_MESSAGE_BYTES: usize = 120;

/// Returns the role that a machine has in its cluster, or else the one that it was accepted with.
pub(super) fn role(entry: &Entry) -> &str {
    let role = entry.labels.get(labels::ROLE).or(entry.labels.get(ROLE));
    role.map_or("", String::as_str)
}

impl Reports<'_> {
    pub(in super::super) fn machines(&self) -> View {
        let (search, only, skip) = (
            self.draft.field("q"),
            self.draft.field("only"),
            self.draft.skip(),
        );
        let is_selected = |it: &&Entry| match only {
            "" => true,
            "not-ready" => !it.serves,
            group => class(it.tone) == group,
        };
        let selected = self.inventory.machines.iter().filter(is_selected);
        let found = Vec::from_iter(selected.filter(|it| self.matches(it, search)));
        let rows = html! {
            @for machine in found.iter().skip(skip).take(MACHINES_PER_PAGE) {
                tr {
                    td { (link("machines", &machine.namespace, &machine.name)) }
                    td {
                        (state(machine.tone, &machine.state))
                        @if let Some(reason) = machine.reasons.first() { p { small { (Text(&abridge(Cause::of(reason).headline, MAX_MESSAGE_BYTES))) } } }
                    }
                    td { code { (Text(&machine.address)) } }
                    td { (Text(machine.cluster.as_deref().unwrap_or_default())) }
                    td { (Text(role(machine))) }
                    td { (Text(&self.system(machine))) }
                    td.wide { small { (Text(&machine.hardware)) } }
                }
            }
        };
        let body = html! {
            (self.pending())
            section.card {
                div.top {
                    form role="search" action="/ui/machines" {
                        input type="search" name="q" value=(Text(search)) aria-label="Search machines" placeholder="Name, address, label, hardware…";
                        select name="only" aria-label="State" {
                            @for (value, label) in [("", "Any state"), ("not-ready", "Not ready")].into_iter().chain(GROUPS) {
                                option value=(value) selected[value == only] { (label) }
                            }
                        }
                        button.i-search { "Search" }
                    }
                    (self.legend())
                }
                @if found.is_empty() { (empty("No machine matches.")) }
                @else { (table(&["Name", "State", "Address", "Cluster", "Role", "OS", "Hardware"], &rows)) }
            }
            (pages(&format!("?q={}&only={}&", encode(search), encode(only)), skip, MACHINES_PER_PAGE, found.len()))
        };
        View {
            section: Some(Section::Machines),
            subtitle: self.summary(),
            actions: self.add_button(),
            ..View::new("Machines", body)
        }
    }

    /// Returns the name and version of a machine's operating system, without its code name.
    fn system(&self, entry: &Entry) -> String {
        let machine = self.snapshot.machines.get(&entry.namespace, &entry.name);
        let fact = |name| {
            machine
                .and_then(|it| it.fact(name)?.as_str())
                .unwrap_or_default()
        };
        let name = fact("os.name").split(" (").next().unwrap_or_default();
        match fact("os.version") {
            version if name.contains(version) => name.to_owned(),
            version => format!("{name} {version}"),
        }
    }

    /// Whether each word of a search occurs in a machine's row or labels, in any case.
    fn matches(&self, entry: &Entry, search: &str) -> bool {
        let labels = String::from_iter(
            entry
                .labels
                .iter()
                .map(|(name, value)| format!("{name}={value} ")),
        );
        let fields: [&str; 6] = [
            &entry.name,
            &entry.address,
            &entry.state,
            &entry.hardware,
            &labels,
            &self.system(entry),
        ];
        let text = fields.join(" ").to_lowercase();
        search
            .to_lowercase()
            .split_whitespace()
            .all(|word| text.contains(word))
    }
}
