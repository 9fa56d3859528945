//! No Node is fenced on the word of a doubtful plug, no machine is left off, and a stopped cluster is left alone.

use k8s_openapi::jiff::Timestamp;
use nico_api::kubernetes_cluster::{Stop, StopPhase};
use nico_api::labels::OUT_OF_SERVICE;
use nico_api::machine_operation::{OperationPhase, ShutdownStep};
use nico_api::names::MachineName;
use nico_api::power_switch::{Requester, Switch};
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::{Node, Observed, Workload};
use nico_cluster_plan::plan::Plan;

use crate::world::{World, at};

pub(super) fn of_plan(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), String> {
    start_ends(world, number, observed, plan)?;
    for action in &plan.actions {
        providers_outlast_mounts(world, observed, action)?;
        hanging_hosts_are_named(world, observed, action)?;
        match action {
            Action::RecordStop(None) => start_has_waited(world, observed)?,
            Action::RequestShutdown(operation)
                if operation
                    .spec
                    .shutdown
                    .iter()
                    .any(|it| it.step == ShutdownStep::Halt) =>
            {
                halt_ends_cancellation(observed, plan)?;
            }
            Action::DistrustPower { machine, cause } if !is_stopped(observed) => {
                victims_had_worked(world, number, machine, cause)?;
            }
            Action::RequestShutdown(_)
            | Action::RequestBackup(_)
            | Action::RecordStop(_)
            | Action::DeleteOperation { .. } => {}
            Action::RecordHealth(_) | Action::DrainNode { .. }
                if plan.actions.contains(&Action::RecordStop(None)) => {}
            _ if is_stopped(observed) => return Err("a stopped cluster is changed".to_owned()),
            Action::EditNode { machine, edit, .. }
                if edit
                    .taints
                    .values()
                    .flatten()
                    .any(|it| it.key == OUT_OF_SERVICE)
                    && world.hosts[machine].plug.is_doubtful =>
            {
                return Err(format!("{machine} is fenced with a doubtful plug"));
            }
            Action::RestoreNode { machine, .. }
                if observed.machines[machine].is_drained_for_maintenance() =>
            {
                return Err(format!("{machine} is uncordoned during its maintenance"));
            }
            _ => {}
        }
    }
    Ok(())
}

/// While there is time, nothing that may serve a volume ends before each host with a timer has tried to unmount it.
fn providers_outlast_mounts(
    world: &World,
    observed: &Observed,
    action: &Action,
) -> Result<(), String> {
    let (Action::RequestShutdown(request), Some(stop)) = (action, observed.cluster.stop()) else {
        return Ok(());
    };
    let served: &[_] = match request.spec.shutdown.as_ref().unwrap().step {
        ShutdownStep::ReleaseDisks => &[ShutdownStep::ReleaseShares],
        ShutdownStep::StopPods | ShutdownStep::Halt => {
            &[ShutdownStep::ReleaseShares, ShutdownStep::ReleaseDisks]
        }
        _ => &[],
    };
    let has_time = world.now < stop.requested_at.as_second() + 100;
    for name in stop.hosts.keys().filter(|_| has_time) {
        let host = &world.hosts[&name.parse().unwrap()];
        let mut own = (observed.operations.iter()).filter(|it| it.spec.machine_ref.name == *name);
        let is_expected =
            host.shutdown_at.is_some() && !own.any(|it| it.phase() == OperationPhase::Failed);
        if is_expected && served.iter().any(|it| host.mounts.contains(it)) {
            return Err(format!("a provider ends while {name} has a volume mounted"));
        }
    }
    Ok(())
}

/// A stop that ends in time does not report a host as off while that hangs.
fn hanging_hosts_are_named(
    world: &World,
    observed: &Observed,
    action: &Action,
) -> Result<(), String> {
    let Action::RecordStop(Some(stop)) = action else {
        return Ok(());
    };
    let ends_in_time = stop.stopped_at == Some(at(world.now))
        && at(world.now) <= stop.deadline
        && observed
            .cluster
            .stop()
            .is_some_and(|it| it.stopped_at.is_none());
    for name in stop.hosts.keys().filter(|_| ends_in_time) {
        let host = &world.hosts[&name.parse().unwrap()];
        let is_named = stop
            .problems
            .iter()
            .any(|it| it.starts_with(&format!("{name} has not powered off")));
        if host.hangs && world.own_host != Some(host.number) && !is_named {
            return Err(format!("{name} hangs, and is reported as off"));
        }
    }
    Ok(())
}

/// No host is told to power off while a user could still cancel the stop, or has done so.
fn halt_ends_cancellation(observed: &Observed, plan: &Plan) -> Result<(), String> {
    let recorded = plan.actions.iter().find_map(|action| match action {
        Action::RecordStop(stop) => stop.clone().filter(|it| it.stopped_at.is_none()),
        _ => None,
    });
    match recorded.or(observed.cluster.stop()).map(|it| it.phase()) {
        Some(StopPhase::ShuttingDown) => Ok(()),
        phase => Err(format!("a host is halted in the phase {phase:?}")),
    }
}

/// A plug is not blamed for a kubelet that had stopped 20 s before the cut.
fn victims_had_worked(
    world: &World,
    number: usize,
    machine: &MachineName,
    cause: &str,
) -> Result<(), String> {
    let cut_at = world.hosts[machine].plug.cut_at.unwrap_or_default();
    let mut nodes = world.clusters[number].nodes.iter();
    let earlier = nodes.find(|(name, node)| {
        let is_blamed = cause.contains("failed right after") && cause.contains(name.as_str());
        is_blamed && node.renewed_at + 20 <= cut_at
    });
    earlier.map_or(Ok(()), |(name, _)| {
        Err(format!(
            "the plug of {machine} is blamed for {name}, which had failed before the cut"
        ))
    })
}

/// A remediation takes no host down in the first minute after its boot.
pub(crate) fn of_cut(world: &World, name: &MachineName, switch: &Switch) -> Result<(), String> {
    let host = &world.hosts[name];
    let has_just_booted = host.can_be_reached(world.now) && world.now < host.booted_at + 60;
    match has_just_booted && matches!(switch.requester(), Requester::Remediation(_)) {
        true => Err(format!("{name} is cut, although it has just booted")),
        false => Ok(()),
    }
}

/// A start does not stay open once the API has been back for three minutes, and at most one host has not been.
fn start_ends(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), String> {
    let started_at = observed.cluster.stop().and_then(|it| it.started_at);
    let (Some(started_at), Workload::Reachable(view)) = (started_at, &observed.workload) else {
        return Ok(());
    };
    let is_old = |time: Timestamp| time.as_second() + 180 <= world.now;
    let has_long_run = |node: &&Node| {
        let host = &world.hosts[&node.name.parse::<MachineName>().unwrap()];
        host.can_be_reached(world.now)
            && host.booted_at + 180 <= world.now
            && node.ready_changed.is_none_or(is_old)
    };
    let members = world.clusters[number].configurations.len();
    let is_due = is_old(started_at)
        && view.recovered_at.is_none_or(is_old)
        && view.nodes.iter().filter(has_long_run).count() + 1 >= members
        && view
            .nodes
            .iter()
            .all(|it| !it.ready || it.ready_changed.is_none_or(is_old));
    let awaits_backup = observed.backups.iter().any(|it| !it.is_finished());
    match is_due && is_stopped(observed) && plan.actions.is_empty() && !awaits_backup {
        true => Err("one host holds a start open".to_owned()),
        false => Ok(()),
    }
}

/// A start ends before its timeout only if each stopped host has been seen to boot, by its Node or by an inspection. After two
/// minutes, one may be missing.
fn start_has_waited(world: &World, observed: &Observed) -> Result<(), String> {
    let is_early = |it: &Stop| {
        it.phase() == StopPhase::Starting
            && it
                .started_at
                .is_some_and(|it| world.now < it.as_second() + 600)
    };
    let stop = observed.cluster.stop().filter(is_early).unwrap_or_default();
    let Workload::Reachable(view) = &observed.workload else {
        return Ok(());
    };
    let mut may_miss_one = stop
        .started_at
        .is_some_and(|it| it.as_second() + 120 <= world.now);
    for node in &view.nodes {
        let boot = stop.hosts.get(&node.name);
        let inspections = observed
            .inspections
            .iter()
            .filter_map(|(name, it)| Some((name, it.as_ref().ok()?)));
        let has_booted = inspections
            .chain(&observed.worker_inspections)
            .any(|(name, it)| name.as_str() == node.name && it.boot_id.as_ref() != boot);
        let is_member = observed
            .configurations
            .values()
            .any(|it| it.spec.machine_ref.name == node.name);
        let is_missing =
            is_member && boot.is_some() && node.boot_id.as_ref() == boot && !has_booted;
        if is_missing && !std::mem::take(&mut may_miss_one) {
            return Err(format!("a start ends without {}", node.name));
        }
    }
    Ok(())
}

/// The status of such a cluster describes its rollout as it was at the stop.
pub(super) fn is_stopped(observed: &Observed) -> bool {
    observed.cluster.stop().is_some() && observed.cluster.metadata.deletion_timestamp.is_none()
}

pub(super) fn of_final_state(world: &World) -> Result<(), String> {
    let off = world
        .hosts
        .iter()
        .find(|it| !it.1.has_power || it.1.hangs || it.1.shutdown_at.is_some());
    off.map_or(Ok(()), |(name, _)| Err(format!("{name} is left off")))
}
