//! Metrics of configurations, Git repositories and builds.
//!
//! Gauges of objects are computed from the watch cache at each scrape. Counters and histograms
//! record events.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use kube::ResourceExt;
use kube::runtime::reflector::Store;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;

use super::cache::Cache;

type Guarded = kube::core::DeserializeGuard<nico_api::NixosConfiguration>;

/// The controller's watch cache, available once the controller has started.
pub(crate) type Watched = Cache<Guarded>;

/// Counters and histograms of the configuration controller. Cheap to clone.
#[derive(Clone)]
pub(crate) struct ConfigurationMetrics {
    lookups: Family<ResultLabel, Counter>,
    fetches: Family<ResultLabel, Counter>,
    fetch_seconds: Histogram,
    builds: Family<BuildLabels, Counter>,
    build_seconds: Family<BuildTypeLabel, Histogram, fn() -> Histogram>,
    applied: Family<MachineLabels, Counter>,
    failed: Family<FailureLabels, Counter>,
    retries: Family<NamespaceLabel, Counter>,
    exhausted: Family<NamespaceLabel, Counter>,
    watched: Watched,
}

/// The kind of Nix operation, used as the `build_type` label.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BuildType {
    /// Evaluate a flake output.
    Evaluate,
    /// Build a derivation.
    Build,
    /// Copy a closure.
    Copy,
    /// Perform a full installation.
    Install,
}

impl BuildType {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Evaluate => "evaluate",
            Self::Build => "build",
            Self::Copy => "copy",
            Self::Install => "install",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ResultLabel {
    result: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct BuildLabels {
    build_type: &'static str,
    result: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct BuildTypeLabel {
    build_type: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct MachineLabels {
    namespace: String,
    machine: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct FailureLabels {
    namespace: String,
    machine: String,
    reason: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct NamespaceLabel {
    namespace: String,
}

impl ConfigurationMetrics {
    /// Creates and registers the metrics.
    pub(crate) fn register(registry: &mut Registry) -> Self {
        let metrics = Self {
            lookups: Family::default(),
            fetches: Family::default(),
            fetch_seconds: seconds(),
            builds: Family::default(),
            build_seconds: Family::new_with_constructor(seconds as fn() -> Histogram),
            applied: Family::default(),
            failed: Family::default(),
            retries: Family::default(),
            exhausted: Family::default(),
            watched: Watched::default(),
        };
        registry.register(
            "nio_git_lookups",
            "Requests to Git servers to resolve a reference to a commit",
            metrics.lookups.clone(),
        );
        registry.register(
            "nio_git_clones",
            "Fetches from Git repositories",
            metrics.fetches.clone(),
        );
        registry.register(
            "nio_git_clone_duration_seconds",
            "Duration of a fetch from a Git repository",
            metrics.fetch_seconds.clone(),
        );
        registry.register(
            "nio_nixos_builds",
            "Nix evaluations, builds, copies and installations",
            metrics.builds.clone(),
        );
        registry.register(
            "nio_nixos_build_duration_seconds",
            "Duration of a Nix evaluation, build, copy or installation",
            metrics.build_seconds.clone(),
        );
        registry.register(
            "nio_configurations_applied",
            "Configurations that were applied and confirmed",
            metrics.applied.clone(),
        );
        registry.register(
            "nio_configurations_failed",
            "Failed attempts to apply a configuration",
            metrics.failed.clone(),
        );
        registry.register(
            "nio_retries",
            "Retries of failed attempts",
            metrics.retries.clone(),
        );
        registry.register(
            "nio_retries_exhausted",
            "Failures that are not retried until the commit, the spec or a Secret changes",
            metrics.exhausted.clone(),
        );
        registry.register_collector(Box::new(Configurations(metrics.watched.clone())));
        metrics
    }

    /// Sets the watch cache from which the gauges are computed.
    pub(crate) fn watch(&self, store: Store<Guarded>) {
        self.watched.set(store);
    }

    /// Counts a request to a Git server to resolve a reference.
    pub(crate) fn looked_up(&self, succeeded: bool) {
        let result = outcome(succeeded);
        self.lookups.get_or_create(&ResultLabel { result }).inc();
    }

    /// Counts a fetch from a Git repository.
    pub(crate) fn fetched(&self, succeeded: bool, took: Duration) {
        let result = outcome(succeeded);
        self.fetches.get_or_create(&ResultLabel { result }).inc();
        self.fetch_seconds.observe(took.as_secs_f64());
    }

    /// Counts an evaluation, build, copy or installation.
    pub(crate) fn built(&self, build_type: BuildType, succeeded: bool, took: Duration) {
        let build_type = build_type.as_str();
        let result = outcome(succeeded);
        self.builds
            .get_or_create(&BuildLabels { build_type, result })
            .inc();
        self.build_seconds
            .get_or_create(&BuildTypeLabel { build_type })
            .observe(took.as_secs_f64());
    }

    /// Counts a configuration that was applied and confirmed.
    pub(crate) fn applied(&self, namespace: &str, machine: &str) {
        self.applied
            .get_or_create(&MachineLabels {
                namespace: namespace.to_owned(),
                machine: machine.to_owned(),
            })
            .inc();
    }

    /// Counts a failed attempt.
    pub(crate) fn failed(&self, namespace: &str, machine: &str, reason: &'static str) {
        self.failed
            .get_or_create(&FailureLabels {
                namespace: namespace.to_owned(),
                machine: machine.to_owned(),
                reason,
            })
            .inc();
    }

    /// Counts a retry of a failed attempt.
    pub(crate) fn retried(&self, namespace: &str) {
        self.retries.get_or_create(&in_namespace(namespace)).inc();
    }

    /// Counts a failure that is not retried until the commit, the spec or a Secret changes.
    pub(crate) fn stalled(&self, namespace: &str) {
        self.exhausted.get_or_create(&in_namespace(namespace)).inc();
    }

    /// Drops the series of a namespace that no longer has any configurations.
    pub(crate) fn forget_namespace(&self, namespace: &str) {
        self.retries.remove(&in_namespace(namespace));
        self.exhausted.remove(&in_namespace(namespace));
    }

    /// Drops the series of a machine that no configuration refers to any more.
    pub(crate) fn forget(&self, namespace: &str, machine: &str) {
        self.applied.remove(&MachineLabels {
            namespace: namespace.to_owned(),
            machine: machine.to_owned(),
        });
        for reason in nico_api::reason::ConfigurationReason::ALL {
            self.failed.remove(&FailureLabels {
                namespace: namespace.to_owned(),
                machine: machine.to_owned(),
                reason: reason.as_str(),
            });
        }
    }
}

fn in_namespace(namespace: &str) -> NamespaceLabel {
    NamespaceLabel {
        namespace: namespace.to_owned(),
    }
}

const fn outcome(succeeded: bool) -> &'static str {
    if succeeded { "success" } else { "failure" }
}

/// Returns buckets from 50 ms (a trivial evaluation) to about half an hour (a build from source).
fn seconds() -> Histogram {
    Histogram::new(exponential_buckets(0.05, 2.0, 16))
}

/// Computes the gauges at each scrape.
struct Configurations(Watched);

impl fmt::Debug for Configurations {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Configurations")
    }
}

impl Collector for Configurations {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let configurations = self.0.get().as_ref().map_or_default(Store::state);
        let mut count: BTreeMap<String, u64> = BTreeMap::new();
        let mut reboots = encoder.encode_descriptor(
            "nio_reboot_required",
            "Whether the applied system needs a reboot",
            None,
            MetricType::Gauge,
        )?;
        for configuration in configurations {
            if let Ok(it) = &configuration.0
                && let Some(is_required) = it
                    .status
                    .as_ref()
                    .map(|it| it.reboot_required == Some(true))
            {
                let labels = [
                    ("namespace", it.namespace().unwrap_or_default()),
                    ("configuration", it.name_any()),
                ];
                ConstGauge::new(u64::from(is_required)).encode(reboots.encode_family(&labels)?)?;
            }
            *count
                .entry(configuration.namespace().unwrap_or_default())
                .or_default() += 1;
        }
        let mut descriptor = encoder.encode_descriptor(
            "nio_configurations_total",
            "NixosConfigurations in a namespace",
            None,
            MetricType::Gauge,
        )?;
        for (namespace, number) in count {
            let labels = NamespaceLabel { namespace };
            ConstGauge::new(number).encode(descriptor.encode_family(&labels)?)?;
        }
        Ok(())
    }
}
