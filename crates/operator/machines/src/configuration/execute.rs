//! Executes the actions of a plan in order, until one fails.

mod departing;
mod ownership;

use kube::api::Api;
use kube::{Client, ResourceExt};
use nico_api::labels::{CONFIGURATION_CONTROLLER, CONFIGURATION_FINALIZER};
use nico_api::nixos_configuration::conditions::READY;
use nico_api::reason::{ConfigurationReason, MachineReason};
use nico_api::{Machine, NixosConfiguration, NixosConfigurationStatus, condition};
use nico_clock as clock;
use nico_runtime::category::{Categorized, Category};
use nico_runtime::events::{Event, EventKind};
use nico_runtime::{finalizers, status};

use super::apply::{ApplyError, apply, reset};
use super::controller::Reconciler;
use super::desired::{Blocker, Purpose};
use super::plan::{Action, Apply};
use super::progress::Progress;
use super::step_error::StepError;
use super::{host_errors, trial};
use crate::nix::host::HostError;
use crate::{claim, departure};
use departing::LeaveError;
pub(super) use ownership::verify_owner;

/// An error that aborts a plan.
#[derive(Debug, thiserror::Error)]
pub(super) enum ExecuteError {
    /// A request to the API server failed.
    #[error("cannot {task}")]
    Api {
        /// The operation, worded to follow "cannot".
        task: &'static str,
        /// The API error.
        source: kube::Error,
    },
    /// The attempt failed or was interrupted.
    #[error(transparent)]
    Apply(#[from] ApplyError),
    /// A step of a removal failed on the host.
    #[error(transparent)]
    Leave(#[from] LeaveError),
}

impl Categorized for ExecuteError {
    fn category(&self) -> Category {
        match self {
            Self::Api { source, .. } | Self::Apply(ApplyError::Api(source)) => source.category(),
            Self::Apply(ApplyError::Failed(failure)) => failure.category,
            Self::Apply(ApplyError::Interrupted(_)) => Category::Conflict,
            Self::Apply(ApplyError::AwaitingSpace) => Category::Waiting,
            Self::Leave(error) => error.category(),
        }
    }
}

/// Executes the actions in order and stops at the first failure. If a removal finds that the host runs
/// another configuration, it is completed without changing the host.
///
/// # Errors
/// [`ExecuteError`].
pub(super) async fn execute(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    actions: Vec<Action>,
) -> Result<(), ExecuteError> {
    let machine = actions.iter().find_map(machine_to_clean_up).cloned();
    match (
        execute_all(reconciler, configuration, actions).await,
        machine,
    ) {
        (Err(ExecuteError::Leave(LeaveError::Foreign(owner))), Some(machine)) => {
            let left_behind = format!(
                "NixosConfiguration {} was removed without changing the host, because the host runs \
                 {owner}; delete Machine {} if the host has been renamed or moved",
                configuration.name_any(),
                machine.name_any()
            );
            departing::allow(reconciler, configuration, &machine).await;
            let reason = MachineReason::RemovalForced;
            release(
                reconciler,
                configuration,
                &machine,
                reason,
                Some(left_behind),
            )
            .await?;
            set_finalizer(&reconciler.context.client, configuration, false).await
        }
        (result, _) => result,
    }
}

/// Returns the Machine of an action that removes the configuration from a host.
fn machine_to_clean_up(action: &Action) -> Option<&Machine> {
    match action {
        Action::RemoveFiles { machine, .. }
        | Action::StopKubernetes { machine, .. }
        | Action::Leave { machine, .. } => Some(machine),
        Action::Apply(attempt) if attempt.desired.request.purpose == Purpose::Remove => {
            Some(&attempt.machine)
        }
        _ => None,
    }
}

async fn execute_all(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    actions: Vec<Action>,
) -> Result<(), ExecuteError> {
    let client = &reconciler.context.client;
    for action in actions {
        match action {
            Action::AddFinalizer => set_finalizer(client, configuration, true).await?,
            Action::RemoveFinalizer => set_finalizer(client, configuration, false).await?,
            Action::Report(progress) => report(reconciler, configuration, &progress).await?,
            Action::Claim(machine) => {
                claim::claim_machine(client, &machine, &configuration.name_any())
                    .await
                    .map_err(failed("claim the Machine"))?;
            }
            Action::Apply(attempt) => change_host(reconciler, configuration, &attempt).await?,
            Action::RemoveFiles { machine, progress } => {
                departing::remove_files(reconciler, configuration, &machine, *progress).await?;
            }
            Action::StopKubernetes { machine, progress } => {
                departing::stop(reconciler, configuration, &machine, *progress).await?;
            }
            Action::Leave { machine, progress } => {
                let leftovers =
                    departing::leave(reconciler, configuration, &machine, *progress).await?;
                let left_behind = (!leftovers.is_empty()).then(|| departure::describe(&leftovers));
                let reason = MachineReason::ClusterRemains;
                release(reconciler, configuration, &machine, reason, left_behind).await?;
            }
            Action::StageReset(attempt) => reset::stage(reconciler, configuration, &attempt)
                .await
                .map_err(failed("write the status"))?,
            Action::FollowTrial(machine, progress) => {
                follow_trial(reconciler, configuration, &machine, *progress).await?;
            }
            Action::ReportAbandonedHost => report_abandoned_host(reconciler, configuration).await,
            Action::ReleaseRunning(machine) => {
                let note = format!(
                    "NICO no longer manages the machine, which keeps running its system and its Kubernetes, so no \
                     new cluster selects it; create or adopt its cluster again, or run `nico machines remove {}`",
                    machine.name_any()
                );
                let reason = MachineReason::Released;
                release(reconciler, configuration, &machine, reason, Some(note)).await?;
            }
            Action::Release {
                machine,
                left_behind,
            } => {
                departing::allow(reconciler, configuration, &machine).await;
                let reason = MachineReason::RemovalForced;
                release(reconciler, configuration, &machine, reason, left_behind).await?;
            }
        }
    }
    Ok(())
}

/// A failure on the host is an Event, and the next reconcile tries again.
async fn follow_trial(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    machine: &Machine,
    mut progress: Progress,
) -> Result<(), ExecuteError> {
    match trial::advance(reconciler, configuration, machine, &mut progress).await {
        Err(StepError::Host(error @ HostError::Script { .. })) => {
            let event = Event {
                kind: EventKind::Warning,
                reason: "TrialNotEnded",
                action: "Apply",
                note: error.to_string(),
            };
            reconciler
                .context
                .events
                .publish(configuration, event)
                .await;
        }
        Err(error) => tracing::debug!(%error, "cannot reach a host that is on trial"),
        Ok(()) => report(reconciler, configuration, &progress).await?,
    }
    Ok(())
}

/// Releases a Machine and publishes an Event. If `left_behind` describes leftovers on the host, also
/// sets the Machine's `NeedsCleanup` condition with `reason`.
async fn release(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    machine: &Machine,
    reason: MachineReason,
    left_behind: Option<String>,
) -> Result<(), ExecuteError> {
    let marker = left_behind
        .as_deref()
        .map(|left_behind| (reason, left_behind));
    let given = claim::release(&reconciler.context.client, machine, marker, clock::now()).await;
    ignore_not_found(given).map_err(failed("release the Machine"))?;
    let namespace = configuration.namespace().unwrap_or_default();
    reconciler.metrics.forget(&namespace, &machine.name_any());
    let (kind, note) = match left_behind {
        Some(note) if reason == MachineReason::Released => (EventKind::Normal, note),
        Some(left_behind) => (EventKind::Warning, left_behind),
        None => (
            EventKind::Normal,
            format!("Machine {} was released", machine.name_any()),
        ),
    };
    let event = Event {
        kind,
        reason: "MachineReleased",
        action: "Release",
        note,
    };
    reconciler
        .context
        .events
        .publish(configuration, event)
        .await;
    Ok(())
}

/// Publishes an Event about a host whose Machine was deleted, for example with its whole namespace.
async fn report_abandoned_host(reconciler: &Reconciler, configuration: &NixosConfiguration) {
    let (name, machine) = (
        configuration.name_any(),
        &configuration.spec.machine_ref.name,
    );
    let event = Event {
        kind: EventKind::Warning,
        reason: "HostAbandoned",
        action: "Release",
        note: format!(
            "Machine {machine} was deleted before NixosConfiguration {name}, so the host keeps \
             running its current system; power it off, or clean it up manually before reusing \
             it"
        ),
    };
    reconciler
        .context
        .events
        .publish(configuration, event)
        .await;
}

/// Writes the status if it changed. Also publishes an Event if the object is not Ready and the status
/// or reason of its `Ready` condition has changed.
async fn report(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    progress: &Progress,
) -> Result<(), ExecuteError> {
    if configuration.status.as_ref() == Some(progress.status()) {
        return Ok(());
    }
    let client = &reconciler.context.client;
    let status = progress.status();
    let written = status::write(client, CONFIGURATION_CONTROLLER, configuration, status).await;
    ignore_not_found(written).map_err(failed("write the status"))?;
    let reason = |status: Option<&NixosConfigurationStatus>| {
        let ready = condition::find(&status?.conditions, READY)?;
        Some((ready.status.clone(), ready.reason.clone()))
    };
    let (before, after) = (reason(configuration.status.as_ref()), reason(Some(status)));
    if before != after
        && let Some(ready) = condition::find(&status.conditions, READY)
        && ready.status != "True"
        && let Some(reason) = ConfigurationReason::parse(&ready.reason)
        && reason != ConfigurationReason::Pending
    {
        let event = Event {
            kind: EventKind::Warning,
            reason: reason.as_str(),
            action: "Reconcile",
            note: ready.message.clone(),
        };
        reconciler
            .context
            .events
            .publish(configuration, event)
            .await;
    }
    Ok(())
}

/// Reports in the status that the removal is blocked by the machine.
async fn report_blocked(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    mut progress: Progress,
    message: &str,
) -> Result<(), ExecuteError> {
    let reason = host_errors::classify(message);
    let blocker = Blocker {
        step: None,
        reason: reason.unwrap_or(ConfigurationReason::MachineNotReachable),
        message: message.to_owned(),
        category: Category::Waiting,
        retry_in: None,
    };
    progress.blocked(&blocker, clock::now());
    report(reconciler, configuration, &progress).await
}

/// Runs an attempt, updates the metrics and publishes the result as an Event.
async fn change_host(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    attempt: &Apply,
) -> Result<(), ExecuteError> {
    let namespace = configuration.namespace().unwrap_or_default();
    let machine = attempt.machine.name_any();
    let request = &attempt.desired.request;
    if request.purpose == Purpose::Remove {
        // The attempt reports other errors itself, and checks again before it activates.
        match departing::connect(reconciler, configuration, &attempt.machine).await {
            Ok(session) => session.close().await,
            Err(error @ LeaveError::Foreign(_)) => return Err(error.into()),
            Err(_) => {}
        }
    }
    let result = apply(reconciler, configuration, attempt).await;
    if attempt.failures > 0 && !matches!(result, Err(ApplyError::AwaitingSpace)) {
        reconciler.metrics.retried(&namespace);
    }
    if attempt.only_records() {
        return Ok(result?);
    }
    let event = match &result {
        Ok(()) => {
            let commit = attempt.desired.commit.short();
            let (reason, note) = match request.purpose {
                Purpose::Install if request.hold => (
                    "Staged",
                    format!("commit {commit} is staged on Machine {machine}"),
                ),
                Purpose::Install => ("Applied", format!("Machine {machine} runs commit {commit}")),
                Purpose::Remove => (
                    "Removed",
                    format!("Machine {machine} now runs {}", request.attribute),
                ),
            };
            if !request.hold {
                reconciler.metrics.applied(&namespace, &machine);
            }
            Some(Event {
                kind: EventKind::Normal,
                reason,
                action: "Apply",
                note,
            })
        }
        Err(ApplyError::Failed(failure)) => {
            reconciler
                .metrics
                .failed(&namespace, &machine, failure.reason.as_str());
            if failure.category == Category::InvalidInput {
                reconciler.metrics.stalled(&namespace);
            }
            Some(Event {
                kind: EventKind::Warning,
                reason: failure.reason.as_str(),
                action: "Apply",
                note: failure.message.clone(),
            })
        }
        Err(ApplyError::Interrupted(_) | ApplyError::Api(_) | ApplyError::AwaitingSpace) => None,
    };
    if let Some(event) = event {
        reconciler
            .context
            .events
            .publish(configuration, event)
            .await;
    }
    result?;
    if !request.hold {
        ownership::record(reconciler, configuration, attempt).await;
    }
    Ok(())
}

/// Adds or removes the finalizer. The metadata is read again because earlier actions may have
/// written the status and so changed the `resourceVersion`.
async fn set_finalizer(
    client: &Client,
    configuration: &NixosConfiguration,
    desired: bool,
) -> Result<(), ExecuteError> {
    let namespace = configuration.namespace().unwrap_or_default();
    let api: Api<NixosConfiguration> = Api::namespaced(client.clone(), &namespace);
    let current = api
        .get_metadata_opt(&configuration.name_any())
        .await
        .map_err(failed("read the finalizers"))?
        .filter(|current| current.uid() == configuration.uid());
    let Some(current) = current else {
        return Ok(());
    };
    finalizers::set(
        &api,
        CONFIGURATION_CONTROLLER,
        &current.metadata,
        CONFIGURATION_FINALIZER,
        desired,
    )
    .await
    .map_err(failed("write the finalizers"))
}

/// Treats a write to a deleted object as a success.
fn ignore_not_found<T>(result: Result<T, kube::Error>) -> Result<(), kube::Error> {
    match result {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
        result => result.map(|_| ()),
    }
}

fn failed(task: &'static str) -> impl FnOnce(kube::Error) -> ExecuteError {
    move |source| ExecuteError::Api { task, source }
}
