//! The views, from the reports of `nico status`, `nico machines` and `nico plan`. Pure.

mod cluster;
mod lists;
mod machine;

use jiff::Timestamp;
use nico_clusters::report::inventory::Inventory;
use nico_clusters::report::snapshot::Snapshot;
use nico_clusters::report::status::StatusReport;

use super::visitor::Visitor;

/// Rows of a list that is only a part of its view.
const FEW: usize = 20;

/// Everything that views are made of.
pub(super) struct Reports<'a> {
    pub(super) snapshot: &'a Snapshot,
    pub(super) status: &'a StatusReport,
    pub(super) inventory: &'a Inventory,
    pub(super) visitor: &'a Visitor,
    pub(super) now: Timestamp,
}
