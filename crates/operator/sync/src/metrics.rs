//! The metrics of GitSync objects.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use kube::ResourceExt;
use nico_api::git_sync::READY;
use nico_api::{GitSync, condition};
use nico_runtime::metrics::Metric;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

const LABELS: &[&str] = &["namespace", "sync"];

/// The descriptions of all metrics of this crate: the gauges in the order of their values, then the others.
pub const DESCRIPTIONS: &[Metric] = &[
    Metric::gauge(
        "nico_sync_ready",
        LABELS,
        "1 if the latest commit is applied, otherwise 0",
    ),
    Metric::gauge(
        "nico_sync_suspended",
        LABELS,
        "1 if the sync is suspended, otherwise 0",
    ),
    Metric::gauge(
        "nico_sync_manifest_errors",
        LABELS,
        "errors in the manifests of the latest commit, up to 20",
    ),
    Metric::gauge(
        "nico_sync_pending_removals",
        LABELS,
        "objects that were removed from Git and await confirmation",
    ),
    Metric::gauge(
        "nico_sync_pending_erasures",
        LABELS,
        "Machines whose erasure awaits confirmation",
    ),
    Metric::gauge(
        "nico_sync_commit_info",
        &["namespace", "sync", "commit"],
        "1 for the commit that was last applied",
    ),
    Metric::counter(
        "nico_sync_drift_corrections_total",
        LABELS,
        "changes outside Git that were reverted",
    ),
];

type Labels = Vec<(&'static str, String)>;

/// The metrics of GitSync objects.
#[derive(Clone, Default)]
pub struct Metrics {
    gauges: [Family<Labels, Gauge>; 5],
    commit: Family<Labels, Gauge>,
    corrections: Family<Labels, Counter>,
    /// The labels of each GitSync's series in `commit`.
    commits: Arc<Mutex<HashMap<Labels, Labels>>>,
}

impl Metrics {
    /// Creates the metrics and adds them to `registry`.
    pub fn register(registry: &mut Registry) -> Self {
        let metrics = Self::default();
        let mut descriptions = DESCRIPTIONS.iter();
        for (gauge, description) in metrics
            .gauges
            .iter()
            .chain([&metrics.commit])
            .zip(descriptions.by_ref())
        {
            registry.register(description.name, description.meaning, gauge.clone());
        }
        for description in descriptions {
            let name = description.name.trim_end_matches("_total");
            registry.register(name, description.meaning, metrics.corrections.clone());
        }
        metrics
    }

    pub(crate) fn record(&self, sync: &GitSync, corrections: usize) {
        let (labels, status) = (labels(sync), sync.status.clone().unwrap_or_default());
        let values = [
            condition::is_true(&status.conditions, READY).into(),
            sync.spec.suspend.into(),
            status.errors.len(),
            status.pending_removals.len(),
            status.pending_erasures.len(),
        ];
        for (gauge, value) in self.gauges.iter().zip(values) {
            gauge.get_or_create(&labels).set(value as i64);
        }
        self.corrections
            .get_or_create(&labels)
            .inc_by(corrections as u64);
        self.set_commit(labels, status.last_applied_commit);
    }

    pub(crate) fn forget(&self, sync: &GitSync) {
        let labels = labels(sync);
        for gauge in &self.gauges {
            gauge.remove(&labels);
        }
        self.corrections.remove(&labels);
        self.set_commit(labels, None);
    }

    fn set_commit(&self, labels: Labels, commit: Option<String>) {
        let mut commits = self.commits.lock().unwrap_or_else(PoisonError::into_inner);
        let series = commit.map(|commit| [labels.clone(), vec![("commit", commit)]].concat());
        if let Some(old) = commits
            .remove(&labels)
            .filter(|old| Some(old) != series.as_ref())
        {
            self.commit.remove(&old);
        }
        if let Some(series) = series {
            self.commit.get_or_create(&series).set(1);
            commits.insert(labels, series);
        }
    }
}

fn labels(sync: &GitSync) -> Labels {
    vec![
        ("namespace", sync.namespace().unwrap_or_default()),
        ("sync", sync.name_any()),
    ]
}
