//! The notices that follow from the conditions and the blockers of a cluster.

use nico_api::explanation::{Level, Notice};
use nico_api::kubernetes_cluster::conditions::{MACHINES_SELECTED, SOURCE_RESOLVED};
use nico_api::kubernetes_cluster::{BlockerStatus, Change, Phase};
use nico_api::reason::{BlockerClass, BlockerReason, ClusterReason as Reason};

use super::Subject;
use crate::observed::RECOVERED;
use crate::report::cause::Cause;
use crate::report::machine_state::unreachable;
use crate::report::status::Concern;
use crate::report::text::{sentence, short};

/// Returns a notice for each reason that needs a person, unless the notices `of_machines` have its cause.
pub(super) fn notices(subject: &Subject<'_>, of_machines: &[Notice]) -> Vec<Notice> {
    let mut notices: Vec<Notice> = vec![];
    for concern in &subject.report.waits_for {
        let reason = Reason::parse(&concern.reason);
        let concern = reason.and_then(|it| subject.concern(it)).unwrap_or(concern);
        if notices.iter().all(|it| it.reason != concern.reason) {
            notices.extend(notice(subject, concern, of_machines));
        }
    }
    notices
}

fn notice(subject: &Subject<'_>, concern: &Concern, of_machines: &[Notice]) -> Option<Notice> {
    let (report, message) = (subject.report, concern.message.as_str());
    let command = |verb| subject.command(verb, &report.name);
    let new = |level, what: &str, message: &str, next_step: &str| {
        let cause = Cause::of(message);
        Notice {
            level,
            reason: concern.reason.clone(),
            what: what.to_owned(),
            cause: cause.headline,
            location: cause.location,
            details: cause.details,
            next_step: next_step.to_owned(),
            since: Some(concern.since.clone()),
            ..Notice::default()
        }
    };
    let of_rollout = |level, state: &str, message: &str, next_step: &str| {
        let what = format!("the rollout of {} {state}", short(report.target()?));
        Some(Notice {
            commit: report.target().map(str::to_owned),
            ..new(level, &what, message, next_step)
        })
    };
    let progress = report.rollout.as_ref().and_then(|it| it.message.as_deref());
    let is_down = report.silent
        || [Reason::EtcdQuorumLost, Reason::EtcdReadOnly]
            .into_iter()
            .any(|it| subject.concern(it).is_some());
    let level = match report.phase == Some(Phase::Failed) {
        true => Level::Error,
        false => Level::Warning,
    };
    match Reason::parse(&concern.reason) {
        Some(Reason::EtcdQuorumLost) => {
            let (what, rest) = message.split_once(": ").unwrap_or((message, ""));
            let (cause, advice) = rest.split_once("; ").unwrap_or((rest, ""));
            let next_step = match advice {
                "" => "Check the network between the control plane nodes, and their journals."
                    .to_owned(),
                advice => format!("Bring these machines back; {advice}."),
            };
            Some(Notice {
                machines: failed_control_planes(subject),
                ..new(Level::Error, what, cause, &next_step)
            })
        }
        Some(Reason::ClusterUnreachable) => {
            let is_over = message.starts_with(RECOVERED);
            let (what, cause) = message.split_once(": ").unwrap_or((message, ""));
            let next_step = "Check the control plane nodes, and the network between NICO and the cluster's endpoint.";
            (!is_over && subject.concern(Reason::EtcdQuorumLost).is_none()).then(|| Notice {
                machines: failed_control_planes(subject),
                ..new(Level::Error, what, cause, next_step)
            })
        }
        // A user who may not read the NixosConfigurations has only the cluster's own message.
        Some(Reason::NodeFailed | Reason::ConfigurationFailed) => {
            let next_step = format!("Push a fix, or retry with {}.", command("reconcile"));
            let message = progress.unwrap_or(message).split("; waiting for ").next()?;
            let is_explained = of_machines.iter().any(|it| it.commit.is_some());
            of_rollout(Level::Error, "has stopped", message, &next_step).filter(|_| !is_explained)
        }
        Some(Reason::VersionChangeRefused) => {
            let message = progress.unwrap_or(message);
            let (cause, advice) = message.split_once("; ").unwrap_or((message, "push a fix"));
            of_rollout(Level::Error, "is refused", cause, &sentence(advice))
        }
        Some(Reason::DrainBlocked) => {
            let blocker = blocker(subject, |it| it == BlockerReason::DrainBlocked)?;
            let (_, cause) = blocker.message.split_once(": ")?;
            let what = format!("the drain of {} is blocked", blocker.machine.as_ref()?);
            let next_step = match blocker.change {
                _ if cause.starts_with("the volume") => {
                    "Check the volume's CSI driver. NICO keeps waiting."
                }
                Change::Remove => {
                    "Add replicas, relax the PodDisruptionBudget, or move the Pod yourself. NICO keeps trying."
                }
                _ => {
                    "Add replicas, relax the PodDisruptionBudget, or list the Pod in `rollout.drain.skip`. NICO keeps trying."
                }
            };
            Some(Notice {
                commit: report.target().map(str::to_owned),
                machines: Vec::from_iter(blocker.machine.clone()),
                ..new(Level::Warning, &what, cause, next_step)
            })
        }
        Some(Reason::ClusterNotHealthy) if !is_down => {
            let blocker = blocker(subject, |it| it.class() == BlockerClass::Unhealthy);
            let blocker = blocker.or(report.blockers.first());
            let cause = blocker.map_or(message, |it| &it.message);
            let next_step = "Repair the cause. The rollout then continues by itself.";
            of_rollout(Level::Warning, "is waiting", cause, next_step)
                .filter(|_| !cause.contains(RECOVERED))
        }
        Some(Reason::EtcdDegraded | Reason::ApiServerNotReady | Reason::ControlPlaneDegraded) => {
            let is_changing = |it: BlockerReason| {
                matches!(
                    it.class(),
                    BlockerClass::Restarting | BlockerClass::ChangingMembership
                )
            };
            let mut named = of_machines.iter().flat_map(|it| &it.machines);
            let is_explained = blocker(subject, is_changing).is_some()
                || named.any(|it| message.split_whitespace().any(|word| word == it));
            let next_step =
                "Look for the cause in the machine's journal with `nico machines logs`.";
            let notice = new(
                Level::Warning,
                "the control plane is degraded",
                message,
                next_step,
            );
            (!is_explained && !is_down && report.running().is_some()).then_some(notice)
        }
        // These describe work in progress, or repeat a blocker or the state of a machine.
        Some(
            Reason::AdoptionEvaluating
            | Reason::ClusterNotHealthy
            | Reason::Deleting
            | Reason::EtcdReadOnly
            | Reason::GateClosed
            | Reason::KubeconfigNotFound
            | Reason::KubeconfigNotProven
            | Reason::NodesNotReady
            | Reason::OutsideWindow
            | Reason::Paused
            | Reason::RemovalNotApproved
            | Reason::Restoring
            | Reason::Staging
            | Reason::Updating
            | Reason::WaitingForConfigurations
            | Reason::WaitingForControlPlane
            | Reason::WaitingForMachines
            | Reason::WaitingForNodes,
        ) => None,
        _ if concern.condition == SOURCE_RESOLVED => {
            let next_step = "Check `gitRepo`, `ref` and the credentials in the cluster's spec.";
            Some(new(
                level,
                "the cluster's commit cannot be read",
                message,
                next_step,
            ))
        }
        // The advice to free the machines would lead to their reset.
        _ if concern.condition == MACHINES_SELECTED
            && (super::requests::renaming(subject).is_some()
                || subject.concern(Reason::RemovalNotApproved).is_some()) =>
        {
            None
        }
        _ if concern.condition == MACHINES_SELECTED => {
            let next_step = "Add or free the machines, or change the cluster's spec. `nico machines` lists them.";
            Some(new(
                Level::Warning,
                "machines are missing",
                message,
                next_step,
            ))
        }
        _ => {
            let next_step = format!("Run {} to see what NICO is waiting for.", command("plan"));
            Some(new(level, "the cluster is not ready", message, &next_step))
        }
    }
}

fn blocker<'a>(
    subject: &Subject<'a>,
    is_it: impl Fn(BlockerReason) -> bool,
) -> Option<&'a BlockerStatus> {
    let mut blockers = subject.report.blockers.iter();
    blockers.find(|it| BlockerReason::parse(&it.reason).is_some_and(&is_it))
}

/// The control plane nodes that are unreachable over SSH. In an outage, the others fail for lack of them.
fn failed_control_planes(subject: &Subject<'_>) -> Vec<String> {
    let (report, machines) = (subject.report, &subject.snapshot.machines);
    let names = report.control_plane.machines.iter().map(|it| &it.name);
    let is_off = |name: &&String| {
        machines
            .get(&report.namespace, name)
            .and_then(unreachable)
            .is_some()
    };
    names.filter(is_off).cloned().collect()
}
