//! Names the commit that nodes got shortly before they failed.

use k8s_openapi::jiff::SignedDuration;
use nico_api::explanation::Notice;
use nico_api::kubernetes_cluster::HistoryResult;
use nico_cluster_plan::plan::rollback;

use super::Subject;
use crate::report::text::short;

/// The time after a rollout in which its commit is the first suspect.
const SOON: SignedDuration = SignedDuration::from_mins(30);

/// Adds the commit to the notice about an outage, or about nodes that are down.
pub(super) fn add(subject: &Subject<'_>, notice: &mut Notice) {
    let Ok(rollback::Proposal { current, .. }) = rollback::propose(subject.cluster, None) else {
        return;
    };
    let report = subject.report;
    let began = report
        .since
        .as_ref()
        .filter(|_| !report.ready)
        .map_or(subject.now, |it| it.0);
    let mut down = report
        .members()
        .filter(|it| notice.machines.contains(&it.name));
    let is_suspect = match current.result {
        HistoryResult::Succeeded => current
            .finished_at
            .iter()
            .any(|it| began.duration_since(it.0) < SOON),
        HistoryResult::InProgress => down.any(|it| it.revision.as_deref() == report.target()),
        HistoryResult::Failed | HistoryResult::Superseded => false,
    };
    let has_changed = subject
        .cluster
        .status
        .iter()
        .flat_map(|it| &it.rollout)
        .any(|it| it.changed != Some(0) || it.target_commit != *current.name());
    if is_suspect && has_changed && current.rollback_of.is_none() {
        let (commit, undo) = (
            short(current.name()),
            subject.command("rollback", &report.name),
        );
        notice.what += &format!(" after the update to {commit}");
        notice.next_step += &format!(" If commit {commit} is the cause, run {undo}.");
        notice.commit = Some(current.name().clone());
    }
}
