//! Decides the next step of an operation. Performs no I/O.
//!
//! A command runs only after the phase `Running` and the host's boot ID have been stored, and every
//! command is idempotent. A restarted operator can therefore continue from the status alone.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::machine_operation::{OperationPhase, OperationType, Shutdown, ShutdownStep};
use nico_api::power_switch::Switch;
use nico_api::{Machine, MachineOperation, MachineOperationStatus, labels};
use nico_distribution::JoinRole;
use nico_etcd::MemberId;

pub(super) mod halt;
mod join;
pub(super) mod power;

/// A running operation fails after this time.
const TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// An operation fails if its Machine is missing or unreachable this long after the operation was
/// created. Otherwise, it could take the host down by surprise much later.
const REACH_TIMEOUT: Duration = Duration::from_secs(60);

/// Time for which "unhealthy cluster" errors are retried. etcd rejects membership changes for
/// several seconds after a member connects.
const UNHEALTHY_TIMEOUT: Duration = Duration::from_secs(30);

/// A finished operation is deleted after this time.
const RETENTION: Duration = Duration::from_secs(24 * 3600);

/// The interval at which an unfinished operation is reconciled.
pub(super) const INTERVAL: Duration = Duration::from_secs(3);

const ACTIVATING: &str = "Waiting for the activation on the machine to finish";

/// The objects from which an operation is planned.
#[derive(Clone, Debug)]
pub(super) struct Observed {
    pub(super) operation: MachineOperation,
    pub(super) machine: Option<Machine>,
    /// The Machine in `spec.join.through`.
    pub(super) through: Option<Machine>,
    /// Other work on the host that blocks a disruptive operation.
    pub(super) conflict: Option<Conflict>,
}

/// Other work on the host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Conflict {
    /// A configuration is being applied.
    Activation,
    /// Another operation is about to start.
    Starting,
    /// The operation with this name is running.
    Operation(String),
}

/// The state of a reachable host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Host {
    pub(super) boot_id: String,
    /// Whether an activation guard is running, possibly one started by an earlier operator process.
    pub(super) is_activating: bool,
    /// Whether the last reboot that NICO asked for was a trial boot, and has ended in the previous system.
    pub(super) has_fallen_back: bool,
    /// Whether NICO itself runs on the host.
    pub(super) is_own: bool,
}

/// The result of planning before the host is contacted.
#[derive(Debug)]
pub(super) enum Plan<'a> {
    /// The step can be decided from the operation and its Machine alone.
    Step(Step),
    /// The step depends on the host: see [`plan_for_host`].
    InspectHost(&'a Machine),
    /// The step depends on whether the host still runs: see [`halt::step`].
    AwaitPowerOff(&'a Machine),
    /// The step depends on the power control: see [`power::after_reading`].
    ReadPower(&'a Machine),
    /// The switch has to be stored on the Machine.
    Switch(&'a Machine, Box<Switch>),
}

/// The next step of an operation.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Step {
    /// Stores the operation's UID in an annotation, so that a restored copy can be recognized, and that of the
    /// Machine's cluster, so that a blocked operation does not start when the claim disappears.
    RecordUid,
    /// Writes this status, if it differs.
    Report(MachineOperationStatus),
    /// Runs a command on the host: see [`status_after`].
    Run(Command),
    /// Puts the Machine in maintenance.
    BeginMaintenance,
    /// Waits for this duration.
    Wait(Duration),
    /// Deletes the operation.
    Delete,
}

/// A command for the host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Command {
    /// Reboots the host if it still has this boot ID.
    Reboot { boot_id: String },
    /// Restarts Kubernetes, unless this operation has already done so.
    RestartKubernetes,
    /// Removes the etcd member if it still exists.
    RemoveEtcdMember(MemberId),
    /// Takes a step of the shutdown.
    ShutDown(Shutdown),
    /// Defragments the etcd member.
    DefragmentEtcd,
    /// Joins with new credentials from the Machine `through`, if the host still waits for them.
    Join { through: String, role: JoinRole },
}

/// A command that did not succeed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum CommandError {
    /// The result is unknown, for example because the connection was lost.
    Interrupted(String),
    /// The command failed with this output.
    Failed(String),
}

/// Plans the next step, or requests a host inspection if the objects are not sufficient.
pub(super) fn plan(observed: &Observed, now: Timestamp) -> Plan<'_> {
    let operation = &observed.operation;
    if operation.is_finished() {
        let finished = status(operation).finished_at;
        let finished = finished.or_else(|| operation.creation_timestamp());
        let left = RETENTION.saturating_sub(since(finished.as_ref(), now));
        return Plan::Step(if left.is_zero() {
            Step::Delete
        } else {
            Step::Wait(left)
        });
    }
    let report = |status| Plan::Step(Step::Report(status));
    match operation.annotations().get(labels::ORIGINAL_UID) {
        None => return Plan::Step(Step::RecordUid),
        Some(original) if Some(original) != operation.metadata.uid.as_ref() => {
            let message = "Not run: the object is a copy of another operation, for example from \
                           a backup. Create a new operation to repeat the work";
            return report(finished(operation, OperationPhase::Failed, message, now));
        }
        Some(_) => {}
    }
    let Some(machine) = &observed.machine else {
        let cause = does_not_exist(&operation.spec.machine_ref.name);
        return report(unreachable(operation, &cause, now));
    };
    if let Some(duplicate) = machine.duplicate() {
        let message = format!("Cannot change Machine {}: {duplicate}", machine.name_any());
        return report(finished(operation, OperationPhase::Failed, &message, now));
    }
    let was_claimed = operation.annotations().contains_key(labels::CLUSTER_UID);
    if was_claimed && machine.label(labels::CLUSTER).is_none() && !operation.is_approved() {
        let message = "Not run: the Machine was released or recreated before its cluster approved the operation";
        return report(finished(operation, OperationPhase::Failed, message, now));
    }
    if operation.spec.type_.is_power() {
        return power::plan(observed, machine, now);
    }
    if operation.spec.type_ == OperationType::Maintenance {
        return match lacks_approval(operation, machine) || operation.has_expired_permit(now) {
            _ if machine.is_drained_for_maintenance() => report(finished(
                operation,
                OperationPhase::Succeeded,
                "The machine is in maintenance",
                now,
            )),
            true => report(waiting(operation, &awaits_approval(machine), now)),
            false => Plan::Step(Step::BeginMaintenance),
        };
    }
    if operation.awaits_power_off() {
        return Plan::AwaitPowerOff(machine);
    }
    if operation.spec.shutdown.is_some() && operation.has_expired_permit(now) {
        return report(finished(
            operation,
            OperationPhase::Failed,
            "The deadline has passed",
            now,
        ));
    }
    if let Some(status) = stopped_join(observed, machine, now) {
        return report(status);
    }
    if operation.phase() == OperationPhase::Running {
        return Plan::InspectHost(machine);
    }
    let message = match &observed.conflict {
        _ if is_held(operation, machine) => in_maintenance(machine),
        _ if lacks_approval(operation, machine) || operation.has_expired_permit(now) => {
            awaits_approval(machine)
        }
        Some(Conflict::Activation) => ACTIVATING.to_owned(),
        Some(Conflict::Operation(other)) => format!("Waiting for operation {other} to finish"),
        Some(Conflict::Starting) => return Plan::Step(Step::Wait(INTERVAL)),
        None => return Plan::InspectHost(machine),
    };
    report(waiting(operation, &message, now))
}

/// Returns the status of a `Join` that must not proceed. This is checked before every attempt, because
/// a Machine can leave its cluster while the operation runs.
fn stopped_join(
    observed: &Observed,
    machine: &Machine,
    now: Timestamp,
) -> Option<MachineOperationStatus> {
    let operation = &observed.operation;
    let join = operation.spec.join.as_ref()?;
    let Some(through) = &observed.through else {
        let cause = does_not_exist(&join.through.name);
        return Some(unreachable(operation, &cause, now));
    };
    if let Some(refusal) = join::refusal(machine, through, join::role(join)) {
        let message = format!("Not run: {refusal}");
        return Some(finished(operation, OperationPhase::Failed, &message, now));
    }
    let is_unavailable = through.is_in_maintenance();
    is_unavailable.then(|| unreachable(operation, &in_maintenance(through), now))
}

/// Returns whether the operation would disrupt a cluster without its approval.
pub(super) fn lacks_approval(operation: &MachineOperation, machine: &Machine) -> bool {
    !matches!(
        operation.spec.type_,
        OperationType::Join | OperationType::PowerOn
    ) && machine.label(labels::CLUSTER).is_some()
        && !operation.is_approved()
}

/// Plans the next step from the state of the host, or from the error that prevented reading it.
pub(super) fn plan_for_host(
    operation: &MachineOperation,
    machine: &Machine,
    host: Result<&Host, &str>,
    now: Timestamp,
) -> Step {
    let is_running = operation.phase() == OperationPhase::Running;
    let is_disruptive = operation.spec.type_.is_disruptive();
    let host = match host {
        Ok(host) => host,
        Err(cause) => {
            let cause = format!("The host is unreachable: {cause}");
            return Step::Report(unreachable(operation, &cause, now));
        }
    };
    let has_rebooted = status(operation)
        .boot_id
        .is_some_and(|before| before != host.boot_id);
    if is_running && is_disruptive && has_rebooted {
        let (phase, message) = match host.has_fallen_back {
            true => (
                OperationPhase::Failed,
                "The new system did not boot, and the host has returned in its previous one",
            ),
            false => (OperationPhase::Succeeded, "The host has rebooted"),
        };
        return Step::Report(finished(operation, phase, message, now));
    }
    if is_held(operation, machine) {
        return Step::Report(waiting(operation, &in_maintenance(machine), now));
    }
    if operation.has_expired_permit(now) {
        return Step::Report(waiting(operation, &awaits_approval(machine), now));
    }
    // An activation may replace the hooks of a join, or be rolled back to a system without them.
    let is_join = operation.spec.type_ == OperationType::Join;
    if (is_disruptive || is_join) && host.is_activating {
        return Step::Report(waiting(operation, ACTIVATING, now));
    }
    let command = match command(operation, host) {
        Ok(command) => command,
        Err(cause) => return Step::Report(finished(operation, OperationPhase::Failed, cause, now)),
    };
    if !is_running {
        return Step::Report(MachineOperationStatus {
            conditions: vec![],
            phase: Some(OperationPhase::Running),
            message: Some(describe(&command)),
            started_at: Some(Time(now)),
            finished_at: None,
            powered_off_at: None,
            own_host: host.is_own,
            boot_id: Some(host.boot_id.clone()),
        });
    }
    if running_for(operation, now) >= TIMEOUT {
        let last = status(operation).message.unwrap_or_default();
        return Step::Report(waiting(operation, &last, now));
    }
    Step::Run(command)
}

/// A machine in maintenance is not changed, but shuts down with its cluster.
fn is_held(operation: &MachineOperation, machine: &Machine) -> bool {
    machine.is_in_maintenance() && operation.spec.shutdown.is_none()
}

/// Returns the status after a command has run.
pub(super) fn status_after(
    operation: &MachineOperation,
    command: &Command,
    result: Result<(), CommandError>,
    now: Timestamp,
) -> MachineOperationStatus {
    let succeeded = |message: &str| finished(operation, OperationPhase::Succeeded, message, now);
    match (command, result) {
        (Command::Reboot { .. }, Ok(())) => waiting(operation, &describe(command), now),
        (Command::RestartKubernetes, Ok(())) => succeeded("Kubernetes has been restarted"),
        (Command::RemoveEtcdMember(member), Ok(())) => {
            succeeded(&format!("The etcd member {member} has been removed"))
        }
        (Command::DefragmentEtcd, Ok(())) => succeeded("The etcd member has been defragmented"),
        (Command::ShutDown(shutdown), Ok(())) => match shutdown.step {
            ShutdownStep::Schedule => succeeded(&format!(
                "The host shuts down by {:.0}",
                shutdown.deadline.0
            )),
            ShutdownStep::ReleaseShares | ShutdownStep::ReleaseDisks => {
                succeeded("The volumes are unmounted")
            }
            ShutdownStep::StopPods => succeeded("The Pods have ended"),
            ShutdownStep::Cancel => succeeded("The shutdown is canceled"),
            ShutdownStep::Halt => MachineOperationStatus {
                powered_off_at: Some(Time(now)),
                ..status(operation)
            },
        },
        (Command::Join { .. }, Ok(())) => succeeded("The host has joined the cluster"),
        // A host that is already shutting down refuses another reboot.
        (Command::Reboot { .. }, Err(CommandError::Failed(cause)))
        | (_, Err(CommandError::Interrupted(cause))) => waiting(operation, &cause, now),
        (Command::RemoveEtcdMember(_), Err(CommandError::Failed(cause)))
            if cause.contains("unhealthy cluster")
                && running_for(operation, now) < UNHEALTHY_TIMEOUT =>
        {
            waiting(operation, &cause, now)
        }
        (_, Err(CommandError::Failed(cause))) => {
            finished(operation, OperationPhase::Failed, &cause, now)
        }
    }
}

/// Returns the command, or the fault in the spec.
fn command(operation: &MachineOperation, host: &Host) -> Result<Command, &'static str> {
    let spec = &operation.spec;
    Ok(match spec.type_ {
        OperationType::Reboot => Command::Reboot {
            boot_id: host.boot_id.clone(),
        },
        OperationType::RestartKubernetes => Command::RestartKubernetes,
        OperationType::RemoveEtcdMember => {
            let member = spec.etcd_member.as_ref().and_then(|id| id.parse().ok());
            let fault = "spec.etcdMember is not the hexadecimal ID of a member";
            Command::RemoveEtcdMember(member.ok_or(fault)?)
        }
        OperationType::PowerOn
        | OperationType::PowerOff
        | OperationType::PowerCycle
        | OperationType::Maintenance => {
            return Err("this type runs no command");
        }
        OperationType::ShutDown => {
            let mut shutdown = spec.shutdown.clone().ok_or("spec.shutdown is missing")?;
            // The cluster does not know yet that this host has to be the last one.
            if let Some(end) = labels::permit_expiry(operation)
                .filter(|_| host.is_own && shutdown.step == ShutdownStep::Schedule)
            {
                shutdown.deadline.0 += end.duration_since(shutdown.deadline.0) / 2;
            }
            Command::ShutDown(shutdown)
        }
        OperationType::DefragmentEtcd => Command::DefragmentEtcd,
        OperationType::Join => {
            let join = spec.join.as_ref().ok_or("spec.join is missing")?;
            Command::Join {
                through: join.through.name.clone(),
                role: join::role(join),
            }
        }
    })
}

fn describe(command: &Command) -> String {
    match command {
        Command::Reboot { .. } => "Rebooting the host".to_owned(),
        Command::RestartKubernetes => "Restarting Kubernetes".to_owned(),
        Command::RemoveEtcdMember(member) => format!("Removing the etcd member {member}"),
        Command::ShutDown(_) => "Shutting down".to_owned(),
        Command::DefragmentEtcd => "Defragmenting the etcd member".to_owned(),
        Command::Join { through, .. } => format!("Joining the cluster through {through}"),
    }
}

fn does_not_exist(machine: &str) -> String {
    format!("Machine {machine} does not exist in this namespace")
}

fn awaits_approval(machine: &Machine) -> String {
    let cluster = machine.label(labels::CLUSTER).unwrap_or_default();
    format!("Waiting for cluster {cluster} to approve the disruption; see its status.blockers")
}

fn in_maintenance(machine: &Machine) -> String {
    format!("Machine {} is in maintenance", machine.name_any())
}

/// Returns the status of an operation whose host is unreachable. A reboot or restart that has already
/// started waits for the full `TIMEOUT`. Any other operation fails after `REACH_TIMEOUT`, even a running
/// join or etcd member removal, because it is better to retry it with another control plane node.
fn unreachable(
    operation: &MachineOperation,
    cause: &str,
    now: Timestamp,
) -> MachineOperationStatus {
    let is_disrupting =
        operation.phase() == OperationPhase::Running && operation.spec.type_.is_disruptive();
    if !is_disrupting && since(operation.creation_timestamp().as_ref(), now) >= REACH_TIMEOUT {
        return finished(operation, OperationPhase::Failed, cause, now);
    }
    waiting(operation, cause, now)
}

/// Returns a status with the current phase and a new message, or a failed status if the operation has
/// been running for `TIMEOUT`.
fn waiting(operation: &MachineOperation, message: &str, now: Timestamp) -> MachineOperationStatus {
    if running_for(operation, now) >= TIMEOUT {
        let minutes = TIMEOUT.as_secs() / 60;
        let message = format!("Timed out after {minutes} minutes. {message}");
        return finished(operation, OperationPhase::Failed, &message, now);
    }
    MachineOperationStatus {
        phase: Some(operation.phase()),
        message: Some(message.to_owned()),
        ..status(operation)
    }
}

pub(super) fn finished(
    operation: &MachineOperation,
    phase: OperationPhase,
    message: &str,
    now: Timestamp,
) -> MachineOperationStatus {
    MachineOperationStatus {
        phase: Some(phase),
        message: Some(message.to_owned()),
        finished_at: Some(Time(now)),
        ..status(operation)
    }
}

fn status(operation: &MachineOperation) -> MachineOperationStatus {
    operation.status.clone().unwrap_or_default()
}

fn running_for(operation: &MachineOperation, now: Timestamp) -> Duration {
    since(status(operation).started_at.as_ref(), now)
}

/// Returns the time elapsed since `time`, or zero if it is absent or in the future.
fn since(time: Option<&Time>, now: Timestamp) -> Duration {
    time.and_then(|time| Duration::try_from(now.duration_since(time.0)).ok())
        .unwrap_or_default()
}

#[cfg(test)]
mod tests;
