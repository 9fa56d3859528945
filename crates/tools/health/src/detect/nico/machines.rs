//! A machine that is not reached.

use nico_api::reason::MachineReason as Reason;

use crate::detect::{Context, Detector, Found};
use crate::facts::meta::{Condition, condition, gist};
use crate::facts::nico::{Cluster, Machine};
use crate::issue::{Layer, Severity};

pub(super) static DETECTOR: Detector = Detector {
    id: "machine-not-reachable",
    layer: Layer::Nico,
    finds: "A Machine is not Ready, or did not respond to the last probe. A Machine in maintenance \
         counts as healthy.",
    severity: "critical if it belongs to a cluster or has a configuration; warning for other Machines, \
         while NICO is updating it, and until several probes have failed",
    fix: "check that the machine is powered on and reachable; if its host key was changed on \
         purpose, trust the new key (docs/guide/troubleshooting.md)",
    detect,
};

/// The credentials are at fault, not the machine or the network.
const LOGIN: &[Reason] = &[
    Reason::MissingCredentials,
    Reason::InvalidCredentials,
    Reason::CrossNamespaceSecret,
    Reason::AuthenticationFailed,
];

/// Whether a user has stopped the machine's cluster.
fn is_stopped(context: &Context<'_>, namespace: &str, name: &str) -> bool {
    use nico_api::reason::ClusterReason::{self, Starting, Stopped, Stopping};
    let clusters = context
        .world
        .server
        .clusters
        .iter()
        .filter(|it| it.namespace == namespace);
    clusters.flat_map(|it| &it.notices).any(|it| {
        matches!(
            ClusterReason::parse(&it.reason),
            Some(Stopping | Stopped | Starting)
        ) && it.machines.iter().any(|it| it == name)
    })
}

fn detect(context: &Context<'_>, found: &mut Found) {
    let machines = context.world.machines.iter();
    for machine in machines.filter(|one| !one.is_in_maintenance() && one.is_observed()) {
        let conditions = &machine.status.conditions;
        let is_wrong = |one: &&Condition| !one.is_true();
        let ready = condition(conditions, "Ready").filter(is_wrong);
        let silent = condition(conditions, "Reachable").filter(is_wrong);
        let Some(why) = silent.or(ready) else {
            continue;
        };
        let (namespace, name) = machine.metadata.place();
        if is_stopped(context, namespace, name) {
            continue;
        }
        let is_changed = is_changed(context, namespace, name);
        if ready.is_none() && is_changed {
            // It restarts: the rollout is told, and nothing is wrong yet.
            continue;
        }
        let severity = match is_used(machine) && ready.is_some() && !is_changed {
            true => Severity::Critical,
            false => Severity::Warning,
        };
        let what = match (silent, ready) {
            (Some(_), Some(_)) => "is unreachable",
            (Some(_), None) => "did not respond to the last probe",
            (None, _) => "is not ready",
        };
        let in_hand = match is_changed {
            true => "; NICO is updating this machine",
            false => "",
        };
        let (reason, words) = (&why.reason, gist(why.words()));
        let message = format!("{what}{in_hand} ({reason}): {words}");
        let issue = found.add(severity, machine.reference(), message);
        let clusters = context.world.clusters.iter();
        let without_quorum =
            clusters.filter(|it| it.lost_quorum().is_some() && it.has_control_plane(machine));
        issue
            .since(why.last_transition_time)
            .suspects(without_quorum.map(Cluster::reference));
        if is_changed {
            issue.fix("wait for the rollout; `nico status` shows its progress");
        } else if why.has_reason(LOGIN) {
            issue
                .fix("fix the Secret that the Machine refers to, or authorize its key on the host");
        } else if why.has_reason(&[Reason::InvalidSpec]) {
            issue.fix("fix the Machine's spec");
        }
    }
}

/// Whether the machine belongs to a cluster or carries a configuration.
pub(super) fn is_used(machine: &Machine) -> bool {
    machine.status.has_configuration || machine.metadata.label(nico_api::labels::CLUSTER).is_some()
}

/// Whether NICO is changing the machine now.
pub(super) fn is_changed(context: &Context<'_>, namespace: &str, name: &str) -> bool {
    context.world.configurations.iter().any(|one| {
        one.metadata.namespace == namespace
            && one.spec.machine_ref.name == name
            && one.is_changing_its_machine()
    })
}
