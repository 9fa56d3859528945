//! Reads the current state of a cluster into one [`Observed`] snapshot.
//!
//! The KubernetesCluster and its Secrets are read from the API server, and its [`members`] when that matters. Unclaimed
//! Machines and competing clusters come from the watch caches. Stale data is harmless there,
//! because a claim fails if the Machine has changed since it was read.

mod access;
mod clusters;
mod configurations;
mod machines;
mod members;
mod secrets;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::jiff::Timestamp;
use kube::api::ListParams;
use kube::core::{DeserializeGuard, NamespaceResourceScope};
use kube::runtime::reflector::Store;
use kube::{Api, Client, Resource, ResourceExt};
use nico_api::names::MachineName;
use nico_api::reason::ClusterReason;
use nico_api::{EtcdBackup, EtcdRestore, KubernetesCluster, Machine, MachineOperation};
use nico_cluster_plan::naming;
use nico_cluster_plan::observed::components::Examination;
use nico_cluster_plan::observed::{
    Comparison, FlakeEvaluation, KubeconfigState, Observed, Problem, Source, Workload, claimant_uid,
};
use nico_cluster_plan::plan::configuration::{BOOTSTRAP_TOKEN, uses_bootstrap_token};
use nico_cluster_plan::plan::queries;
use nico_cluster_plan::plan::queries::Subject;
use nico_cluster_plan::secrets::Secrets;
use nico_distribution::Distribution;
use nico_runtime::category::{Categorized, Category};
use serde::de::DeserializeOwned;

use crate::evaluations::Evaluations;
use crate::examinations::{self, Examinations};
use crate::inspections::{self, Inspections};
use crate::kubeconfig::Hosts;
use crate::ownership::{self, Ownership};
use crate::source::Sources;
use crate::triggers::GuardedConfiguration;
use crate::workload::{Detail, Query, Workloads};

use access::kubeconfig_state;
use configurations::readable;
use secrets::{join_token_state, secret, text};

pub use members::LastReads;

/// Reads the current state of clusters.
pub struct Observer {
    /// Client for the management cluster.
    pub client: Client,
    /// Watch cache of all Machines.
    pub machines: Store<DeserializeGuard<Machine>>,
    /// Watch cache of all NixosConfigurations. Those of no cluster have most fields stripped.
    pub configurations: Store<GuardedConfiguration>,
    /// Watch cache of all KubernetesClusters.
    pub clusters: Store<DeserializeGuard<KubernetesCluster>>,
    /// The versions in the last snapshot of each cluster.
    pub last_reads: LastReads,
    /// Resolver for Git references.
    pub sources: Sources,
    /// SSH access to machines, or `None` if machines must not be contacted.
    pub hosts: Option<Arc<dyn Hosts>>,
    /// The latest inspections of control plane nodes.
    pub inspections: Inspections,
    /// The examinations of the nodes that are being updated.
    pub examinations: Examinations,
    /// The evaluations of the flakes of clusters that wait for their adoption.
    pub evaluations: Evaluations,
    /// Clients for the workload clusters.
    pub workloads: Workloads,
    /// Interval at which a working kubeconfig is compared with the one on its machine.
    pub kubeconfig_interval: Duration,
    /// Whether the operator has rights only in some namespaces.
    pub(crate) is_limited: bool,
}

/// The error returned when the current state cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum ObserveError {
    /// A request to the Kubernetes API failed.
    #[error("cannot read {what}")]
    Read {
        /// The object that was being read.
        what: String,
        /// The underlying error.
        source: kube::Error,
    },
    /// One of NICO's CRDs is not installed.
    #[error("the CRD for {kinds} is not installed; run: nico crds | kubectl apply -f -")]
    NotInstalled {
        /// The kind, in the plural.
        kinds: &'static str,
    },
    /// A NixosConfiguration of the cluster cannot be deserialized, so the cluster's state is
    /// unknown.
    #[error("cannot parse NixosConfiguration {name}: {problem}; fix or delete it")]
    Configuration {
        /// Name of the NixosConfiguration.
        name: String,
        /// The deserialization error.
        problem: String,
    },
}

impl Categorized for ObserveError {
    fn category(&self) -> Category {
        match self {
            Self::Read { source, .. } => source.category(),
            Self::NotInstalled { .. } => Category::Waiting,
            Self::Configuration { .. } => Category::InvalidInput,
        }
    }
}

pub(crate) fn reading(what: impl Into<String>) -> impl FnOnce(kube::Error) -> ObserveError {
    let what = what.into();
    move |source| ObserveError::Read { what, source }
}

impl Observer {
    /// Reads all state that the plan for a cluster depends on. Returns `None` if the cluster does
    /// not exist.
    pub async fn observe(
        &self,
        namespace: &str,
        name: &str,
        now: Timestamp,
    ) -> Result<Option<Observed>, ObserveError> {
        let clusters: Api<KubernetesCluster> = Api::namespaced(self.client.clone(), namespace);
        let cluster = clusters
            .get_opt(name)
            .await
            .map_err(reading(format!("KubernetesCluster {namespace}/{name}")))?;
        let Some(cluster) = cluster else {
            return Ok(None);
        };
        let is_deleted = cluster.metadata.deletion_timestamp.is_some();
        let is_deleted_indirectly = is_deleted && self.is_deleted_indirectly(namespace).await?;
        // Such a deletion needs neither kind, and their CRDs may be gone already.
        let ((machines, unreadable_machines), found) = match is_deleted_indirectly {
            true => Default::default(),
            false => {
                let members = self.members(&cluster).await?;
                (
                    self.machines(namespace, &cluster, &members.machines)
                        .await?,
                    members.configurations,
                )
            }
        };
        let secrets: Api<Secret> = Api::namespaced(self.client.clone(), namespace);
        let join_token = secret(&secrets, &naming::join_token(name)).await?;
        let kubeconfig = secret(&secrets, &naming::kubeconfig(name)).await?;

        let labeled = secrets::labeled(&secrets, &cluster).await?;
        let owners = found.iter().map(Resource::meta);
        let owners = owners.chain(labeled.iter().map(Resource::meta));
        let claimants = machines.values().filter_map(|it| claimant_uid(it));
        let uids = claimants.chain(owners.flat_map(ownership::owners));
        let deleted_clusters = self.deleted_clusters(namespace, &cluster, uids).await?;
        let ownership = Ownership::new(&cluster, &deleted_clusters);
        let cluster_secrets = labeled.iter().map(Resource::meta);
        let cluster_secrets = cluster_secrets.filter(|metadata| ownership.has_secret(metadata));
        let misowned_secrets = ownership.misowned(cluster_secrets);
        let found = found.into_iter();
        let found: Vec<_> = found.filter(|it| ownership.has_configuration(it)).collect();
        let orphans = ownership.orphans(found.iter().map(Resource::meta));
        let configurations = readable(found)?;
        let all = machines.values().map(AsRef::as_ref);
        let (operations, mut backups, restores) = tokio::try_join!(
            self.oldest_first::<MachineOperation>(namespace),
            self.oldest_first::<EtcdBackup>(namespace),
            self.oldest_first::<EtcdRestore>(namespace),
        )?;
        backups.retain(|it| it.spec.cluster_ref.name == name);
        backups.sort_by_key(EtcdBackup::time);
        let future = backups.extract_if(.., |it| it.is_from_the_future(now));
        let future_backups =
            Vec::from_iter(future.filter(EtcdBackup::is_good).map(|it| it.name_any()));

        let mut observed = Observed {
            is_deleted_indirectly,
            future_backups,
            promotion: None,
            soak_seconds: vec![],
            unlock_problems: BTreeMap::new(),
            surveys: BTreeMap::new(),
            orphans,
            misowned_secrets,
            other_clusters: self.other_clusters(namespace, &cluster),
            configured_by_others: self.configured_by_others(namespace, &ownership),
            source: Source::Unresolved(Problem {
                reason: ClusterReason::Deleting,
                message: "the cluster is being deleted".to_owned(),
                needs_change: false,
            }),
            has_bootstrap_token: match &join_token {
                Some(secret) => text(secret, BOOTSTRAP_TOKEN).is_some(),
                None => {
                    configurations.is_empty() || configurations.values().any(uses_bootstrap_token)
                }
            },
            secrets: Secrets {
                current: secrets::current(&secrets, &cluster, all, join_token.as_ref()).await?,
                copies: secrets::copies(&labeled, &ownership),
                ..secrets::of_token(join_token.as_ref())
            },
            configurations,
            join_token: join_token_state(&ownership, join_token.as_ref()),
            kubeconfig: kubeconfig_state(&ownership, kubeconfig.as_ref()),
            workload: Workload::NotQueried,
            inspections: BTreeMap::new(),
            just_failed: BTreeSet::new(),
            worker_inspections: BTreeMap::new(),
            examinations: BTreeMap::new(),
            pod_tests: BTreeMap::new(),
            evaluation: FlakeEvaluation::Passed,
            comparison: Comparison::Unavailable,
            operations,
            backups,
            restore: restores
                .into_iter()
                .find(|it| it.spec.cluster_ref.name == name && it.is_running()),
            deleted_clusters,
            cluster,
            machines,
            unreadable_machines,
        };
        let stop = observed
            .cluster
            .stop()
            .filter(|it| it.phase().has_deadline() && observed.restore.is_none());
        if let (Some(stop), Some(hosts), false) = (stop, &self.hosts, is_deleted) {
            // A stop has a deadline, and each request to a host or a Git server without power costs a timeout.
            if queries::stop_awaits_backup(&observed, &stop, now) {
                self.inspections.add_to(&mut observed, hosts.as_ref()).await;
                if let KubeconfigState::Published(_) = observed.kubeconfig {
                    observed.workload = self.workload(&observed, kubeconfig.as_ref(), now).await;
                }
            }
        } else if !is_deleted {
            observed.source = self.sources.resolve(&observed.cluster).await;
            self.add_promotion(&mut observed, now).await?;
            observed.evaluation = self.evaluations.poll(&observed);
            if let Some(hosts) = &self.hosts {
                inspections::survey(&mut observed, hosts.as_ref()).await;
            }
            if !observed.has_responded() {
                observed.workload = queries::without_kubeconfig(&observed, now);
            }
            if let Some(hosts) = &self.hosts {
                self.inspections.add_to(&mut observed, hosts.as_ref()).await;
            }
            match &observed.kubeconfig {
                KubeconfigState::Published(_) => {
                    observed.workload = self.workload(&observed, kubeconfig.as_ref(), now).await;
                    if let Some(hosts) = &self.hosts {
                        let inspections = &self.inspections;
                        inspections
                            .add_workers_to(&mut observed, hosts.as_ref(), now)
                            .await;
                    }
                    queries::explain_outage(&mut observed);
                    self.check_gates(&mut observed, now).await;
                    let changed = queries::machines_to_examine(&observed);
                    let new = queries::nodes_to_test(&observed, &changed);
                    let found = self
                        .examine(&observed, &[&changed[..], &new].concat(), false)
                        .await;
                    (observed.pod_tests, observed.examinations) = found
                        .into_iter()
                        .partition(|(name, _)| new.iter().any(|it| it.machine == *name));
                    self.check_for_new_kubeconfig(&mut observed, now).await;
                }
                KubeconfigState::Missing(None) => {
                    observed.workload = queries::without_kubeconfig(&observed, now);
                    observed.kubeconfig = self.retrieve_kubeconfig(&observed).await;
                }
                KubeconfigState::Missing(Some(_)) | KubeconfigState::Verified(_) => {}
            }
            observed.comparison = self
                .evaluations
                .comparisons
                .poll(&observed, now)
                .await
                .unwrap_or_default();
            Box::pin(self.check_upgrade(&mut observed, kubeconfig.as_ref(), now)).await;
            if let Some(hosts) = &self.hosts {
                Box::pin(
                    self.inspections
                        .add_unlocks_to(&mut observed, hosts.as_ref(), now),
                )
                .await;
            }
        } else if queries::needs_volumes(&observed)
            && let KubeconfigState::Published(_) = observed.kubeconfig
        {
            observed.workload = self.workload(&observed, kubeconfig.as_ref(), now).await;
        }
        Ok(Some(observed))
    }

    async fn check_upgrade(
        &self,
        observed: &mut Observed,
        kubeconfig: Option<&Secret>,
        now: Timestamp,
    ) {
        if let Workload::Reachable(_) = observed.workload
            && let Some(minor) = queries::version_to_check(observed, self.hosts.is_none(), now)
            && let Some(text) = kubeconfig.and_then(|it| text(it, "kubeconfig"))
        {
            let uses = self.workloads.removed_apis(observed, &text, minor).await;
            if let Workload::Reachable(view) = &mut observed.workload {
                view.removed_apis = uses;
            }
        }
    }

    async fn check_gates(&self, observed: &mut Observed, now: Timestamp) {
        if let Some(round) = &queries::gate_round(observed)
            && let Some(client) = &self.workloads.client(observed.uid()).await
            && let Workload::Reachable(view) = &mut observed.workload
        {
            let starts_jobs = self.hosts.is_some();
            let check = nico_gates::Check {
                client,
                round,
                starts_jobs,
                now,
            };
            view.gates = check.run(&observed.cluster.spec.rollout().gates).await;
        }
    }

    /// Reads the components of machines, unless the workload cluster is unreachable.
    pub(crate) async fn examine(
        &self,
        observed: &Observed,
        subjects: &[Subject],
        is_baseline: bool,
    ) -> BTreeMap<MachineName, Examination> {
        let client = self.workloads.client(observed.uid()).await;
        let (Workload::Reachable(_), Some(hosts), Some(client)) =
            (&observed.workload, &self.hosts, &client)
        else {
            return BTreeMap::new();
        };
        let sources = examinations::Sources {
            observed,
            hosts: hosts.as_ref(),
            workload_cluster: client,
        };
        self.examinations.run(sources, subjects, is_baseline).await
    }

    /// Lists the objects of the namespace, oldest first. A kind whose CRD was deleted has none.
    async fn oldest_first<K>(&self, namespace: &str) -> Result<Vec<K>, ObserveError>
    where
        K: Resource<DynamicType = (), Scope = NamespaceResourceScope>
            + Clone
            + Debug
            + DeserializeOwned,
    {
        let api: Api<DeserializeGuard<K>> = Api::namespaced(self.client.clone(), namespace);
        let list = match api.list(&ListParams::default()).await {
            Err(kube::Error::Api(status)) if status.code == 404 => return Ok(vec![]),
            other => other.map_err(reading(format!(
                "the {}s in namespace {namespace}",
                K::kind(&())
            )))?,
        };
        let mut objects: Vec<_> = list.into_iter().filter_map(|it| it.0.ok()).collect();
        objects.sort_by_key(ResourceExt::creation_timestamp);
        Ok(objects)
    }

    async fn workload(
        &self,
        observed: &Observed,
        secret: Option<&Secret>,
        now: Timestamp,
    ) -> Workload {
        let Some((secret, text)) =
            secret.and_then(|secret| Some((secret, text(secret, "kubeconfig")?)))
        else {
            return Workload::NotQueried;
        };
        let version = secret.resource_version().unwrap_or_default();
        let (text, version) = match crate::workload::detour(observed, &text) {
            Some((text, address)) => (text, format!("{version} {address}")),
            None => (text, version),
        };
        let detail = match queries::is_rollout_in_progress(observed, now) {
            true => Detail::Rollout,
            false => Detail::Nodes,
        };
        let (strategy, status) = (
            observed.cluster.spec.rollout(),
            observed.cluster.status.as_ref(),
        );
        let query = Query {
            uid: observed.uid(),
            kubeconfig: &text,
            version: &version,
            detail,
            // A preview plans with another spec.
            reads_volumes: self.hosts.is_none() || queries::needs_volumes(observed),
            skip: &strategy.drain.skip,
            disturbed: (strategy.workload_timeout())
                .map(|_| status.map_or(&[][..], |it| &it.disturbed_workloads)),
            distribution: status.and_then(|it| Distribution::parse(it.distribution.as_deref()?)),
            was_state_unknown: observed.was_uncertain(),
        };
        self.workloads.query(&query, now).await
    }
}
