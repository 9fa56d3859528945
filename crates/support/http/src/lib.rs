//! The HTTP client, and the rules for choosing a proxy.
//!
//! [`Client`] sends requests with `reqwest`, and is the one place where CA certificates, proxies, timeouts and size
//! limits are applied.

mod client;
mod error;
pub mod proxy;

pub use {client::Client, error::Error};
