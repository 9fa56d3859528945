//! The views, which render the reports of `nico status`, `nico machines`, `nico history` and `nico plan`. They
//! perform no I/O.

mod access;
mod attention;
mod backups;
mod cluster;
mod confirmations;
mod events;
mod hardware;
mod history;
mod machine;
mod machines;
mod netboot;
mod overview;
mod packages;
mod pending;
mod rollout;
mod setup;
#[cfg(test)]
mod tests;

use std::collections::{HashMap, HashSet};

use jiff::Timestamp;
use maud::{Markup, html};
use nico_api::NixosConfiguration;
use nico_clusters::Settings;
use nico_clusters::report::inventory::{self, Entry, Inventory};
use nico_clusters::report::snapshot::Snapshot;
use nico_clusters::report::status::{self, MachineReport, StatusReport};
use nico_clusters::report::text::{age, short};
use nico_terminal::tree::Tone;

use super::cause::Cause;
use super::components::Text;
use super::draft::Draft;
use super::revisions::Revisions;
use super::session::Session;

/// Maximum number of rows in a list that is only one section of a view.
const MAX_SECTION_ROWS: usize = 20;

/// The objects at one time, and the reports about them.
pub(super) struct Observation {
    pub(super) snapshot: Snapshot,
    pub(super) status: StatusReport,
    inventory: Inventory,
}

/// The data from which views are rendered.
pub(super) struct Reports<'a> {
    snapshot: &'a Snapshot,
    status: &'a StatusReport,
    inventory: &'a Inventory,
    /// The configurations, by namespace and name of their Machine.
    configurations: HashMap<(&'a str, &'a str), &'a NixosConfiguration>,
    revisions: &'a Revisions,
    settings: &'a Settings,
    pub(super) session: &'a Session,
    /// The query, or the input of a form that failed.
    pub(super) draft: &'a Draft,
    pub(super) now: Timestamp,
}

impl Observation {
    pub(super) fn of(snapshot: Snapshot, now: Timestamp) -> Self {
        let status = status::report(&snapshot, now);
        let mut inventory = inventory::report(&snapshot, &status);
        count_serving_nodes_as_ready(&mut inventory, &snapshot, &status);
        Self {
            snapshot,
            status,
            inventory,
        }
    }
}

/// Marks a machine as ready while its Node is. A commit that cannot be staged has not touched the machine, so
/// it is a problem of the cluster alone.
fn count_serving_nodes_as_ready(
    inventory: &mut Inventory,
    snapshot: &Snapshot,
    status: &StatusReport,
) {
    let mut serving: HashMap<(String, String), &MachineReport> = HashMap::new();
    for cluster in status.clusters.iter().filter(|it| !it.silent) {
        let object = snapshot.clusters.get(&cluster.namespace, &cluster.name);
        let statuses = object.into_iter().flat_map(|it| &it.status);
        let planes = statuses.flat_map(|it| it.control_plane.iter().chain(&it.data_plane));
        let ready: HashSet<&String> = planes.flat_map(|it| &it.ready_machines).collect();
        let members = cluster.machines().filter(|it| ready.contains(&it.name));
        serving.extend(members.map(|it| ((cluster.namespace.clone(), it.name.clone()), it)));
    }
    for entry in &mut inventory.machines {
        let member = serving.get(&(entry.namespace.clone(), entry.name.clone()));
        let Some(configuration) = member.and_then(|it| it.configuration.as_ref()) else {
            continue;
        };
        if entry.tone == Tone::Bad && entry.state == configuration.state && configuration.hold {
            (entry.state, entry.tone) = ("Ready".to_owned(), Tone::Good);
            entry.reasons = vec![format!(
                "not changed: {} cannot be staged",
                short(&configuration.revision)
            )];
        }
        entry.ready |= entry.tone != Tone::Bad
            && member.is_some_and(|it| {
                entry.state == format!("{:?}", it.state) || entry.tone == Tone::Good
            });
    }
}

impl<'a> Reports<'a> {
    pub(super) fn new(
        observation: &'a Observation,
        revisions: &'a Revisions,
        settings: &'a Settings,
        session: &'a Session,
        draft: &'a Draft,
    ) -> Self {
        let Observation {
            snapshot,
            status,
            inventory,
        } = observation;
        let keyed = |it: &'a NixosConfiguration| {
            Some((
                (
                    it.metadata.namespace.as_deref()?,
                    &*it.spec.machine_ref.name,
                ),
                it,
            ))
        };
        Self {
            configurations: snapshot.configurations.iter().filter_map(keyed).collect(),
            now: status.observed_at.0,
            snapshot,
            status,
            inventory,
            revisions,
            settings,
            session,
            draft,
        }
    }

    pub(super) fn entry(&self, namespace: &str, name: &str) -> Option<&'a Entry> {
        let mut entries = self.inventory.machines.iter();
        entries.find(|it| it.namespace == namespace && it.name == name)
    }

    /// Returns the configuration of a machine.
    pub(super) fn configuration(
        &self,
        namespace: &str,
        name: &str,
    ) -> Option<&'a NixosConfiguration> {
        self.configurations.get(&(namespace, name)).copied()
    }

    fn ago(&self, time: Timestamp) -> Markup {
        html! { time title=(format!("{time:.0}")) { (age(time, self.now)) " ago" } }
    }

    /// Renders the cause of a message, and its output below it.
    fn message(&self, message: &str) -> Markup {
        html! { p { (Text(&Cause::of(message).headline)) } (self.output(message)) }
    }

    /// Renders the whole of a message with several lines, folded away. Only administrators get it, because it can
    /// contain a build log or a journal.
    fn output(&self, message: &str) -> Markup {
        html! {
            @if self.session.is_admin() && message.contains('\n') {
                details { summary { "Full output" } pre { (Text(message)) } }
            }
        }
    }
}
