//! The notices that follow from the conditions and the blockers of a cluster.

use nico_api::explanation::{Level, Notice};
use nico_api::kubernetes_cluster::conditions::{MACHINES_SELECTED, SOURCE_RESOLVED};
use nico_api::kubernetes_cluster::{Awaited, BlockerStatus, Change, OutageCause, Phase};
use nico_api::reason::{BlockerClass, BlockerReason, ClusterReason as Reason};
use nico_api::stored;

use super::Subject;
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
    notices.extend(unreadable_record(subject));
    notices
}

fn unreadable_record(subject: &Subject<'_>) -> Option<Notice> {
    let blocker = blocker(subject, |it| it == BlockerReason::RecordUnreadable)?;
    // A record on the cluster also blocks each of its machines.
    let of_cluster = subject.cluster.status.iter().flat_map(|it| &it.blockers);
    let mut of_cluster = of_cluster.filter(|it| it.reason == blocker.reason);
    let blocker = of_cluster
        .find(|it| it.machine.is_none())
        .unwrap_or(blocker);
    Some(Notice {
        level: Level::Error,
        reason: blocker.reason.clone(),
        what: match &blocker.machine {
            Some(machine) => format!("the record of the change of {machine} is damaged"),
            None => "a record of the cluster is damaged".to_owned(),
        },
        cause: blocker.cause().to_owned(),
        machines: Vec::from_iter(blocker.machine.clone()),
        next_step: stored::Kind::advice_for(blocker.cause()).to_owned(),
        ..Notice::default()
    })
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
    let outage = subject
        .cluster
        .status
        .as_ref()
        .and_then(|it| it.outage.as_ref());
    let rollout = report.rollout.as_ref();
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
            let members = report.etcd.iter().flat_map(|it| &it.members);
            let voters = members.filter(|it| !it.learner).count();
            let what = "etcd has lost its quorum";
            let cause = &outage.map_or(message.to_owned(), |it| it.describe_loss(voters));
            let next_step = match outage.and_then(|it| it.remedy(voters)) {
                None => "Check the network between the control plane nodes, and their journals."
                    .to_owned(),
                Some(verb) => format!(
                    "Bring these machines back; if they are lost for good, run {}.",
                    command(verb)
                ),
            };
            Some(Notice {
                machines: failed_control_planes(subject),
                ..new(Level::Error, what, cause, &next_step)
            })
        }
        Some(Reason::ClusterUnreachable) => {
            let is_over = outage.is_some_and(|it| it.cause == OutageCause::Recovering);
            let next_step = "Check the control plane nodes, and the network between NICO and the cluster's endpoint.";
            (!is_over && subject.concern(Reason::EtcdQuorumLost).is_none()).then(|| Notice {
                machines: failed_control_planes(subject),
                ..new(Level::Error, &Cause::of(message).headline, "", next_step)
            })
        }
        // A user who may not read the NixosConfigurations has only the cluster's own message.
        Some(Reason::NodeFailed | Reason::ConfigurationFailed) => {
            let next_step = format!("Push a fix, or retry with {}.", command("reconcile"));
            let failure = rollout.and_then(|it| it.failure.as_ref());
            let failure = failure.map(|it| format!("{} failed at {}", it.machine, it.failure));
            let message = failure.as_deref().or(progress).unwrap_or(message);
            let is_explained = of_machines.iter().any(|it| it.commit.is_some());
            of_rollout(Level::Error, "has stopped", message, &next_step).filter(|_| !is_explained)
        }
        Some(Reason::VersionChangeRefused) => {
            let (cause, advice) = match rollout.and_then(|it| it.version_change.as_ref()) {
                Some(change) => (change.risk(), change.advice()),
                None => (
                    progress.unwrap_or(message).to_owned(),
                    "push a fix".to_owned(),
                ),
            };
            of_rollout(Level::Error, "is refused", &cause, &sentence(&advice))
        }
        Some(Reason::DrainBlocked) => {
            let blocker = blocker(subject, |it| it == BlockerReason::DrainBlocked)?;
            let cause = blocker.cause();
            let what = format!("the drain of {} is blocked", blocker.machine.as_ref()?);
            let next_step = match blocker.change {
                _ if blocker.awaits == Some(Awaited::Volumes) => {
                    "Check the volume's CSI driver. NICO keeps waiting."
                }
                _ if blocker.awaits == Some(Awaited::Webhook) => {
                    "Give the webhook a Pod on another Node. NICO then continues by itself."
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
                .filter(|_| blocker.is_none_or(|it| it.awaits != Some(Awaited::NodeStatus)))
        }
        Some(Reason::EtcdDegraded | Reason::ApiServerNotReady | Reason::ControlPlaneDegraded) => {
            let is_changing = |it: BlockerReason| {
                matches!(
                    it.class(),
                    BlockerClass::Restarting | BlockerClass::ChangingMembership
                )
            };
            let mut named = of_machines.iter().flat_map(|it| &it.machines);
            let is_explained =
                blocker(subject, is_changing).is_some() || named.any(|it| is_degraded(subject, it));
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
            | Reason::DeletionNotConfirmed
            | Reason::EtcdReadOnly
            | Reason::GateClosed
            | Reason::KubeconfigNotFound
            | Reason::KubeconfigNotProven
            | Reason::NodesNotReady
            | Reason::NotPromoted
            | Reason::OutsideWindow
            | Reason::Paused
            | Reason::RemovalNotApproved
            | Reason::RequestFailing
            | Reason::Restoring
            | Reason::SettingNotApproved
            | Reason::Staging
            | Reason::TaintNotApproved
            | Reason::Updating
            | Reason::WaitingForConfigurations
            | Reason::WaitingForControlPlane
            | Reason::WaitingForMachines
            | Reason::WaitingForCni
            | Reason::WaitingForNodes
            | Reason::WaitingForPods,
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

/// Whether the machine's API server, one of its components or its etcd member is unhealthy.
fn is_degraded(subject: &Subject<'_>, machine: &String) -> bool {
    let mut servers = subject.cluster.status.iter().flat_map(|it| &it.api_servers);
    let mut members = subject.report.etcd.iter().flat_map(|it| &it.members);
    servers.any(|it| it.machine == *machine && (!it.ready || it.component_problem.is_some()))
        || members.any(|it| it.machine.as_ref() == Some(machine) && (!it.healthy || it.learner))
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
