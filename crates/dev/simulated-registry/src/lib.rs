//! A registry of Helm charts for tests: OCI and a Helm repository at once. It needs no root.
//!
//! Charts are put into it by [`Registry::push`], not over HTTP. The real `helm` pulls from it.
//!
//! - [`Registry`]: the server, with its [`Options`], the [`Fault`]s that it shows on demand, and each
//!   [`Request`] that came
//! - [`TestChart`]: a chart and its archive

mod answer;
mod chart;
mod content;
mod route;
mod server;

pub use answer::Fault;
pub use chart::TestChart;
pub use route::{Options, Request};
pub use server::Registry;
