//! Compares each new commit of a cluster with the last one, in the background, so that a rollout goes on meanwhile.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::comparison::{Request, Verdict};
use nico_api::labels::RECONCILE_AT;
use nico_api::names::CommitId;
use nico_clock as clock;
use nico_cluster_plan::observed::{Comparison, Observed};
use nico_cluster_plan::plan::queries;
use tokio_util::task::AbortOnDropHandle;

/// The time for which a cluster with `ignoredPaths` waits for the result, unless a change is going on. A commit to its manifests
/// is then recognized before they take effect.
const WAIT: Duration = Duration::from_secs(3);

/// The delay before a comparison without a result is repeated.
const RETRY_INTERVAL: Duration = Duration::from_secs(30);

/// Compares the systems of two commits.
pub type Comparer = Arc<dyn Fn(Request) -> BoxFuture<'static, Verdict> + Send + Sync>;

struct Entry {
    from: CommitId,
    to: CommitId,
    /// The user's last request to retry, which ends an evaluation that hangs.
    request: Option<String>,
    started: Instant,
    task: Option<AbortOnDropHandle<Verdict>>,
    result: Comparison,
}

/// The comparison of each cluster whose source has moved, by the cluster's UID.
#[derive(Default)]
pub(crate) struct Comparisons {
    comparer: Option<Comparer>,
    entries: Mutex<HashMap<String, Entry>>,
}

impl Comparisons {
    pub(super) fn new(comparer: Option<Comparer>) -> Self {
        Self {
            comparer,
            ..Self::default()
        }
    }

    /// Returns the state of the cluster's comparison, and starts one if it is due. A newer commit cancels none, or no comparison
    /// would ever end in a repository that is busy enough.
    pub(crate) async fn poll(&self, observed: &Observed, now: Timestamp) -> Option<Comparison> {
        let known = self.lock().remove(observed.uid());
        let (comparer, (from, to)) = (
            self.comparer.as_ref()?,
            queries::commits_to_compare(observed)?,
        );
        let request = observed.cluster.annotations().get(RECONCILE_AT).cloned();
        let is_due = |it: &Entry| {
            it.task.is_none()
                && matches!(
                    it.result,
                    Comparison::Done {
                        verdict: Verdict::Unknown(_),
                        ..
                    }
                )
                && (it.to != to || clock::since(it.started) >= RETRY_INTERVAL)
        };
        let (mut entry, mut wait) =
            match known.filter(|it| it.from == from && it.request == request) {
                Some(entry) if !is_due(&entry) => (entry, Duration::ZERO),
                last => {
                    let task = AbortOnDropHandle::new(tokio::spawn(comparer(queries::comparison(
                        observed, now,
                    )?)));
                    let result = last.map_or(Comparison::Running, |it| it.result);
                    (
                        Entry {
                            from,
                            to,
                            request,
                            started: clock::instant(),
                            task: Some(task),
                            result,
                        },
                        WAIT,
                    )
                }
            };
        let mut statuses = observed.cluster.status.iter();
        if observed.cluster.spec.ignored_paths.is_empty()
            || statuses.any(|it| {
                !it.blockers.is_empty() || it.rollout.iter().any(|it| !it.current.is_empty())
            })
        {
            wait = Duration::ZERO;
        }
        if let Some(task) = &mut entry.task
            && let Ok(verdict) = tokio::time::timeout(wait, task).await
        {
            entry.task = None;
            entry.result = Comparison::Done {
                from: entry.from.clone(),
                to: entry.to.clone(),
                verdict: verdict.unwrap_or_else(|it| Verdict::Unknown(it.to_string())),
            };
        }
        let result = entry.result.clone();
        self.lock().insert(observed.uid().to_owned(), entry);
        Some(result)
    }

    pub(super) fn forget(&self, uid: &str) {
        self.lock().remove(uid);
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<String, Entry>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
