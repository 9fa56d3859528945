//! The HTTP client, and the rules for choosing a proxy.
//!
//! `Client` sends requests with `reqwest`, and is the one place where CA certificates, proxies, timeouts and size
//! limits are applied. It needs the feature `client`, so that users of [`proxy`] alone do not compile `reqwest`.

#[cfg(feature = "client")]
mod client;
#[cfg(feature = "client")]
mod error;
pub mod proxy;

#[cfg(feature = "client")]
pub use {client::Client, error::Error};
