//! The state of a machine's host, and the operations that restart it.

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::Change;
use nico_api::machine::OperatingSystem;
use nico_api::machine_operation::OperationPhase;
use nico_api::names::MachineName;
use nico_api::{MachineOperation, labels};
use nico_distribution::{ApiServer, LocalEtcd, Service};
use nico_etcd::MemberId;

use super::health_check::HealthCheck;
use super::inventory::Inventory;
use super::nodeless;

/// The state of a host, apart from its Node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Host {
    /// Whether NICO can change the host: it is reachable over SSH, is not in maintenance, and is not
    /// the host of another Machine.
    pub is_available: bool,
    /// Whether the host has booted an installer.
    pub is_installer: bool,
    /// Whether the Machine's status names a commit that was applied, and not removed since.
    pub has_applied_commit: bool,
    /// The host's own API server.
    pub api_server: ApiServer,
    /// Whether the API server began to fail so recently that it may only be slow or restarting.
    pub has_just_failed: bool,
    /// The host's own etcd member.
    pub etcd: LocalEtcd,
    /// The service that runs Kubernetes.
    pub service: Service,
    /// Whether the host is a control plane that registers no Node.
    pub is_nodeless: bool,
    /// The version of the API server, if the host has no Node that reports one.
    pub version: Option<String>,
    /// Whether an inspection was attempted. `nico plan` attempts none.
    pub was_inspected: bool,
    /// The reason why the host could not be inspected.
    pub error: Option<String>,
}

impl Host {
    pub(super) fn of(inventory: &Inventory<'_>, name: &MachineName) -> Self {
        let view = inventory.get(name);
        let inspection = view.inspected();
        Self {
            is_available: view.machine.is_some_and(|it| {
                it.is_discoverable() && !it.is_in_maintenance() && it.duplicate().is_none()
            }),
            is_installer: view.machine.is_some_and(|it| {
                it.facts().operating_system() == Some(OperatingSystem::Installer)
            }),
            has_applied_commit: view
                .machine
                .and_then(|it| it.status.as_ref())
                .is_some_and(|it| it.applied_commit.is_some()),
            api_server: inventory.api_server(name),
            has_just_failed: inventory.observed.just_failed.contains(name),
            etcd: inspection.map_or(LocalEtcd::Unknown, |it| it.etcd.clone()),
            service: inventory
                .inspected(name)
                .map(|it| it.service)
                .unwrap_or_default(),
            is_nodeless: view.is_nodeless,
            version: (view.is_nodeless.then(|| nodeless::version(inventory, name))).flatten(),
            was_inspected: view.inspection.is_some(),
            error: view.inspection.and_then(|it| it.as_ref().err().cloned()),
        }
    }

    /// The reason why the host's API server is not ready; `None` if it is ready or cannot be checked.
    pub fn api_problem(&self) -> Option<&str> {
        match &self.api_server {
            ApiServer::NotReady(cause) => Some(cause),
            ApiServer::Ready | ApiServer::Unknown => None,
        }
    }
}

/// A MachineOperation that has to pass the disruption check.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Operation {
    /// The operation's name.
    pub name: String,
    /// The operation's uid.
    pub uid: String,
    /// The operation's resourceVersion.
    pub version: String,
    /// The etcd member that the operation removes; `None` for a reboot or a restart.
    pub etcd_member: Option<MemberId>,
    /// Whether the operation has been approved.
    pub is_approved: bool,
    /// The expiry of the approval's permit; `None` for a user's own approval.
    pub permit_expires: Option<Timestamp>,
    /// Whether the operation has started.
    pub has_started: bool,
    /// The time at which the operation succeeded or failed.
    pub finished_at: Option<Timestamp>,
    /// The evidence that the node is healthy afterwards.
    pub health_check: HealthCheck,
}

impl Operation {
    /// The kind of change that the operation makes.
    pub(super) fn change(&self) -> Change {
        match self.etcd_member {
            Some(_) => Change::Remove,
            None => Change::Reboot,
        }
    }

    /// Converts a reboot, a restart, or a user's removal of an etcd member. Returns `None` for any other operation.
    pub(super) fn of(operation: &MachineOperation) -> Option<Self> {
        let status = operation.status.as_ref();
        let is_users = !operation.labels().contains_key(labels::CLUSTER);
        let member = operation
            .spec
            .etcd_member
            .as_ref()
            .filter(|_| is_users && !operation.is_finished());
        let etcd_member = member.and_then(|id| id.parse().ok());
        (operation.spec.type_.is_disruptive() || etcd_member.is_some()).then(|| Self {
            version: operation.resource_version().unwrap_or_default(),
            etcd_member,
            permit_expires: labels::permit_expiry(operation),
            has_started: operation.phase() != OperationPhase::Pending,
            name: operation.name_any(),
            uid: operation.uid().unwrap_or_default(),
            is_approved: operation.is_approved(),
            finished_at: status.and_then(|status| Some(status.finished_at.as_ref()?.0)),
            health_check: HealthCheck::parse(operation.annotations().get(labels::HEALTH_CHECK)),
        })
    }
}
