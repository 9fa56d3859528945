//! Named kubeconfigs, their revocation, and login links.
//!
//! - `gate`: checks every request, and identifies its `caller`; `changes`: logs writes
//! - `manager`: issues and revokes kubeconfigs, and keeps `admin.kubeconfig` working
//! - `routes`, `client`: the two sides of the HTTP API under `/nico/`; `protocol`: its messages

mod caller;
mod changes;
mod client;
mod gate;
mod manager;
mod protocol;
mod routes;

pub use crate::kubeconfigs::{Issued, State};
pub use client::AccessClient;
pub use protocol::{Created, Launch, Revocation};

pub(crate) use caller::Caller;
pub(crate) use gate::{Gate, VIEWERS};
pub(crate) use manager::{Manager, fingerprint, kubeconfig};
pub(crate) use routes::router;
