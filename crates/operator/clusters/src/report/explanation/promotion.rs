//! The notice of a cluster that is behind the one that it follows.

use nico_api::explanation::{Level, Notice};
use nico_api::kubernetes_cluster::PromotionState;
use nico_api::reason::ClusterReason;

use super::Subject;

/// Also tells whoever has to push a fix that it will wait.
pub(super) fn add(subject: &Subject<'_>, notices: &mut Vec<Notice>) -> Option<()> {
    let (status, from) = (
        subject.report.promotion.as_ref()?,
        &subject.cluster.spec.promotion.as_ref()?.from,
    );
    let name = &subject.report.name;
    let skip = subject.command("override", &format!("{name} --promote"));
    for failure in notices
        .iter_mut()
        .filter(|it| it.level == Level::Error && it.commit.is_some())
    {
        failure.next_step += &format!(" A new commit waits for {from}, unless you run {skip}.");
    }
    let left = status
        .due_at
        .as_ref()
        .map(|it| it.0.duration_since(subject.now).as_secs().max(0));
    let left = left.map_or_default(|it| format!(", in {}", nico_terminal::age::of(it)));
    let (level, what, next_step) = match status.state {
        PromotionState::Current => return None,
        PromotionState::Waiting => (
            Level::Info,
            format!("the next commit comes from {from}{left}"),
            format!("Wait, or skip that with {skip}."),
        ),
        PromotionState::Overdue => (
            Level::Warning,
            format!("{from} has passed no commit for a long time"),
            format!(
                "Look for failures and frequent changes with {}, or go on with {skip}.",
                subject.command("history", from)
            ),
        ),
        PromotionState::Withdrawn if subject.report.rollback.is_some() => return None,
        PromotionState::Withdrawn => (
            Level::Warning,
            format!("the promoted commit has not lasted on {from}"),
            format!(
                "Roll it back here too, with {}, or push a fix.",
                subject.command("rollback", name)
            ),
        ),
        PromotionState::Unusable => (
            Level::Warning,
            "no commit is promoted".to_owned(),
            format!("Correct `spec.promotion` or that cluster, or go on with {skip}."),
        ),
    };
    notices.push(Notice {
        level,
        reason: ClusterReason::NotPromoted.to_string(),
        what,
        cause: status.message.clone(),
        next_step,
        ..Notice::default()
    });
    Some(())
}
