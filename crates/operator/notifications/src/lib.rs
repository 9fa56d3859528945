//! Sends the notifications and commit statuses of clusters.
//!
//! This controller only reads what the others report, so a provider can never delay a rollout.
//!
//! - `topics`: what is worth a `message`; `outbox`: what has been sent, and what has not; `problems`: their all-clears. No I/O.
//! - `request`, `response`: the protocols of the providers. No I/O.
//! - `controller`: one task for each cluster; `store`: the Secret with its outbox; `delivery`: sends one message

mod controller;
mod delivery;
mod message;
mod outbox;
mod problems;
mod request;
mod response;
mod store;
mod topics;

pub use controller::run;
pub use store::test_results;
