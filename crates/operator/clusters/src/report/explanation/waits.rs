//! The notices about the waits that a cluster's spec asks for: its windows, its gates, its soak time and its workloads.

use nico_api::explanation::{Level, Notice};
use nico_api::kubernetes_cluster::{Awaited, BlockerStatus, Change, MaintenanceScope};
use nico_api::node_change::Phase;
use nico_api::reason::{BlockerReason, ClusterReason};
use std::collections::BTreeSet;

use super::Subject;

/// Whether a notice of this module has the blocker's cause. The check of a gate is normally too short for one.
pub(super) fn explains(blocker: &BlockerStatus) -> bool {
    matches!(
        BlockerReason::parse(&blocker.reason),
        Some(
            BlockerReason::OutsideWindow
                | BlockerReason::GateClosed
                | BlockerReason::RemovedApiInUse
                | BlockerReason::DiskUnlockFailed
                | BlockerReason::WorkloadUnavailable
        )
    ) || blocker.awaits == Some(Awaited::SoakTime)
}

pub(super) fn notices(subject: &Subject<'_>) -> Vec<Notice> {
    let mut notices = Vec::from_iter(invalid_spec(subject));
    if notices.is_empty() {
        let mut seen = BTreeSet::new();
        let blockers = subject.report.blockers.iter().filter(|it| explains(it));
        let distinct = blockers.filter(|it| seen.insert((&it.reason, &it.gate)));
        notices.extend(distinct.filter_map(|it| of_blocker(subject, it)));
    }
    notices.extend(of_override(subject));
    notices.extend(of_taint(subject));
    notices
}

fn of_taint(subject: &Subject<'_>) -> Option<Notice> {
    let blocker = subject
        .report
        .blockers
        .iter()
        .find(|it| it.change == Change::Taint && !explains(it))
        .filter(|it| it.reason != BlockerReason::TaintNotApproved.as_str())?;
    let machine = blocker.machine.clone()?;
    let is_stuck = blocker.reason == BlockerReason::DrainBlocked.as_str();
    Some(Notice {
        level: if is_stuck {
            Level::Warning
        } else {
            Level::Info
        },
        reason: blocker.reason.clone(),
        what: format!("the NoExecute taint of {machine} is waiting"),
        cause: blocker.cause().to_owned(),
        machines: vec![machine],
        next_step: "Let the Pods move, or remove the taint from its Machine.".to_owned(),
        ..Notice::default()
    })
}

fn of_override(subject: &Subject<'_>) -> Option<Notice> {
    let request = subject.cluster.active_override(subject.now)?;
    let skipped = request.skipped();
    let cancel = subject.command("override", &format!("{} --cancel", subject.report.name));
    Some(Notice {
        reason: "Overridden".to_owned(),
        what: format!(
            "{skipped} are ignored until {}",
            request.until.strftime("%F %H:%M UTC")
        ),
        next_step: format!("End that earlier with {cancel}."),
        ..Notice::default()
    })
}

/// A management cluster stores such a spec if the admission webhook is off.
fn invalid_spec(subject: &Subject<'_>) -> Option<Notice> {
    let strategy = subject.cluster.spec.rollout.as_ref()?;
    let (_, cause) = nico_gates::invalid_fields(strategy).into_iter().next()?;
    Some(Notice {
        level: Level::Warning,
        reason: ClusterReason::InvalidSpec.to_string(),
        what: "the rollout settings are invalid".to_owned(),
        cause,
        next_step: "Correct the cluster's manifest.".to_owned(),
        ..Notice::default()
    })
}

fn of_blocker(subject: &Subject<'_>, blocker: &BlockerStatus) -> Option<Notice> {
    let machine = blocker.machine.as_ref().filter(|_| explains(blocker))?;

    let is_window = blocker.reason == BlockerReason::OutsideWindow.as_str();
    let scope = subject.cluster.spec.rollout().schedule().map(|it| it.scope);
    let change = match blocker.change {
        Change::Reboot if is_window && scope == Some(MaintenanceScope::Reboots) => "reboot",
        Change::Update | Change::Join => "update",
        Change::Reboot => "restart",
        Change::Remove => "removal",
        Change::Taint => "taint",
        Change::Remediate => "repair",
        Change::Defragment => "defragmentation",
    };
    let command = |flag| subject.command("override", &format!("{}{flag}", subject.report.name));
    let (level, state, next_step) = if is_window {
        (
            Level::Info,
            "is waiting",
            format!("Wait, or begin now with {}.", command("")),
        )
    } else if blocker.reason == BlockerReason::RemovedApiInUse.as_str() {
        (
            Level::Warning,
            "would remove an API",
            "Update the clients, or delete the objects. An API server remembers a request until it restarts, so then allow the version.".to_owned(),
        )
    } else if blocker.reason == BlockerReason::DiskUnlockFailed.as_str() {
        (
            Level::Warning,
            "would leave a disk locked",
            "Start Tang, or bind the disk again with the passphrase from `nico machines disk-key`. NICO repeats the test each minute.".to_owned(),
        )
    } else if blocker.reason == BlockerReason::WorkloadUnavailable.as_str() {
        (
            Level::Warning,
            "waits for a workload",
            format!(
                "Repair the workload, or go on without it with {}.",
                subject.command("reconcile", &subject.report.name)
            ),
        )
    } else if blocker.phase != Some(Phase::Verify) {
        (
            Level::Warning,
            "is waiting",
            format!(
                "Repair the cause, or skip the gates with {}.",
                command(" --gates")
            ),
        )
    } else if blocker.awaits == Some(Awaited::SoakTime) {
        (
            Level::Info,
            "is being verified",
            "Wait. NICO then continues by itself.".to_owned(),
        )
    } else {
        (
            Level::Info,
            "is being verified",
            "Wait. It fails if the gate stays closed for its timeout.".to_owned(),
        )
    };
    Some(Notice {
        level,
        reason: blocker.reason.clone(),
        what: format!("the {change} of {machine} {state}"),
        cause: blocker.cause().to_owned(),
        commit: subject
            .report
            .target()
            .filter(|_| blocker.change == Change::Update)
            .map(str::to_owned),
        machines: vec![machine.clone()],
        next_step,
        ..Notice::default()
    })
}
