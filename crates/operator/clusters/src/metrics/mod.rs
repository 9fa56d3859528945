//! Metrics of the cluster controller. Their names and labels are part of the API.
//!
//! Gauges are computed from the watch cache on each scrape, so they cannot drift or outlive their
//! cluster. Counters are removed when their cluster is deleted.

pub mod descriptions;
mod gauges;
mod shortages;
#[cfg(test)]
mod tests;

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use kube::core::DeserializeGuard;
use kube::runtime::reflector::Store;
use nico_api::KubernetesCluster;
use nico_api::kubernetes_cluster::KubernetesClusterStatus;
use nico_cluster_plan::action::Action;
use nico_cluster_plan::role::Role;
use nico_runtime::unreadable::ValidationErrors;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;

use crate::transitions::{Outcome, RolloutResult};

use gauges::Clusters;
use shortages::Shortages;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ClusterLabels {
    namespace: String,
    cluster: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ErrorLabels {
    namespace: String,
    cluster: String,
    error_type: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RoleLabels {
    namespace: String,
    cluster: String,
    role: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct OutcomeLabels {
    namespace: String,
    cluster: String,
    outcome: &'static str,
}

type PerCluster<M> = Family<ClusterLabels, M>;
type Durations = Family<ClusterLabels, Histogram, fn() -> Histogram>;

/// All values of the label `error_type`.
const ERROR_TYPES: [&str; 5] = ["transient", "waiting", "invalid_input", "conflict", "bug"];

/// Metrics of the cluster controller.
#[derive(Clone)]
pub struct Metrics {
    reconcile_duration: Durations,
    reconcile_success: PerCluster<Counter>,
    reconcile_errors: Family<ErrorLabels, Counter>,
    configurations_created: Family<RoleLabels, Counter>,
    configurations_deleted: PerCluster<Counter>,
    kubeconfig_success: PerCluster<Counter>,
    kubeconfig_errors: PerCluster<Counter>,
    kubeconfig_expiry: PerCluster<Gauge>,
    machines_selected: Family<RoleLabels, Gauge>,
    selection_duration: Family<RoleLabels, Histogram, fn() -> Histogram>,
    shortages: Shortages,
    ready_seconds: Histogram,
    rollout_duration: Histogram,
    rollouts: Family<OutcomeLabels, Counter>,
    clusters: Clusters,
    validation_errors: ValidationErrors,
}

impl Metrics {
    /// Registers all metrics.
    pub fn register(registry: &mut Registry) -> Self {
        let metrics = Self {
            reconcile_duration: Family::new_with_constructor(reconcile_durations),
            reconcile_success: Family::default(),
            reconcile_errors: Family::default(),
            configurations_created: Family::default(),
            configurations_deleted: Family::default(),
            kubeconfig_success: Family::default(),
            kubeconfig_errors: Family::default(),
            kubeconfig_expiry: Family::default(),
            machines_selected: Family::default(),
            selection_duration: Family::new_with_constructor(selection_durations),
            shortages: Shortages::default(),
            ready_seconds: Histogram::new(exponential_buckets(5.0, 2.0, 10)),
            rollout_duration: Histogram::new(exponential_buckets(15.0, 2.0, 12)),
            rollouts: Family::default(),
            clusters: Clusters::default(),
            validation_errors: ValidationErrors::default(),
        };
        registry.register(
            "nico_cluster_reconcile_duration_seconds",
            "Duration of a cluster reconcile",
            metrics.reconcile_duration.clone(),
        );
        registry.register(
            "nico_cluster_reconcile_success",
            "Number of successful cluster reconciles",
            metrics.reconcile_success.clone(),
        );
        registry.register(
            "nico_cluster_reconcile_errors",
            "Number of failed cluster reconciles",
            metrics.reconcile_errors.clone(),
        );
        registry.register(
            "nico_nixos_configs_created",
            "Number of NixosConfigurations created",
            metrics.configurations_created.clone(),
        );
        registry.register(
            "nico_nixos_configs_deleted",
            "Number of NixosConfigurations deleted",
            metrics.configurations_deleted.clone(),
        );
        registry.register(
            "nico_kubeconfig_generation_success",
            "Number of kubeconfigs published, including renewals",
            metrics.kubeconfig_success.clone(),
        );
        registry.register(
            "nico_kubeconfig_generation_errors",
            "Number of failed attempts to retrieve a kubeconfig",
            metrics.kubeconfig_errors.clone(),
        );
        registry.register(
            "nico_kubeconfig_expiry_timestamp_seconds",
            "Expiry of the published kubeconfig's client certificate, as Unix time",
            metrics.kubeconfig_expiry.clone(),
        );
        registry.register(
            "nico_machines_selected",
            "Number of Machines that a cluster has claimed",
            metrics.machines_selected.clone(),
        );
        registry.register(
            "nico_cluster_ready_seconds",
            "Time from the creation of a cluster until it was Ready for the first time",
            metrics.ready_seconds.clone(),
        );
        registry.register(
            "nico_machine_selection_duration_seconds",
            "Time from the first reconcile that found too few Machines until all were claimed",
            metrics.selection_duration.clone(),
        );
        registry.register(
            "nico_rollout_duration_seconds",
            "Time from the start of a rollout until every node ran the target revision",
            metrics.rollout_duration.clone(),
        );
        registry.register(
            "nico_rollouts",
            "Number of rollouts that are no longer in progress, by outcome",
            metrics.rollouts.clone(),
        );
        registry.register_collector(Box::new(metrics.clusters.clone()));
        metrics
    }

    /// Sets the counter for invalid clusters. The counter is shared with the machine controllers, which
    /// register it, because a metric name can be registered only once.
    #[must_use]
    pub fn with_validation_errors(mut self, validation_errors: ValidationErrors) -> Self {
        self.validation_errors = validation_errors;
        self
    }

    /// Counts a cluster that cannot be deserialized.
    pub(crate) fn invalid(&self, namespace: &str) {
        self.validation_errors.count("KubernetesCluster", namespace);
    }

    /// Sets the watch cache from which gauges are computed.
    pub(crate) fn read_from(&self, store: Store<DeserializeGuard<KubernetesCluster>>) {
        self.clusters.read_from(store);
    }

    pub(crate) fn succeeded(&self, namespace: &str, cluster: &str, duration: Duration) {
        let labels = cluster_labels(namespace, cluster);
        self.reconcile_duration
            .get_or_create(&labels)
            .observe(duration.as_secs_f64());
        self.reconcile_success.get_or_create(&labels).inc();
    }

    /// Counts a failed reconcile. `error_type` is the error's category.
    pub(crate) fn failed(&self, namespace: &str, cluster: &str, error_type: &'static str) {
        let labels = error_labels(namespace, cluster, error_type);
        self.reconcile_errors.get_or_create(&labels).inc();
    }

    pub(crate) fn done(&self, namespace: &str, cluster: &str, action: &Action) {
        let labels = cluster_labels(namespace, cluster);
        match action {
            Action::CreateConfiguration(configuration) => {
                let label = configuration.labels().get(nico_api::labels::ROLE);
                if let Some(role) = label.and_then(|label| Role::from_label(label)) {
                    let labels = role_labels(namespace, cluster, role);
                    self.configurations_created.get_or_create(&labels).inc();
                }
            }
            Action::DeleteConfiguration { .. } => {
                self.configurations_deleted.get_or_create(&labels).inc();
            }
            Action::PublishKubeconfig(_) | Action::RenewKubeconfig { .. } => {
                self.kubeconfig_success.get_or_create(&labels).inc();
            }
            _ => {}
        }
    }

    pub(crate) fn kubeconfig_failed(&self, namespace: &str, cluster: &str) {
        let labels = cluster_labels(namespace, cluster);
        self.kubeconfig_errors.get_or_create(&labels).inc();
    }

    /// Records the expiry of the published kubeconfig's client certificate, if it has one.
    pub(crate) fn set_kubeconfig_expiry(
        &self,
        namespace: &str,
        cluster: &str,
        expiry: Option<Timestamp>,
    ) {
        let labels = cluster_labels(namespace, cluster);
        match expiry {
            Some(expiry) => {
                self.kubeconfig_expiry
                    .get_or_create(&labels)
                    .set(expiry.as_second());
            }
            None => {
                self.kubeconfig_expiry.remove(&labels);
            }
        }
    }

    pub(crate) fn selected(&self, namespace: &str, cluster: &str, role: Role, machines: usize) {
        let labels = role_labels(namespace, cluster, role);
        let machines = i64::try_from(machines).unwrap_or(i64::MAX);
        self.machines_selected.get_or_create(&labels).set(machines);
    }

    pub(crate) fn became_ready(&self, seconds: f64) {
        self.ready_seconds.observe(seconds);
    }

    /// Records whether each role has all its Machines, to measure how long the selection takes.
    pub(crate) fn record_selection(
        &self,
        namespace: &str,
        cluster: &str,
        status: &KubernetesClusterStatus,
        now: Timestamp,
    ) {
        for (role, plane, selected) in [
            (
                Role::ControlPlane,
                &status.control_plane,
                &status.selected_control_plane_machines,
            ),
            (
                Role::Worker,
                &status.data_plane,
                &status.selected_data_plane_machines,
            ),
        ] {
            let desired = plane.as_ref().map_or(0, |plane| plane.total);
            let is_complete = i32::try_from(selected.len()).is_ok_and(|claimed| claimed >= desired);
            let labels = role_labels(namespace, cluster, role);
            if let Some(seconds) = self.shortages.record(&labels, is_complete, now) {
                self.selection_duration
                    .get_or_create(&labels)
                    .observe(seconds);
            }
        }
    }

    pub(crate) fn record_rollout(&self, namespace: &str, cluster: &str, result: &RolloutResult) {
        let labels = outcome_labels(namespace, cluster, result.outcome.as_str());
        self.rollouts.get_or_create(&labels).inc();
        if let Some(seconds) = result.finished_after {
            self.rollout_duration.observe(seconds);
        }
    }

    /// Removes all series of a deleted cluster.
    pub(crate) fn forget(&self, namespace: &str, cluster: &str) {
        let labels = cluster_labels(namespace, cluster);
        self.reconcile_duration.remove(&labels);
        self.reconcile_success.remove(&labels);
        self.configurations_deleted.remove(&labels);
        self.kubeconfig_success.remove(&labels);
        self.kubeconfig_errors.remove(&labels);
        self.kubeconfig_expiry.remove(&labels);
        for role in [Role::ControlPlane, Role::Worker] {
            let labels = role_labels(namespace, cluster, role);
            self.configurations_created.remove(&labels);
            self.machines_selected.remove(&labels);
            self.selection_duration.remove(&labels);
            self.shortages.forget(&labels);
        }
        for outcome in Outcome::ALL {
            let labels = outcome_labels(namespace, cluster, outcome.as_str());
            self.rollouts.remove(&labels);
        }
        for error_type in ERROR_TYPES {
            let labels = error_labels(namespace, cluster, error_type);
            self.reconcile_errors.remove(&labels);
        }
    }
}

fn reconcile_durations() -> Histogram {
    Histogram::new(exponential_buckets(0.005, 2.0, 12))
}

fn selection_durations() -> Histogram {
    Histogram::new(exponential_buckets(0.05, 3.0, 12))
}

fn cluster_labels(namespace: &str, cluster: &str) -> ClusterLabels {
    ClusterLabels {
        namespace: namespace.to_owned(),
        cluster: cluster.to_owned(),
    }
}

fn error_labels(namespace: &str, cluster: &str, error_type: &'static str) -> ErrorLabels {
    ErrorLabels {
        namespace: namespace.to_owned(),
        cluster: cluster.to_owned(),
        error_type,
    }
}

fn role_labels(namespace: &str, cluster: &str, role: Role) -> RoleLabels {
    RoleLabels {
        namespace: namespace.to_owned(),
        cluster: cluster.to_owned(),
        role: role.as_str(),
    }
}

fn outcome_labels(namespace: &str, cluster: &str, outcome: &'static str) -> OutcomeLabels {
    OutcomeLabels {
        namespace: namespace.to_owned(),
        cluster: cluster.to_owned(),
        outcome,
    }
}
