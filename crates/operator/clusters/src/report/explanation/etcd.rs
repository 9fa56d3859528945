//! The notices about etcd as a whole: a restore, the members that are missing after one, and its size.

use nico_api::etcd_restore::Mark;
use nico_api::explanation::{Level, Notice};
use nico_api::kubernetes_cluster::Change;
use nico_api::reason::ClusterReason as Reason;
use nico_etcd::Space;
use nico_terminal::text::size;

use super::Subject;
use crate::report::cause::Cause;
use crate::report::machine_state::unreachable;

/// A running restore, which is the cause of every other symptom.
pub(super) fn restore(subject: &Subject<'_>) -> Option<Notice> {
    let concern = subject.concern(Reason::Restoring)?;
    let cause = Cause::of(&concern.message);
    Some(Notice {
        level: Level::Warning,
        reason: concern.reason.clone(),
        what: "the control plane is being rebuilt".to_owned(),
        cause: cause.headline,
        details: cause.details,
        next_step: "Wait for it, or delete the EtcdRestore to cancel it.".to_owned(),
        since: Some(concern.since.clone()),
        ..Notice::default()
    })
}

/// Whether none of several members works. The Nodes are then as they were last seen, and a server that fails may only
/// miss the others.
pub(super) fn has_no_leader(subject: &Subject<'_>) -> bool {
    let (report, etcd) = (subject.report, subject.report.etcd.as_ref());
    // With two members, every restart costs the quorum.
    report.running().is_some()
        && etcd.is_some_and(|it| it.members.len() > 2 && it.members.iter().all(|it| !it.healthy))
}

/// The first minute without a leader, before the quorum counts as lost.
pub(super) fn no_leader(subject: &Subject<'_>) -> Option<Notice> {
    has_no_leader(subject).then(|| Notice {
        level: Level::Warning,
        reason: Reason::EtcdDegraded.to_string(),
        what: "no etcd member reports a leader".to_owned(),
        next_step: "Check the control plane nodes, and the network between them.".to_owned(),
        ..Notice::default()
    })
}

/// The control plane nodes that have not joined since a restore.
pub(super) fn missing_members(subject: &Subject<'_>) -> Option<Notice> {
    let report = subject.report;
    let all = &report.control_plane.machines;
    let missing = all.iter().filter_map(|it| {
        let name = &it.name;
        let machine = subject.snapshot.machines.get(&report.namespace, name)?;
        let mark = Mark::of(machine).filter(|it| it.is_stale || Mark::is_rejoining(machine))?;
        let blockers = report
            .blockers
            .iter()
            .filter(|it| it.machine.as_ref() == Some(name));
        let mut servers = subject.cluster.status.iter().flat_map(|it| &it.api_servers);
        let error = servers
            .find(|it| it.machine == *name && !it.ready)
            .and_then(|it| it.message.as_ref());
        let why = match (
            unreachable(machine),
            blockers.min_by_key(|it| it.change != Change::Join),
        ) {
            (Some(_), _) => format!("{name} is unreachable over SSH"),
            (None, blocker)
                if let Some(error) = error
                    && (mark.is_stale || blocker.is_none()) =>
            {
                format!("{name} has not joined yet: {error}")
            }
            _ if mark.is_stale => format!("{name} is being emptied"),
            (None, Some(blocker)) => Cause::of(&blocker.message).headline,
            (None, None) => format!("{name} has not joined yet"),
        };
        Some((name.clone(), why))
    });
    let (machines, causes): (Vec<_>, Vec<_>) = missing.unzip();
    (!machines.is_empty() && subject.concern(Reason::EtcdQuorumLost).is_none()).then(|| Notice {
        level: Level::Warning,
        reason: Reason::EtcdDegraded.to_string(),
        what: format!(
            "etcd has {} of {} members after a restore",
            all.len() - machines.len(),
            all.len()
        ),
        cause: causes.join("; "),
        next_step: "Each machine that responds joins by itself. Replace those that are lost."
            .to_owned(),
        machines,
        ..Notice::default()
    })
}

/// An etcd that refuses writes, or soon will.
pub(super) fn space(subject: &Subject<'_>) -> Option<Notice> {
    let (etcd, name) = (subject.report.etcd.as_ref()?, &subject.report.name);
    let [used, quota] =
        [etcd.size_bytes, etcd.quota_bytes].map(|it| it.unwrap_or_default().unsigned_abs());
    let nearly_full = Notice {
        level: Level::Warning,
        reason: Reason::EtcdDegraded.to_string(),
        what: "etcd is nearly full".to_owned(),
        cause: format!(
            "etcd's database has {}, and its quota is {}",
            size(used),
            size(quota)
        ),
        next_step: format!(
            "Run {}. If that frees too little, delete objects or raise `quota-backend-bytes`.",
            subject.command("etcd defrag", name)
        ),
        ..Notice::default()
    };
    let Some(concern) = subject.concern(Reason::EtcdReadOnly) else {
        return Space {
            size: used,
            in_use: used,
            quota,
        }
        .is_nearly_full()
        .then_some(nearly_full);
    };
    let mut notice = Notice {
        level: Level::Error,
        reason: concern.reason.clone(),
        what: "the cluster refuses writes".to_owned(),
        since: Some(concern.since.clone()),
        ..nearly_full
    };
    if etcd.alarms != ["NOSPACE"] {
        notice.cause.clone_from(&concern.message);
        notice.next_step = format!(
            "Restore a backup with {}.",
            subject.command("etcd restore --skip-backup", name)
        );
    }
    Some(notice)
}
