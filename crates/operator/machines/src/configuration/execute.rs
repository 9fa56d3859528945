//! Executes the actions of a plan in order, until one fails.

mod departing;

use k8s_openapi::jiff::Timestamp;
use kube::api::Api;
use kube::{Client, ResourceExt};
use nico_api::condition;
use nico_api::labels::{CONFIGURATION_CONTROLLER, CONFIGURATION_FINALIZER};
use nico_api::nixos_configuration::conditions::READY;
use nico_api::reason::{ConfigurationReason, MachineReason};
use nico_api::{Machine, NixosConfiguration, NixosConfigurationStatus};
use nico_runtime::category::{Categorized, Category};
use nico_runtime::events::{Event, EventKind};
use nico_runtime::{finalizers, status};

use super::apply::{ApplyError, apply};
use super::controller::World;
use super::delivery::{self, DeliveryError};
use super::plan::{Action, Apply};
use super::progress::Progress;
use super::trouble;
use super::wanted::{Obstacle, Purpose};
use crate::claim;
use crate::departure;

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
    /// The host files could not be removed.
    #[error(transparent)]
    RemoveFiles(DeliveryError),
    /// The machine cannot leave its cluster yet.
    #[error(transparent)]
    Leave(#[from] departing::LeaveError),
}

impl Categorized for ExecuteError {
    fn category(&self) -> Category {
        match self {
            Self::Api { source, .. } | Self::Apply(ApplyError::Api(source)) => source.category(),
            Self::Apply(ApplyError::Failed(failure)) => failure.category,
            Self::Apply(ApplyError::Interrupted(_)) => Category::Conflict,
            Self::RemoveFiles(error) => error.category(),
            Self::Leave(error) => error.category(),
        }
    }
}

/// Executes the actions in order and stops at the first failure.
///
/// # Errors
/// [`ExecuteError`].
pub(super) async fn execute(
    world: &World,
    configuration: &NixosConfiguration,
    actions: Vec<Action>,
) -> Result<(), ExecuteError> {
    let client = &world.context.client;
    for action in actions {
        match action {
            Action::AddFinalizer => set_finalizer(client, configuration, true).await?,
            Action::RemoveFinalizer => set_finalizer(client, configuration, false).await?,
            Action::Report(progress) => report(world, configuration, &progress).await?,
            Action::Claim(machine) => claim::take(client, &machine, &configuration.name_any())
                .await
                .map_err(failed("claim the Machine"))?,
            Action::Apply(attempt) => change_host(world, configuration, &attempt).await?,
            Action::RemoveFiles { machine, progress } => {
                remove_files(world, configuration, &machine, *progress).await?;
            }
            Action::StopKubernetes { machine, progress } => {
                departing::stop(world, configuration, &machine, *progress).await?;
            }
            Action::Leave { machine, progress } => {
                let remains = departing::leave(world, configuration, &machine, *progress).await?;
                let left = (!remains.is_empty()).then(|| departure::describe(&remains));
                let reason = MachineReason::ClusterRemains;
                give_back(world, configuration, &machine, reason, left).await?;
            }
            Action::ReportAbandonedHost => report_abandoned_host(world, configuration).await,
            Action::Release {
                machine,
                left_behind,
            } => {
                departing::allow(world, configuration, &machine).await;
                let reason = MachineReason::RemovalForced;
                give_back(world, configuration, &machine, reason, left_behind).await?;
            }
        }
    }
    Ok(())
}

/// Releases a Machine and publishes an Event. If `left` describes leftovers on the host, sets
/// `NeedsCleanup` with `reason`.
async fn give_back(
    world: &World,
    configuration: &NixosConfiguration,
    machine: &Machine,
    reason: MachineReason,
    left: Option<String>,
) -> Result<(), ExecuteError> {
    let mark = left.as_deref().map(|left| (reason, left));
    let given = claim::give_back(&world.context.client, machine, mark, Timestamp::now()).await;
    unless_gone(given).map_err(failed("release the Machine"))?;
    let namespace = configuration.namespace().unwrap_or_default();
    world.metrics.forget(&namespace, &machine.name_any());
    let (kind, note) = match left {
        Some(left) => (EventKind::Warning, left),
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
    world.context.events.publish(configuration, event).await;
    Ok(())
}

/// Publishes an Event about a host whose Machine was deleted, for example with its whole namespace.
async fn report_abandoned_host(world: &World, configuration: &NixosConfiguration) {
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
    world.context.events.publish(configuration, event).await;
}

/// Writes the status if it changed, and publishes an Event if the object is not Ready for a new
/// reason.
async fn report(
    world: &World,
    configuration: &NixosConfiguration,
    progress: &Progress,
) -> Result<(), ExecuteError> {
    if configuration.status.as_ref() == Some(progress.status()) {
        return Ok(());
    }
    let client = &world.context.client;
    let status = progress.status();
    let written = status::apply(client, CONFIGURATION_CONTROLLER, configuration, status).await;
    unless_gone(written).map_err(failed("write the status"))?;
    let reason = |status: Option<&NixosConfigurationStatus>| {
        let ready = condition::find(&status?.conditions, READY)?;
        Some((ready.status.clone(), ready.reason.clone()))
    };
    let (before, after) = (reason(configuration.status.as_ref()), reason(Some(status)));
    if before != after
        && let Some(ready) = condition::find(&status.conditions, READY)
        && ready.status != "True"
        && let Some(reason) = ConfigurationReason::parse(&ready.reason)
    {
        let event = Event {
            kind: EventKind::Warning,
            reason: reason.as_str(),
            action: "Reconcile",
            note: ready.message.clone(),
        };
        world.context.events.publish(configuration, event).await;
    }
    Ok(())
}

/// Removes the configuration's host files, and reports a failure in the status.
async fn remove_files(
    world: &World,
    configuration: &NixosConfiguration,
    machine: &Machine,
    progress: Progress,
) -> Result<(), ExecuteError> {
    let Err(error) = delivery::remove(&world.access, machine).await else {
        return Ok(());
    };
    held_up(world, configuration, progress, &error.to_string()).await?;
    Err(ExecuteError::RemoveFiles(error))
}

/// Reports in the status that the removal is blocked by the machine.
async fn held_up(
    world: &World,
    configuration: &NixosConfiguration,
    mut progress: Progress,
    message: &str,
) -> Result<(), ExecuteError> {
    let reason = trouble::of_the_host(message);
    let obstacle = Obstacle {
        step: None,
        reason: reason.unwrap_or(ConfigurationReason::MachineNotReachable),
        message: message.to_owned(),
        category: Category::Waiting,
        retry_in: None,
    };
    progress.blocked(&obstacle, Timestamp::now());
    report(world, configuration, &progress).await
}

/// Runs an attempt, updates the metrics and publishes the result as an Event.
async fn change_host(
    world: &World,
    configuration: &NixosConfiguration,
    attempt: &Apply,
) -> Result<(), ExecuteError> {
    let namespace = configuration.namespace().unwrap_or_default();
    let machine = attempt.machine.name_any();
    if attempt.failures > 0 {
        world.metrics.retried(&namespace);
    }
    let result = apply(world, configuration, attempt).await;
    let event = match &result {
        Ok(()) => {
            let request = &attempt.wanted.request;
            let commit = attempt.wanted.commit.short();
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
                world.metrics.applied(&namespace, &machine);
            }
            Some(Event {
                kind: EventKind::Normal,
                reason,
                action: "Apply",
                note,
            })
        }
        Err(ApplyError::Failed(failure)) => {
            world
                .metrics
                .failed(&namespace, &machine, failure.reason.as_str());
            if failure.category == Category::InvalidInput {
                world.metrics.stalled(&namespace);
            }
            Some(Event {
                kind: EventKind::Warning,
                reason: failure.reason.as_str(),
                action: "Apply",
                note: failure.message.clone(),
            })
        }
        Err(ApplyError::Interrupted(_) | ApplyError::Api(_)) => None,
    };
    if let Some(event) = event {
        world.context.events.publish(configuration, event).await;
    }
    Ok(result?)
}

/// Adds or removes the finalizer. The metadata is read again because earlier actions may have
/// written the status and so changed the `resourceVersion`.
async fn set_finalizer(
    client: &Client,
    configuration: &NixosConfiguration,
    wanted: bool,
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
        wanted,
    )
    .await
    .map_err(failed("write the finalizers"))
}

/// Treats a write to a deleted object as a success.
fn unless_gone<T>(result: Result<T, kube::Error>) -> Result<(), kube::Error> {
    match result {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
        result => result.map(|_| ()),
    }
}

fn failed(task: &'static str) -> impl FnOnce(kube::Error) -> ExecuteError {
    move |source| ExecuteError::Api { task, source }
}
