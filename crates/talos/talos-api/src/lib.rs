//! Client of the Talos API.
//!
//! A [`Context`] of a talosconfig, or [`Credentials`] made in memory, give a [`Dialer`]. It tells
//! what answers at an [`Address`], and makes the [`Client`] of that node. Each node is dialled by
//! itself: no call is passed on by another node, which may be the one that reboots.

mod address;
mod client;
mod credentials;
mod dial;
mod discovery;
mod error;
pub mod messages;
mod proxy;
pub mod resources;
mod talosconfig;
mod tls;
mod transport;
mod yaml;

pub use address::{Address, AddressError, PORT};
pub use client::{Applied, Client, Event, ImageNamespace, SequenceFailure, Service, Version};
pub use credentials::{Credentials, CredentialsError};
pub use dial::{Dialer, Dialled};
pub use discovery::{Node, discover};
pub use error::{Error, ErrorKind};
pub use messages::{ApplyMode, RebootMode};
pub use proxy::{Proxy, ProxyError};
pub use talosconfig::{Context, TalosconfigError, issue_talosconfig};
pub use tls::{Fingerprint, FingerprintError};
