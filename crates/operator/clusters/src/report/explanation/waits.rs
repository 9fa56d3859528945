//! The notices about the waits that a cluster's spec asks for: its gates and its soak time.

use nico_api::explanation::{Level, Notice};
use nico_api::kubernetes_cluster::{BlockerStatus, Change};
use nico_api::reason::{BlockerReason, ClusterReason};

use super::Subject;
use crate::plan::rollout::{SOAKING, VERIFYING};

/// Whether a notice of this module has the blocker's cause. The check of a gate is normally too short for one.
pub(super) fn explains(blocker: &BlockerStatus) -> bool {
    blocker.reason == BlockerReason::GateClosed.as_str() || blocker.message.contains(SOAKING)
}

pub(super) fn notices(subject: &Subject<'_>) -> Vec<Notice> {
    let mut notices = Vec::from_iter(invalid_spec(subject));
    if notices.is_empty() {
        for notice in subject
            .report
            .blockers
            .iter()
            .filter_map(|it| of_blocker(subject, it))
        {
            if notices.iter().all(|it| it.cause != notice.cause) {
                notices.push(notice);
            }
        }
    }
    notices
}

/// The commands of NICO refuse such a spec, but `kubectl` does not.
fn invalid_spec(subject: &Subject<'_>) -> Option<Notice> {
    let strategy = subject.cluster.spec.rollout.as_ref()?;
    let (_, cause) = nico_gates::invalid_fields(&strategy.gates)
        .into_iter()
        .next()?;
    Some(Notice {
        level: Level::Warning,
        reason: ClusterReason::InvalidSpec.to_string(),
        what: "no healthy node can be changed".to_owned(),
        cause,
        next_step: "Correct the cluster's manifest.".to_owned(),
        ..Notice::default()
    })
}

fn of_blocker(subject: &Subject<'_>, blocker: &BlockerStatus) -> Option<Notice> {
    let machine = blocker.machine.as_ref().filter(|_| explains(blocker))?;
    let (_, cause) = blocker.message.split_once(": ")?;
    let change = match blocker.change {
        Change::Update | Change::Join => "update",
        Change::Reboot => "restart",
        Change::Remove => "removal",
    };
    let (level, state, next_step) = match blocker.message.starts_with(VERIFYING) {
        true if cause.starts_with(SOAKING) => (
            Level::Info,
            "is being verified",
            "Wait. NICO then continues by itself.",
        ),
        true => (
            Level::Info,
            "is being verified",
            "Wait. It fails if the gate stays closed for its timeout.",
        ),
        false => (
            Level::Warning,
            "is waiting",
            "Repair the cause. NICO then continues by itself.",
        ),
    };
    Some(Notice {
        level,
        reason: blocker.reason.clone(),
        what: format!("the {change} of {machine} {state}"),
        cause: cause.to_owned(),
        commit: subject
            .report
            .target()
            .filter(|_| blocker.change == Change::Update)
            .map(str::to_owned),
        machines: vec![machine.clone()],
        next_step: next_step.to_owned(),
        ..Notice::default()
    })
}
