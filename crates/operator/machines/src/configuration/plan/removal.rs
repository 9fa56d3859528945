//! Plans the removal of a deleted configuration from its machine.
//!
//! For a control plane node, the Node has already been deleted at this point. Kubernetes is
//! therefore stopped on the machine first, so that it does not rejoin the cluster, and it stays
//! stopped until the Machine is released.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::labels::{CLUSTER, FORCE_REMOVE, ROLE};
use nico_api::nixos_configuration::Outcome;
use nico_api::{Machine, NixosConfiguration};

use super::super::observe::{Observed, has_finalizer};
use super::super::progress::touched_the_host;
use super::super::wanted::Purpose;
use super::{Action, Plan, Rhythm, attempt, blocked, is_of, progress, ready_to_start, status};
use crate::claim::Holder;

/// Plans the actions for a configuration that is being deleted and still has the finalizer.
pub(super) fn plan(observed: &Observed, rhythm: &Rhythm, now: Timestamp) -> Plan {
    let configuration = &observed.configuration;
    let touched = status(configuration).is_some_and(touched_the_host);
    let (Some(machine), Holder::Me) = (&observed.machine, &observed.holder) else {
        let is_abandoned = touched && observed.machine.is_none();
        let report = is_abandoned.then_some(Action::ReportAbandonedHost);
        return Plan::of(
            report
                .into_iter()
                .chain([Action::RemoveFinalizer])
                .collect(),
        );
    };
    let purpose = Purpose::Remove;
    let release = |left_behind: Option<String>| {
        let give_back = if touched && left_behind.is_none() && is_of_cluster(configuration) {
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
        Plan::of(vec![give_back, Action::RemoveFinalizer])
    };
    if is_forced(configuration) {
        let name = configuration.name_any();
        return release(touched.then(|| {
            format!(
                "NixosConfiguration {name} was removed by force; its system is still on the host"
            )
        }));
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
    if !touched || observed.wanted.is_none() {
        let mut plan = release(None);
        if status(configuration).is_some_and(|status| !status.host_files.is_empty()) {
            let remove = Action::RemoveFiles {
                machine: machine.clone(),
                progress: Box::new(progress(configuration, purpose)),
            };
            plan.actions.insert(0, remove);
        }
        return plan;
    }
    let wanted = match ready_to_start(observed, purpose) {
        Ok((_, wanted)) => wanted,
        Err(obstacle) => return blocked(observed, purpose, &obstacle, rhythm, now),
    };
    let progress = progress(configuration, purpose);
    let last = progress.status().last_attempt.as_ref();
    if last.is_some_and(|last| is_of(last, wanted) && last.outcome == Some(Outcome::Succeeded)) {
        return release(None);
    }
    let mut plan = attempt(observed, machine, wanted, progress, rhythm, now);
    if plan
        .actions
        .iter()
        .any(|action| matches!(action, Action::Apply(_)))
    {
        // Stop Kubernetes again, because a reboot would have allowed it to start.
        if leads_a_cluster(configuration) {
            plan.actions.insert(0, stop);
        }
        plan.actions.extend(release(None).actions);
    }
    plan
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
        && leads_a_cluster(configuration)
        && !is_forced(configuration)
        && !machine.spec.maintenance
        && status.is_some_and(touched_the_host)
        && status.and_then(|status| status.kubernetes_stopped) != Some(true)
}

fn is_of_cluster(configuration: &NixosConfiguration) -> bool {
    configuration.labels().contains_key(CLUSTER)
}

fn leads_a_cluster(configuration: &NixosConfiguration) -> bool {
    let role = configuration.labels().get(ROLE);
    is_of_cluster(configuration) && role.is_some_and(|role| role == "control-plane")
}

fn is_forced(configuration: &NixosConfiguration) -> bool {
    let annotations = configuration.annotations();
    annotations
        .get(FORCE_REMOVE)
        .is_some_and(|value| value == "true")
}
