//! The notices about settings that are not in effect, because another system refuses them.

use nico_api::explanation::{Level, Notice};

use super::{Subject, listed};

pub(super) fn notices(subject: &Subject<'_>) -> Vec<Notice> {
    let Some(status) = &subject.cluster.status else {
        return vec![];
    };
    let machines = Vec::from_iter(status.refused_node_edits.keys().cloned());
    let edits = status.refused_node_edits.values().next().map(|cause| Notice {
        level: Level::Warning,
        reason: "NodeEditFailed".to_owned(),
        what: format!("the labels, annotations and taints of {} are not in effect", listed(&machines)),
        cause: cause.clone(),
        next_step: "Correct `spec.node` of the Machine, or the policy that refuses it. NICO keeps trying.".to_owned(),
        machines,
        ..Notice::default()
    });
    let providers = subject.cluster.spec.notifications.iter().filter_map(|it| {
        Some(Notice {
            cause: status.failing_providers.get(&it.name)?.clone(),
            level: Level::Warning,
            reason: "NotificationFailed".to_owned(),
            what: format!("notifications do not reach {}", it.name),
            next_step: format!(
                "Check the Secret {}, and test it with {}.",
                it.secret_ref.name,
                subject.cluster.command("notify")
            ),
            ..Notice::default()
        })
    });
    edits.into_iter().chain(providers).collect()
}
