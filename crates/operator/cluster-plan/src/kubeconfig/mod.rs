//! Kubeconfig files.
//!
//! - [`document`]: a usable kubeconfig; [`parts`]: parsing and validation; [`found`]: rewriting
//! - [`files`]: the certificates and keys to which a document refers
//! - [`validity`]: the validity period of a client certificate

mod document;
mod files;
mod found;
mod parts;
mod validity;

pub use document::{Contents, Kubeconfig};
pub use found::Found;
pub use parts::DocumentError;
pub use validity::Validity;

#[cfg(test)]
mod tests;
