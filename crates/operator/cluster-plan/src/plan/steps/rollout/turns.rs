//! Stages a revision, and decides whose turn it is to be updated.

use nico_api::kubernetes_cluster::{Change, RolloutOrder, VersionChange};

use super::phases::Task;
use super::{Move, Planner, phases};
use crate::plan::desired::reboots;
use crate::plan::known::facts::Repair::ApiServerWorks;
use crate::plan::known::readiness::ConfigurationState;
use crate::plan::permitted::harmless;
use crate::role::Role;

use crate::plan::permitted::blocker::{Blocked, Blocker};
use crate::plan::permitted::cluster::{ClusterState, RolloutNode};
use crate::plan::permitted::disruption::Disruption;
use crate::plan::permitted::order::Order;
use crate::plan::permitted::stage::Stage;
use crate::plan::permitted::{disruption, gates, order, outage, own_host, workloads};

/// Stages the desired revision and, once it is on every machine, starts the next updates.
///
/// Returns the order of the roles or the refusal of the version change; `None` until staging is
/// complete.
pub(super) fn start(planner: &mut Planner<'_>) -> Option<Result<Order, VersionChange>> {
    let input = planner.cluster.input;
    let nodes = planner.cluster.nodes.clone();
    if !nodes.iter().any(|node| node.stage.is_part_of_rollout()) {
        report_deferred_reboot(planner);
        return None;
    }
    if let Some(blocker) = input.halt() {
        planner.blocked.push(Blocked {
            machine: None,
            change: Change::Update,
            blocker,
        });
        return None;
    }
    for node in &nodes {
        stage(planner, node);
    }
    if nodes.iter().any(RolloutNode::blocks_staging) {
        return None;
    }

    let order = order::decide(
        input.strategy,
        input.order_so_far,
        input.machines,
        input.rollback,
    );
    if let Ok(order) = &order {
        if let Some(blocker) = input.unapproved_settings() {
            planner.blocked.push(Blocked {
                machine: None,
                change: Change::Update,
                blocker,
            });
            return Some(Ok(order.clone()));
        }
        if record_unchanged(planner) {
            return Some(Ok(order.clone()));
        }
        start_role(planner, Role::ControlPlane, order.first);
        start_role(planner, Role::Worker, order.first);
    }
    Some(order)
}

/// Records the commit for all machines that it does not change. That needs no turn. Returns whether there are any.
fn record_unchanged(planner: &mut Planner<'_>) -> bool {
    let unchanged = planner
        .cluster
        .that(|it| it.stage == Stage::Staged && it.machine.is_unchanged());
    for machine in &unchanged {
        planner.push(machine, Move::Record);
    }
    !unchanged.is_empty()
}

/// Gives the hosts that lack a system after a restore their turn, although no other machine gets one.
pub(super) fn reinstate(planner: &mut Planner<'_>) {
    for node in planner.cluster.nodes.clone() {
        let machine = node.machine;
        if !machine.lacks_system() || !machine.host.is_available || planner.has_move(machine) {
            continue;
        }
        match node.stage {
            Stage::Outdated | Stage::Failed if !machine.is_on_hold || !machine.updated => {
                planner.push(machine, Move::Stage);
            }
            Stage::Staged => {
                if let Some(permit) =
                    planner.permit(machine, Change::Join, Disruption::Reinstate(machine))
                {
                    phases::begin(planner, Task::Update(machine), permit);
                }
            }
            _ => {}
        }
    }
}

/// Reports the first machine whose reboot waits for a window.
fn report_deferred_reboot(planner: &mut Planner<'_>) {
    let input = planner.cluster.input;
    if let Some(closed) = input
        .closed_window
        .filter(|_| reboots::are_confined(input.strategy))
        && let Some(machine) = input.machines.iter().find(|it| it.has_deferred_reboot)
    {
        planner.block(
            machine,
            Change::Reboot,
            [Blocker::OutsideWindow(closed.message.clone())],
        );
    }
}

fn stage(planner: &mut Planner<'_>, node: &RolloutNode<'_>) {
    let machine = node.machine;
    match node.stage {
        Stage::Outdated => {
            let step = match machine.configuration {
                ConfigurationState::Absent => Move::Readopt,
                _ if machine.runs_desired => Move::Unstage,
                _ => Move::Stage,
            };
            planner.push(machine, step);
        }
        Stage::Staging => {
            let cause = match machine.progress() {
                Some(progress) => progress.to_string(),
                None => "the machine is in maintenance or unreachable over SSH".to_owned(),
            };
            planner.block(machine, Change::Update, [Blocker::NotStaged(cause)]);
        }
        _ => {}
    }
}

/// Starts the updates of one role, up to the first one that is blocked.
///
/// Unhealthy machines go first, because the revision may repair them; an unhealthy control plane node
/// does not even wait for its role's turn. The etcd leader goes late, so that a rollout causes few
/// elections, and NICO's own host goes last.
fn start_role(planner: &mut Planner<'_>, role: Role, first: RolloutOrder) {
    let input = planner.cluster.input;
    let is_turn = is_turn_of(role, &planner.cluster, first);
    let mut queue =
        (planner.cluster).that(|it| it.machine.role == role && it.stage == Stage::Staged);
    queue.retain(|it| {
        is_turn || it.is_control_plane() && (it.facts.needs_repair() || gates::is_suspect(it))
    });
    queue.sort_by_key(|&machine| {
        let peer = input.peer_of(machine);
        (
            machine.facts.is_serving(),
            !gates::is_suspect(machine) || !machine.facts.is_serving(),
            !machine.facts.needs_repair(),
            outage::goes_last(input, machine),
            !machine.facts.has_stopped_etcd(),
            !machine.facts.is_down(),
            // A node that only lacks its scheduler may have the last API server.
            machine.facts.has(ApiServerWorks),
            peer.is_none_or(|peer| peer.problem.is_none()),
            machine.host.runs_nico,
            peer.is_some_and(|peer| peer.is_leader),
            machine.placement.key(),
            !workloads::awaits_fix(input, machine),
        )
    });
    for (place, &machine) in queue.iter().enumerate() {
        if own_host::awaits_others(&planner.cluster, machine) {
            continue;
        }
        if let Some(blocker) = super::health::starting(input, machine) {
            planner.block(machine, Change::Update, [blocker]);
            continue;
        }
        if let Some(blocker) = super::health::unfinished(input, machine) {
            return planner.block(machine, Change::Update, [blocker]);
        }
        let next_repair = queue.get(place + 1).filter(|it| it.facts.needs_repair());
        let is_updating = |node: &RolloutNode<'_>| {
            node.active == Some(Change::Update)
                && (!machine.facts.needs_repair() || !node.is_draining())
        };
        let permit = match disruption::check(&planner.cluster, Disruption::Update(machine)) {
            Ok(permit) => permit,
            Err(blockers) if blockers.iter().all(Blocker::is_last_step) => {
                return planner.block(machine, Change::Update, blockers);
            }
            // Waiting for another update is normal during a rollout, so it is not reported.
            Err(_) if planner.cluster.of_role(role).any(is_updating) => return,
            // This repair may be waiting for the next one.
            Err(blockers) if next_repair.is_some() && input.uncertainty().is_none() => {
                planner.block(machine, Change::Update, blockers);
                continue;
            }
            Err(blockers) => return planner.block(machine, Change::Update, blockers),
        };
        phases::begin(planner, Task::Update(machine), permit);
    }
}

/// Whether the machines of `role` may be updated now. The role that goes second waits for all machines of
/// the first role, except those on which the revision cannot be staged, and NICO's own if it follows the control plane.
fn is_turn_of(role: Role, cluster: &ClusterState<'_>, first: RolloutOrder) -> bool {
    let first = match first {
        RolloutOrder::ControlPlaneFirst => Role::ControlPlane,
        RolloutOrder::WorkersFirst | RolloutOrder::Auto => Role::Worker,
    };
    let is_done = |node: &RolloutNode<'_>| {
        let is_deferred = own_host::goes_last(cluster, node)
            && node.machine.follows_control_plane(cluster.input.strategy);
        !node.stage.is_part_of_rollout() || node.stage == Stage::Staging || is_deferred
    };
    role == first || cluster.of_role(first).all(is_done)
}

/// The warnings to show while control plane nodes are being updated.
pub(super) fn remarks(cluster: &ClusterState<'_>, order: &Order) -> Vec<String> {
    let control_planes = || cluster.of_role(Role::ControlPlane);
    let is_updating = is_turn_of(Role::ControlPlane, cluster, order.first)
        && control_planes().any(|node| node.stage.is_part_of_rollout());
    if !is_updating {
        return vec![];
    }
    let is_disrupted = |it: &RolloutNode<'_>| {
        it.stage.is_part_of_rollout() && !harmless::is_harmless(cluster.input.strategy, it.machine)
    };
    let outage = match control_planes().count() {
        _ if !control_planes().any(is_disrupted) => None,
        1 => Some("the Kubernetes API is down while the only control plane node is updated"),
        2 => Some("with two control plane nodes, etcd has no quorum while one of them is updated"),
        _ => None,
    };
    let unseen = (cluster.input.is_reachable() && cluster.input.etcd.is_none())
        .then_some("no etcd members are visible, so health is judged by Nodes and /readyz only");
    Vec::from_iter(outage.into_iter().chain(unseen).map(str::to_owned))
}
