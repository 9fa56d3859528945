//! Kubeconfig files.
//!
//! - [`document`]: parsing, validation and rewriting
//! - [`files`]: the certificates and keys to which a document refers
//! - [`validity`]: the validity period of a client certificate

mod document;
mod files;
mod validity;

pub use document::{Contents, DocumentError, Found, Kubeconfig};
pub use validity::Validity;
