//! A kubeconfig as a text.
//!
//! - [`document`]: taken apart and put together anew
//! - [`validity`]: how long a client certificate is good

mod document;
mod validity;

pub use document::{Contents, DocumentError, Found, Kubeconfig};
pub use validity::Validity;
