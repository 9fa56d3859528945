//! Metrics of the mesh.

pub mod descriptions;

use std::time::Duration;

use jiff::Timestamp;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;

use crate::names::NetworkName;
use crate::plan::{NodeState, Plan, RuleState};

/// All metrics. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Metrics {
    nodes: Family<StateLabel, Gauge>,
    rules: Family<RuleLabels, Gauge>,
    writes: Family<WriteLabels, Counter>,
    requests: Family<RequestLabels, Counter>,
    request_seconds: Histogram,
    pass_seconds: Histogram,
    last_success: Gauge,
    leader: Gauge,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct StateLabel {
    state: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RuleLabels {
    network: String,
    state: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct WriteLabels {
    verb: &'static str,
    result: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RequestLabels {
    endpoint: &'static str,
    code: String,
}

impl Default for Metrics {
    fn default() -> Self {
        Self::register(&mut Registry::default())
    }
}

impl Metrics {
    /// Makes the metrics and registers them.
    pub fn register(registry: &mut Registry) -> Self {
        let metrics = Self {
            nodes: Family::default(),
            rules: Family::default(),
            writes: Family::default(),
            requests: Family::default(),
            request_seconds: Histogram::new(exponential_buckets(0.005, 2.0, 13)),
            pass_seconds: Histogram::new(exponential_buckets(0.01, 2.0, 14)),
            last_success: Gauge::default(),
            leader: Gauge::default(),
        };
        registry.register(
            "kaput_not_nodes",
            "Kubernetes Nodes by their state in the mesh",
            metrics.nodes.clone(),
        );
        registry.register(
            "kaput_not_rules",
            "Egress rules by network and by their state in the last reconciliation",
            metrics.rules.clone(),
        );
        registry.register(
            "kaput_not_writes",
            "Egress rule writes by result",
            metrics.writes.clone(),
        );
        registry.register(
            "kaput_not_api_requests",
            "Requests to Netmaker by response code; none if there was no response",
            metrics.requests.clone(),
        );
        registry.register(
            "kaput_not_api_request_duration_seconds",
            "Time until Netmaker starts to respond",
            metrics.request_seconds.clone(),
        );
        registry.register(
            "kaput_not_pass_duration_seconds",
            "Duration of a reconciliation: read, plan, write",
            metrics.pass_seconds.clone(),
        );
        registry.register(
            "kaput_not_last_success_timestamp_seconds",
            "Time of the last reconciliation that ended with all rules in sync",
            metrics.last_success.clone(),
        );
        registry.register(
            "kaput_not_leader",
            "Whether this process is the leader",
            metrics.leader.clone(),
        );
        metrics
    }

    pub(crate) fn request(&self, endpoint: &'static str, code: Option<u16>, took: Duration) {
        let code = code.map_or_else(|| "none".to_owned(), |code| code.to_string());
        let labels = RequestLabels { endpoint, code };
        self.requests.get_or_create(&labels).inc();
        self.request_seconds.observe(took.as_secs_f64());
    }

    pub(crate) fn write(&self, verb: &'static str, result: &'static str) {
        self.writes
            .get_or_create(&WriteLabels { verb, result })
            .inc();
    }

    pub(crate) fn pass(&self, took: Duration) {
        self.pass_seconds.observe(took.as_secs_f64());
    }

    pub(crate) fn succeeded(&self, now: Timestamp) {
        self.last_success.set(now.as_second());
    }

    /// Says whether this process leads.
    pub fn leads(&self, leads: bool) {
        self.leader.set(i64::from(leads));
    }

    /// Shows what a pass found.
    pub(crate) fn show(&self, plan: &Plan) {
        for state in NodeState::ALL {
            let count = plan.nodes.values().filter(|found| **found == state).count();
            let label = StateLabel {
                state: state.as_str(),
            };
            self.nodes.get_or_create(&label).set(gauge(count));
        }
        for (network, counts) in &plan.rules {
            for state in RuleState::ALL {
                self.rule(network, state, counts.of(state));
            }
        }
    }

    fn rule(&self, network: &NetworkName, state: RuleState, count: usize) {
        let labels = RuleLabels {
            network: network.to_string(),
            state: state.as_str(),
        };
        self.rules.get_or_create(&labels).set(gauge(count));
    }
}

fn gauge(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use nico_runtime::metrics::differences;
    use prometheus_client::encoding::text::encode;

    use super::*;

    #[test]
    fn each_metric_is_described_as_it_is_exported() {
        let mut registry = Registry::default();
        let metrics = Metrics::register(&mut registry);
        metrics.request("login", Some(200), Duration::from_secs(1));
        metrics.write("create", "ok");
        metrics.show(&Plan::default());
        metrics.rule(&NetworkName::from("net"), RuleState::ALL[0], 1);
        let mut text = String::new();
        encode(&mut text, &registry).unwrap();
        assert_eq!(differences(descriptions::DESCRIPTIONS, &text), [""; 0]);
    }
}
