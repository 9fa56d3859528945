//! The views, which render the reports of `nico status`, `nico machines` and `nico plan`. They
//! perform no I/O.

mod cluster;
mod lists;
mod machine;
mod pending;

use jiff::Timestamp;
use nico_clusters::report::inventory::Inventory;
use nico_clusters::report::snapshot::Snapshot;
use nico_clusters::report::status::StatusReport;

use super::accept::Draft;
use super::session::Session;

/// Maximum number of rows in a list that is only one section of a view.
const MAX_SECTION_ROWS: usize = 20;

/// The data from which views are rendered.
pub(super) struct Reports<'a> {
    pub(super) snapshot: &'a Snapshot,
    pub(super) status: &'a StatusReport,
    pub(super) inventory: &'a Inventory,
    pub(super) session: &'a Session,
    /// The input that the form for pending machines is filled with.
    pub(super) draft: &'a Draft,
    pub(super) now: Timestamp,
}
