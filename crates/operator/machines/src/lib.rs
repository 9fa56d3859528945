//! The controllers that manage individual machines: they probe hosts, apply and remove NixOS
//! configurations, and run operations such as reboots.
//!
//! [`run`] starts all three controllers with [`Settings`] and [`Metrics`].
//!
//! - [`machine`]: the Machine controller, which probes hosts, gathers facts and pins host keys
//! - [`configuration`]: the NixosConfiguration controller
//! - `operation`: the MachineOperation controller
//! - `host_lock`: prevents concurrent activations and disruptive operations on one host
//! - `claim`: records which configuration has claimed a Machine
//! - `facts`: gathers the hardware and operating system inventory of a host
//! - `departure`: stops Kubernetes on a machine that leaves a cluster
//! - `git`, `nix`: wrappers for the external tools

mod claim;
pub mod configuration;
mod departure;
mod facts;
mod git;
mod hash;
mod host_lock;
pub mod machine;
mod metrics;
mod nix;
mod operation;
mod settings;
mod tree;

pub use metrics::{Metrics, descriptions as metric_descriptions};
pub use nix::check_tools;
pub use nix::host::HostError;
pub use nix::host::cluster::replace_join_token;
pub use nix::is_version_warning as is_nix_version_warning;
pub use settings::Settings;

use nico_runtime::context::Context;
use nico_ssh::Access;
use thiserror::Error;

use configuration::Evaluator;
use host_lock::HostLocks;

/// An error that stops one of the controllers.
#[derive(Debug, Error)]
pub enum Error {
    /// The Machine controller stopped.
    #[error(transparent)]
    Machine(#[from] machine::Error),
    /// The NixosConfiguration controller stopped.
    #[error(transparent)]
    Configuration(#[from] configuration::Error),
    /// The watch of the MachineOperation controller stopped without a shutdown request.
    #[error("the MachineOperation controller stopped unexpectedly")]
    Operation,
}

/// Runs the controllers, and serves the requests to `evaluator`, until `context` shuts down.
///
/// # Errors
/// Returns [`Error`](enum@Error) if a controller cannot start or stops unexpectedly.
pub async fn run(
    context: Context,
    settings: Settings,
    metrics: Metrics,
    evaluator: Evaluator,
) -> Result<(), Error> {
    let access = Access::new(
        context.client.clone(),
        &context.namespace,
        settings.allow_cross_namespace_secrets,
    );
    let locks = HostLocks::default();
    let operations = operation::run(
        context.clone(),
        access.for_changes(&context.fence),
        locks.clone(),
        metrics.reconcile.clone(),
    );
    let shutdown = context.shutdown.clone();
    let operations = async {
        operations.await;
        shutdown
            .is_cancelled()
            .then_some(())
            .ok_or(Error::Operation)
    };
    let configurations = configuration::run(
        context.clone(),
        access.for_changes(&context.fence),
        locks,
        settings.configurations,
        metrics.configurations.clone(),
        metrics.reconcile.clone(),
        evaluator,
    );
    let machines = machine::run(context, access, settings.machines, metrics);
    tokio::try_join!(
        async { configurations.await.map_err(Error::from) },
        async { machines.await.map_err(Error::from) },
        operations,
    )?;
    Ok(())
}
