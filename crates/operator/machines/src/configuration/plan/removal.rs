//! Plans the removal of a deleted configuration from its machine.
//!
//! When the configuration of a control plane node is deleted, the cluster controller has already
//! deleted the Node. Kubernetes is therefore stopped on the machine first, so that the machine does
//! not rejoin the cluster. Kubernetes stays stopped until the Machine is released.
//!
//! The host of a cluster's machine is changed only if the cluster has approved the removal, and never if the
//! cluster was adopted. That also holds when Kubernetes garbage-collects the configuration.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::labels::{CLUSTER, FORCE_REMOVE, RESTORED, ROLE};
use nico_api::nixos_configuration::Outcome;
use nico_api::operator::MOVE_ADVICE;
use nico_api::reason::ConfigurationReason;
use nico_api::{Machine, NixosConfiguration};
use nico_runtime::category::Category;

use super::super::desired::{Blocker, Purpose};
use super::super::observe::{Observed, has_finalizer};
use super::super::progress::{Progress, touched_the_host};
use super::turn::{Permission, is_adopted};
use super::{
    Action, Apply, Plan, RequeuePolicy, attempt, blocked, is_attempt_for, progress, ready_to_start,
    status,
};
use crate::claim::Holder;

/// Plans the actions for a configuration that is being deleted and still has the finalizer.
pub(super) fn plan(observed: &Observed, policy: &RequeuePolicy, now: Timestamp) -> Plan {
    let configuration = &observed.configuration;
    let touched = is_on_host(configuration);
    let (Some(machine), Holder::This) = (&observed.machine, &observed.holder) else {
        let is_abandoned = touched && observed.machine.is_none() && !is_adopted(configuration);
        let report = is_abandoned.then_some(Action::ReportAbandonedHost);
        return Plan::of(
            report
                .into_iter()
                .chain([Action::RemoveFinalizer])
                .collect(),
        );
    };
    if is_adopted(configuration) || touched && lacks_approval(configuration) {
        let release = Action::ReleaseRunning(machine.clone());
        return Plan::of(vec![release, Action::RemoveFinalizer]);
    }
    let purpose = Purpose::Remove;
    let finish = |left_behind: Option<String>| {
        let release = if touched && left_behind.is_none() && is_cluster_member(configuration) {
            Action::Leave {
                machine: machine.clone(),
                progress: Box::new(progress(configuration, purpose)),
            }
        } else {
            Action::Release {
                machine: machine.clone(),
                left_behind,
            }
        };
        Plan::of(vec![release, Action::RemoveFinalizer])
    };
    let indirectly = observed
        .is_deleted_indirectly
        .then_some("its namespace or its CRD was deleted");
    if let Some(cause) = machine
        .duplicate()
        .or(machine.other_server())
        .or(indirectly)
    {
        let name = configuration.name_any();
        let release = Action::Release {
            machine: machine.clone(),
            left_behind: touched.then(|| {
                format!("NixosConfiguration {name} was removed without changing the host: {cause}")
            }),
        };
        return Plan::of(vec![release, Action::RemoveFinalizer]);
    }
    if is_forced(configuration) {
        let name = configuration.name_any();
        return finish(touched.then(|| {
            format!(
                "NixosConfiguration {name} was removed by force; its system is still on the host"
            )
        }));
    }
    let is_reset = touched && (observed.desired.is_some() || is_cluster_member(configuration));
    if is_reset && machine.runs_nico() {
        let blocker = Blocker {
            step: None,
            reason: ConfigurationReason::OwnHost,
            message: format!("NICO runs on {}; {MOVE_ADVICE}", machine.name_any()),
            category: Category::Waiting,
            retry_in: None,
        };
        return blocked(observed, purpose, &blocker, policy, now);
    }
    let stop = Action::StopKubernetes {
        machine: machine.clone(),
        progress: Box::new(progress(configuration, purpose)),
    };
    if stops_kubernetes_first(configuration, machine) {
        return Plan {
            actions: vec![stop],
            requeue: Some(Duration::ZERO),
        };
    }
    if !touched || observed.desired.is_none() {
        let mut plan = finish(None);
        if status(configuration).is_some_and(|status| !status.host_files.is_empty()) {
            let remove = Action::RemoveFiles {
                machine: machine.clone(),
                progress: Box::new(progress(configuration, purpose)),
            };
            plan.actions.insert(0, remove);
        }
        return plan;
    }
    let desired = match ready_to_start(observed, purpose) {
        Ok((_, desired)) => desired,
        Err(blocker) => return blocked(observed, purpose, &blocker, policy, now),
    };
    let progress = progress(configuration, purpose);
    let last = progress.status().last_attempt.as_ref();
    if last.is_some_and(|last| {
        is_attempt_for(last, desired) && last.outcome == Some(Outcome::Succeeded)
    }) {
        return finish(None);
    }
    let mut plan = attempt(observed, machine, desired, progress, policy, now);
    if plan
        .actions
        .iter()
        .any(|action| matches!(action, Action::Apply(_)))
    {
        // Stop Kubernetes again: if the host has rebooted since the first stop, it may be running.
        if is_control_plane(configuration) {
            plan.actions.insert(0, stop);
        }
        plan.actions.extend(finish(None).actions);
    }
    plan
}

/// Stages the reset system, if the cluster waits for it.
pub(super) fn prepare(observed: &Observed, progress: Progress, now: Timestamp) -> Option<Action> {
    let (machine, mut desired) = (observed.machine.as_ref()?, observed.reset.clone()?);
    desired.request.hold = true;
    Some(Action::StageReset(Box::new(Apply {
        machine: machine.clone(),
        desired,
        progress,
        started_at: now,
        failures: 0,
        resumed_from: None,
        can_be_paused: false,
        permission: Permission::Verify,
        is_adopted: false,
    })))
}

/// Returns whether Kubernetes must be stopped before the desired state is even resolved. This is
/// urgent because k3s, for example, restarts within five seconds.
pub(in super::super) fn stops_kubernetes_first(
    configuration: &NixosConfiguration,
    machine: &Machine,
) -> bool {
    let status = status(configuration);
    configuration.metadata.deletion_timestamp.is_some()
        && has_finalizer(configuration)
        && is_control_plane(configuration)
        && !is_forced(configuration)
        && !is_adopted(configuration)
        && !lacks_approval(configuration)
        && !machine.is_in_maintenance()
        && is_on_host(configuration)
        && status.and_then(|status| status.kubernetes_stopped) != Some(true)
}

/// Returns whether the configuration belongs to a cluster that has not approved its removal.
pub(in super::super) fn lacks_approval(configuration: &NixosConfiguration) -> bool {
    is_cluster_member(configuration)
        && !configuration.is_removal_approved()
        && !is_forced(configuration)
}

/// Returns whether the host may run this configuration. A restored object has no status that would tell.
fn is_on_host(configuration: &NixosConfiguration) -> bool {
    status(configuration).is_some_and(touched_the_host)
        || configuration.annotations().contains_key(RESTORED)
}

pub(in super::super) fn is_cluster_member(configuration: &NixosConfiguration) -> bool {
    configuration.labels().contains_key(CLUSTER) || configuration.owning_cluster().is_some()
}

fn is_control_plane(configuration: &NixosConfiguration) -> bool {
    let role = configuration.labels().get(ROLE);
    is_cluster_member(configuration) && role.is_some_and(|role| role == "control-plane")
}

fn is_forced(configuration: &NixosConfiguration) -> bool {
    let annotations = configuration.annotations();
    annotations
        .get(FORCE_REMOVE)
        .is_some_and(|value| value == "true")
}
