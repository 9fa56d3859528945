//! Reports objects that cannot be deserialized into their custom resource type.
//!
//! Such an object does not stop its controller. It gets a Warning Event and the condition
//! `Ready=False`, both with the reason [`REASON`], and is counted in [`ValidationErrors`].

use std::collections::HashMap;
use std::fmt::Debug;
use std::sync::{Mutex, MutexGuard, PoisonError};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use kube::core::NamespaceResourceScope;
use kube::{Resource, ResourceExt};
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::registry::Registry;
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::context::Context;
use crate::events::{Event, EventKind};
use crate::status;

/// The reason of the Event and of the condition.
pub const REASON: &str = "InvalidSpec";

/// Counts reconciles of objects with an invalid spec, by kind and namespace. Clones are cheap and
/// share the counters.
#[derive(Clone, Debug, Default)]
pub struct ValidationErrors(Family<Labels, Counter>);

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Labels {
    kind: String,
    namespace: String,
}

impl ValidationErrors {
    /// Registers the metric `nio_validation_errors_total`.
    pub fn register(registry: &mut Registry) -> Self {
        let errors = Self::default();
        registry.register(
            "nio_validation_errors",
            "Number of reconciles of objects with an invalid spec",
            errors.0.clone(),
        );
        errors
    }

    /// Increments the counter for a kind in a namespace.
    pub fn count(&self, kind: &str, namespace: &str) {
        self.0.get_or_create(&Labels::new(kind, namespace)).inc();
    }

    /// Drops the series of a kind in a namespace.
    pub fn forget(&self, kind: &str, namespace: &str) {
        self.0.remove(&Labels::new(kind, namespace));
    }
}

impl Labels {
    fn new(kind: &str, namespace: &str) -> Self {
        Self {
            kind: kind.to_owned(),
            namespace: namespace.to_owned(),
        }
    }
}

/// The unreadable objects of one controller.
#[derive(Debug)]
pub struct Unreadable {
    /// Field manager of the condition. It differs from the controller's own field manager, so that applying
    /// the condition does not remove the status fields that the controller owns.
    manager: String,
    /// The last error reported for each object, by UID.
    reported: Mutex<HashMap<String, String>>,
}

impl Unreadable {
    /// Creates a reporter whose field manager is derived from the controller's name.
    pub fn new(controller: &str) -> Self {
        Self {
            manager: format!("{controller}-unreadable"),
            reported: Mutex::default(),
        }
    }

    /// Reports `error` on `object`. Returns the message of the Event, or `None` if the same error
    /// has already been reported.
    ///
    /// # Errors
    /// Fails if a temporary error prevents writing the condition. The next call retries.
    pub async fn report<K>(
        &self,
        context: &Context,
        object: &K,
        error: &str,
    ) -> Result<Option<String>, kube::Error>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>,
        K: Clone + Debug + DeserializeOwned,
    {
        let uid = object.uid().unwrap_or_default();
        if self.reported().get(&uid).is_some_and(|last| last == error) {
            return Ok(None);
        }
        let note = format!(
            "the object is not a valid {} and is skipped until it is fixed: {error}",
            K::kind(&())
        );
        let event = Event {
            kind: EventKind::Warning,
            reason: REASON,
            action: "Read",
            note: note.clone(),
        };
        context.events.publish(object, event).await;
        let condition = Condition {
            type_: "Ready".to_owned(),
            status: "False".to_owned(),
            reason: REASON.to_owned(),
            message: note.clone(),
            observed_generation: object.meta().generation,
            last_transition_time: Time(Timestamp::now()),
        };
        let status = json!({"conditions": [condition]});
        match status::apply(&context.client, &self.manager, object, status).await {
            // Either the object is gone, or the API server rejects status updates because the spec is
            // invalid. The status code of that rejection varies. The Event is then the only report.
            Err(kube::Error::Api(response)) if !matches!(response.code, 409 | 429 | 503 | 504) => {
                tracing::debug!(
                    code = response.code,
                    answer = response.message,
                    "cannot set a condition on an unreadable object"
                );
            }
            written => drop(written?),
        }
        self.reported().insert(uid, error.to_owned());
        Ok(Some(note))
    }

    /// Forgets an object that was deleted or has become readable.
    pub fn forget(&self, uid: &str) {
        self.reported().remove(uid);
    }

    fn reported(&self) -> MutexGuard<'_, HashMap<String, String>> {
        self.reported.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
