//! The notices about changes that NICO does not make, because they could lose data.

use std::collections::BTreeSet;

use nico_api::explanation::{Level, Notice};
use nico_api::reason::{BlockerReason, ClusterReason as Reason};
use nico_api::settings::SettingChange;

use super::{Subject, listed};
use crate::report::text::short;

/// The notice that makes all others irrelevant, because this server does not act on the cluster.
pub(super) fn other_server(subject: &Subject<'_>) -> Option<Notice> {
    let concern = subject.concern(Reason::ManagedByAnotherServer)?;
    Some(Notice {
        level: Level::Error,
        reason: concern.reason.clone(),
        what: "another server manages the cluster".to_owned(),
        cause: concern.message.clone(),
        machines: subject
            .report
            .machines()
            .map(|it| it.name.clone())
            .collect(),
        next_step:
            "Use that server, and stop this one. To go back, restore a backup of that server here."
                .to_owned(),
        since: Some(concern.since.clone()),
        ..Notice::default()
    })
}

/// The notice that explains all other symptoms of a cluster that has come back empty.
pub(super) fn data_loss(subject: &Subject<'_>) -> Option<Notice> {
    let concern = subject.concern(Reason::DataLost)?;
    let (other, name) = (
        subject.cluster.status.as_ref()?.other_authority()?,
        &subject.report.name,
    );
    let approve = subject.command("approve", name);
    let next_step = match &other.last_backup {
        Some(backup) => {
            let restore = subject.command("etcd restore", &format!("{name} {backup}"));
            format!("Run {restore}. To go on with the empty cluster instead, run {approve}.")
        }
        None => format!(
            "Bring the data back to {}. To go on with the empty cluster, run {approve}.",
            other.machine
        ),
    };
    Some(Notice {
        level: Level::Error,
        reason: concern.reason.clone(),
        what: "the cluster has lost its data".to_owned(),
        cause: concern.message.clone(),
        machines: vec![other.machine.clone()],
        next_step,
        since: Some(concern.since.clone()),
        ..Notice::default()
    })
}

pub(super) fn notices(subject: &Subject<'_>) -> impl Iterator<Item = Notice> {
    deletion(subject)
        .into_iter()
        .chain(own_host(subject))
        .chain(removals(subject))
        .chain(settings(subject))
        .chain(taints(subject))
}

fn own_host(subject: &Subject<'_>) -> Option<Notice> {
    let (machine, reason) = (
        &subject.report.own_host.as_ref()?.machine,
        BlockerReason::OwnHost,
    );
    let is_removed = (subject.report.blockers.iter()).any(|it| it.reason == reason.as_str());
    let (what, target) = match subject.is_deleted() && !subject.cluster.spec.adopted {
        true => ("the deletion of the cluster".to_owned(), "--here"),
        false if is_removed => (format!("the removal of {machine}"), "MACHINE"),
        false => return None,
    };
    Some(Notice {
        level: Level::Warning,
        reason: reason.to_string(),
        what: format!("{what} waits for the NICO server to move"),
        cause: format!("NICO runs on {machine}, and never resets its own host"),
        next_step: format!("Run {}.", subject.command("server move", target)),
        machines: vec![machine.clone()],
        ..Notice::default()
    })
}

fn settings(subject: &Subject<'_>) -> Option<Notice> {
    let concern = subject.concern(Reason::SettingNotApproved)?;
    let changes = &subject
        .cluster
        .status
        .as_ref()?
        .critical_settings
        .as_ref()?
        .changes;
    let commit = subject.report.origin_of(subject.report.target()?);
    let explain = |it: &SettingChange| format!("{}. {}", it.summary, it.warnings().join(" "));
    Some(Notice {
        level: Level::Warning,
        reason: concern.reason.clone(),
        what: format!(
            "commit {} changes a critical setting, and waits for approval",
            short(commit)
        ),
        cause: Vec::from_iter(changes.iter().map(explain)).join(" "),
        commit: Some(commit.to_owned()),
        next_step: format!(
            "Revert the change, or prepare the cluster and run {}.",
            subject.cluster.command("approve")
        ),
        since: Some(concern.since.clone()),
        ..Notice::default()
    })
}

fn taints(subject: &Subject<'_>) -> Option<Notice> {
    let pending = &subject.cluster.status.as_ref()?.pending_taints;
    let (machines, taints): (BTreeSet<_>, BTreeSet<_>) =
        pending.iter().filter_map(|it| it.split_once('/')).unzip();
    let machines = Vec::from_iter(machines.into_iter().map(str::to_owned));
    (!pending.is_empty()).then(|| Notice {
        level: Level::Warning,
        reason: Reason::TaintNotApproved.to_string(),
        what: format!(
            "a NoExecute taint for {} waits for approval",
            listed(&machines)
        ),
        cause: format!(
            "most Nodes would evict every Pod that does not tolerate {}",
            Vec::from_iter(taints).join(", ")
        ),
        next_step: format!(
            "Revert the change, or confirm it with {}.",
            subject.cluster.command("approve")
        ),
        machines,
        ..Notice::default()
    })
}

fn deletion(subject: &Subject<'_>) -> Option<Notice> {
    let cluster = subject.cluster;
    let (reason, what, cause) = match subject.unconfirmed_deletion() {
        _ if cluster.is_deletion_paused() => (Reason::Paused, "is paused", ""),
        Some(concern) => (
            Reason::DeletionNotConfirmed,
            "could lose data",
            &*concern.message,
        ),
        None => return None,
    };
    Some(Notice {
        level: Level::Warning,
        reason: reason.to_string(),
        what: format!("the deletion of the cluster {what}"),
        cause: cause.to_owned(),
        next_step: format!(
            "To keep the cluster, run {} and apply its manifest again. To erase it, run {}.",
            cluster.command("release"),
            cluster.command("delete")
        ),
        since: cluster.metadata.deletion_timestamp.clone(),
        ..Notice::default()
    })
}

fn removals(subject: &Subject<'_>) -> Option<Notice> {
    let pending = &subject.cluster.status.as_ref()?.pending_removals;
    let machines = Vec::from_iter(pending.iter().map(|it| it.machine.clone()));
    let mut causes: Vec<String> = vec![];
    for removal in pending {
        let cause = match removal.volumes.is_empty() {
            true => removal.message.clone(),
            false => format!("on {}, {}", removal.machine, removal.message),
        };
        if !causes.contains(&cause) {
            causes.push(cause);
        }
    }
    (!pending.is_empty()).then(|| Notice {
        level: Level::Warning,
        reason: Reason::RemovalNotApproved.to_string(),
        what: format!("the removal of {} waits for approval", listed(&machines)),
        cause: causes.join("; "),
        next_step: format!(
            "Revert the change, or confirm it with {}. No other change starts until then.",
            subject.cluster.command("approve")
        ),
        machines,
        ..Notice::default()
    })
}
