//! Diagnosis of a live cluster: its issues, their root causes, and the one to fix first.
//!
//! - [`collect`]: lists the objects of a cluster, in parallel; [`world`]: the table of kinds, with the result of
//!   listing each
//! - [`needs`]: the kinds that are read for a layer
//! - [`facts`]: the fields of objects that detectors use; [`index`]: relations between objects
//! - [`detect`]: detectors, a file for each kind of failure
//! - [`diagnose`]: root causes, and the order of issues
//! - [`ongoing`]: operations in progress that are no problems
//! - [`report`]: reports as text, JSON and Prometheus metrics
//! - [`flux`]: `nico flux`
//! - [`thresholds`]: configurable limits
//!
//! Everything but [`collect`] and [`flux::reconcile`] is pure, and only the latter writes.

pub mod collect;
pub mod detect;
pub mod diagnose;
pub mod facts;
pub mod flux;
pub mod issue;
pub mod needs;
mod ongoing;
pub mod report;
pub mod thresholds;
pub mod world;

pub use world::index;
