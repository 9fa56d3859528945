//! The notices about changes that have failed.

use kube::ResourceExt;
use nico_api::duration::has_elapsed;
use nico_api::explanation::{Level, Notice};
use nico_api::kubernetes_cluster::{HistoryEntry, Irreversible, Phase};
use nico_api::node_change::FailedStep;
use nico_api::reason::{ClusterReason, ConfigurationReason};

use super::grouping::{Group, group};
use super::{Subject, listed};
use crate::report::cause::Cause;
use crate::report::lane::{Failure, Lane, Stage};
use crate::report::machine_state::MachineState;
use crate::report::text::{sentence, short};

/// The changes that have failed.
pub(super) fn notices(subject: &Subject<'_>) -> Vec<Notice> {
    let failures = subject.lanes.iter().flat_map(|lane| {
        let failures = lane
            .failures
            .iter()
            .filter(|it| it.step != Some(FailedStep::Revert));
        failures.map(move |it| (lane, Cause::of(&it.message), it))
    });
    let is_same = |one: &&Failure, other: &&Failure| {
        (one.stage, &one.commit, &one.reason, one.is_interrupted)
            == (
                other.stage,
                &other.commit,
                &other.reason,
                other.is_interrupted,
            )
    };
    let groups = group(subject, failures, is_same).into_iter();
    let notices = Vec::from_iter(groups.map(|it| of_change(subject, it)));
    match notices.is_empty() {
        true => Vec::from_iter(of_irreversible_update(subject)),
        false => notices,
    }
}

/// The last deployment, if it cannot be rolled back.
fn irreversible<'a>(subject: &Subject<'a>) -> Option<(&'a HistoryEntry, &'a Irreversible)> {
    let entry = subject.cluster.status.as_ref()?.history.first()?;
    Some((entry, entry.irreversible.as_ref()?))
}

/// Says why the watch after an update leaves alone a control plane node that has gone down.
fn of_irreversible_update(subject: &Subject<'_>) -> Option<Notice> {
    let (entry, change) = irreversible(subject)?;
    let time = subject.cluster.spec.rollout().watch_time();
    let is_watched =
        (entry.finished_at.as_ref()).is_none_or(|it| !has_elapsed(it.0, time, subject.now));
    // The lanes begin with the control plane.
    let lanes = subject
        .lanes
        .iter()
        .take(subject.report.control_plane.machines.len());
    let down = lanes.filter(|lane| {
        lane.is_applied
            && matches!(
                lane.machine.state,
                MachineState::NotReady | MachineState::Unknown
            )
    });
    let machines = Vec::from_iter(down.map(|it| it.machine.name.clone()));
    (is_watched && !machines.is_empty()).then(|| Notice {
        level: Level::Warning,
        reason: "UpdateIrreversible".to_owned(),
        what: format!(
            "the update of {} to {} is not rolled back",
            listed(&machines),
            short(entry.name())
        ),
        cause: change.why().to_owned(),
        next_step: format!(
            "If the commit is at fault, push a fix. {}",
            sentence(&change.way_back())
        ),
        machines,
        ..Notice::default()
    })
}

fn of_change(subject: &Subject<'_>, mut group: Group<'_, &Failure>) -> Notice {
    let (machines, (first, failure)) = (group.names(), group.members[0]);
    let snapshot = subject.snapshot;
    let log = (first.configuration).and_then(|it| snapshot.log(it, &failure.message));
    let log = log.map(|it| group.cause.quote(it, failure.stage <= Stage::Build));
    let is_late = failure.step == Some(FailedStep::Watch);
    let is_workload = failure.step == Some(FailedStep::Workloads);
    let is_refused = failure.reason == ClusterReason::RequestFailing.as_str();
    let reset = first.configuration.filter(|it| it.is_removal_approved());
    let verb = match (failure.stage, ConfigurationReason::parse(&failure.reason)) {
        _ if reset.is_some() => "failed to reset",
        (_, Some(ConfigurationReason::EvaluationFailed)) => "failed to evaluate for",
        (Stage::Evaluate, _) => "cannot be prepared for",
        (Stage::Build, _) => "failed to build for",
        (Stage::Copy, Some(ConfigurationReason::RolledBack)) => "failed its trial boot on",
        (Stage::Copy, _) => "cannot be installed on",
        (Stage::Drain, _) => "has stopped at the drain of",
        (Stage::Activate, _) => "failed to activate on",
        (Stage::Verify, _) if is_refused => "could not be checked on",
        (Stage::Verify, _) if is_workload => {
            "has stopped, because a workload has not recovered after the update of"
        }
        (Stage::Verify, _) if is_late => "failed after the health check on",
        (Stage::Verify, _) => "failed the health check on",
    };
    let is_back = |(lane, _): &(&Lane<'_>, _)| {
        failure.stage >= Stage::Activate
            && lane.is_applied
            && lane.machine.revision.as_ref() != Some(&failure.commit)
    };
    let outcome = match (group.members.iter().all(is_back), machines.len()) {
        (false, _) => "",
        (true, 1) => ", which was rolled back",
        (true, _) => ", which were rolled back",
    };
    let has_stopped = subject.report.phase == Some(Phase::Failed);
    let [retry, undo] =
        ["reconcile", "rollback"].map(|it| subject.command(it, &subject.report.name));
    let change = irreversible(subject).filter(|_| failure.stage >= Stage::Activate);
    let can_roll_back =
        subject.report.running().is_some() && subject.report.rollback.is_none() && change.is_none();
    let mut next_step = match failure.stage {
        _ if let Some(reset) = reset => reset_advice(subject, &reset.name_any()),
        _ if !has_stopped => {
            "NICO retries by itself. If the cause is in the flake, push a fix.".to_owned()
        }
        _ if failure.is_interrupted && is_late => format!(
            "If the node recovers after its rollback, NICO takes the commit back everywhere. Otherwise repair the node, and retry with {retry}."
        ),
        _ if failure.is_interrupted => {
            format!(
                "Once the host is back, retry with {retry}. If it goes down again, the commit may be the cause."
            )
        }
        _ if is_refused => format!(
            "Repair the webhook, and retry with {retry}. If the webhook works again after the rollback, the commit may be the cause."
        ),
        _ if is_workload => format!(
            "Repair the workload or push a fix, and retry with {retry}. To go on without the workload, list it in `rollout.exemptFromHealthCheck`."
        ),
        Stage::Drain => format!(
            "Let the Pods be evicted, and then retry with {retry}. To wait for them instead, set `rollout.drain.onTimeout: Wait`."
        ),
        Stage::Activate | Stage::Verify if can_roll_back => {
            format!(
                "Push a fix, return to the last good commit with {undo}, or retry with {retry}."
            )
        }
        _ => format!("Push a fix, or retry with {retry} if the cause was temporary."),
    };
    if let Some((_, change)) = change {
        let (why, way_back) = (change.why(), sentence(&change.way_back()));
        next_step = format!(
            "The control plane cannot be rolled back, because {why}. {next_step} {way_back}"
        );
    }
    let commit = short(subject.report.origin_of(&failure.commit));
    Notice {
        level: if has_stopped {
            Level::Error
        } else {
            Level::Warning
        },
        reason: failure.reason.clone(),
        what: match failure.is_interrupted {
            true if is_late => format!(
                "{} went down after the update to {commit}",
                listed(&machines)
            ),
            true => format!(
                "{} went down during the update to {commit}",
                listed(&machines)
            ),
            false => format!("commit {commit} {verb} {}{outcome}", listed(&machines)),
        },
        cause: group.cause.headline,
        location: group.cause.location,
        details: group.cause.details,
        log: log.unwrap_or_default(),
        commit: Some(failure.commit.clone()),
        since: failure.since.clone(),
        sync: None,
        machines,
        next_step,
    }
}

/// A reset keeps its commit, because a later one may no longer describe the machine's disks.
fn reset_advice(subject: &Subject<'_>, configuration: &str) -> String {
    let [release, retry] = ["delete --force", "reconcile"]
        .map(|it| subject.command(it, &format!("nixconf/{configuration}")));
    format!(
        "A later commit does not change the reset. If the cause is in the flake, release the machine with {release}, \
         and clean its host by hand. Otherwise retry with {retry}."
    )
}
