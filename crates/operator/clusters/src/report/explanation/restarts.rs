//! The notices about restarts and reboots, and about certificates that have to be renewed.

use nico_api::explanation::{Level, Notice};
use nico_api::kubernetes_cluster::conditions::CERTIFICATES_VALID;
use nico_api::kubernetes_cluster::{Change, RestartStatus};
use nico_api::machine::{Facts, TrialState};
use nico_api::reason::{BlockerClass, BlockerReason, ClusterReason};
use nico_api::{Machine, condition};
use nico_cluster_plan::plan::drift;

use super::{Subject, listed, waits};
use crate::report::cause::Cause;
use crate::report::lane::Lane;

pub(super) fn notices(subject: &Subject<'_>) -> Vec<Notice> {
    if subject.is_deleted() {
        return vec![];
    }
    let restart = subject
        .report
        .restart
        .as_ref()
        .and_then(|it| of_request(subject, it));
    Vec::from_iter(
        of_certificates(subject, restart.is_some())
            .into_iter()
            .chain(restart.or_else(|| pending_reboot(subject)))
            .chain(fallbacks(subject)),
    )
}

/// A rollout, and a reboot that waits for its window, have their own notices.
fn pending_reboot(subject: &Subject<'_>) -> Option<Notice> {
    let lanes = subject.lanes.iter().filter(|it| {
        it.configuration
            .and_then(|it| it.status.as_ref()?.reboot_required)
            == Some(true)
    });
    let machines = Vec::from_iter(lanes.map(|it| it.machine.name.clone()));
    let is_idle = subject.report.rollout.is_none()
        && subject
            .report
            .blockers
            .iter()
            .all(|it| it.change != Change::Reboot);
    let unprotected = machines.iter().find_map(|name| {
        let cause = facts(subject, name).boot_fallback()?.err()?;
        Some(format!(
            "{name} would not fall back from a failed boot: {cause}"
        ))
    });
    (is_idle && !machines.is_empty()).then(|| Notice {
        level: Level::Info,
        reason: "RebootRequired".to_owned(),
        what: format!("a reboot is pending on {}", listed(&machines)),
        cause: unprotected.unwrap_or_default(),
        next_step: format!(
            "Run {}, or set `rollout.reboot: IfNeeded`.",
            subject.command("restart", &format!("{} --reboot", subject.report.name))
        ),
        machines,
        ..Notice::default()
    })
}

/// The machines that have failed a trial boot outside their turn, for example after a power cut.
fn fallbacks(subject: &Subject<'_>) -> Option<Notice> {
    let has_drifted =
        |it: &&Lane<'_>| it.failures.is_empty() && it.configuration.is_some_and(drift::is_reported);
    let names = subject
        .lanes
        .iter()
        .filter(has_drifted)
        .map(|it| it.machine.name.clone());
    let machines =
        Vec::from_iter(names.filter(|it| facts(subject, it).trial() == Some(TrialState::Failed)));
    (!machines.is_empty()).then(|| Notice {
        level: Level::Warning,
        reason: "TrialBootFailed".to_owned(),
        what: format!(
            "{} fell back to the previous system after a reboot",
            listed(&machines)
        ),
        next_step: "Push a fix for the kernel or the initrd.".to_owned(),
        machines,
        ..Notice::default()
    })
}

fn facts<'a>(subject: &Subject<'a>, name: &str) -> Facts<'a> {
    subject
        .snapshot
        .machines
        .get(&subject.report.namespace, name)
        .map_or_default(Machine::facts)
}

/// A notice with the step that the restart is at, or the blocker that it waits for.
fn in_progress(subject: &Subject<'_>, reason: &str, what: String, next_step: String) -> Notice {
    let mut blockers = subject.report.blockers.iter();
    let blocker = blockers.find(|it| it.change == Change::Reboot && !waits::explains(it));
    let is_stuck = blocker.is_some_and(|it| {
        it.reason == BlockerReason::DrainBlocked.as_str()
            || BlockerClass::of(&it.reason) == BlockerClass::Unhealthy
    });
    Notice {
        level: if is_stuck {
            Level::Warning
        } else {
            Level::Info
        },
        reason: reason.to_owned(),
        what,
        cause: blocker.map_or_default(|it| Cause::of(&it.message).headline),
        next_step,
        ..Notice::default()
    }
}

fn of_request(subject: &Subject<'_>, restart: &RestartStatus) -> Option<Notice> {
    let name = &subject.report.name;
    let (noun, flag) = match restart.request.reboot {
        true => ("reboot", " --reboot"),
        false => ("restart", ""),
    };
    let cancel = subject.command("restart", &format!("{name} --cancel"));
    if let Some(failure) = &restart.failure {
        let again = subject.command("restart", &format!("{name}{flag}"));
        return Some(Notice {
            level: Level::Warning,
            reason: "RestartFailed".to_owned(),
            what: format!(
                "the {noun} of the cluster has stopped at {}",
                failure.machine
            ),
            cause: Cause::of(&failure.message).headline,
            machines: vec![failure.machine.clone()],
            next_step: format!(
                "Repair the cause and continue with {again}, or give up with {cancel}."
            ),
            ..Notice::default()
        });
    }
    let (left, total) = (restart.pending.len(), restart.total);
    let what = format!("the {noun} of the cluster has {left} of {total} nodes left");
    (left > 0).then(|| {
        in_progress(
            subject,
            "Restarting",
            what,
            format!("Wait, or cancel it with {cancel}."),
        )
    })
}

fn of_certificates(subject: &Subject<'_>, is_restarting: bool) -> Option<Notice> {
    let condition = condition::find(
        &subject.cluster.status.as_ref()?.conditions,
        CERTIFICATES_VALID,
    )?;
    let restart = subject.command("restart", &subject.report.name);
    match ClusterReason::parse(&condition.reason)? {
        ClusterReason::CertificatesRenewing if !is_restarting => {
            let first = subject.cluster.status.as_ref()?.certificate.as_ref()?;
            let what = "certificates are being renewed".to_owned();
            Some(in_progress(
                subject,
                &condition.reason,
                what,
                format!(
                    "Wait: {} on {} expires at {:.0}.",
                    first.file, first.machine, first.not_after.0
                ),
            ))
        }
        ClusterReason::CertificatesExpiring => Some(Notice {
            level: Level::Warning,
            reason: condition.reason.clone(),
            what: "certificates are not renewed in time".to_owned(),
            cause: condition.message.clone(),
            next_step: format!("Remove what blocks the renewal, and run {restart}."),
            since: Some(condition.last_transition_time.clone()),
            ..Notice::default()
        }),
        _ => None,
    }
}
