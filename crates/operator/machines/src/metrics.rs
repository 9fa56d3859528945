//! Metrics of the Machine, NixosConfiguration and MachineOperation controllers.

mod cache;
pub(crate) mod configurations;
pub mod descriptions;
pub(crate) mod machines;

use std::time::Duration;

use nico_runtime::category::Category;
use nico_runtime::unreadable::ValidationErrors;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;

use configurations::ConfigurationMetrics;
use machines::MachineMetrics;

/// All metrics of this crate. Cheap to clone.
#[derive(Clone)]
pub struct Metrics {
    pub(crate) machines: MachineMetrics,
    pub(crate) configurations: ConfigurationMetrics,
    pub(crate) reconcile: ReconcileMetrics,
}

impl Metrics {
    /// Creates and registers the metrics.
    pub fn register(registry: &mut Registry) -> Self {
        Self {
            machines: MachineMetrics::register(registry),
            configurations: ConfigurationMetrics::register(registry),
            reconcile: ReconcileMetrics::register(registry),
        }
    }

    /// Returns the counter of invalid specs, for other controllers that share the registry.
    pub fn validation_errors(&self) -> ValidationErrors {
        self.reconcile.invalid.clone()
    }
}

/// The metrics that all controllers of this crate share.
#[derive(Clone)]
pub(crate) struct ReconcileMetrics {
    seconds: Family<KindLabel, Histogram, fn() -> Histogram>,
    unfinished: Family<ErrorLabels, Counter>,
    errors: Family<ErrorLabels, Counter>,
    invalid: ValidationErrors,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct KindLabel {
    kind: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ErrorLabels {
    kind: &'static str,
    namespace: String,
    error_type: &'static str,
}

impl ReconcileMetrics {
    fn register(registry: &mut Registry) -> Self {
        let metrics = Self {
            seconds: Family::new_with_constructor(seconds),
            unfinished: Family::default(),
            errors: Family::default(),
            invalid: ValidationErrors::register(registry),
        };
        registry.register(
            "nio_errors",
            "Errors from machines, repositories, builds and the Kubernetes API",
            metrics.errors.clone(),
        );
        registry.register(
            "nio_reconcile_duration_seconds",
            "Duration of a reconcile",
            metrics.seconds.clone(),
        );
        registry.register(
            "nio_reconcile_errors",
            "Reconciles that failed",
            metrics.unfinished.clone(),
        );
        metrics
    }

    /// Records the duration of a reconcile.
    pub(crate) fn observe(&self, kind: &'static str, took: Duration) {
        self.seconds
            .get_or_create(&KindLabel { kind })
            .observe(took.as_secs_f64());
    }

    /// Counts a failed reconcile, and also counts it as an error.
    pub(crate) fn failed(&self, kind: &'static str, namespace: &str, category: Category) {
        let labels = ErrorLabels::new(kind, namespace, category);
        self.unfinished.get_or_create(&labels).inc();
        self.error(kind, namespace, category);
    }

    /// Counts an error that concerns an object or its host.
    pub(crate) fn error(&self, kind: &'static str, namespace: &str, category: Category) {
        let labels = ErrorLabels::new(kind, namespace, category);
        self.errors.get_or_create(&labels).inc();
    }

    /// Counts a reconcile of an object with an invalid spec, and also counts it as an error.
    pub(crate) fn invalid(&self, kind: &'static str, namespace: &str) {
        self.invalid.count(kind, namespace);
        self.error(kind, namespace, Category::InvalidInput);
    }

    /// Drops the series of a namespace that no longer has any objects of this kind.
    pub(crate) fn forget(&self, kind: &'static str, namespace: &str) {
        for category in Category::ALL {
            let labels = ErrorLabels::new(kind, namespace, category);
            self.unfinished.remove(&labels);
            self.errors.remove(&labels);
        }
        self.invalid.forget(kind, namespace);
    }
}

impl ErrorLabels {
    fn new(kind: &'static str, namespace: &str, category: Category) -> Self {
        Self {
            kind,
            namespace: namespace.to_owned(),
            error_type: category.as_str(),
        }
    }
}

/// Returns a histogram with buckets from 10 ms (a probe of a nearby host) to about an hour (the
/// longest time that applying a configuration takes).
fn seconds() -> Histogram {
    Histogram::new(exponential_buckets(0.01, 2.0, 19))
}

#[cfg(test)]
mod tests {
    use nico_api::reason::MachineReason;
    use nico_runtime::metrics::differences;
    use prometheus_client::encoding::text::encode;

    use super::descriptions::{CONFIGURATIONS, MACHINES, RECONCILIATIONS};
    use super::*;
    use crate::metrics::configurations::BuildType;

    /// Records every metric once and returns the exported text. The gauges appear without labels,
    /// because there are no objects to count.
    fn exported() -> String {
        let mut registry = Registry::default();
        let metrics = Metrics::register(&mut registry);
        let second = Duration::from_secs(1);
        metrics
            .machines
            .connected("default", MachineReason::Connected, second);
        let configurations = &metrics.configurations;
        configurations.looked_up(true);
        configurations.fetched(true, second);
        configurations.built(BuildType::Copy, true, second);
        configurations.applied("default", "m");
        configurations.failed("default", "m", "BuildFailed");
        configurations.retried("default");
        configurations.stalled("default");
        metrics.reconcile.observe("Machine", second);
        let category = Category::Transient;
        metrics.reconcile.failed("Machine", "default", category);
        metrics.reconcile.invalid("Machine", "default");
        let mut text = String::new();
        encode(&mut text, &registry).unwrap();
        text
    }

    #[test]
    fn each_metric_is_described_as_it_is_exported() {
        let described = [MACHINES, CONFIGURATIONS, RECONCILIATIONS].concat();
        assert_eq!(differences(&described, &exported()), [""; 0]);
    }

    /// Dashboards depend on these documented names.
    #[test]
    fn all_documented_metric_names_are_exported() {
        let exported = nico_runtime::metrics::exported(&exported());
        for name in [
            "machines_total",
            "machines_discoverable",
            "machines_with_configuration",
            "configurations_total",
            "configurations_applied_total",
            "configurations_failed_total",
            "reconcile_duration_seconds",
            "reconcile_errors_total",
            "ssh_connections_total",
            "ssh_connection_duration_seconds",
            "git_clones_total",
            "git_clone_duration_seconds",
            "nixos_builds_total",
            "nixos_build_duration_seconds",
            "retries_total",
            "retries_exhausted_total",
            "errors_total",
            "validation_errors_total",
        ] {
            assert!(exported.contains_key(&format!("nio_{name}")), "nio_{name}");
        }
    }
}
