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
pub(crate) mod warnings;

use nico_objects::finalizers;
use nico_objects::{
    addresses, autoscaling, conditions, labels, limits, names, networking, quantity, selectors,
    values, webhook_clients, workloads,
};

pub(crate) use addresses::{NotAssigned, Taken, assign as assign_addresses};
pub(crate) use conditions::{condition, is_true, set_condition};
pub(crate) use convert::{complete, drop_annotated_fields, from_storage, to_storage};
pub(crate) use crd_deletion::{
    Deletion, is_deletion_pending, mark_terminating, tell_deletion, waits_for_objects,
};
pub(crate) use crds::{conflicting_names, judge_names, names_accepted, tell_approval};
pub(crate) use kinds::{
    apply_defaults, before_create, before_update, metadata_without_status, validate,
    validate_update,
};
pub(crate) use limits::{SYSTEM_PRIORITIES, give_amounts, is_system_priority};
pub(crate) use metadata::{
    drop_repeated_owners, validate_embedded_metadata, validate_metadata, validate_metadata_update,
};
pub(crate) use requesters::note_requester;
pub(crate) use scale_rules::validate as validate_scale;
pub(crate) use selectors::{as_text as selector_text, selects};
pub(crate) use values::{fields, items, text};
