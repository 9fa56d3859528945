//! Building blocks shared by all controllers. This crate does not depend on any custom resource.
//!
//! - [`context`]: the client, Event publisher and shutdown token that each controller receives
//! - [`category`], [`backoff`]: severity of an error, and the delay before the next attempt
//! - [`bursts`]: limiting the concurrent requests of a client
//! - [`causes`]: formatting an error with its chain of causes
//! - [`events`], [`status`]: writing Events and statuses
//! - [`finalizers`]: adding and removing one finalizer
//! - [`unreadable`]: reporting objects that cannot be deserialized
//! - [`leader`]: leader election with a Lease
//! - [`metrics`]: descriptions of metrics for the documentation
//! - [`other_leaders`]: detecting a second operator in another namespace
//! - [`paging`]: page size of a watch's initial list
//! - [`redaction`]: the values that must not appear in a log
//! - [`server`]: probes and metrics over HTTP
//! - [`server_status`]: the problems that the NICO server reports about itself
//! - [`shutdown`]: graceful shutdown after a signal
//! - [`telemetry`]: format and level of the log

pub mod backoff;
pub mod bursts;
pub mod category;
pub mod causes;
pub mod context;
pub mod deletion;
pub mod events;
pub mod finalizers;
pub mod kubeconfig;
pub mod leader;
pub mod metrics;
pub mod namespaces;
pub mod other_leaders;
pub mod paging;
pub mod redaction;
pub mod removed_apis;
pub mod server;
pub mod server_status;
pub mod shutdown;
pub mod status;
pub mod telemetry;
pub mod unreadable;
