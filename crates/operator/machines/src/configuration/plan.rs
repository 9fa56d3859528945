//! Plans the actions for a configuration. Performs no I/O.

mod identity;
pub(super) mod removal;
mod turn;

use std::time::Duration;

use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::ResourceExt;
use nico_api::labels::PAUSED;
use nico_api::machine::TrialState;
use nico_api::nixos_configuration::conditions::{ACTIVATED, STALLED};
use nico_api::nixos_configuration::{Attempt, Outcome, Step};
use nico_api::reason::ConfigurationReason;
use nico_api::{Machine, NixosConfiguration, NixosConfigurationStatus, condition};
use nico_runtime::backoff::Backoff;
use nico_runtime::category::Category;

use super::desired::{Blocker, Desired, Purpose};
use super::drift;
use super::observe::{Observed, has_finalizer};
use super::progress::{Progress, touched_the_host};
use crate::claim::Holder;
use turn::Permission;
pub(super) use turn::lacks_permit;

/// A rollback lengthens the backoff by as much as this many additional failures.
const ROLLBACK_PENALTY: u32 = 4;

/// The actions to execute in order, and the delay until the next reconcile.
#[derive(Clone, Debug)]
pub(super) struct Plan {
    pub(super) actions: Vec<Action>,
    /// `None` waits for the next watch event.
    pub(super) requeue: Option<Duration>,
}

/// One action of a plan, with all the data needed to execute it.
#[derive(Clone, Debug)]
pub(super) enum Action {
    /// Add the finalizer.
    AddFinalizer,
    /// Remove the finalizer, which lets the deletion complete.
    RemoveFinalizer,
    /// Write the status if it changed.
    Report(Progress),
    /// Claim the Machine, provided that it has not changed since it was read.
    Claim(Machine),
    /// Change the host.
    Apply(Box<Apply>),
    /// Stage the reset system.
    StageReset(Box<Apply>),
    /// Look after a trial boot, and report its state in this status.
    FollowTrial(Machine, Box<Progress>),
    /// Remove the configuration's host files. They are not in the Nix store, so activating another
    /// configuration would not remove them.
    RemoveFiles {
        /// The machine.
        machine: Machine,
        /// The status in which to report a failure.
        progress: Box<Progress>,
    },
    /// Stop Kubernetes on the machine and prevent it from starting until the Machine is released.
    StopKubernetes {
        /// The machine.
        machine: Machine,
        /// The status in which to report the result.
        progress: Box<Progress>,
    },
    /// Check a machine that leaves a cluster for leftovers, then release it.
    Leave {
        /// The machine.
        machine: Machine,
        /// The status in which to report a failure.
        progress: Box<Progress>,
    },
    /// Publish an Event that warns that the host keeps running its current system. The Machine was
    /// deleted, so the configuration cannot be removed from the host.
    ReportAbandonedHost,
    /// Release a cluster's Machine without contacting its host.
    ReleaseRunning(Machine),
    /// Release the Machine.
    Release {
        /// The machine.
        machine: Machine,
        /// A description of the leftovers on the host, if any.
        left_behind: Option<String>,
    },
}

/// An attempt to change a host.
#[derive(Clone, Debug)]
pub(super) struct Apply {
    pub(super) machine: Machine,
    pub(super) desired: Desired,
    pub(super) progress: Progress,
    pub(super) started_at: Timestamp,
    /// Earlier failed attempts with the same commit, spec and Secrets.
    pub(super) failures: u32,
    /// The step that the attempt had reached when the previous operator process was killed.
    pub(super) resumed_from: Option<Step>,
    /// Whether the attempt is canceled if the machine's cluster is paused.
    pub(super) can_be_paused: bool,
    /// The changes that the machine's cluster allows.
    permission: Permission,
    /// Whether the machine belongs to an adopted cluster.
    is_adopted: bool,
}

/// The reconcile interval and the backoff after failures.
#[derive(Clone, Copy, Debug)]
pub(super) struct RequeuePolicy {
    pub(super) interval: Duration,
    pub(super) backoff: Backoff,
    /// A number from 0 to 1, stable for each object, that spreads the requeues of many objects.
    pub(super) jitter: f64,
}

/// Plans the actions for the observed state.
pub(super) fn plan(observed: &Observed, policy: &RequeuePolicy, now: Timestamp) -> Plan {
    let configuration = &observed.configuration;
    if configuration.metadata.deletion_timestamp.is_some() {
        return if has_finalizer(configuration) {
            removal::plan(observed, policy, now)
        } else {
            Plan::idle(None)
        };
    }
    let mut actions = Vec::new();
    if !has_finalizer(configuration) {
        actions.push(Action::AddFinalizer);
    }
    if let Some(left) = &observed.previous_machine {
        actions.push(Action::Release {
            machine: left.clone(),
            left_behind: status(configuration)
                .is_some_and(touched_the_host)
                .then(|| {
                    format!(
                        "NixosConfiguration {} was moved to another machine, but this machine \
                         still runs its system",
                        configuration.name_any()
                    )
                }),
        });
    }
    let mut rest = plan_install(observed, policy, now);
    if let Some(progress) = idle_progress(observed, &rest) {
        rest.actions
            .extend(follow_trial(observed, &progress).filter(|_| observed.reset.is_none()));
        rest.actions
            .extend(removal::prepare(observed, progress, now));
    }
    actions.extend(rest.actions);
    Plan {
        actions,
        requeue: rest.requeue,
    }
}

/// Returns the status after a plan that does not change the host.
fn idle_progress(observed: &Observed, plan: &Plan) -> Option<Progress> {
    status(&observed.configuration).filter(|_| observed.holder == Holder::This)?;
    match &plan.actions[..] {
        [] => Some(progress(&observed.configuration, Purpose::Install)),
        [Action::Report(progress)] => Some(progress.clone()),
        _ => None,
    }
}

fn follow_trial(observed: &Observed, progress: &Progress) -> Option<Action> {
    let machine = observed
        .machine
        .as_ref()
        .filter(|it| it.is_discoverable() && !it.is_in_maintenance() && it.duplicate().is_none())?;
    let is_on_trial =
        progress.status().trial.is_some() || machine.facts().trial() == Some(TrialState::Running);
    is_on_trial.then(|| Action::FollowTrial(machine.clone(), Box::new(progress.clone())))
}

fn plan_install(observed: &Observed, policy: &RequeuePolicy, now: Timestamp) -> Plan {
    let configuration = &observed.configuration;
    // This check comes first, because any status that is written hides that the object was restored.
    if turn::awaits_adoption(configuration) {
        return Plan::idle(Some(jittered_interval(policy)));
    }
    if let Some(plan) = identity::plan(observed, policy, now) {
        return plan;
    }
    let purpose = Purpose::Install;
    let (machine, desired) = match ready_to_start(observed, purpose) {
        Ok(ready) => ready,
        Err(blocker) => return blocked(observed, purpose, &blocker, policy, now),
    };
    let mut progress = progress(configuration, purpose);
    if turn::is_running_node(configuration) {
        return turn::plan(observed, machine, desired, progress, policy, now);
    }
    if desired.request.hold {
        return hold(observed, machine, desired, progress, policy, now);
    }
    if observed.holder == Holder::This && is_up_to_date(progress.status(), desired) {
        let request = &desired.request;
        let (action, may_reboot) = (request.action, request.may_reboot);
        if let Some(drift) = drift::of(progress.status(), machine, action, may_reboot) {
            progress.drifted(&format!("{drift}; reapplying"), now);
            return Plan {
                actions: vec![Action::Report(progress)],
                requeue: Some(policy.backoff.base),
            };
        }
        return report_ready(machine, desired, progress, policy, now);
    }
    attempt(observed, machine, desired, progress, policy, now)
}

/// Plans for a host that is up to date, although it may still need a reboot.
fn report_ready(
    machine: &Machine,
    desired: &Desired,
    mut progress: Progress,
    policy: &RequeuePolicy,
    now: Timestamp,
) -> Plan {
    let action = desired.request.action;
    if drift::is_rebooted(progress.status(), machine) {
        progress.rebooted();
    } else if let Some(running) = drift::runs_before_reboot(progress.status(), machine, action) {
        progress.reboot_is_due(running);
    }
    progress.ready(now);
    report(progress, policy)
}

fn report(progress: Progress, policy: &RequeuePolicy) -> Plan {
    Plan {
        actions: vec![Action::Report(progress)],
        requeue: Some(jittered_interval(policy)),
    }
}

/// Plans for `spec.hold`: stages the system on the host once, without activating it.
fn hold(
    observed: &Observed,
    machine: &Machine,
    desired: &Desired,
    mut progress: Progress,
    policy: &RequeuePolicy,
    now: Timestamp,
) -> Plan {
    let is_staged = |last: &Attempt| {
        is_attempt_for(last, desired)
            && last.outcome == Some(Outcome::Succeeded)
            && progress.status().staged.is_some()
    };
    let last = progress.status().last_attempt.as_ref();
    if observed.holder == Holder::This && last.is_some_and(is_staged) {
        progress.awaiting_activation(now);
        return report(progress, policy);
    }
    attempt(observed, machine, desired, progress, policy, now)
}

/// Returns the Machine and its desired state, or the blocker that prevents an attempt.
fn ready_to_start(observed: &Observed, purpose: Purpose) -> Result<(&Machine, &Desired), Blocker> {
    let configuration = &observed.configuration;
    let name = &configuration.spec.machine_ref.name;
    let waiting = |reason, message| Blocker {
        step: None,
        reason,
        message,
        category: Category::Waiting,
        retry_in: None,
    };
    let Some(machine) = &observed.machine else {
        return Err(waiting(
            ConfigurationReason::MachineNotFound,
            format!("Machine {name} in spec.machineRef does not exist in this namespace"),
        ));
    };
    if let Holder::Other(other) = &observed.holder {
        return Err(waiting(
            ConfigurationReason::MachineInUse,
            format!(
                "Machine {name} is in use by NixosConfiguration {other}; choose another \
                 Machine, or delete that configuration, which removes its system from the \
                 machine"
            ),
        ));
    }
    let desired = match &observed.desired {
        Some(Ok(desired)) => desired,
        Some(Err(blocker)) => return Err(blocker.clone()),
        None => {
            return Err(waiting(
                ConfigurationReason::Pending,
                "the desired state is not known yet".to_owned(),
            ));
        }
    };
    let is_settled = purpose == Purpose::Install
        && observed.holder == Holder::This
        && status(configuration).is_some_and(|status| is_up_to_date(status, desired));
    if machine.is_in_maintenance() && !is_settled {
        return Err(waiting(
            ConfigurationReason::MachineInMaintenance,
            format!("Machine {name} is in maintenance; changes are applied when maintenance ends"),
        ));
    }
    Ok((machine, desired))
}

/// Returns whether the desired state was confirmed on the host and no activation has started since.
fn is_up_to_date(status: &NixosConfigurationStatus, desired: &Desired) -> bool {
    has_applied(status, desired) && condition::is_true(&status.conditions, ACTIVATED)
}

/// Returns whether the desired state is the one that was last confirmed on the host.
fn has_applied(status: &NixosConfigurationStatus, desired: &Desired) -> bool {
    status.configuration_hash.as_deref() == Some(desired.configuration_hash.as_str())
        && status.applied_commit.as_deref() == Some(desired.commit.as_str())
}

/// Plans an attempt, or a requeue if the backoff has not expired.
fn attempt(
    observed: &Observed,
    machine: &Machine,
    desired: &Desired,
    progress: Progress,
    policy: &RequeuePolicy,
    now: Timestamp,
) -> Plan {
    let (started_at, failures, resumed_from) =
        match next_attempt(observed, desired, &progress, policy, now) {
            NextAttempt::Now {
                started_at,
                failures,
                resumed_from,
            } => (started_at, failures, resumed_from),
            NextAttempt::In(delay) => return wait(observed, progress, delay),
            NextAttempt::AfterChange => return wait(observed, progress, jittered_interval(policy)),
        };
    let can_be_paused = turn::can_be_paused(&observed.configuration, resumed_from);
    if can_be_paused && observed.configuration.annotations().contains_key(PAUSED) {
        let blocker = Blocker {
            step: None,
            reason: ConfigurationReason::ClusterPaused,
            message: "the cluster is paused; the machine is configured after `nico resume`"
                .to_owned(),
            category: Category::Waiting,
            retry_in: None,
        };
        return blocked(observed, Purpose::Install, &blocker, policy, now);
    }
    if resumed_from.is_some()
        && !desired.request.hold
        && progress.awaits_permit()
        && lacks_permit(&observed.configuration, now)
    {
        return wait(observed, progress, jittered_interval(policy));
    }
    let mut actions = Vec::new();
    if observed.holder != Holder::This {
        actions.push(Action::Claim(machine.clone()));
    }
    let permission = Permission::of(&observed.configuration);
    let mut desired = desired.clone();
    desired.request.may_reboot &= matches!(permission, Permission::Any | Permission::Turn);
    actions.push(Action::Apply(Box::new(Apply {
        machine: machine.clone(),
        desired,
        permission,
        is_adopted: turn::is_adopted(&observed.configuration),
        progress,
        started_at,
        failures,
        resumed_from,
        can_be_paused,
    })));
    Plan {
        actions,
        requeue: Some(jittered_interval(policy)),
    }
}

/// Plans no attempt. A new generation with the same inputs, which a deletion causes, is only acknowledged.
fn wait(observed: &Observed, progress: Progress, delay: Duration) -> Plan {
    let reported = status(&observed.configuration).and_then(|it| it.observed_generation);
    // The cluster has to learn of a lost system also while its next one cannot be staged.
    let drifted_at = status(&observed.configuration).and_then(drift::reported_at);
    let is_new = reported != progress.status().observed_generation;
    Plan {
        actions: Vec::from_iter(
            (is_new || drifted_at != drift::reported_at(progress.status()))
                .then_some(Action::Report(progress)),
        ),
        requeue: Some(delay),
    }
}

enum NextAttempt {
    Now {
        started_at: Timestamp,
        failures: u32,
        resumed_from: Option<Step>,
    },
    In(Duration),
    AfterChange,
}

/// Decides when the next attempt is due. If the operator was killed during an attempt, that attempt
/// is resumed under the same name, so that the host does not activate it twice.
fn next_attempt(
    observed: &Observed,
    desired: &Desired,
    progress: &Progress,
    policy: &RequeuePolicy,
    now: Timestamp,
) -> NextAttempt {
    let status = progress.status();
    let new = NextAttempt::Now {
        started_at: now,
        failures: 0,
        resumed_from: None,
    };
    let Some(last) = status
        .last_attempt
        .as_ref()
        .filter(|last| is_attempt_for(last, desired))
    else {
        return new;
    };
    let failures = last
        .failures
        .and_then(|failures| u32::try_from(failures).ok())
        .unwrap_or_default();
    match (last.outcome, &last.started_at, &last.finished_at) {
        (None, Some(started_at), _) => NextAttempt::Now {
            started_at: started_at.0,
            failures,
            resumed_from: last.step,
        },
        // Staging skips the backoff that follows a failed activation.
        (Some(_), ..) if desired.request.hold && last.step >= Some(Step::Activate) => new,
        (Some(Outcome::Failed | Outcome::RolledBack), _, Some(finished_at)) => {
            if condition::is_true(&status.conditions, STALLED) {
                return NextAttempt::AfterChange;
            }
            // Back off longer: the host may have been unreachable for the whole confirm timeout.
            let is_rolled_back = last.outcome == Some(Outcome::RolledBack);
            let penalty = if is_rolled_back { ROLLBACK_PENALTY } else { 0 };
            let wait = policy.backoff.delay(failures + penalty, policy.jitter);
            let remaining = until(finished_at.0, wait, now);
            if remaining.is_zero() || is_reachable_again(observed, status, finished_at.0) {
                NextAttempt::Now {
                    started_at: now,
                    failures,
                    resumed_from: None,
                }
            } else {
                NextAttempt::In(remaining)
            }
        }
        _ => new,
    }
}

/// Returns whether a machine that was unreachable has been probed successfully since the failure.
fn is_reachable_again(
    observed: &Observed,
    status: &NixosConfigurationStatus,
    failed_at: Timestamp,
) -> bool {
    let reason = ConfigurationReason::MachineNotReachable.as_str();
    let was_unreachable = status.conditions.iter().any(|it| it.reason == reason);
    let seen = observed
        .machine
        .as_ref()
        .filter(|machine| machine.is_discoverable())
        .and_then(|machine| machine.status.as_ref())
        .and_then(|status| status.last_seen_time.as_ref());
    was_unreachable && seen.is_some_and(|seen| seen.0 > failed_at)
}

fn until(from: Timestamp, wait: Duration, now: Timestamp) -> Duration {
    let wait = SignedDuration::try_from(wait).unwrap_or(SignedDuration::MAX);
    let passed = now.duration_since(from).max(SignedDuration::ZERO);
    Duration::try_from(wait.saturating_sub(passed)).unwrap_or(Duration::ZERO)
}

/// Reports a blocker and requeues. Unless the blocker specifies a delay, the delay is the time for
/// which the object has not been Ready, so new blockers are checked often and old ones rarely.
fn blocked(
    observed: &Observed,
    purpose: Purpose,
    blocker: &Blocker,
    policy: &RequeuePolicy,
    now: Timestamp,
) -> Plan {
    let mut progress = progress(&observed.configuration, purpose);
    progress.blocked(blocker, now);
    let shortest = policy.backoff.base.min(policy.interval);
    let retry_in = blocker
        .retry_in
        .unwrap_or_else(|| progress.unready_for(now).clamp(shortest, policy.interval));
    Plan {
        actions: vec![Action::Report(progress)],
        requeue: Some(retry_in.max(Duration::from_millis(100))),
    }
}

fn progress(configuration: &NixosConfiguration, purpose: Purpose) -> Progress {
    let machine = match purpose {
        Purpose::Install => configuration.spec.machine_ref.name.clone(),
        Purpose::Remove => status(configuration)
            .and_then(|status| status.target_machine.clone())
            .unwrap_or_else(|| configuration.spec.machine_ref.name.clone()),
    };
    Progress::of(
        status(configuration),
        configuration.metadata.generation,
        &machine,
        purpose,
    )
}

fn status(configuration: &NixosConfiguration) -> Option<&NixosConfigurationStatus> {
    configuration.status.as_ref()
}

fn is_attempt_for(attempt: &Attempt, desired: &Desired) -> bool {
    attempt.input_hash.as_deref() == Some(desired.input_hash.as_str())
}

/// Returns the interval shortened by up to 10%, so that objects that were created together are not
/// always reconciled together.
fn jittered_interval(policy: &RequeuePolicy) -> Duration {
    policy
        .interval
        .mul_f64(1.0 - policy.jitter.clamp(0.0, 1.0) / 10.0)
}

impl Plan {
    fn of(actions: Vec<Action>) -> Self {
        Self {
            actions,
            requeue: None,
        }
    }

    fn idle(requeue: Option<Duration>) -> Self {
        Self {
            actions: Vec::new(),
            requeue,
        }
    }
}

#[cfg(test)]
#[path = "plan_tests.rs"]
mod tests;
