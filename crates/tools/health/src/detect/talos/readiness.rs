//! A machine that says that it is not ready.

use crate::detect::{Context, Detector, Found};
use crate::facts::meta::{Condition, condition};
use crate::facts::talos::Machine;
use crate::issue::{Layer, Severity};

pub(super) static DETECTOR: Detector = Detector {
    id: "talos-not-ready",
    layer: Layer::Talos,
    finds: "A machine is not in the `running` stage, or has an unmet Talos condition: time, network, \
         services or static Pods.",
    severity: "critical; warning while its Node is Ready, or while it is rebooting, installing, \
         upgrading or resetting",
    fix: "run `talosctl services` and `talosctl dmesg` on this node to find the cause",
    detect,
};

fn detect(context: &Context<'_>, found: &mut Found) {
    for machine in super::machines(context) {
        // That condition only repeats what the Node says.
        let unmet = machine.unmet.iter().filter(|(name, _)| name != "nodeReady");
        let unmet: Vec<String> = unmet.map(|(name, why)| format!("{name}: {why}")).collect();
        let what = match machine.stage.as_deref() {
            None if unmet.is_empty() => continue,
            None | Some("unknown") => "is not ready",
            Some("booting") => "is booting",
            Some("maintenance") => "is waiting for a complete configuration",
            Some(stage) => {
                let issue = found.warning(machine.reference(), format!("is {stage}"));
                issue.fix(
                    "wait; if this persists, run `talosctl dmesg` on this node to find the cause",
                );
                continue;
            }
        };
        let message = match unmet.is_empty() {
            true => what.to_owned(),
            false => format!("{what} ({})", unmet.join("; ")),
        };
        let severity = match has_ready_node(context, machine) {
            true => Severity::Warning,
            false => Severity::Critical,
        };
        let members = super::members(context).into_iter();
        let own = members.filter(|member| machine.is_member(member));
        let waits = super::quorum::holds_up(context, machine).then(super::etcd);
        let issue = found.add(severity, machine.reference(), message);
        issue.suspects(waits).suspects(own.map(super::learner));
    }
}

fn has_ready_node(context: &Context<'_>, machine: &Machine) -> bool {
    let mut nodes = context.world.nodes.iter();
    let node = nodes.find(|node| node.metadata.name == machine.name);
    let ready = node.and_then(|node| condition(&node.status.conditions, "Ready"));
    ready.is_some_and(Condition::is_true)
}
