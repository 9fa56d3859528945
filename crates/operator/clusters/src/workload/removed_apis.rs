//! Searches a workload cluster for uses of the APIs that its next version removes.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use futures::future::join_all;
use kube::Client;
use nico_clock as clock;
use nico_cluster_plan::observed::Observed;
use nico_cluster_plan::role::Role;
use nico_runtime::causes::chain;
use nico_runtime::removed_apis;
use tokio::time::timeout;

use super::{QUERY_TIMEOUT, Workloads, server_of, url_of};
use crate::kubeconfig;

/// The metrics of an API server have megabytes.
const TIMEOUT: Duration = Duration::from_secs(20);
const MAX_AGE: Duration = Duration::from_secs(30);

/// The last search in a cluster.
pub(super) struct Search {
    minor: u32,
    at: Instant,
    uses: Vec<String>,
}

impl Workloads {
    /// Describes each use. A search that fails counts as one.
    pub(crate) async fn removed_apis(
        &self,
        observed: &Observed,
        kubeconfig: &str,
        minor: u32,
    ) -> Vec<String> {
        let cached = self.cached(observed.uid());
        let mut cached = cached.lock().await;
        let is_current = |it: &Search| it.minor == minor && clock::since(it.at) < MAX_AGE;
        if let Some((_, client)) = cached
            .client
            .as_ref()
            .filter(|_| !cached.removed_apis.iter().any(is_current))
        {
            let found = timeout(TIMEOUT, search(client, observed, kubeconfig, minor)).await;
            let found = found.map_or(Err("no response".to_owned()), |it| {
                it.map_err(|error| chain(&error))
            });
            cached.removed_apis = Some(Search {
                uses: found.unwrap_or_else(|cause| {
                    vec![format!(
                        "cannot check for requests to removed APIs: {cause}"
                    )]
                }),
                at: clock::instant(),
                minor,
            });
        }
        cached
            .removed_apis
            .iter()
            .flat_map(|it| it.uses.clone())
            .collect()
    }
}

/// Each API server knows only its own requests. One to which NICO has no route of its own is left out.
async fn search(
    client: &Client,
    observed: &Observed,
    kubeconfig: &str,
    minor: u32,
) -> kube::Result<Vec<String>> {
    let ask = async |address| {
        let direct = kubeconfig.replace(&server_of(kubeconfig)?, &url_of(address, "6443"));
        let client = kubeconfig::connect(&direct).await.ok()?;
        timeout(QUERY_TIMEOUT, removed_apis::requested(&client, minor))
            .await
            .ok()?
            .ok()
    };
    let mut requests = vec![];
    for name in observed.claimed(Role::ControlPlane) {
        requests.extend(observed.machines[name].address().map(&ask));
    }
    let (own, others) = tokio::join!(removed_apis::requested(client, minor), join_all(requests));
    let requested = BTreeSet::from_iter(
        own?.into_iter()
            .chain(others.into_iter().flatten().flatten()),
    );
    let mut uses = removed_apis::with_objects(client, minor, format!("1.{minor}")).await;
    uses.extend(
        requested
            .iter()
            .map(|api| format!("a client has requested {api}, which Kubernetes 1.{minor} removes")),
    );
    Ok(uses)
}
