//! Checks and diffs of a GitOps repository, without a cluster.
//!
//! The modules form layers, lowest first:
//!
//! - [`catalogue`]: rule definitions that the layers below [`rules`] report;
//! - [`load`]: YAML files to documents whose nodes know their location;
//! - [`kustomize`]: kustomizations to objects, as kustomize builds them;
//! - [`graph`]: the Flux Kustomizations of each cluster and the objects that they apply;
//! - [`rules`]: pure functions from the graph to findings;
//! - [`render`]: the charts of HelmReleases to objects;
//! - [`report`]: findings by cause, as text, Markdown, JSON, SARIF, JUnit XML and GitHub annotations;
//! - [`check`] and [`diff`]: all of it for one tree, and the changed objects of two.
//!
//! Only [`disk`] and [`schema::directory`] read files, and only [`git`] and [`render::helm`] start programs.

mod api_groups;
pub mod baseline;
mod catalogue;
mod certainty;
pub mod check;
pub mod config;
pub mod diff;
pub mod disk;
pub mod duration;
pub mod finding;
#[doc(hidden)]
pub mod fuzzing;
pub mod git;
pub mod graph;
pub mod kustomize;
pub mod load;
mod markdown;
mod parallel;
mod pattern;
pub mod presets;
pub mod render;
pub mod report;
pub mod rules;
pub mod schema;
pub mod secrecy;
mod settings;
pub mod source;
mod words;
pub mod yaml;

pub use config::Config;
pub use finding::{Finding, Severity};
pub use load::Repository;
pub use settings::Settings;
