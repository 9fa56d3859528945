//! The decisions of the cluster layer: pure functions from what is seen to what is to be done.
//!
//! Nothing here reads a clock, a file or a socket, so that everything can be tried by tables, properties
//! and a simulator, which drives these decisions through 500,000 steps.
//!
//! - [`observed`]: all that a decision knows
//! - [`plan`]: what to do about it; [`action`]: the things that can be done
//! - [`contact`]: how long a cluster has answered, or has not
//! - [`kubeconfig`]: the text, taken apart and put together anew
//! - [`secrets`]: what machines are given of the Secrets that they use
//! - [`naming`], [`role`]: how things are called

pub mod action;
pub mod contact;
#[doc(hidden)]
pub mod fixtures;
pub mod kubeconfig;
pub mod naming;
pub mod observed;
pub mod plan;
pub mod role;
pub mod secrets;
