//! Shared parts of all controllers; none knows a custom resource.
//!
//! - [`context`]: the client, Events and shutdown that a controller starts with
//! - [`category`], [`backoff`]: severity of an error, and the delay before the next attempt
//! - [`causes`]: an error with its causes as text
//! - [`events`], [`status`]: writing Events and statuses
//! - [`files`]: atomic writes of private files
//! - [`finalizers`]: adding and removing one finalizer
//! - [`unreadable`]: reporting objects that do not fit their CustomResourceDefinition
//! - [`leader`]: leader election by a Lease
//! - [`metrics`]: descriptions of metrics for the documentation
//! - [`other_leaders`]: leaders by a Lease of the same name in another namespace
//! - [`paging`]: page size of the lists with which watches begin
//! - [`process`]: process groups of child programs
//! - [`proxy`]: HTTP proxies from environment variables
//! - [`server`]: probes and metrics over HTTP
//! - [`shutdown`]: graceful shutdown after a signal
//! - [`telemetry`]: format and level of the log

pub mod backoff;
pub mod category;
pub mod causes;
pub mod context;
pub mod events;
pub mod files;
pub mod finalizers;
pub mod leader;
pub mod metrics;
pub mod other_leaders;
pub mod paging;
pub mod process;
pub mod proxy;
pub mod server;
pub mod shutdown;
pub mod status;
pub mod telemetry;
pub mod unreadable;
