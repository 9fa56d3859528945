//! Everything that was read, or why it was not: the table of kinds.

pub mod index;
mod reading;

use std::fmt;

use futures::FutureExt;
use futures::future::BoxFuture;
use k8s_openapi::api::coordination::v1::Lease;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::facts::deep::DeepFacts;
use crate::facts::flux::{HelmRelease, Kustomization, Source};
use crate::facts::network::{
    EndpointSlice, Gateway, HttpRoute, Ingress, Service, WebhookConfiguration,
};
use crate::facts::nico::{Cluster, Configuration, Machine};
use crate::facts::node::{ApiService, Definition, Event, Namespace, Node};
use crate::facts::platform::{
    AcmeStep, Certificate, Claim, ExternalSecret, Issuer, LonghornVolume, SecretStore, StorageClass,
};
use crate::facts::pod::Pod;
use crate::facts::server::ServerFacts;
use crate::facts::talos::TalosFacts;
use crate::facts::workload::{DaemonSet, Deployment, DisruptionBudget, Job, StatefulSet};
use crate::issue::Layer;

pub(crate) use reading::Listed;
use reading::keep;
pub use reading::{Outcome, Reading};

/// A kind of objects that is read.
#[derive(Debug)]
pub struct Kind {
    /// Its name, as in a manifest.
    pub name: &'static str,
    /// Its API group; empty for the core group.
    pub group: &'static str,
    /// Versions that are understood, the best first.
    pub versions: &'static [&'static str],
    /// Its name in URLs.
    pub plural: &'static str,
    /// Where its objects are looked for.
    pub scope: Scope,
    /// Whether every cluster serves it; the others are known by their group.
    pub is_built_in: bool,
    /// The layer that cannot be judged without it.
    pub layer: Layer,
    /// When it is read.
    pub read_when: ReadWhen,
}

impl Kind {
    /// Whether only the metadata is asked for: definitions carry large schemas that nobody needs.
    pub(crate) fn is_metadata_enough(&self) -> bool {
        self.name == "CustomResourceDefinition"
    }
}

/// Where objects of a kind are looked for when one namespace is asked about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// They have no namespace.
    Cluster,
    /// In that namespace.
    Namespace,
    /// Everywhere, for what a namespace holds often comes from another one; in that namespace
    /// alone when the rest may not be read.
    Everywhere,
}

/// When a kind is read.
#[derive(Clone, Copy)]
pub enum ReadWhen {
    /// Always.
    First,
    /// Only when something in what was read first calls for it.
    IfNeeded(fn(&World) -> bool),
}

impl fmt::Debug for ReadWhen {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::First => "First",
            Self::IfNeeded(_) => "IfNeeded",
        })
    }
}

/// A result that is to be put into its place.
pub(crate) type Fill = Box<dyn FnOnce(&mut World) + Send>;

/// A source of objects.
pub(crate) trait Lister: Send {
    /// All objects of a kind.
    fn list<T>(self, kind: &'static Kind) -> impl Future<Output = Reading<T>> + Send
    where
        T: DeserializeOwned + Listed + Send;
}

macro_rules! kinds {
    ($($(#[$doc:meta])* $field:ident: $facts:ident = $name:literal, $group:literal, [$($version:literal),+], $plural:literal, $scope:ident, $built_in:literal, $layer:ident, $read_when:expr;)+) => {
        /// Everything that was read, or why it was not.
        #[derive(Clone, Debug, Default)]
        pub struct World {
            /// What the API server says of itself, a check a line; `Err` says why it says nothing.
            pub checks: Option<Result<Vec<String>, String>>,
            /// The namespace that is asked about; all when there is none.
            pub namespace: Option<String>,
            /// What was asked beside the lists; nothing unless that was wanted.
            pub deep: DeepFacts,
            /// The answers of Talos; none unless it was asked.
            pub talos: Option<TalosFacts>,
            /// The state of the NICO server that this API is or is managed by; empty if there is none.
            pub server: ServerFacts,
            $($(#[$doc])* pub $field: Reading<$facts>,)+
        }

        /// All kinds that are read, in the order of their layers.
        pub static KINDS: &[Kind] = &[$(Kind {
            name: $name,
            group: $group,
            versions: &[$($version),+],
            plural: $plural,
            scope: Scope::$scope,
            is_built_in: $built_in,
            layer: Layer::$layer,
            read_when: $read_when,
        },)+];

        impl World {
            /// How reading went, for each kind.
            pub fn outcomes(&self) -> impl Iterator<Item = (&'static Kind, &Outcome, usize)> {
                let outcomes = [$((&self.$field.outcome, self.$field.items.len()),)+];
                KINDS.iter().zip(outcomes).map(|(kind, (outcome, count))| (kind, outcome, count))
            }

            /// Forgets the objects of some kinds, as if reading them had gone like this.
            pub fn forget(&mut self, is_lost: impl Fn(&Kind) -> bool, outcome: &Outcome) {
                let mut kinds = KINDS.iter();
                $(if kinds.next().is_some_and(&is_lost) {
                    self.$field = Reading { items: vec![], outcome: outcome.clone() };
                })+
            }

            /// Puts objects into their places as if they had been listed. What is of no kind that
            /// is read is given back.
            pub fn with_objects(mut self, objects: Vec<Value>) -> (Self, Vec<Value>) {
                $(if self.$field.outcome == Outcome::NotAsked {
                    self.$field.outcome = Outcome::Known { malformed: vec![] };
                })+
                let mut others = vec![];
                for object in objects {
                    let kind = object["kind"].as_str().unwrap_or_default().to_owned();
                    let version = object["apiVersion"].as_str().unwrap_or_default().to_owned();
                    let group = version.rsplit_once('/').map_or("", |(group, _)| group);
                    match (kind.as_str(), group) {
                        $(($name, $group) => keep($name, &mut self.$field, object),)+
                        _ => others.push(object),
                    }
                }
                $(self.$field.sort();)+
                (self, others)
            }
        }

        /// The question for a kind, still to be asked.
        pub(crate) fn ask<'a>(kind: &'static Kind, lister: impl Lister + 'a) -> BoxFuture<'a, Fill> {
            match (kind.name, kind.group) {
                $(($name, $group) => async move {
                    let reading: Reading<$facts> = lister.list(kind).await;
                    Box::new(move |world: &mut World| world.$field = reading) as Fill
                }.boxed(),)+
                _ => unreachable!("every kind of the table has its place"),
            }
        }
    };
}

kinds! {
    /// Namespaces.
    namespaces: Namespace = "Namespace", "", ["v1"], "namespaces", Cluster, true, ApiServer, ReadWhen::First;
    /// Definitions of custom resources.
    definitions: Definition = "CustomResourceDefinition", "apiextensions.k8s.io", ["v1"], "customresourcedefinitions", Cluster, true, ApiServer, ReadWhen::First;
    /// What serves parts of the API.
    api_services: ApiService = "APIService", "apiregistration.k8s.io", ["v1"], "apiservices", Cluster, false, ApiServer, ReadWhen::First;
    /// Who is asked before something is written.
    validating_webhooks: WebhookConfiguration = "ValidatingWebhookConfiguration", "admissionregistration.k8s.io", ["v1"], "validatingwebhookconfigurations", Cluster, true, ApiServer, ReadWhen::IfNeeded(needed::webhooks);
    /// Who may change what is written.
    mutating_webhooks: WebhookConfiguration = "MutatingWebhookConfiguration", "admissionregistration.k8s.io", ["v1"], "mutatingwebhookconfigurations", Cluster, true, ApiServer, ReadWhen::IfNeeded(needed::webhooks);
    /// Nodes.
    nodes: Node = "Node", "", ["v1"], "nodes", Cluster, true, Nodes, ReadWhen::First;
    /// Services.
    services: Service = "Service", "", ["v1"], "services", Namespace, true, Network, ReadWhen::First;
    /// What is behind Services.
    endpoints: EndpointSlice = "EndpointSlice", "discovery.k8s.io", ["v1"], "endpointslices", Namespace, true, Network, ReadWhen::First;
    /// Claims.
    claims: Claim = "PersistentVolumeClaim", "", ["v1"], "persistentvolumeclaims", Namespace, true, Storage, ReadWhen::First;
    /// Classes of storage.
    storage_classes: StorageClass = "StorageClass", "storage.k8s.io", ["v1"], "storageclasses", Cluster, true, Storage, ReadWhen::IfNeeded(needed::storage_classes);
    /// Volumes of Longhorn.
    longhorn_volumes: LonghornVolume = "Volume", "longhorn.io", ["v1beta2", "v1beta1"], "volumes", Everywhere, false, Storage, ReadWhen::First;
    /// Git repositories.
    git_repositories: Source = "GitRepository", "source.toolkit.fluxcd.io", ["v1", "v1beta2"], "gitrepositories", Everywhere, false, Flux, ReadWhen::First;
    /// OCI repositories.
    oci_repositories: Source = "OCIRepository", "source.toolkit.fluxcd.io", ["v1", "v1beta2"], "ocirepositories", Everywhere, false, Flux, ReadWhen::First;
    /// Helm repositories.
    helm_repositories: Source = "HelmRepository", "source.toolkit.fluxcd.io", ["v1", "v1beta2"], "helmrepositories", Everywhere, false, Flux, ReadWhen::First;
    /// Helm charts.
    helm_charts: Source = "HelmChart", "source.toolkit.fluxcd.io", ["v1", "v1beta2"], "helmcharts", Everywhere, false, Flux, ReadWhen::First;
    /// Buckets.
    buckets: Source = "Bucket", "source.toolkit.fluxcd.io", ["v1", "v1beta2"], "buckets", Everywhere, false, Flux, ReadWhen::IfNeeded(needed::buckets);
    /// Artifacts that controllers other than source-controller produce.
    external_artifacts: Source = "ExternalArtifact", "source.toolkit.fluxcd.io", ["v1"], "externalartifacts", Everywhere, false, Flux, ReadWhen::IfNeeded(needed::external_artifacts);
    /// Kustomizations.
    kustomizations: Kustomization = "Kustomization", "kustomize.toolkit.fluxcd.io", ["v1", "v1beta2"], "kustomizations", Everywhere, false, Flux, ReadWhen::First;
    /// Helm releases.
    helm_releases: HelmRelease = "HelmRelease", "helm.toolkit.fluxcd.io", ["v2", "v2beta2", "v2beta1"], "helmreleases", Everywhere, false, Flux, ReadWhen::First;
    /// Certificates.
    certificates: Certificate = "Certificate", "cert-manager.io", ["v1"], "certificates", Namespace, false, Platform, ReadWhen::First;
    /// Issuers of a namespace.
    issuers: Issuer = "Issuer", "cert-manager.io", ["v1"], "issuers", Namespace, false, Platform, ReadWhen::First;
    /// Issuers of the cluster.
    cluster_issuers: Issuer = "ClusterIssuer", "cert-manager.io", ["v1"], "clusterissuers", Cluster, false, Platform, ReadWhen::First;
    /// Orders of certificates.
    orders: AcmeStep = "Order", "acme.cert-manager.io", ["v1"], "orders", Namespace, false, Platform, ReadWhen::IfNeeded(needed::orders);
    /// Proofs of domains.
    challenges: AcmeStep = "Challenge", "acme.cert-manager.io", ["v1"], "challenges", Namespace, false, Platform, ReadWhen::IfNeeded(needed::challenges);
    /// Secrets from elsewhere.
    external_secrets: ExternalSecret = "ExternalSecret", "external-secrets.io", ["v1", "v1beta1"], "externalsecrets", Namespace, false, Platform, ReadWhen::First;
    /// Where they come from.
    secret_stores: SecretStore = "SecretStore", "external-secrets.io", ["v1", "v1beta1"], "secretstores", Namespace, false, Platform, ReadWhen::First;
    /// Where they come from, for the whole cluster.
    cluster_secret_stores: SecretStore = "ClusterSecretStore", "external-secrets.io", ["v1", "v1beta1"], "clustersecretstores", Cluster, false, Platform, ReadWhen::First;
    /// Gateways.
    gateways: Gateway = "Gateway", "gateway.networking.k8s.io", ["v1", "v1beta1"], "gateways", Everywhere, false, Platform, ReadWhen::First;
    /// Routes.
    http_routes: HttpRoute = "HTTPRoute", "gateway.networking.k8s.io", ["v1", "v1beta1"], "httproutes", Namespace, false, Platform, ReadWhen::First;
    /// Ingresses.
    ingresses: Ingress = "Ingress", "networking.k8s.io", ["v1"], "ingresses", Namespace, true, Platform, ReadWhen::First;
    /// Pods.
    pods: Pod = "Pod", "", ["v1"], "pods", Namespace, true, Workloads, ReadWhen::First;
    /// Warnings.
    events: Event = "Event", "", ["v1"], "events", Namespace, true, Workloads, ReadWhen::First;
    /// Deployments.
    deployments: Deployment = "Deployment", "apps", ["v1"], "deployments", Namespace, true, Workloads, ReadWhen::First;
    /// StatefulSets.
    stateful_sets: StatefulSet = "StatefulSet", "apps", ["v1"], "statefulsets", Namespace, true, Workloads, ReadWhen::First;
    /// DaemonSets.
    daemon_sets: DaemonSet = "DaemonSet", "apps", ["v1"], "daemonsets", Namespace, true, Workloads, ReadWhen::First;
    /// Jobs.
    jobs: Job = "Job", "batch", ["v1"], "jobs", Namespace, true, Workloads, ReadWhen::First;
    /// What limits that Pods are taken away.
    disruption_budgets: DisruptionBudget = "PodDisruptionBudget", "policy", ["v1"], "poddisruptionbudgets", Namespace, true, Workloads, ReadWhen::IfNeeded(needed::disruption_budgets);
    /// Machines.
    machines: Machine = "Machine", "nio.homystack.com", ["v1alpha1"], "machines", Everywhere, false, Nico, ReadWhen::First;
    /// What machines run.
    configurations: Configuration = "NixosConfiguration", "nio.homystack.com", ["v1alpha1"], "nixosconfigurations", Everywhere, false, Nico, ReadWhen::First;
    /// Clusters.
    clusters: Cluster = "KubernetesCluster", "nico.homystack.com", ["v1alpha1"], "kubernetesclusters", Everywhere, false, Nico, ReadWhen::First;
    /// The Leases of NICO's operators.
    leases: Lease = "Lease", "coordination.k8s.io", ["v1"], "leases", Everywhere, true, Nico, ReadWhen::IfNeeded(needed::leases);
}

/// What calls for a second look.
mod needed {
    use super::{Outcome, World};
    use crate::facts::meta::condition;

    /// A webhook matters when what it asks does not answer.
    pub(super) fn webhooks(world: &World) -> bool {
        !world.endpoints.is_known()
            || super::index::Index::new(world)
                .services_without_endpoints()
                .next()
                .is_some()
    }

    pub(super) fn leases(world: &World) -> bool {
        matches!(world.machines.outcome, Outcome::Known { .. })
    }

    pub(super) fn storage_classes(world: &World) -> bool {
        world
            .claims
            .iter()
            .any(|claim| claim.status.phase == "Pending")
    }

    pub(super) fn buckets(world: &World) -> bool {
        let of_kustomizations = world.kustomizations.iter().map(|one| &one.spec.source_ref);
        let of_charts = world.helm_charts.iter().map(|one| &one.spec.source_ref);
        of_kustomizations
            .chain(of_charts)
            .any(|source| source.kind == "Bucket")
    }

    pub(super) fn external_artifacts(world: &World) -> bool {
        let of_kustomizations = world.kustomizations.iter().map(|one| &one.spec.source_ref);
        let of_releases = world
            .helm_releases
            .iter()
            .filter_map(|one| one.spec.chart_ref.as_ref());
        of_kustomizations
            .chain(of_releases)
            .any(|source| source.kind == "ExternalArtifact")
    }

    pub(super) fn challenges(world: &World) -> bool {
        world.certificates.iter().any(|certificate| {
            condition(&certificate.status.conditions, "Ready").is_none_or(|ready| !ready.is_true())
        })
    }

    /// An Order that has Challenges waits for them, and they say why.
    pub(super) fn orders(world: &World) -> bool {
        let were_asked = world.challenges.outcome != Outcome::NotAsked;
        challenges(world) && were_asked && world.challenges.items.is_empty()
    }

    /// A budget matters to who wants to empty a Node.
    pub(super) fn disruption_budgets(world: &World) -> bool {
        world.nodes.iter().any(|node| node.spec.unschedulable)
    }
}
