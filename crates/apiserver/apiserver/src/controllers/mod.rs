//! Controllers: the part of kube-controller-manager that clients rely on.
//!
//! Each controller is a task that follows the changes of the storage and ends with the server.
//! Several servers may run the same controllers on the same storage: every write depends on what
//! was read, and whoever comes second finds it done.

mod accounts;
mod aggregation;
pub(crate) mod definitions;
pub(crate) mod disruption;
mod events;
pub(crate) mod follow;
mod garbage;
pub(crate) mod names;
mod namespaces;
mod nodes;
mod protection;
mod quotas;
pub(crate) mod recorder;
pub(crate) mod roles;
mod volumes;

use std::sync::Arc;
use std::time::Duration;

use tokio_util::task::TaskTracker;

use crate::state::Api;

pub(crate) use accounts::furnish;

/// How controllers are to behave.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Settings {
    /// How long an Event is kept after its last write.
    pub event_ttl: Duration,
    /// How long a Node may be silent.
    pub node_monitor_grace_period: Duration,
}

impl Default for Settings {
    /// As the real controller-manager, which nobody plays the kubelets for.
    fn default() -> Self {
        Self {
            event_ttl: Duration::from_secs(60 * 60),
            node_monitor_grace_period: Duration::from_secs(50),
        }
    }
}

/// Starts all controllers. `authority` is the certificate of the server's authority, PEM.
pub(crate) fn start(api: &Arc<Api>, tasks: &TaskTracker, settings: Settings, authority: &str) {
    tasks.spawn(accounts::run(api.clone(), authority.into()));
    tasks.spawn(aggregation::run(api.clone()));
    tasks.spawn(definitions::run(api.clone()));
    tasks.spawn(disruption::run(api.clone()));
    tasks.spawn(events::run(api.clone(), settings.event_ttl));
    tasks.spawn(garbage::run(api.clone()));
    tasks.spawn(namespaces::run(api.clone()));
    tasks.spawn(protection::run(api.clone()));
    tasks.spawn(quotas::run(api.clone()));
    tasks.spawn(volumes::run(api.clone()));
    let grace = settings.node_monitor_grace_period;
    tasks.spawn(nodes::run(api.clone(), grace));
}
