//! Lets time pass for the operator, and waits for its reaction.

use std::time::Duration;

use nico_api::condition;
use nico_api::kubernetes_cluster::conditions::READY;
use nico_clock as clock;
use nico_cluster_plan::plan::Intervals;
use serde_json::Value;

use crate::lab::{Lab, Operator, TIMEOUT, eventually};

/// The distance that a test keeps from a limit, because the real time passes too.
pub(crate) const MARGIN: Duration = Duration::from_secs(20);

impl Lab {
    /// Forms the cluster `home` with an operator that has the product's intervals.
    pub(crate) async fn form(&mut self, spec: Value) -> Operator {
        self.intervals = Intervals::default();
        let operator = self.operator().await;
        self.create("home", spec).await;
        self.condition("home", READY, "True").await;
        operator
    }
}

impl Operator {
    /// Advances the clock, and returns once a reconcile that began afterwards has ended.
    pub(crate) async fn skip(&self, duration: Duration) {
        // The first reconcile that ends may have begun before the advance.
        for step in [duration, Duration::from_nanos(1)] {
            let before = self.reconciles();
            clock::advance(step);
            let has_ended = async || (self.reconciles() > before).then_some(());
            eventually("a reconcile has ended", has_ended).await;
        }
    }

    /// Returns once the operator has seen all earlier changes.
    pub(crate) async fn catch_up(&self) {
        self.skip(Duration::from_nanos(1)).await;
    }

    /// Reconciles until a condition has `status`. The workload cluster triggers no reconcile by itself.
    pub(crate) async fn until(&self, lab: &Lab, kind: &str, status: &str) {
        nico_testbed::eventually(TIMEOUT, &format!("{kind}={status}"), async || {
            self.catch_up().await;
            let conditions = lab.status("home").await.conditions;
            match condition::find(&conditions, kind) {
                Some(found) if found.status == status => Ok(()),
                other => Err(format!("{other:?}")),
            }
        })
        .await;
    }

    fn reconciles(&self) -> u64 {
        let metrics = self.metrics();
        let mut lines = metrics.lines();
        let line = lines.find(|line| line.starts_with("nico_cluster_reconcile_success_total{"));
        line.map_or(0, |line| line.rsplit(' ').next().unwrap().parse().unwrap())
    }
}
