//! Decides what the status says about a request to the workload cluster that has failed. Performs no I/O.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use nico_api::duration::has_elapsed;
use nico_api::kubernetes_cluster::FailingRequest;
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::Observed;
use nico_cluster_plan::observed::components::unanswered_webhook;
use nico_runtime::causes::chain;
use nico_terminal::text::{abridge, printable};

/// The time after which a failure is no longer that of an API server which restarts.
const PERSISTENT: Duration = Duration::from_secs(10);

const MAX_CAUSE_BYTES: usize = 600;

/// The first action of a plan that has failed, with its cause.
pub(crate) struct Failed<'a> {
    /// That action, and those that were skipped after it.
    pub(crate) actions: &'a [Action],
    pub(crate) cause: String,
}

/// The API server's own words, if it has answered.
pub(crate) fn cause_of(error: &kube::Error) -> String {
    match error {
        kube::Error::Api(status) => status.message.clone(),
        other => chain(other),
    }
}

/// Returns the request that holds up the cluster: the action that has `failed`, or else the test Pod of a health check.
pub(crate) fn of(
    observed: &Observed,
    failed: Option<&Failed<'_>>,
    now: Timestamp,
) -> Option<Box<FailingRequest>> {
    let of_action = failed.and_then(|it| Some((request(it.actions.first()?)?, it.cause.as_str())));
    let (request, cause) = of_action.or_else(|| {
        observed
            .examinations
            .iter()
            .find_map(|(machine, components)| {
                let cause = unanswered_webhook(components.as_ref().ok()?)?;
                Some((format!("create the test Pod for {machine}"), cause))
            })
    })?;
    let cordoned = failed.into_iter().flat_map(|it| it.actions);
    let cordoned = cordoned.filter_map(|action| match action {
        Action::RestoreNode {
            machine,
            uncordon: true,
            ..
        } => Some(machine.to_string()),
        _ => None,
    });
    let status = observed.cluster.status.as_ref();
    let last = status.and_then(|it| it.failing_request.as_deref());
    let last = last.filter(|it| it.request == request);
    let since = last.map_or(Time(now), |it| it.since.clone());
    let cause = abridge(printable(cause), MAX_CAUSE_BYTES);
    // Each new status causes a reconcile, so a port or a duration in the message must not change it.
    let words = |text: &str| text.replace(|it: char| it.is_ascii_digit(), "");
    let same = last.filter(|it| words(&it.cause) == words(&cause));
    Some(Box::new(FailingRequest {
        cause: same.map_or(cause, |it| it.cause.clone()),
        persistent: has_elapsed(since.0, PERSISTENT, now),
        cordoned: cordoned.collect(),
        request,
        since,
    }))
}

/// Words an action as a request; `None` if it goes to the management cluster.
fn request(action: &Action) -> Option<String> {
    Some(match action {
        Action::DrainNode { node, .. } => format!("cordon Node {node}"),
        Action::RestoreNode { node, .. } => format!("uncordon Node {node}"),
        Action::DeleteNode { node, .. } => format!("delete Node {node}"),
        Action::EvictPod {
            namespace, name, ..
        } => format!("evict Pod {namespace}/{name}"),
        Action::DeleteNodePassword { name, .. } => format!("delete Secret kube-system/{name}"),
        Action::DeleteEtcdObject { name, .. } => format!("delete EtcdMember {name}"),
        _ => return None,
    })
}
