//! Keeps the labels, annotations and taints of Nodes in sync.
//!
//! Kubernetes ignores PodDisruptionBudgets when a taint evicts Pods, so such a taint follows a drain, on one Node at a time.

use std::collections::BTreeSet;

use nico_api::kubernetes_cluster::Change;
use nico_api::machine::NodeSettings;
use nico_api::node_change::{DrainKind, Phase};

use super::phases::{self, Task};
use super::{Move, Planner, Stage};
use crate::action::{Action, NodeEdit};
use crate::plan::known::readiness::MachineState;
use crate::plan::permitted::blocker::after;
use crate::plan::permitted::input::RolloutInput;
use crate::role::Role;

/// The ID of the taint with which kubeadm keeps ordinary Pods off the control plane.
const CONTROL_PLANE_TAINT: &str = "node-role.kubernetes.io/control-plane:NoSchedule";

fn is_reserved(settings: &NodeSettings) -> bool {
    settings
        .taints
        .iter()
        .any(|it| it.id() == CONTROL_PLANE_TAINT)
}

/// Whether the cluster neither has nor expects a Node outside its control plane, so that Pods can run only there. A worker that
/// is leaving still counts, and so does a Node that NICO does not manage.
fn has_only_control_plane(input: &RolloutInput<'_>) -> bool {
    let is_control_plane = |machine: &&MachineState| machine.role == Role::ControlPlane;
    let own = input
        .machines
        .iter()
        .chain(input.leaving)
        .filter(is_control_plane);
    let own = BTreeSet::from_iter(own.filter_map(|it| Some(&it.observed_node.as_ref()?.name)));
    input.is_complete
        && input
            .machines
            .iter()
            .chain(input.excluded)
            .all(|it| is_control_plane(&it))
        && input
            .workload
            .view()
            .is_some_and(|view| view.nodes.iter().all(|it| own.contains(&it.name)))
}

pub(super) fn plan(planner: &mut Planner<'_>) {
    let input = planner.cluster.input;
    let has_only_control_plane = has_only_control_plane(input);
    let mut evictions = vec![];
    for member in planner.cluster.nodes.clone() {
        let machine = member.machine;
        let Some(node) = machine
            .observed_node
            .as_ref()
            .filter(|it| input.is_reachable() && !it.is_deleted)
        else {
            continue;
        };
        let edit_of =
            |may_evict| NodeEdit::between(&node.settings, &machine.placement.node, may_evict);
        let (mut edit, whole) = (edit_of(false), edit_of(true));
        if has_only_control_plane
            && is_reserved(&node.settings)
            && !is_reserved(&machine.placement.node)
        {
            edit.taints.insert(CONTROL_PLANE_TAINT.to_owned(), None);
        }
        if input.paused && !edit.initializes() {
            continue;
        }
        if edit != NodeEdit::default() {
            let edit = Action::EditNode {
                machine: machine.machine.clone(),
                node: node.name.clone(),
                edit,
            };
            planner.push(machine, Move::Act(edit));
        }
        if whole.evicts() && member.stage != Stage::Joining {
            evictions.push((machine.is_drained_for(DrainKind::Taint), machine, whole));
        }
    }
    evictions.sort_by_key(|it| (!it.0, it.1.facts.is_serving()));
    let mut evictions = evictions.into_iter();
    let Some((has_begun, machine, edit)) = evictions.next() else {
        return;
    };
    // A drain may last for ever, and certificates must not expire meanwhile.
    let restarting = planner
        .cluster
        .that(|it| input.restarts.contains_key(&it.machine.machine));
    let drained = planner
        .cluster
        .that(|it| !has_begun && it.machine.drain().is_some() && it.machine.facts.is_serving());
    match after(Change::Reboot, restarting).or(after(Change::Update, drained)) {
        Some(blocker) => planner.block(machine, Change::Taint, [blocker]),
        None => phases::advance(
            planner,
            Task::Taint(machine, &edit),
            if has_begun {
                Phase::Drain
            } else {
                Phase::Permit
            },
        ),
    }
    // The evicted Pods are followed only while a taint has a blocker.
    if let Some((_, next, _)) = evictions
        .next()
        .filter(|_| planner.blocked.iter().all(|it| it.change != Change::Taint))
    {
        planner.block(next, Change::Taint, after(Change::Taint, [machine]));
    }
}
