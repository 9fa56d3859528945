//! The snapshot of observed state on which the planner decides.
//!
//! This module only defines data: the cluster controller fills it in, and [`crate::plan`] reads it.

pub mod components;
pub mod pods;
mod workload;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::comparison::Verdict;
use nico_api::kubernetes_cluster::Plane;
use nico_api::kubernetes_cluster::conditions::NODES_HEALTHY;
use nico_api::names::{CommitId, GitUrl, MachineName};
use nico_api::reason::ClusterReason;
use nico_api::{
    EtcdBackup, EtcdRestore, KubernetesCluster, Machine, MachineOperation, NixosConfiguration,
    condition, labels,
};
use nico_distribution::{EarlierCluster, Inspection};

use crate::kubeconfig::{Contents, Kubeconfig};
use crate::naming;
use crate::role::Role;
use crate::secrets::Secrets;

pub use workload::{
    Etcd, EtcdMember, EtcdObject, GateResult, LocalVolume, Node, StartingPod, View, Workload,
};

/// All the state that the planner needs for one cluster.
#[derive(Clone, Debug)]
pub struct Observed {
    /// The KubernetesCluster, as stored in the management cluster.
    pub cluster: KubernetesCluster,
    /// Whether the cluster is being deleted together with its namespace or its CRD. That is no request to reset
    /// its hosts.
    pub is_deleted_indirectly: bool,
    /// All Machines of the namespace. Those that the cluster has claimed are up to date. The others
    /// may be slightly stale, so a Machine that appears to be free counts as claimed only after the
    /// API server has accepted the write of the claim.
    pub machines: BTreeMap<MachineName, Arc<Machine>>,
    /// The Machines that exist but cannot be deserialized, each with its error.
    pub unreadable_machines: BTreeMap<String, String>,
    /// The other clusters of the namespace.
    pub other_clusters: Vec<OtherCluster>,
    /// The uids of deleted clusters whose claims are still on Machines.
    pub deleted_clusters: BTreeSet<String>,
    /// The NixosConfigurations of the cluster, by name.
    pub configurations: BTreeMap<String, NixosConfiguration>,
    /// The NixosConfigurations whose owner uid no longer exists, because the cluster was restored
    /// from a backup or copied from another management cluster.
    pub orphans: Vec<ObjectVersion>,
    /// The cluster's Secrets whose owner reference has to be added or removed.
    /// [`crate::secrets::have_owner`] decides whether they should have one.
    pub misowned_secrets: Vec<ObjectVersion>,
    /// The machines with a NixosConfiguration that this cluster did not create, each with that
    /// configuration's name. May be slightly stale.
    pub configured_by_others: BTreeMap<MachineName, String>,
    /// The result of resolving `spec.gitRepo` and `spec.ref`.
    pub source: Source,
    /// The decision by which `source` has a promoted commit.
    pub promotion: Option<Box<nico_api::kubernetes_cluster::PromotionStatus>>,
    /// The causes for which [hosts](crate::plan::queries::unlocks_to_test) cannot unlock their disks.
    pub unlock_problems: BTreeMap<MachineName, String>,
    /// The soak times of the clusters that follow this one.
    pub soak_seconds: Vec<i64>,
    /// The evaluation of the [configurations of a pending adoption](crate::plan::queries::configurations_to_evaluate).
    pub evaluation: FlakeEvaluation,
    /// The [comparison](crate::plan::queries::commits_to_compare) of a new commit with the last one.
    pub comparison: Comparison,
    /// The join token Secret.
    pub join_token: OwnedSecret,
    /// Whether the join token Secret also has a kubeadm bootstrap token, or will be created with one.
    pub has_bootstrap_token: bool,
    /// The Secrets that the machines use, and their copies.
    pub secrets: Secrets,
    /// The kubeconfig Secret, or the reason why it does not exist yet.
    pub kubeconfig: KubeconfigState,
    /// The state of the workload cluster, as its API server reports it.
    pub workload: Workload,
    /// The state of Kubernetes on each [inspected host](crate::plan::queries::hosts_to_inspect),
    /// or the SSH error.
    pub inspections: BTreeMap<MachineName, Result<Inspection, String>>,
    /// The inspected hosts whose control plane began to fail so recently that it may only be slow or
    /// restarting.
    pub just_failed: BTreeSet<MachineName>,
    /// The state of Kubernetes on each [inspected worker](crate::plan::queries::workers_to_inspect)
    /// that responded.
    pub worker_inspections: BTreeMap<MachineName, Inspection>,
    /// The traces of an earlier cluster on each [surveyed host](crate::plan::queries::hosts_to_survey), or the SSH error.
    pub surveys: BTreeMap<MachineName, Result<EarlierCluster, String>>,
    /// The components of the machines that are [being checked](crate::plan::queries::machines_to_examine), or
    /// [about to be updated](crate::plan::Plan::to_examine).
    pub examinations: BTreeMap<MachineName, components::Examination>,
    /// The results of the [Pod tests](crate::plan::queries::nodes_to_test) on nodes that have joined.
    pub pod_tests: BTreeMap<MachineName, components::Examination>,
    /// The MachineOperations of the namespace, oldest first.
    pub operations: Vec<MachineOperation>,
    /// The cluster's EtcdBackups, oldest first.
    pub backups: Vec<EtcdBackup>,
    /// The names of its good backups whose time has not come yet. Their age is unknown, so they are not among `backups`.
    pub future_backups: Vec<String>,
    /// The cluster's EtcdRestore that is running.
    pub restore: Option<EtcdRestore>,
}

/// The state of the operator's evaluation of a flake.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum FlakeEvaluation {
    /// Every output evaluates, or none has to.
    #[default]
    Passed,
    /// There is no result yet.
    Running,
    /// The flake cannot be fetched or evaluated, with the error message.
    Failed(String),
}

/// The state of the comparison of two commits.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Comparison {
    /// Nothing compares commits, as in a preview, so each new one counts as different.
    #[default]
    Unavailable,
    /// There is no result yet.
    Running,
    /// The comparison has ended. The source may have moved on since.
    Done {
        /// The earlier commit.
        from: CommitId,
        /// The later commit.
        to: CommitId,
        /// The result.
        verdict: Verdict,
    },
}

/// The name and version of an observed object.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ObjectVersion {
    /// The object's name.
    pub name: String,
    /// The observed resourceVersion.
    pub version: String,
}

/// Another cluster of the namespace, which may compete for the same machines.
#[derive(Clone, Debug, PartialEq)]
pub struct OtherCluster {
    /// The cluster's name.
    pub name: String,
    /// The cluster's uid.
    pub uid: String,
    /// The cluster's creation time.
    pub created: Timestamp,
    /// The cluster's `spec.controlPlane`.
    pub control_plane: Plane,
    /// The cluster's `spec.dataPlane`.
    pub data_plane: Plane,
    /// Whether the cluster has configured a machine. From then on, it no longer gives up its
    /// claimed machines to a competing cluster.
    pub started: bool,
}

/// The result of resolving a Git repository and reference.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    /// The reference resolves to a commit.
    Resolved {
        /// The repository.
        repository: GitUrl,
        /// The commit.
        commit: CommitId,
    },
    /// The reference could not be resolved yet.
    Unresolved(Problem),
}

/// A problem to report in a condition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The reason of the condition.
    pub reason: ClusterReason,
    /// The message of the condition.
    pub message: String,
    /// Whether the problem persists until a user changes something.
    pub needs_change: bool,
}

/// The state of a Secret that the cluster normally creates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OwnedSecret {
    /// The Secret does not exist.
    Missing,
    /// The Secret exists, and the cluster created it.
    Ours {
        /// The Secret's uid, so that a new Secret with the same name is not deleted.
        uid: String,
    },
    /// Someone else created a usable Secret with that name. The cluster uses it but never changes it.
    Foreign,
    /// The Secret exists but cannot be used.
    Unusable(Problem),
}

/// The state of the workload cluster's kubeconfig.
#[derive(Clone, Debug)]
pub enum KubeconfigState {
    /// The kubeconfig is stored in its Secret.
    Published(Published),
    /// The kubeconfig was read from a machine and verified with a request, but is not stored yet.
    Verified(Kubeconfig),
    /// No working kubeconfig has been found.
    Missing(Option<Problem>),
}

/// A kubeconfig in its Secret.
#[derive(Clone, Debug)]
pub struct Published {
    /// The Secret's uid.
    pub uid: String,
    /// The Secret's resourceVersion.
    pub version: String,
    /// The machine that the kubeconfig was read from, if the Secret records it.
    pub machine: Option<MachineName>,
    /// The parsed kubeconfig, or the parse error.
    pub contents: Result<Contents, String>,
    /// A kubeconfig that was read from a machine and verified during this reconcile, if any.
    pub found: Option<Kubeconfig>,
    /// The reason why the last attempt to read a kubeconfig from the machines failed.
    pub problem: Option<Problem>,
}

/// The claim on a Machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Claim<'a> {
    /// The Machine is unclaimed, or claimed by a cluster that no longer exists.
    None,
    /// The Machine is claimed by this cluster.
    Ours(Role),
    /// The Machine is claimed by another cluster.
    Other {
        /// The other cluster's name.
        cluster: &'a str,
        /// The other cluster's uid, if the claim has one.
        uid: Option<&'a str>,
    },
}

impl Observed {
    /// The name of the cluster.
    pub fn name(&self) -> String {
        self.cluster.name_any()
    }

    /// The uid of the cluster; empty only for an object that the API never stored.
    pub fn uid(&self) -> &str {
        self.cluster.metadata.uid.as_deref().unwrap_or_default()
    }

    /// The claim on a Machine.
    pub fn claim<'a>(&self, machine: &'a Machine) -> Claim<'a> {
        let Some(cluster) = machine.label(labels::CLUSTER) else {
            return Claim::None;
        };
        let uid = claimant_uid(machine);
        match uid {
            Some(uid) if uid == self.uid() => machine
                .label(labels::ROLE)
                .and_then(Role::from_label)
                .map_or(Claim::None, Claim::Ours),
            Some(uid) if self.deleted_clusters.contains(uid) => Claim::None,
            None if cluster == naming::label_value(&self.name()) => Claim::None,
            _ => Claim::Other { cluster, uid },
        }
    }

    /// The machines that the cluster has claimed for a role, sorted by name.
    pub fn claimed(&self, role: Role) -> impl Iterator<Item = &MachineName> {
        self.machines
            .iter()
            .filter(move |(_, machine)| self.claim(machine) == Claim::Ours(role))
            .map(|(name, _)| name)
    }

    /// Whether a machine had this role before the cluster was restored from a backup: its claim has
    /// this cluster's name, but a uid that no longer exists.
    pub(crate) fn had_role(&self, machine: &Machine, role: Role) -> bool {
        let cluster = naming::label_value(&self.name());
        let is_gone = claimant_uid(machine).is_some_and(|uid| self.deleted_clusters.contains(uid));
        is_gone
            && machine.label(labels::CLUSTER) == Some(&cluster)
            && machine.label(labels::ROLE) == Some(role.as_str())
    }

    /// The NixosConfiguration of a machine, if it exists.
    pub fn configuration_of(&self, machine: &MachineName) -> Option<&NixosConfiguration> {
        self.configurations
            .values()
            .find(|configuration| configuration.spec.machine_ref.name == machine.as_str())
    }

    /// Whether a configuration goes away for good: the cluster has approved its removal, or it is being
    /// garbage-collected. The cluster replaces any other configuration that is deleted.
    pub(crate) fn is_being_removed(&self, configuration: &NixosConfiguration) -> bool {
        let is_owned = || {
            configuration
                .owning_cluster()
                .is_some_and(|it| it.uid == self.uid())
        };
        configuration.is_removal_approved()
            || configuration.metadata.deletion_timestamp.is_some() && !is_owned()
    }

    /// If another NICO server has taken over one of the cluster's hosts, returns a message that names it.
    pub(crate) fn other_server(&self) -> Option<&str> {
        let machines = self.machines.values();
        let mut claimed = machines.filter(|it| matches!(self.claim(it), Claim::Ours(_)));
        claimed.find_map(|it| it.other_server())
    }

    /// Whether the last status reported the state of the workload cluster as unknown.
    pub fn was_uncertain(&self) -> bool {
        let status = self.cluster.status.as_ref();
        let mut conditions = status.into_iter().flat_map(|status| &status.conditions);
        conditions.any(|condition| {
            condition.status == "Unknown"
                && condition.reason == ClusterReason::ClusterUnreachable.as_str()
        })
    }

    /// Whether the last status reported a long outage, during which its Nodes were not counted as ready.
    fn was_long_unreachable(&self) -> bool {
        let status = self.cluster.status.as_ref();
        let nodes = status.and_then(|status| condition::find(&status.conditions, NODES_HEALTHY));
        nodes.is_some_and(|nodes| nodes.reason == ClusterReason::ClusterUnreachable.as_str())
    }

    /// Whether the workload cluster has been unreachable for so long that its last response says
    /// nothing about its Nodes. The outage may have begun before the operator started.
    pub(crate) fn has_stale_nodes(&self, now: Timestamp) -> bool {
        let is_unreachable = matches!(self.workload, Workload::Unreachable { .. });
        self.workload.is_long_unreachable(now) || is_unreachable && self.was_long_unreachable()
    }

    /// Whether the workload cluster has ever been reachable.
    pub fn has_responded(&self) -> bool {
        matches!(self.kubeconfig, KubeconfigState::Published(_))
            || matches!(self.workload, Workload::Unreachable { .. })
    }

    /// Whether machines may already use a join token, in which case a new token must not be generated.
    pub(crate) fn has_token_on_machines(&self) -> bool {
        let is_configured = |machine: &Arc<Machine>| {
            matches!(self.claim(machine), Claim::Ours(_))
                && machine.status.iter().any(|it| it.applied_commit.is_some())
        };
        !self.configurations.is_empty()
            || self.has_responded()
            || self.machines.values().any(is_configured)
    }

    /// Whether this cluster has ever created a configuration for a machine. After a restore, the
    /// kubeconfig may be the only evidence.
    pub fn has_started(&self) -> bool {
        !self.configurations.is_empty()
            || self.has_responded()
            || self
                .cluster
                .status
                .as_ref()
                .is_some_and(|status| !status.applied_machines.is_empty())
    }
}

/// The uid of the cluster that claimed a machine.
pub fn claimant_uid(machine: &Machine) -> Option<&str> {
    machine
        .metadata
        .annotations
        .as_ref()
        .and_then(|annotations| annotations.get(labels::CLUSTER_UID))
        .map(String::as_str)
}
