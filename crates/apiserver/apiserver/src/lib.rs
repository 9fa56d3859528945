//! An embedded Kubernetes API server: for development and tests, and below `nico server`.
//!
//! It serves the API of Kubernetes 1.36 as controllers and `kubectl` see it, from memory, in
//! milliseconds, as often as wanted in one process:
//!
//! ```
//! # async fn doc() -> Result<(), Box<dyn std::error::Error>> {
//! let server = nico_apiserver::Server::builder().start().await?;
//! std::fs::write("kubeconfig", server.kubeconfig())?;
//! server.shutdown().await;
//! # Ok(())
//! # }
//! ```

mod access;
mod bootstrap;
mod clock;
mod codec;
mod controllers;
mod discovery;
mod feeds;
mod forms;
mod identity;
mod json_path;
mod managed_fields;
mod metrics;
mod objects;
mod openapi;
mod registry;
mod request;
mod response;
mod router;
mod server;
mod state;
mod status;
mod table;
mod transport;
mod types;
mod verbs;
#[cfg(feature = "simulation")]
mod workloads;

#[cfg(feature = "simulation")]
pub mod faults;
#[cfg(not(feature = "simulation"))]
#[path = "faults/disabled.rs"]
mod faults;
#[cfg(feature = "simulation")]
#[doc(hidden)]
pub mod fuzzing;

pub use access::{Authorization, SigningKeyError, TokenFileError};
pub use identity::Identity;
pub use router::Mutation;
#[cfg(feature = "simulation")]
pub use server::History;
pub use server::{Builder, Server, StartError};
pub use status::{Details, Status};
pub use transport::{Addresses, Administrator, CertificateError, Interceptor, Next, OWN_NAME};
