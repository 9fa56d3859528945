//! Decides from which machines a kubeconfig is read, and when.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use nico_api::names::MachineName;

use crate::kubeconfig::Contents;
use crate::observed::{KubeconfigState, Observed, Published};

use crate::plan::desired::renewal::Need;
use crate::plan::desired::{renewal, selection};
use crate::plan::known::facts::Truth;
use crate::plan::known::inventory::Inventory;

use super::hosts_to_inspect;

/// The time after a renewal of certificates in which its node is expected to have a new kubeconfig that works.
const RENEWAL_SECONDS: i64 = 300;

/// The machines from which to read the first kubeconfig, in order.
pub fn first_kubeconfig(observed: &Observed) -> Vec<MachineName> {
    let inventory = Inventory::of(observed);
    let mut control_plane = selection::select(&inventory).control_plane.members;
    if !matches!(observed.kubeconfig, KubeconfigState::Published(_)) && observed.has_responded() {
        // A node that is being replaced may be the only one that still has the deleted kubeconfig.
        let mut others = hosts_to_inspect(observed);
        others.retain(|it| !control_plane.contains(it));
        control_plane.extend(others);
    }
    let configured = kubeconfig_sources(&inventory, &control_plane);
    match configured.is_empty() && observed.cluster.spec.adopted {
        true => control_plane,
        false => configured,
    }
}

/// A query for a kubeconfig that could replace the published one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KubeconfigQuery {
    /// The machines to try, in order.
    pub machines: Vec<MachineName>,
    need: Option<Need>,
}

impl KubeconfigQuery {
    /// Whether `found` is good enough that the remaining machines need not be tried.
    pub fn is_satisfied_by(&self, published: &Published, found: &Contents) -> bool {
        renewal::is_best(published, self.need, found)
    }
}

/// Returns a query for a replacement kubeconfig once per `interval`, and on every reconcile while the
/// published one is broken. `last` is the time of the previous query.
pub fn replacement_kubeconfig(
    observed: &Observed,
    published: &Published,
    last: Option<Timestamp>,
    interval: Duration,
    now: Timestamp,
) -> Option<KubeconfigQuery> {
    let need = renewal::need(published, &observed.workload, now);
    let has_just_renewed = observed.operations.iter().any(|it| {
        let finished = it.status.as_ref().and_then(|it| it.finished_at.as_ref());
        it.spec.renew_certificates
            && finished.is_some_and(|it| now.duration_since(it.0).as_secs() < RENEWAL_SECONDS)
    });
    let interval = if has_just_renewed {
        interval.min(Duration::from_secs(10))
    } else {
        interval
    };
    let interval = i64::try_from(interval.as_millis()).unwrap_or(i64::MAX);
    let is_due = last.is_none_or(|last| now.as_millisecond() - last.as_millisecond() >= interval);
    // The machine that the kubeconfig came from may be about to leave the cluster.
    let is_leaving = published.machine.as_ref().is_some_and(|machine| {
        let status = observed.cluster.status.iter();
        let mut selected = status
            .flat_map(|it| &it.selected_control_plane_machines)
            .peekable();
        selected.peek().is_some() && !selected.any(|name| name == machine.as_str())
    });
    let is_urgent = is_leaving || need.is_some_and(|need| need != Need::Expiring);
    (is_due || is_urgent).then(|| KubeconfigQuery {
        machines: renewal::sources(published, need, first_kubeconfig(observed)),
        need,
    })
}

/// The control plane nodes that may have a kubeconfig, in the order in which to try them: those that have
/// joined or, if their configurations were lost as well, those that may have.
pub fn kubeconfig_sources(
    inventory: &Inventory<'_>,
    control_plane: &[MachineName],
) -> Vec<MachineName> {
    let with = |truth| {
        let all = control_plane.iter();
        Vec::from_iter(
            all.filter(|it| inventory.facts(it).has_joined == truth)
                .cloned(),
        )
    };
    let joined = with(Truth::Yes);
    match joined.is_empty() && inventory.observed.has_responded() {
        true => with(Truth::Unknown),
        false => joined,
    }
}
