//! The rules that keep `NoExecute` taints from leaving Pods without a Node.

use nico_api::KubernetesCluster;
use nico_api::machine::{NodeSettings, Taint, TaintEffect};
use nico_api::names::MachineName;

use super::blocker::Blocker;
use super::input::RolloutInput;
use crate::action::NodeEdit;
use crate::plan::known::baseline::is_exempt;
use crate::plan::known::readiness::MachineState;

/// The names under which the evicting ones among a machine's taints are approved.
fn names<'a>(machine: &MachineName, taints: impl IntoIterator<Item = &'a Taint>) -> Vec<String> {
    let evicting = taints
        .into_iter()
        .filter(|it| it.effect == TaintEffect::NoExecute);
    evicting
        .map(|it| format!("{machine}/{}", it.id()))
        .collect()
}

/// The names of the evicting taints that a machine declares.
pub fn declared(machine: &MachineName, settings: &NodeSettings) -> Vec<String> {
    names(machine, &settings.taints)
}

/// The taints that wait for an approval, because more than half of the Nodes that take ordinary Pods would have one.
pub(crate) fn pending(cluster: &KubernetesCluster, machines: &[MachineState]) -> Vec<String> {
    let (mut pending, mut emptied, mut left) = (vec![], 0, 0);
    for machine in machines {
        let (Some(node), settings) = (&machine.observed_node, &machine.placement.node) else {
            continue;
        };
        if declared(&machine.machine, settings).is_empty() {
            // Kubernetes itself taints a Node that is cordoned or down, and that passes.
            left += usize::from(!node.is_tainted || node.unschedulable || !node.ready);
            continue;
        }
        emptied += 1;
        let edit = NodeEdit::between(&node.settings, settings, true);
        pending.extend(names(
            &machine.machine,
            edit.taints.values().flatten().filter(|_| edit.evicts()),
        ));
    }
    let approved = cluster.approved_removals();
    pending.retain(|it| emptied > left && !approved.contains(it.as_str()));
    pending
}

/// Blocks all taints until they are approved, and the next one until the Pods of the last drain run again.
pub(super) fn blocker(input: &RolloutInput<'_>, machine: &MachineState) -> Option<Blocker> {
    if !input.pending_taints.is_empty() {
        return Some(Blocker::TaintNotApproved);
    }
    let displaced = input
        .workload
        .view()?
        .displaced
        .iter()
        .filter(|it| !is_exempt(it, input.strategy));
    let displaced = Vec::from_iter(displaced.cloned());
    (!displaced.is_empty() && machine.drain().is_none())
        .then_some(Blocker::PodsDisplaced(displaced))
}
