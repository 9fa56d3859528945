//! The error policy: how a failed reconcile is reported, and when it is retried.

use std::sync::Arc;
use std::time::Duration;

use kube::ResourceExt;
use kube::runtime::controller::Action;
use kube::runtime::reflector::ObjectRef;
use nico_runtime::backoff::Backoff;
use nico_runtime::category::{Categorized, Category};
use nico_runtime::causes::chain;
use nico_runtime::events::{Event, EventKind, Events};

use crate::reconcile::Error;
use crate::triggers::GuardedCluster;

use super::State;

/// Backoff after a write conflict. A retry can succeed immediately; the short, jittered delay only
/// keeps two competing clusters from retrying in lockstep.
const CONFLICT_BACKOFF: Backoff = Backoff {
    base: Duration::from_millis(100),
    max: Duration::from_secs(2),
};

/// Backoff after any other error.
const FAILURE_BACKOFF: Backoff = Backoff {
    base: Duration::from_secs(2),
    max: Duration::from_secs(60),
};

#[allow(
    clippy::needless_pass_by_value,
    reason = "kube::runtime requires this signature"
)]
pub(super) fn error_policy(
    cluster: Arc<GuardedCluster>,
    error: &Error,
    state: Arc<State>,
) -> Action {
    let namespace = cluster.namespace().unwrap_or_default();
    let name = cluster.name_any();
    let category = error.category();
    let failures = state.failed(ObjectRef::from_obj(cluster.as_ref()));
    state
        .reconciler
        .metrics
        .failed(&namespace, &name, category.as_str());
    let text = chain(error);
    let backoff = match category {
        Category::Conflict => {
            tracing::debug!(
                namespace,
                cluster = name,
                error = text,
                "reconcile failed, retrying"
            );
            CONFLICT_BACKOFF
        }
        Category::Transient | Category::Waiting => {
            tracing::warn!(
                namespace,
                cluster = name,
                error = text,
                "reconcile failed, retrying"
            );
            FAILURE_BACKOFF
        }
        Category::InvalidInput | Category::Bug => {
            tracing::error!(
                namespace,
                cluster = name,
                error = text,
                "reconcile failed and needs manual intervention"
            );
            publish_warning(state.reconciler.context.events.clone(), cluster, text);
            FAILURE_BACKOFF
        }
    };
    Action::requeue(backoff.delay(failures, rand::random()))
}

/// Publishes a Warning Event in the background, so that the error policy does not block.
fn publish_warning(events: Events, cluster: Arc<GuardedCluster>, note: String) {
    tokio::spawn(async move {
        if let Ok(cluster) = &cluster.0 {
            let event = Event {
                kind: EventKind::Warning,
                reason: "ReconcileFailed",
                action: "Reconcile",
                note,
            };
            events.publish(cluster, event).await;
        }
    });
}
