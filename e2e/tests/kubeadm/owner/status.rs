//! Follows the status of the cluster, which `follow_status` in `owner.sh` records wherever the server runs.

use nico_api::condition::{find, is_true};
use nico_api::kubernetes_cluster::KubernetesClusterStatus;
use nico_api::reason::ClusterReason;

use super::timeline::{Tail, Timeline};

/// The blockers that every update has, which the timeline omits.
const ROUTINE: [&str; 5] = [
    "Activating",
    "AnotherChangeFirst",
    "HealthCheck",
    "NodeUnhealthy",
    "NotStaged",
];

pub(super) struct Status {
    log: Tail,
    current: KubernetesClusterStatus,
}

#[derive(Default)]
pub(super) struct News {
    pub has_changed: bool,
    /// The machine of a failure that is new.
    pub blamed: Option<String>,
    /// Whether that is the first failure of its rollout.
    pub has_rollout_failed: bool,
}

impl Status {
    pub(super) fn new(log: Tail) -> Self {
        Self {
            log,
            current: KubernetesClusterStatus::default(),
        }
    }

    pub(super) fn read(&mut self, timeline: &Timeline) -> News {
        let mut news = News::default();
        // A new cluster has no status yet.
        for status in self.log.read().lines().flat_map(serde_json::from_str) {
            let before = std::mem::replace(&mut self.current, status);
            if summary(&before) != summary(&self.current) {
                timeline.add(&summary(&self.current));
                news.has_changed = true;
            }
            let [old, new] =
                [&before, &self.current].map(|it| it.rollout.as_ref()?.failure.as_ref());
            if let Some(failure) = new.filter(|_| new != old) {
                let [earlier, target] =
                    [&before, &self.current].map(|it| Some(&it.rollout.as_ref()?.target_commit));
                news.blamed = Some(failure.machine.clone());
                news.has_rollout_failed |= old.is_none() || earlier != target;
            }
        }
        news
    }

    pub(super) fn is_ready(&self) -> bool {
        is_true(&self.current.conditions, "Ready")
    }

    pub(super) fn is_starting(&self) -> bool {
        let ready = find(&self.current.conditions, "Ready");
        ready.is_some_and(|it| it.reason == ClusterReason::Starting.as_str())
    }

    pub(super) fn has_deployed(&self, commit: &str) -> bool {
        let revision = self.current.revision.as_ref();
        self.is_ready()
            && self.current.blockers.is_empty()
            && revision.is_some_and(|it| it.commit == commit)
    }
}

fn summary(status: &KubernetesClusterStatus) -> String {
    let mut reasons = Vec::from_iter(
        ["Ready", "RollingOut"]
            .iter()
            .filter_map(|it| Some(find(&status.conditions, it)?.reason.clone())),
    );
    reasons.dedup();
    let rollout = status
        .rollout
        .iter()
        .map(|it| format!("{:.7} on {} {:?}", it.target_commit, it.updated, it.current));
    let blockers = status
        .blockers
        .iter()
        .filter(|it| !ROUTINE.contains(&&*it.reason))
        .map(|it| {
            format!(
                "{} {}",
                it.machine.as_deref().unwrap_or("cluster"),
                it.reason
            )
        });
    format!(
        "status: {}",
        Vec::from_iter(reasons.into_iter().chain(rollout).chain(blockers)).join(", ")
    )
}
