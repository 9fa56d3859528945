//! Kubeconfig files.
//!
//! - [`document`]: parsing, validation and rewriting
//! - [`validity`]: the validity period of a client certificate

mod document;
mod validity;

pub use document::{Contents, DocumentError, Found, Kubeconfig};
pub use validity::Validity;
