//! Defaults, validation and conversion of objects.
//!
//! Everything here is pure: a value goes in, a value or a list of problems comes out. What others need too is in
//! [`nico_objects`].

mod convert;
mod crd_deletion;
mod crds;
mod kinds;
mod metadata;
mod requesters;
mod scale_rules;
pub mod warnings;

use nico_objects::{
    addresses, autoscaling, conditions, labels, limits, names, networking, quantity, selectors,
    values, webhook_clients, workloads,
};

pub use addresses::{NotAssigned, Taken, assign as assign_addresses};
pub use conditions::{condition, is_true, set_condition};
pub use convert::{complete, drop_annotated_fields, from_storage, to_storage};
pub use crd_deletion::{
    Deletion, is_deletion_pending, mark_terminating, tell_deletion, waits_for_objects,
};
pub use crds::{conflicting_names, judge_names, names_accepted, tell_approval};
pub use kinds::{
    apply_defaults, before_create, before_update, metadata_without_status, validate,
    validate_update,
};
pub use limits::{SYSTEM_PRIORITIES, give_amounts, is_system_priority};
pub use metadata::{
    drop_repeated_owners, validate_embedded_metadata, validate_metadata, validate_metadata_update,
};
pub use nico_objects::definitions::is_established;
pub use nico_objects::finalizers;
pub use requesters::note_requester;
pub use scale_rules::validate as validate_scale;
pub use selectors::{as_text as selector_text, selects};
pub use values::{fields, items, text};
