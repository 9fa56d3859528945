//! Queries the API servers of workload clusters, and caches a client for each.
//!
//! - [`view`]: reads Nodes and Leases; [`drains`]: the Pods and volumes of drained Nodes; [`etcd`]: infers the etcd members
//! - [`evicted`]: follows the workloads that a drain moves; [`volumes`]: the volumes that exist on only one Node
//! - [`residents`]: the Pods that a drain moves, with their [`replicas`], their [`placement`] and the [`webhooks`] that they serve
//! - [`watched`]: keeps Nodes and Leases current between queries
//! - [`k0s`]: the objects that k0s keeps for its controllers; [`removed_apis`]: what an upgrade would break
//! - [`contact`]: tracks how long a cluster has been reachable or unreachable

mod drains;
mod etcd;
mod evicted;
pub(crate) mod k0s;
mod placement;
mod removed_apis;
mod replicas;
pub(crate) mod residents;
mod view;
mod volumes;
mod watched;
mod webhooks;

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use kube::api::ListParams;
use kube::{Api, Client};
use nico_api::kubernetes_cluster::{DisturbedWorkload, PodSelection};
use nico_cluster_plan::contact;
use nico_cluster_plan::leases::Leases;
use nico_cluster_plan::observed::{Node, Observed, Problem, View, Workload};
use nico_cluster_plan::plan::queries::substitute_api_server;
use nico_distribution::Distribution;

use crate::kubeconfig;
use nico_clock as clock;
use nico_runtime::causes::chain;

use contact::Contact;
use evicted::Evicted;
use view::Watches;

/// Timeout for a query of a workload cluster.
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);

/// The amount of state that a query reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Detail {
    /// Only the Nodes.
    Nodes,
    /// The Nodes, and everything that determines whether a Node can be disrupted.
    Rollout,
}

/// A query of one workload cluster.
#[derive(Clone, Copy, Debug)]
pub struct Query<'a> {
    /// UID of the KubernetesCluster.
    pub uid: &'a str,
    /// The kubeconfig.
    pub kubeconfig: &'a str,
    /// `resourceVersion` of the kubeconfig's Secret.
    pub version: &'a str,
    /// The amount of state to read.
    pub detail: Detail,
    /// Whether to read the local volumes.
    pub reads_volumes: bool,
    /// The Pods that drains skip.
    pub skip: &'a [PodSelection],
    /// The workloads that have to recover; `None` if drains do not wait for workloads.
    pub disturbed: Option<&'a [DisturbedWorkload]>,
    /// The cluster's distribution, if it is known.
    pub distribution: Option<Distribution>,
    /// Whether the status records that the cluster's state was unknown or stale. After a restart,
    /// this is the operator's only evidence of a recent outage.
    pub was_state_unknown: bool,
}

/// The client and the last known state of each workload cluster.
#[derive(Default)]
pub struct Workloads {
    clusters: Mutex<HashMap<String, Arc<tokio::sync::Mutex<CachedCluster>>>>,
}

#[derive(Default)]
struct CachedCluster {
    /// The `resourceVersion` of the kubeconfig's Secret, and the client created from it.
    client: Option<(String, Client)>,
    watches: Watches,
    contact: Option<Contact>,
    last_nodes: Option<Vec<Node>>,
    kubeconfig: Option<KubeconfigCheck>,
    refused_evictions: BTreeMap<String, String>,
    /// The time of the last request to evict a Pod, by its UID.
    asked: BTreeMap<String, Timestamp>,
    evicted: Evicted,
    leases: Leases,
    removed_apis: Option<removed_apis::Search>,
}

/// The most recent attempt to read a cluster's kubeconfig from its machines.
#[derive(Clone, Debug)]
pub(crate) struct KubeconfigCheck {
    /// Time of the attempt.
    pub at: Timestamp,
    /// The error, if the attempt failed.
    pub problem: Option<Problem>,
}

/// A failed query of a workload cluster.
struct QueryError {
    is_rejected: bool,
    message: String,
}

impl Workloads {
    /// Queries a workload cluster, and records whether it responded.
    pub async fn query(&self, query: &Query<'_>, now: Timestamp) -> Workload {
        let cached = self.cached(query.uid);
        let mut cached = cached.lock().await;
        let result = cached.query(query, now).await;
        // No kubelet can renew its Lease during an outage.
        let mut leases = std::mem::take(&mut cached.leases);
        let was_state_unknown = query.was_state_unknown;
        let contact = cached
            .contact
            .get_or_insert_with(|| Contact::new(was_state_unknown));
        match result {
            Ok(mut view) => {
                view.recovered_at = contact.responded(now);
                view.clock_jumped_at = clock::last_jump();
                let is_left = |uid: &str| view.draining.values().flatten().any(|it| it.uid == uid);
                cached.refused_evictions.retain(|uid, _| is_left(uid));
                cached.asked.retain(|uid, _| is_left(uid));
                view.refused_evictions.clone_from(&cached.refused_evictions);
                view.pods.asked.clone_from(&cached.asked);
                view.silent = leases.silent(&view.nodes, now);
                view.renewals = leases.renewals();
                cached.leases = leases;
                cached.last_nodes = Some(view.nodes.clone());
                Workload::Reachable(view)
            }
            Err(QueryError {
                is_rejected,
                message,
            }) => {
                let server = server_of(query.kubeconfig);
                let at = server.map_or_else(String::new, |server| format!(" at {server}"));
                Workload::Unreachable {
                    since: contact.failed(now),
                    last_nodes: cached.last_nodes.clone(),
                    message: match is_rejected {
                        true => {
                            format!("the workload cluster rejects the kubeconfig{at}: {message}")
                        }
                        false => format!("the workload cluster is unreachable{at}: {message}"),
                    },
                    is_rejected,
                }
            }
        }
    }

    /// Makes the next query of the cluster with `uid` read everything from its API. Returns whether the last one used a cache.
    pub(crate) async fn expire(&self, uid: &str) -> bool {
        std::mem::take(&mut self.cached(uid).lock().await.watches).were_used()
    }

    /// Returns the client for the cluster with `uid`, if the cluster has been queried.
    pub async fn client(&self, uid: &str) -> Option<Client> {
        let cached = self.cached(uid);
        let cached = cached.lock().await;
        cached.client.as_ref().map(|(_, client)| client.clone())
    }

    /// Returns the most recent kubeconfig check of the cluster with `uid`.
    pub(crate) async fn kubeconfig_check(&self, uid: &str) -> Option<KubeconfigCheck> {
        self.cached(uid).lock().await.kubeconfig.clone()
    }

    /// Records a kubeconfig check of the cluster with `uid`.
    pub(crate) async fn record_kubeconfig_check(&self, uid: &str, check: KubeconfigCheck) {
        self.cached(uid).lock().await.kubeconfig = Some(check);
    }

    /// Records a request to the cluster with `uid` to evict a Pod, and the API's message if it has refused it.
    pub(crate) async fn record_eviction(&self, uid: &str, pod: &str, refusal: Option<String>) {
        let cached = self.cached(uid);
        let mut cached = cached.lock().await;
        cached.asked.insert(pod.to_owned(), clock::now());
        (cached.refused_evictions).extend(refusal.map(|it| (pod.to_owned(), it)));
    }

    /// Forgets the cluster with `uid`.
    pub fn forget(&self, uid: &str) {
        self.lock().remove(uid);
    }

    fn cached(&self, uid: &str) -> Arc<tokio::sync::Mutex<CachedCluster>> {
        self.lock().entry(uid.to_owned()).or_default().clone()
    }

    fn lock(
        &self,
    ) -> std::sync::MutexGuard<'_, HashMap<String, Arc<tokio::sync::Mutex<CachedCluster>>>> {
        self.clusters.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl CachedCluster {
    async fn query(&mut self, query: &Query<'_>, now: Timestamp) -> Result<View, QueryError> {
        let client = self.connect(query.version, query.kubeconfig).await?;
        let read = async {
            // A query that fails or times out drops the watches.
            let mut watches = std::mem::take(&mut self.watches);
            let mut view = view::read(&client, query, &mut watches, now).await?;
            match query.detail {
                Detail::Rollout => {
                    view.starting = self.evicted.read(&client, &view.nodes, now).await?;
                    view.displaced = self.evicted.displaced();
                }
                Detail::Nodes => self.evicted = Evicted::default(),
            }
            self.watches = watches;
            Ok(view)
        };
        tokio::time::timeout(QUERY_TIMEOUT, read)
            .await
            .map_err(|_| QueryError {
                is_rejected: false,
                message: format!("no response within {} s", QUERY_TIMEOUT.as_secs()),
            })?
            .map_err(|error| QueryError {
                is_rejected: is_rejected(&error),
                message: chain(&error),
            })
    }

    async fn connect(&mut self, version: &str, text: &str) -> Result<Client, QueryError> {
        if let Some((cached_version, client)) = &self.client
            && cached_version == version
        {
            return Ok(client.clone());
        }
        self.watches = Watches::default();
        let client = kubeconfig::connect(text)
            .await
            .map_err(|error| QueryError {
                is_rejected: false,
                message: chain(&error),
            })?;
        self.client = Some((version.to_owned(), client.clone()));
        Ok(client)
    }
}

/// Lists the objects of a kind that an API server may not serve.
async fn list_if_served<K>(api: Api<K>, parameters: &ListParams) -> Result<Vec<K>, kube::Error>
where
    K: Clone + std::fmt::Debug + serde::de::DeserializeOwned,
{
    match api.list(parameters).await {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(vec![]),
        other => Ok(other?.items),
    }
}

/// Returns a kubeconfig for another control plane node, and its address, while NICO restarts the one in `kubeconfig`.
pub(crate) fn detour<'a>(observed: &'a Observed, kubeconfig: &str) -> Option<(String, &'a str)> {
    let server = server_of(kubeconfig)?;
    let url = server.parse().ok()?;
    let other = substitute_api_server(observed, nico_api::names::host_of(&url))?;
    let port = &url.port_or_known_default()?.to_string();
    Some((kubeconfig.replace(&server, &url_of(other, port)), other))
}

fn url_of(host: &str, port: &str) -> String {
    match host.contains(':') {
        true => format!("https://[{host}]:{port}"),
        false => format!("https://{host}:{port}"),
    }
}

/// Returns the URL of the API server. A published kubeconfig has exactly one.
fn server_of(kubeconfig: &str) -> Option<String> {
    let mut document = kube::config::Kubeconfig::from_yaml(kubeconfig).ok()?;
    document.clusters.pop()?.cluster?.server
}

/// Whether the server was reachable, but rejected the credentials or presented an untrusted
/// certificate.
fn is_rejected(error: &kube::Error) -> bool {
    match error {
        kube::Error::Api(status) => status.code == 401,
        other => tls_error(other).is_some_and(|error| {
            matches!(
                error,
                rustls::Error::InvalidCertificate(_) | rustls::Error::AlertReceived(_)
            )
        }),
    }
}

/// Finds a TLS error among the causes of `error`. `io::Error` needs special handling, because its
/// `source` skips the error that it wraps.
fn tls_error<'a>(error: &'a (dyn std::error::Error + 'static)) -> Option<&'a rustls::Error> {
    if let Some(error) = error.downcast_ref::<rustls::Error>() {
        return Some(error);
    }
    let wrapped = error
        .downcast_ref::<std::io::Error>()
        .and_then(std::io::Error::get_ref)
        .and_then(|wrapped| tls_error(wrapped));
    wrapped.or_else(|| tls_error(error.source()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rustls::{AlertDescription, CertificateError, Error};
    use std::io;

    #[test]
    fn rejected_credentials_are_distinguished_from_an_outage() {
        let wrapped = |error: Error| {
            let inner = io::Error::other(error);
            kube::Error::Service(Box::new(io::Error::other(inner)))
        };
        let api_error = |code| {
            kube::Error::Api(Box::new(kube::core::Status {
                code,
                ..kube::core::Status::default()
            }))
        };
        let unknown = Error::InvalidCertificate(CertificateError::UnknownIssuer);
        let expired = Error::AlertReceived(AlertDescription::CertificateExpired);
        for (error, expected) in [
            (api_error(401), true),
            (api_error(403), false),
            (api_error(500), false),
            (wrapped(unknown), true),
            (wrapped(expired), true),
            (wrapped(Error::HandshakeNotComplete), false),
            (
                kube::Error::Service(Box::new(io::Error::from(io::ErrorKind::ConnectionRefused))),
                false,
            ),
        ] {
            assert_eq!(is_rejected(&error), expected, "{error:?}");
        }
    }
}
