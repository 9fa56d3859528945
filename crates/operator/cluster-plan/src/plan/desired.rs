//! What is desired: the machines of the cluster, and what each of them should run.
//!
//! - [`selection`] chooses the machines; [`leaving`] finds those that are no longer chosen
//! - [`adoption`] and [`takeover`] verify a cluster that is running already
//! - [`configuration`] builds each NixosConfiguration, with its [`installation`], its join target ([`cluster_init`]), its
//!   [`reboots`] and the commit of a [`rollback`]
//! - [`commits`] finds the commits with the same systems; [`attempt`] identifies their rollout
//! - [`promotion`] chooses the commit of a cluster that follows another
//! - [`proven`] chooses an earlier commit for a machine that joins or is reset
//! - [`restart`] finds the machines that need one; [`renewal`] chooses the kubeconfig

pub mod adoption;
pub mod attempt;
pub mod cluster_init;
pub(crate) mod commits;
pub mod configuration;
pub(crate) mod identity;
pub mod installation;
pub(crate) mod leaving;
pub mod promotion;
pub(crate) mod proven;
pub(crate) mod reboots;
pub mod renewal;
pub mod restart;
pub mod rollback;
pub mod selection;
pub(crate) mod takeover;
