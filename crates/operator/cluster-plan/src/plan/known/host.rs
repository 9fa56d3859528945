//! The state of a machine's host.

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::etcd_restore::Mark;
use nico_api::labels::FORCE_REMOVE;
use nico_api::names::MachineName;
use nico_api::nixos_configuration::{Lockout, Reboot, Trial};
use nico_api::node_change::NodeChange;
use nico_api::node_change::health_check::Effect;
use nico_distribution::Service;

use super::power::Power;
use crate::observed::components::Examination;

use super::evidence::Evidence;
use super::inventory::Inventory;
use super::nodeless;

/// The state of a host, apart from its Node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Host {
    /// Whether NICO can change the host: it is reachable over SSH, is not in maintenance, is not
    /// the host of another Machine, and no restore keeps it out.
    pub is_available: bool,
    /// Whether NICO itself runs on the host.
    pub runs_nico: bool,
    pub(crate) power: Power,
    /// The reason why the host would wait for a passphrase after a reboot, although it should not.
    pub(crate) unlock_problem: Option<String>,
    /// The service that runs Kubernetes; `None` unless the host has just responded to an inspection.
    pub(crate) service: Option<Service>,
    /// The ID of the current boot, from that inspection or else from the Node.
    pub(crate) boot_id: Option<String>,
    /// The time at which the host's system was applied, or else at which its configuration was created.
    pub(crate) applied_at: Option<Timestamp>,
    /// The time since which the status has reported that the host lacks its Node.
    pub(crate) node_missing_since: Option<Timestamp>,
    /// Whether a restore has emptied the host, which has not been seen in etcd since.
    pub(crate) is_emptied: bool,
    /// Whether the last probe over SSH has failed.
    pub(crate) is_unreachable: bool,
    /// The last activation after which NICO could not log in.
    pub(crate) lockout: Option<Box<Lockout>>,
    /// Whether the reset system could be staged on the host, and is not.
    pub(crate) lacks_reset: bool,
    /// Whether the configuration controller is about to record a commit that changes nothing on the host.
    pub(crate) is_recording: bool,
    /// The trial boot that is running, and whether it has passed.
    pub(crate) trial: Option<(Trial, Option<bool>)>,
    /// The reboot during the last attempt to apply the configuration, and the end of that attempt.
    pub(crate) reboot: Option<(Reboot, Option<Timestamp>)>,
    /// Whether the host is a control plane that registers no Node.
    pub is_nodeless: bool,
    /// The version of the API server, if the host has no Node that reports one.
    pub version: Option<String>,
    /// The version of the data of the host's etcd member, unless no rollback could replace that etcd.
    pub(crate) etcd_version: Option<(u32, u32)>,
    /// The result of checking the control plane on the host, for the health check and the status.
    pub(crate) control_plane: ControlPlane,
    /// The reason why the inspection has failed or the control plane is not ready, for messages.
    pub problem: String,
    /// The components of the host and its Node; `None` if they were not examined.
    pub components: Option<Examination>,
}

/// The state of the control plane on a host. The disruption check reads the [facts](super::facts) instead.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum ControlPlane {
    #[default]
    Unchecked,
    ApiServerFails,
    /// The API server is ready, but the controller manager, the scheduler or the virtual IP fails.
    ComponentFails,
    Works,
}

impl ControlPlane {
    pub(crate) fn has_failed(self) -> bool {
        matches!(self, Self::ApiServerFails | Self::ComponentFails)
    }

    pub(crate) fn serves_api(self) -> bool {
        matches!(self, Self::ComponentFails | Self::Works)
    }
}

impl Host {
    pub(crate) fn of(inventory: &Inventory<'_>, name: &MachineName, evidence: &Evidence) -> Self {
        let view = inventory.get(name);
        let attempt = view
            .configuration
            .and_then(|it| it.status.as_ref()?.last_attempt.as_ref());
        Self {
            is_available: view.machine.is_some_and(|it| {
                it.is_discoverable()
                    && !it.is_in_maintenance()
                    && it.duplicate().is_none()
                    && !Mark::excludes(it)
            }),
            lacks_reset: view.configuration.is_some_and(|it| {
                it.lacks_reset()
                    && it
                        .annotations()
                        .get(FORCE_REMOVE)
                        .is_none_or(|it| it != "true")
            }),
            trial: view
                .configuration
                .and_then(|it| Some((it.status.as_ref()?.trial.clone()?, it.trial_verdict()))),
            is_recording: view.configuration.is_some_and(|it| {
                let status = it.status.as_ref().filter(|status| {
                    status.observed_generation != it.metadata.generation
                        && !it.spec.hold
                        && !NodeChange::without_previous(it).has(Effect::Restart)
                });
                status
                    .and_then(|it| it.staged.as_ref())
                    .is_some_and(|staged| staged.unchanged && staged.commit == it.spec.reference)
            }),
            service: inventory.inspected(name).map(|it| it.service),
            boot_id: inventory
                .inspected(name)
                .and_then(|it| it.boot_id.clone())
                .or_else(|| view.node?.boot_id.clone()),
            lockout: view
                .configuration
                .and_then(|it| it.status.as_ref()?.lockout.clone()),
            applied_at: view.configuration.and_then(|configuration| {
                let status = configuration.status.as_ref();
                let applied = status.and_then(|it| it.last_applied_time.clone());
                Some(applied.or(configuration.creation_timestamp())?.0)
            }),
            node_missing_since: (inventory.observed.cluster.status.iter())
                .flat_map(|it| &it.unhealthy_nodes)
                .find(|it| it.machine == name.as_str())
                .and_then(|it| Some(it.missing_since.as_ref()?.0)),
            runs_nico: view.machine.is_some_and(nico_api::Machine::runs_nico),
            power: Power::of(view),
            unlock_problem: inventory.observed.unlock_problems.get(name).cloned(),
            is_emptied: view.machine.is_some_and(Mark::is_rejoining),
            is_unreachable: view.machine.is_some_and(|it| !it.is_discoverable()),
            reboot: attempt
                .and_then(|it| Some((it.reboot?, it.finished_at.as_ref().map(|it| it.0)))),
            is_nodeless: view.is_nodeless,
            version: (view.is_nodeless.then(|| nodeless::version(inventory, name))).flatten(),
            etcd_version: inventory.inspected(name).and_then(|it| it.etcd_version),
            control_plane: evidence.control_plane(),
            problem: evidence.problem(),
            components: inventory.observed.examinations.get(name).cloned(),
        }
    }
}
