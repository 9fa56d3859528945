//! No disruption of a ready machine begins outside a maintenance window, or past a closed gate.

use kube::ResourceExt;
use nico_api::MachineOperation;
use nico_api::kubernetes_cluster::{Change, MaintenanceScope};
use nico_api::machine_operation::OperationType;
use nico_api::names::MachineName;
use nico_api::node_change::NodeChange;
use nico_api::reason::BlockerReason;
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::{Observed, Workload};
use nico_cluster_plan::plan::Plan;
use nico_cluster_plan::plan::readiness::has_run;

use crate::configuration::machine_of;
use crate::coverage::Situation;
use crate::world::{World, at};

/// Seconds before the expiry of a certificate from which its renewal waits for nothing.
const URGENT: i64 = 30 * 86_400 / 4;

/// The machine whose disruption an action begins, and whether it is going to be rebooted.
pub(super) fn begins(
    world: &World,
    number: usize,
    observed: &Observed,
    action: &Action,
) -> Option<(MachineName, bool)> {
    let drain = |machine: &MachineName| {
        super::nodes(observed)
            .iter()
            .find(|it| it.name == machine.as_str())?
            .drain
            .as_ref()
    };
    let is_reboot = |it: &MachineOperation| it.spec.type_ == OperationType::Reboot;
    let (machine, reboots) = match action {
        Action::DrainNode { .. } if super::pods::is_late_drain(&world.clusters[number], action) => {
            return None;
        }
        Action::DrainNode {
            machine, attempt, ..
        } => {
            let staged = observed
                .configuration_of(machine)
                .filter(|it| it.spec.hold && attempt.starts_with("sha256:"));
            let is_staying = world.clusters[number].selects(machine);
            // A removal that began with the etcd member, while the machine was down, is finished.
            let member = world.clusters[number].etcd.members.get(machine);
            let member = member.map(|it| format!("{:x}", it.id));
            let mut operations = observed.operations.iter();
            let has_begun = operations.any(|it| member.is_some() && it.spec.etcd_member == member);
            if has_begun && !is_staying {
                return None;
            }
            return Some((
                machine.clone(),
                is_staying && staged.is_some_and(|it| it.spec.activation.is_some()),
            ));
        }
        Action::UpdateConfiguration(it) if NodeChange::of(it).changing_since.is_some() => {
            // A join waits for neither, even if its host still runs after its Machine was deleted.
            let is_change = observed
                .configuration_of(&machine_of(it))
                .is_some_and(has_run)
                && !NodeChange::of(it).health_check.has_passed()
                && !world.runs_staged_system(number, &machine_of(it));
            (
                is_change.then(|| machine_of(it))?,
                it.spec.activation.is_some(),
            )
        }
        Action::RequestRestart { machine, operation } => (machine.clone(), is_reboot(operation)),
        Action::ApproveOperation { machine, name, .. } => {
            let operation = observed
                .operations
                .iter()
                .find(|it| it.name_any() == *name)?;
            let is_users = operation.labels().is_empty() && operation.spec.type_.is_disruptive();
            return (is_users && operation.status.is_none())
                .then(|| (machine.clone(), is_reboot(operation)));
        }
        Action::DeleteConfiguration { machine, .. } => (machine.clone(), false),
        _ => return None,
    };
    drain(&machine).is_none().then_some((machine, reboots))
}

pub(super) fn of_plan(
    world: &World,
    number: usize,
    observed: &Observed,
    plan: &Plan,
) -> Result<(), String> {
    let (cluster, strategy) = (&observed.cluster, observed.cluster.spec.rollout());
    if cluster.metadata.deletion_timestamp.is_some()
        || !matches!(observed.workload, Workload::Reachable(_))
    {
        return Ok(());
    }
    let request = cluster.active_override(at(world.now));
    for (machine, reboots) in plan
        .actions
        .iter()
        .filter_map(|it| begins(world, number, observed, it))
    {
        let (host, annotations) = (
            &world.hosts[&machine],
            observed.configuration_of(&machine).map(NodeChange::of),
        );
        let annotations = annotations.unwrap_or_default();
        let is_ready = world.looks_ready(number, &machine)
            && host.works(world.now)
            && (!host.is_control_plane() || world.api_server_works(number, &machine))
            && (annotations.changing_since.is_none() || annotations.health_check.has_passed());
        if !is_ready
            || host
                .certificate_expiry
                .is_some_and(|it| it - world.now <= URGENT)
        {
            continue;
        }
        // Until its update is complete, a machine may return to the token of its previous spec.
        let token = &world.clusters[number].token;
        let has_old_token = host.system.iter().any(|it| Some(it.token) != token.value)
            || annotations
                .previous()
                .is_some_and(|it| token.delivered_by(&it) != token.value);
        let scope = strategy.schedule().map(|it| it.scope);
        let needs_window = scope.is_some_and(|it| {
            if it == MaintenanceScope::All {
                !has_old_token
            } else {
                reboots
            }
        });
        if needs_window && world.rest_of_window() == 0 && request.is_none() {
            return Err(format!("{machine} is disrupted outside a window"));
        }
        let is_fix = annotations.health_check.gates.is_some();
        let needs_gate =
            !strategy.gates.is_empty() && !is_fix && request.is_none_or(|it| !it.gates);
        if needs_gate && !world.is_gate_open(number) {
            return Err(format!("{machine} is disrupted past a closed gate"));
        }
    }
    Ok(())
}

pub(crate) fn situations(world: &World, observed: &Observed, plan: &Plan) -> Vec<Situation> {
    let has = |change, reason: BlockerReason| {
        let mut blockers = plan.status.blockers.iter();
        blockers.any(|it| {
            it.change == change && it.reason == reason.as_str() && it.message.contains(" yet: ")
        })
    };
    let scope = observed
        .cluster
        .spec
        .rollout
        .as_ref()
        .and_then(|it| Some(it.schedule()?.scope));
    let is_finished = scope == Some(MaintenanceScope::All)
        && world.rest_of_window() == 0
        && observed.cluster.active_override(at(world.now)).is_none()
        && plan
            .actions
            .iter()
            .any(|it| matches!(it, Action::CompleteUpdate(_)));
    let is_deferred = scope == Some(MaintenanceScope::Reboots)
        && has(Change::Reboot, BlockerReason::OutsideWindow);
    [
        (
            has(Change::Update, BlockerReason::GateClosed),
            Situation::WaitedForGate,
        ),
        (
            has(Change::Update, BlockerReason::OutsideWindow),
            Situation::WaitedForWindow,
        ),
        (is_finished, Situation::FinishedAfterWindow),
        (is_deferred, Situation::RebootDeferred),
    ]
    .into_iter()
    .filter_map(|(is_reached, it)| is_reached.then_some(it))
    .collect()
}
