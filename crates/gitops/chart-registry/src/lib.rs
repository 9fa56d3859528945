//! Versions and archives of Helm charts, from OCI registries, Helm repositories and folders.
//!
//! It only reads: nothing is written to a registry or to disk, and no template is rendered.
//!
//! - [`Client`] lists the versions of a [`Source`] and gets a [`Chart`]; [`Error`] tells the state of
//!   a source that does not
//! - [`documents`], [`values()`], [`merge`]: YAML and values as Helm reads them
//! - [`oci`], [`repository`] with [`index`], [`folder`]: the kinds of sources
//! - [`login`]: tokens, and the credentials of Helm and Docker
//! - [`http`](mod@crate::http), [`url`]: requests, through proxies and with limits

mod chart;
mod client;
mod digest;
mod document;
mod error;
mod folder;
mod http;
mod index;
mod login;
mod memo;
mod oci;
mod options;
mod repository;
mod source;
mod url;

pub use chart::{Chart, ChartError};
pub use client::Client;
pub use document::{documents, merge, values};
pub use error::Error;
pub use options::Options;
pub use source::Source;
