//! Metrics of Machines and their SSH probes.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use kube::ResourceExt;
use kube::runtime::reflector::Store;
use nico_api::Machine;
use nico_api::reason::MachineReason;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeLabelSet, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;

use super::cache::Cache;

type Guarded = kube::core::DeserializeGuard<nico_api::Machine>;

/// The controller's watch cache, available once the controller has started.
type Watched = Cache<Guarded>;

/// Counters and gauges of the Machine controller. Cheap to clone.
#[derive(Clone)]
pub(crate) struct MachineMetrics {
    connections: Family<ConnectionLabels, Counter>,
    connection_seconds: Histogram,
    watched: Watched,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ConnectionLabels {
    namespace: String,
    result: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct NamespaceLabel {
    namespace: String,
}

impl MachineMetrics {
    /// Creates and registers the metrics.
    pub(crate) fn register(registry: &mut Registry) -> Self {
        let metrics = Self {
            connections: Family::default(),
            // From 5 ms (a host in the same rack) to 40 s (longer than any probe).
            connection_seconds: Histogram::new(exponential_buckets(0.005, 2.0, 14)),
            watched: Watched::default(),
        };
        registry.register(
            "nio_ssh_connections",
            "Probes of machines, by the resulting reason of the Reachable condition",
            metrics.connections.clone(),
        );
        registry.register(
            "nio_ssh_connection_duration_seconds",
            "Duration of a probe",
            metrics.connection_seconds.clone(),
        );
        registry.register_collector(Box::new(Machines(metrics.watched.clone())));
        metrics
    }

    /// Sets the watch cache from which the gauges are computed.
    pub(crate) fn watch(&self, store: Store<Guarded>) {
        self.watched.set(store);
    }

    /// Counts a probe. A probe can finish after the last Machine of its namespace was deleted, in
    /// which case the series of that namespace are dropped instead of being recreated.
    pub(crate) fn connected(&self, namespace: &str, result: MachineReason, took: Duration) {
        let labels = ConnectionLabels {
            namespace: namespace.to_owned(),
            result: result.as_str(),
        };
        self.connections.get_or_create(&labels).inc();
        self.connection_seconds.observe(took.as_secs_f64());
        let is_of_namespace = |one: &Guarded| one.namespace().as_deref() == Some(namespace);
        if let Some(store) = self.watched.get()
            && store.find(is_of_namespace).is_none()
        {
            self.forget(namespace);
        }
    }

    /// Drops the series of a namespace that no longer has any Machines.
    pub(crate) fn forget(&self, namespace: &str) {
        for reason in MachineReason::ALL {
            let labels = ConnectionLabels {
                namespace: namespace.to_owned(),
                result: reason.as_str(),
            };
            self.connections.remove(&labels);
        }
    }
}

/// Computes the Machine gauges at each scrape, so that they cannot drift or outlive deleted
/// objects.
struct Machines(Watched);

impl fmt::Debug for Machines {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Machines")
    }
}

impl Collector for Machines {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let guarded = self.0.get().as_ref().map_or_default(Store::state);
        let machines: Vec<&Machine> = guarded
            .iter()
            .filter_map(|guarded| guarded.0.as_ref().ok())
            .collect();
        type Counts = fn(&Machine) -> bool;
        let gauges: [(&str, &str, Counts); 3] = [
            ("nio_machines_total", "Machines", |_| true),
            (
                "nio_machines_discoverable",
                "Machines that were recently reachable over SSH",
                Machine::is_discoverable,
            ),
            (
                "nio_machines_with_configuration",
                "Machines that have a NixosConfiguration",
                Machine::has_configuration,
            ),
        ];
        for (name, help, counts) in gauges {
            let mut family = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            for (namespace, count) in by_namespace(&machines, counts) {
                let labels = NamespaceLabel { namespace };
                ConstGauge::new(count).encode(family.encode_family(&labels)?)?;
            }
        }
        Ok(())
    }
}

/// Counts the matching Machines in each namespace. A namespace without matches is reported as 0.
fn by_namespace(machines: &[&Machine], counts: fn(&Machine) -> bool) -> BTreeMap<String, i64> {
    let mut numbers = BTreeMap::new();
    for machine in machines {
        let number: &mut i64 = numbers
            .entry(machine.namespace().unwrap_or_default())
            .or_default();
        *number += i64::from(counts(machine));
    }
    numbers
}
