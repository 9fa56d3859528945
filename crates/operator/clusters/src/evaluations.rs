//! Evaluates the flake of a cluster before its adoption, in the background. The operator may lack a key that the
//! user's workstation has.

mod comparisons;

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use futures::FutureExt;
use futures::future::BoxFuture;
use kube::ResourceExt;
use nico_api::NixosConfiguration;
use nico_api::labels::RECONCILE_AT;
use nico_clock as clock;
use nico_cluster_plan::observed::{FlakeEvaluation, Observed};
use nico_cluster_plan::plan::queries;
use tokio_util::task::AbortOnDropHandle;

pub use comparisons::Comparer;
use comparisons::Comparisons;

/// The delay before a failed evaluation is repeated, because the user may have added a key.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// Evaluates configurations as their controller would, and returns its error message.
pub type Evaluator =
    Arc<dyn Fn(Vec<NixosConfiguration>) -> BoxFuture<'static, Result<(), String>> + Send + Sync>;

struct Entry {
    /// The configurations, and the user's last request to retry.
    input: (Vec<NixosConfiguration>, Option<String>),
    task: Option<AbortOnDropHandle<Result<(), String>>>,
    result: FlakeEvaluation,
    since: Instant,
}

/// The evaluation of each cluster that waits for its adoption, by the cluster's UID.
#[derive(Default)]
pub struct Evaluations {
    pub(crate) comparisons: Comparisons,
    evaluator: Option<Evaluator>,
    entries: Mutex<HashMap<String, Entry>>,
}

impl Evaluations {
    pub(crate) fn new(evaluator: Option<Evaluator>, comparer: Option<Comparer>) -> Self {
        Self {
            comparisons: Comparisons::new(comparer),
            evaluator,
            ..Self::default()
        }
    }

    /// Returns the state of the cluster's evaluation, and starts one if it is due.
    pub(crate) fn poll(&self, observed: &Observed) -> FlakeEvaluation {
        let known = self.lock().remove(observed.uid());
        let configurations = queries::configurations_to_evaluate(observed);
        let Some(evaluator) = self
            .evaluator
            .as_ref()
            .filter(|_| !configurations.is_empty())
        else {
            return FlakeEvaluation::Passed;
        };
        let request = observed.cluster.annotations().get(RECONCILE_AT).cloned();
        let input = (configurations, request);
        let start = || {
            Some(AbortOnDropHandle::new(tokio::spawn(evaluator(
                input.0.clone(),
            ))))
        };
        let mut entry = known
            .filter(|it| it.input == input)
            .unwrap_or_else(|| Entry {
                input: input.clone(),
                task: start(),
                result: FlakeEvaluation::Running,
                since: clock::instant(),
            });
        if let Some(task) = entry.task.take_if(|it| it.is_finished()) {
            entry.since = clock::instant();
            entry.result = match tokio::task::unconstrained(task).now_or_never() {
                Some(Ok(Ok(()))) => FlakeEvaluation::Passed,
                Some(Ok(Err(message))) => FlakeEvaluation::Failed(message),
                _ => FlakeEvaluation::Failed("the evaluation ended unexpectedly".to_owned()),
            };
        }
        let has_failed = matches!(entry.result, FlakeEvaluation::Failed(_));
        if has_failed && entry.task.is_none() && clock::since(entry.since) >= RETRY_INTERVAL {
            entry.task = start();
        }
        let result = entry.result.clone();
        self.lock().insert(observed.uid().to_owned(), entry);
        result
    }

    /// Forgets a cluster, and stops its evaluation.
    pub(crate) fn forget(&self, uid: &str) {
        self.lock().remove(uid);
        self.comparisons.forget(uid);
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<String, Entry>> {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
