//! The context that a controller starts with.

use kube::Client;
use tokio_util::sync::CancellationToken;

use crate::events::Events;
use crate::leader::Fence;

/// The client, Event publisher and shutdown signal that a controller uses.
#[derive(Clone)]
pub struct Context {
    /// Client for the management cluster.
    pub client: Client,
    /// Publisher for Events.
    pub events: Events,
    /// Cancelled on shutdown. Controllers then finish the work in progress and start no new work.
    pub shutdown: CancellationToken,
    /// The operator's own namespace, which contains its Lease and the pinned host keys.
    pub namespace: String,
    /// Closed while this process cannot be sure that it is the leader. No host may be changed then.
    pub fence: Fence,
}
