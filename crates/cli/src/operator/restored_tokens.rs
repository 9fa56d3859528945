//! Rotates a join token that a restore has made valid again, as `nico rotate-token` would.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use kube::ResourceExt;
use kube::core::DeserializeGuard;
use kube::runtime::controller::Action;
use kube::runtime::watcher::Config;
use nico_api::kubernetes_cluster::conditions::{READY, SECRETS_PROTECTED};
use nico_api::reason::ClusterReason;
use nico_api::{KubernetesCluster, condition};
use nico_enrolment::{Error, Fleet};
use nico_runtime::context::Context;
use nico_runtime::events::{Event, EventKind};
use nico_ssh::Access;

use crate::clusters::rotate_token::deliver;

const RETRY: Duration = Duration::from_secs(30);

/// Runs until the context is shut down.
pub(super) async fn run(context: Context, access: Access) {
    let reconcile = async |cluster: Arc<DeserializeGuard<KubernetesCluster>>,
                           shared: Arc<(Context, Access)>| {
        let Some(cluster) = cluster.0.as_ref().ok().filter(|it| is_due(it)) else {
            return Ok(Action::await_change());
        };
        let rotated = shared
            .0
            .fence
            .while_open(rotate(&shared.0, &shared.1, cluster))
            .await;
        rotated.transpose().map(|_| Action::requeue(RETRY))
    };
    let retry = |cluster: Arc<DeserializeGuard<KubernetesCluster>>, error: &Error, _| {
        tracing::warn!(cluster = cluster.name_any(), %error, "cannot rotate the restored join token");
        Action::requeue(RETRY)
    };
    let controller = context.controller(Config::default());
    let results = controller.run(reconcile, retry, Arc::new((context.clone(), access)));
    context
        .shutdown
        .run_until_cancelled(results.for_each(|_| async {}))
        .await;
}

fn is_due(cluster: &KubernetesCluster) -> bool {
    let conditions = cluster.status.as_ref().map_or(&[][..], |it| &it.conditions);
    let protected = condition::find(conditions, SECRETS_PROTECTED);
    protected.is_some_and(|it| it.reason == ClusterReason::JoinTokenRestored.as_str())
        && condition::is_true(conditions, READY)
        && !cluster.is_paused()
}

async fn rotate(
    context: &Context,
    access: &Access,
    cluster: &KubernetesCluster,
) -> Result<(), Error> {
    let fleet = Fleet::of_operator(context, &cluster.namespace().unwrap_or_default())
        .with_access(access.for_changes(&context.fence));
    let rotation = fleet.plan_token_rotation(cluster).await?;
    // The status may predate the last rotation. A tool that applies the Secret would undo this one.
    if !rotation.is_restored() || rotation.applied_by().is_some() {
        return Ok(());
    }
    let token = fleet.rotate_token(&rotation).await?;
    fleet.store_token(rotation, &token).await?;
    let servers = cluster
        .status
        .clone()
        .unwrap_or_default()
        .selected_control_plane_machines;
    deliver(&fleet, servers, &token).await;
    let event = Event {
        kind: EventKind::Normal,
        reason: "JoinTokenRotated",
        action: "Reconcile",
        note: "rotated the join token that a restore had made valid again".to_owned(),
    };
    context.events.publish(cluster, event).await;
    Ok(())
}
