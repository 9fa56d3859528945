//! The health gates of a rollout. The planner decides when they are checked, and what follows from the results.
//!
//! - `objects`: gates that evaluate an expression
//! - `jobs`: gates that run a Job
//! - `validation`: the errors in `spec.rollout` that a CRD cannot find

mod jobs;
mod objects;
mod validation;

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use kube::Client;
use nico_api::kubernetes_cluster::Gate;
use nico_cluster_plan::observed::GateResult;
use nico_terminal::text::printable;

pub use validation::{invalid_fields, invalid_rollout_fields};

/// Timeout for the requests of one gate.
const TIMEOUT: Duration = Duration::from_secs(15);

/// One check of all gates.
#[derive(Clone, Copy)]
pub struct Check<'a> {
    /// Client for the workload cluster.
    pub client: &'a Client,
    /// Identifies the state of the cluster. Jobs of another round do not count.
    pub round: &'a str,
    /// Whether Jobs may be created. A preview only reads them.
    pub starts_jobs: bool,
    /// The current time.
    pub now: Timestamp,
}

impl Check<'_> {
    /// Returns the result of each gate by name. Any error closes a gate.
    pub async fn run(&self, gates: &[Gate]) -> BTreeMap<String, GateResult> {
        let results = gates.iter().map(async |gate| {
            let result = tokio::time::timeout(TIMEOUT, self.of(gate)).await;
            let result = result
                .unwrap_or_else(|_| Err(format!("no response within {} s", TIMEOUT.as_secs())));
            (
                gate.name.clone(),
                result.unwrap_or_else(|cause| GateResult::Closed(printable(&cause))),
            )
        });
        futures::future::join_all(results)
            .await
            .into_iter()
            .collect()
    }

    async fn of(&self, gate: &Gate) -> Result<GateResult, String> {
        match (&gate.objects, &gate.job) {
            (Some(objects), None) => objects::check(self.client, objects)
                .await
                .map(|()| GateResult::Open),
            (None, Some(job)) => jobs::check(self, gate, job).await,
            _ => Err("it needs either objects or job".to_owned()),
        }
    }
}

fn cause(error: &kube::Error) -> String {
    match error {
        kube::Error::Api(status) => status.message.clone(),
        other => nico_runtime::causes::chain(other),
    }
}
