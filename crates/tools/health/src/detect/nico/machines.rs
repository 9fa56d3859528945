//! A machine that is not reached.

use nico_api::reason::MachineReason as Reason;

use crate::detect::{Context, Detector, Found};
use crate::facts::meta::{Condition, condition, gist};
use crate::facts::nico::{Cluster, Machine};
use crate::issue::{Layer, Severity};

pub(super) static DETECTOR: Detector = Detector {
    id: "machine-not-reachable",
    layer: Layer::Nico,
    finds: "A Machine is not Ready, or did not answer when NICO looked last. One in maintenance is healthy.",
    severity: "critical when it belongs to a cluster or carries a configuration; a warning for others, while NICO changes the machine, and until it has been silent for some looks",
    fix: "see that the machine is on and reachable; if its host key changed on purpose, trust the new one (docs/guide/troubleshooting.md)",
    detect,
};

/// The credentials are at fault, not the machine or the network.
const LOGIN: &[Reason] = &[
    Reason::MissingCredentials,
    Reason::InvalidCredentials,
    Reason::CrossNamespaceSecret,
    Reason::AuthenticationFailed,
];

fn detect(context: &Context<'_>, found: &mut Found) {
    let machines = context.world.machines.iter();
    for machine in machines.filter(|one| !one.spec.maintenance && one.is_observed()) {
        let conditions = &machine.status.conditions;
        let is_wrong = |one: &&Condition| !one.is_true();
        let ready = condition(conditions, "Ready").filter(is_wrong);
        let silent = condition(conditions, "Reachable").filter(is_wrong);
        let Some(why) = silent.or(ready) else {
            continue;
        };
        let (namespace, name) = machine.metadata.place();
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
            (Some(_), Some(_)) => "is not reached",
            (Some(_), None) => "did not answer when NICO looked last",
            (None, _) => "is not ready",
        };
        let in_hand = match is_changed {
            true => "; NICO is changing this machine now",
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
            issue.fix("wait for the rollout; `nico status` shows where it is");
        } else if why.has_reason(LOGIN) {
            issue.fix(
                "correct the Secret that the Machine names, or authorize its key on the machine",
            );
        } else if why.has_reason(&[Reason::InvalidSpec]) {
            issue.fix("fix the spec of the Machine");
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
