//! The context that a controller starts with.

use std::time::Duration;

use kube::api::ListParams;
use kube::runtime::{Controller, watcher};
use kube::{Api, Client};
use tokio_util::sync::CancellationToken;

use crate::events::Events;
use crate::leader::Fence;
use crate::namespaces::{Namespaced, Namespaces, Watch};

/// Delay between checks for a missing CRD or RBAC permission.
const KIND_INTERVAL: Duration = Duration::from_secs(5);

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
    /// The namespaces that the controllers manage.
    pub namespaces: Namespaces,
}

impl Context {
    /// Watches a kind in the managed namespaces.
    pub fn watch<K: Namespaced>(&self, config: watcher::Config) -> Watch<K> {
        self.namespaces.watch(&self.client, config)
    }

    /// Returns a controller for a kind in the managed namespaces.
    pub fn controller<K: Namespaced>(&self, config: watcher::Config) -> Controller<K> {
        self.namespaces.controller(&self.client, config)
    }

    /// Waits until a kind is installed and may be listed. The log says what is missing.
    pub async fn wait_for_kind<K: Namespaced>(&self) {
        let (api, mut logged) = (self.any_api::<K>(), None);
        loop {
            let advice = match api.list(&ListParams::default().limit(1)).await {
                Err(kube::Error::Api(status)) if status.code == 404 => {
                    "run: nico crds | kubectl apply -f -"
                }
                Err(kube::Error::Api(status)) if status.code == 403 => {
                    "upgrade the chart, or apply deploy/rbac.yaml"
                }
                _ => return,
            };
            if logged.replace(advice) != Some(advice) {
                tracing::warn!(
                    "{}s cannot be listed, so their controller waits; {advice}",
                    K::kind(&())
                );
            }
            tokio::time::sleep(KIND_INTERVAL).await;
        }
    }

    /// Returns an API with which to test whether a kind is installed and may be listed.
    pub fn any_api<K: Namespaced>(&self) -> Api<K> {
        let api = self.namespaces.apis(&self.client).pop();
        api.unwrap_or_else(|| Api::namespaced(self.client.clone(), &self.namespace))
    }
}
