//! A machine that still has the remains of a cluster or of a configuration.

use nico_api::reason::MachineReason as Reason;

use crate::detect::{Context, Detector, Found};
use crate::facts::meta::{Condition, condition, gist};
use crate::issue::{Layer, Severity};

pub(super) static DETECTOR: Detector = Detector {
    id: "machine-needs-cleanup",
    layer: Layer::Nico,
    finds: "A Machine still has containers or data from a cluster that it left, or a configuration \
         that was force-removed.",
    severity: "critical if it belongs to a cluster or has a configuration, otherwise warning",
    fix: "remove the leftovers manually or with the reset configuration, the flake output \
         `minimal` (docs/guide/replace-machines.md)",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    let machines = context.world.machines.iter();
    for machine in machines.filter(|one| !one.is_in_maintenance() && one.is_observed()) {
        let conditions = &machine.status.conditions;
        let is_silent = condition(conditions, "Reachable").is_some_and(Condition::is_false);
        let Some(ready) = condition(conditions, "Ready").filter(|it| {
            !is_silent && it.has_reason(&[Reason::ClusterRemains, Reason::RemovalForced])
        }) else {
            continue;
        };
        let severity = match super::machines::is_used(machine) {
            true => Severity::Critical,
            false => Severity::Warning,
        };
        let message = format!("needs cleanup ({}): {}", ready.reason, gist(ready.words()));
        let issue = found.add(severity, machine.reference(), message);
        issue.since(ready.last_transition_time);
        if ready.has_reason(&[Reason::RemovalForced]) {
            issue.fix(
                "apply another configuration, or clean up the machine manually and clear the \
                 condition",
            );
        }
    }
}
