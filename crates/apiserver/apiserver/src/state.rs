//! The server's state, which requests and controllers share.

use std::sync::Arc;

use nico_objects::Cause;
use serde_json::Value;
use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;

use crate::access::Access;
use crate::feeds::Feeds;
use crate::metrics::Metrics;
use crate::registry::{Kind, Registry};
use crate::request::Request;
use crate::request::path::ResourcePath;
use nico_apiserver_storage::Storage;

/// Everything that requests and controllers share.
#[derive(Debug)]
pub(crate) struct Api {
    /// Where objects are kept.
    pub storage: Arc<dyn Storage>,
    /// Which kinds are served.
    pub registry: Registry,
    /// Recent events, as watches send them.
    pub feeds: Feeds,
    /// Who may do what.
    pub access: Access,
    /// Held while a Service is given addresses and written.
    pub addresses: Mutex<()>,
    /// What was asked for, and how it was answered.
    pub metrics: Metrics,
    /// Ends watches.
    pub shutdown: CancellationToken,
    /// Checks custom objects beyond their schemas.
    pub validation: fn(&Value) -> Vec<Cause>,
    /// Protects custom objects from deletion.
    pub deletion_refusal: fn(&Value) -> Option<String>,
}

/// The object, or the collection, that a request is about.
#[derive(Debug)]
pub(crate) struct Scope<'a> {
    /// The server's state.
    pub api: &'a Arc<Api>,
    /// The kind.
    pub kind: Arc<Kind>,
    /// What the path says.
    pub path: ResourcePath,
    /// The request.
    pub request: &'a Request,
}

impl Api {
    /// A server's state with built-in kinds only.
    pub(crate) fn new(
        storage: Arc<dyn Storage>,
        access: Access,
        shutdown: CancellationToken,
    ) -> Self {
        Self {
            storage,
            registry: Registry::new(),
            feeds: Feeds::default(),
            access,
            addresses: Mutex::default(),
            metrics: Metrics::default(),
            shutdown,
            validation: |_| Vec::new(),
            deletion_refusal: |_| None,
        }
    }
}

impl Scope<'_> {
    /// The namespace of the path.
    pub(crate) fn namespace(&self) -> Option<&str> {
        self.path.namespace.as_deref()
    }

    /// The key of the object with this name.
    pub(crate) fn key(&self, name: &str) -> String {
        self.kind.key(self.namespace(), name)
    }
}
