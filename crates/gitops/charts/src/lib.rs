//! The pinned versions of Helm charts, compared with newer ones.
//!
//! [`Survey`] is a whole run, and [`Report`] its result. [`Validation`] holds values against the schemas of one chart.
//! The modules, lowest first:
//!
//! - [`tree`], [`finding`], [`cluster`]: values, findings and objects;
//! - [`pins`], [`spot`], [`selection`], [`values`]: the side of the repository;
//! - [`package`], [`templates`], [`comments`], [`knowledge`], [`coalesce`], [`schema`]: the side of a chart;
//! - [`versions`], [`compare`], [`judge`]: the proposal and its consequences;
//! - [`edit`], [`report`], [`text`]: the new bytes of files, and the answer.
//!
//! All of these are pure. Only [`logins`] reads keys, only [`fetch`] and [`download`] ask registries, only [`render`]
//! starts `helm`, and only [`mod@write`] changes the repository.

mod cluster;
mod coalesce;
mod comments;
mod compare;
mod download;
mod edit;
mod fetch;
mod finding;
mod judge;
mod knowledge;
mod logins;
mod package;
mod pins;
mod render;
mod report;
mod schema;
mod selection;
mod spot;
mod survey;
mod templates;
#[cfg(test)]
mod tests;
mod text;
mod tree;
mod values;
mod versions;
mod write;

pub use compare::Kubernetes;
pub use finding::{Finding, Place, Topic};
pub use logins::Logins;
pub use pins::Unjudged;
pub use report::{Failure, Judged, Report};
pub use schema::{Validation, Violation};
pub use selection::UnknownApp;
pub use survey::{Error, Survey};
pub use versions::Target;
pub use write::WriteError;
