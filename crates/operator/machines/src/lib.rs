//! Controllers for single machines: probes, facts, configurations and their removal.
//!
//! - [`machine`]: the Machine controller: probes, facts, pinned host keys
//! - [`configuration`]: the NixosConfiguration controller
//! - `operation`: the MachineOperation controller; `host_lock` keeps it apart from activations
//! - `claim`: the configuration that holds a machine; `facts`: hardware inventory
//! - `departure`: Kubernetes on a machine that leaves a cluster
//! - `git`, `nix`, `program`: the outside systems that it drives
//! - [`run`] starts the controllers with [`Settings`] and [`Metrics`]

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
use nico_process as program;
mod settings;
mod tree;

pub use metrics::{Metrics, descriptions as metric_descriptions};
pub use nix::{check_tools, check_version as look_at_nix_version};
pub use settings::Settings;

use nico_runtime::context::Context;
use nico_ssh::Access;
use thiserror::Error;

use host_lock::HostLocks;

/// Why the machine layer ended.
#[derive(Debug, Error)]
pub enum Error {
    /// The Machine controller ended.
    #[error(transparent)]
    Machine(#[from] machine::Error),
    /// The NixosConfiguration controller ended.
    #[error(transparent)]
    Configuration(#[from] configuration::Error),
    /// The watch of the MachineOperation controller ended without a shutdown.
    #[error("the MachineOperation controller ended by itself")]
    Operation,
}

/// Runs the controllers of the layer until the shutdown of `context`.
///
/// # Errors
/// When a controller ends by itself.
pub async fn run(context: Context, settings: Settings, metrics: Metrics) -> Result<(), Error> {
    let access = Access::new(
        context.client.clone(),
        &context.namespace,
        settings.allow_cross_namespace_secrets,
    );
    let locks = HostLocks::default();
    let operations = operation::run(
        context.clone(),
        access.clone(),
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
        access.clone(),
        locks,
        settings.configurations,
        metrics.configurations.clone(),
        metrics.reconcile.clone(),
    );
    let machines = machine::run(context, access, settings.machines, metrics);
    tokio::try_join!(
        async { configurations.await.map_err(Error::from) },
        async { machines.await.map_err(Error::from) },
        operations,
    )?;
    Ok(())
}
