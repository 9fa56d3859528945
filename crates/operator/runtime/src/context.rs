//! The context that a controller starts with.

use kube::runtime::{Controller, watcher};
use kube::{Api, Client};
use tokio_util::sync::CancellationToken;

use crate::events::Events;
use crate::leader::Fence;
use crate::namespaces::{Namespaced, Namespaces, Watch};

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

impl Context {
    /// The namespaces that the controllers manage.
    pub fn namespaces(&self) -> &Namespaces {
        self.fence.namespaces()
    }

    /// Watches a kind in those namespaces.
    pub fn watch<K: Namespaced>(&self, config: watcher::Config) -> Watch<K> {
        self.namespaces().watch(&self.client, config)
    }

    /// Returns a controller for a kind in those namespaces.
    pub fn controller<K: Namespaced>(&self, config: watcher::Config) -> Controller<K> {
        self.namespaces().controller(&self.client, config)
    }

    /// Returns an API with which to test whether a kind is installed and may be listed.
    pub fn any_api<K: Namespaced>(&self) -> Api<K> {
        let api = self.namespaces().apis(&self.client).pop();
        api.unwrap_or_else(|| Api::namespaced(self.client.clone(), &self.namespace))
    }
}
