//! The views, which render the reports of `nico status`, `nico machines`, `nico history` and `nico plan`. They
//! perform no I/O.

mod access;
mod attention;
mod backups;
mod cluster;
mod confirmations;
mod creation;
mod diff;
mod events;
mod hardware;
mod history;
mod machine;
mod machines;
mod netboot;
mod overview;
mod packages;
mod pending;
mod previews;
mod rollout;
mod setup;
mod stop;
#[cfg(test)]
mod tests;

use std::collections::HashMap;

use jiff::Timestamp;
use maud::{Html, html};
use nico_api::NixosConfiguration;
use nico_clusters::Settings;
use nico_clusters::report::cause::Cause;
use nico_clusters::report::inventory::{self, Entry, Inventory};
use nico_clusters::report::snapshot::{Known, Snapshot};
use nico_clusters::report::status::{self, StatusReport};
use nico_clusters::report::text::age;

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
    /// The snapshot was read with the server's own rights, so this is where other users lose the logs.
    pub(super) fn of(mut snapshot: Snapshot, session: &Session, now: Timestamp) -> Self {
        if !session.is_admin() {
            snapshot.logs = Known::default();
        }
        let status = status::report(&snapshot, now);
        let inventory = inventory::report(&snapshot, &status);
        Self {
            snapshot,
            status,
            inventory,
        }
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

    fn ago(&self, time: Timestamp) -> Html {
        html! { time title=(format!("{time:.0}")) { (age(time, self.now)) " ago" } }
    }

    /// Renders the cause of a message, and its output below it.
    fn message(&self, message: &str) -> Html {
        html! { p { (Text(&Cause::of(message).headline)) } (self.output(message)) }
    }

    /// Renders the whole of a message with several lines, folded away. Only administrators get it, because an
    /// Event of an earlier release can contain a build log or a journal.
    fn output(&self, message: &str) -> Html {
        html! {
            @if self.session.is_admin() && message.contains('\n') {
                details { summary { "Full output" } pre { (Text(message)) } }
            }
        }
    }
}
