//! The observations of a machine's host from which its [facts](super::facts) are derived.
//!
//! The evidence is not stored in the state of a machine, so no rule can draw conclusions of its own from it.

use nico_api::machine::OperatingSystem;
use nico_api::names::MachineName;
use nico_distribution::{ApiServer, LocalEtcd, Service};

use super::drift;
use super::host::ControlPlane;
use super::inventory::Inventory;
use super::progress::has_run;

/// The observations of one host.
#[derive(Clone, Debug, Default)]
pub(crate) struct Evidence {
    /// The outcome of the inspection; `None` if none was attempted, as in `nico plan`.
    pub(crate) inspection: Option<Result<(), String>>,
    /// The host's own API server.
    pub(crate) api_server: ApiServer,
    /// The problem of the controller manager, the scheduler or the virtual IP.
    pub(crate) component_problem: Option<String>,
    /// Whether the control plane began to fail so recently that it may only be slow or restarting.
    pub(crate) has_just_failed: bool,
    /// The host's own etcd member.
    pub(crate) etcd: LocalEtcd,
    /// Whether that member has started, and waits for a quorum before it responds.
    pub(crate) etcd_listens: bool,
    /// The service that runs Kubernetes.
    pub(crate) service: Service,
    /// Whether the host has another `/etc/machine-id` than its Node.
    pub(crate) has_new_machine_id: bool,
    /// Whether the host has lost the cluster's data; `None` if only an inspection could tell, and there is none.
    pub(crate) has_lost_data: Option<bool>,
    /// Whether the host has booted an installer.
    pub(crate) is_installer: bool,
    /// Whether the host runs Kubernetes, but not the cluster's distribution.
    pub(crate) is_foreign: bool,
    /// Whether the Machine's status names a commit that was applied, and not removed since.
    pub(crate) has_applied_commit: bool,
    /// Whether the configuration was restored from a backup, and so is no record of what the host has run.
    pub(crate) is_orphan: bool,
}

impl Evidence {
    pub(crate) fn of(inventory: &Inventory<'_>, name: &MachineName) -> Self {
        let (observed, view) = (inventory.observed, inventory.get(name));
        let configuration = view.configuration.and_then(|it| it.metadata.name.as_ref());
        let status = view.machine.and_then(|it| it.status.as_ref());
        let system = view.machine.and_then(|it| it.facts().operating_system());
        Self {
            inspection: (view.inspection).map(|it| it.as_ref().map(drop).map_err(Clone::clone)),
            api_server: inventory.api_server(name),
            component_problem: inventory.component_problem(name),
            has_just_failed: observed.just_failed.contains(name),
            etcd: (view.inspected()).map_or(LocalEtcd::Unknown, |it| it.etcd.clone()),
            etcd_listens: view.inspected().is_some_and(|it| it.etcd_listens),
            service: (inventory.inspected(name)).map_or_else(Service::default, |it| it.service),
            has_new_machine_id: view.has_new_machine_id(),
            has_lost_data: has_lost_data(inventory, name),
            is_installer: system == Some(OperatingSystem::Installer),
            is_foreign: (view.inspected().zip(inventory.distribution))
                .is_some_and(|(host, own)| !host.is_empty() && host.distribution != Some(own)),
            has_applied_commit: status.is_some_and(|it| it.applied_commit.is_some()),
            is_orphan: (observed.orphans.iter()).any(|it| Some(&it.name) == configuration),
        }
    }

    pub(crate) fn is_unreachable(&self) -> bool {
        matches!(self.inspection, Some(Err(_)))
    }

    pub(crate) fn is_reinstalled(&self) -> bool {
        self.has_new_machine_id && self.has_lost_data == Some(true)
    }

    pub(crate) fn may_be_reinstalled(&self) -> bool {
        self.has_new_machine_id && self.has_lost_data.is_none()
    }

    pub(crate) fn has_failing_api(&self) -> bool {
        self.control_plane() == ControlPlane::ApiServerFails
    }

    pub(crate) fn control_plane(&self) -> ControlPlane {
        match (&self.api_server, &self.component_problem) {
            (ApiServer::Ready, None) => ControlPlane::Works,
            (ApiServer::Ready, Some(_)) => ControlPlane::ComponentFails,
            (ApiServer::NotReady(_), _) => ControlPlane::ApiServerFails,
            (ApiServer::Unknown, _) => ControlPlane::Unchecked,
        }
    }

    /// The reason why the inspection has failed or is missing, or the control plane is not ready; otherwise empty.
    pub(crate) fn problem(&self) -> String {
        match (&self.inspection, &self.api_server) {
            (_, ApiServer::NotReady(cause)) | (Some(Err(cause)), _) => cause.clone(),
            _ if self.may_be_reinstalled() => "it has a new /etc/machine-id, and its host has not been checked for the cluster's data".to_owned(),
            _ => self.component_problem.clone().unwrap_or_default(),
        }
    }
}

fn has_lost_data(inventory: &Inventory<'_>, name: &MachineName) -> Option<bool> {
    let configuration = inventory.get(name).configuration;
    let runs_own_system = configuration.is_some_and(|it| has_run(it) && !drift::is_reported(it));
    let Some(host) = inventory.inspected(name) else {
        return runs_own_system.then_some(false);
    };
    let has_member = inventory.etcd.iter().any(|it| it.peer_of(name).is_some());
    // The inspection cannot see unknown distributions. An empty result means data loss only if the
    // distribution is known or the host no longer runs the applied system.
    let is_empty = host.is_empty() && (!runs_own_system || inventory.distribution.is_some());
    Some(is_empty || host.etcd == LocalEtcd::NoData && has_member || host.needs_join && !has_member)
}
