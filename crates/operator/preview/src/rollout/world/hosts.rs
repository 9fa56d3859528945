//! Plays the part of the configuration controller and of the hosts.

use nico_api::condition::{self, ConditionStatus};
use nico_api::kubernetes_cluster::{ApiServerStatus, EtcdMemberStatus};
use nico_api::labels;
use nico_api::names::MachineName;
use nico_api::nixos_configuration::conditions::{READY, STALLED};
use nico_api::nixos_configuration::{RebootPolicy, StagedSystem};
use nico_api::node_change::NodeChange;
use nico_api::reason::ConfigurationReason as Reason;
use nico_cluster_plan::action::Action;
use nico_cluster_plan::observed::{Etcd, EtcdMember, Node, View, Workload};
use nico_cluster_plan::plan::drift;
use nico_cluster_plan::plan::readiness::{
    ApplyError, ConfigurationState, configuration_state, has_run,
};
use nico_cluster_plan::role::Role;

use super::{Event, World, machine_of};

/// Takes the place of the store path of a machine's new system.
const NEW_SYSTEM: &str = "new";

impl World<'_> {
    /// Stages or applies a configuration, as the configuration controller would. Returns `None` if there is
    /// nothing to do.
    pub(super) fn reconcile(&mut self, name: &str) -> Option<()> {
        let configuration = self.observed.configurations.get_mut(name)?;
        let progress = match configuration_state(configuration) {
            ConfigurationState::New(it)
            | ConfigurationState::Staging(it)
            | ConfigurationState::Behind(it) => it,
            ConfigurationState::Removing => {
                let machine = machine_of(configuration)?;
                let (name, uid) = (name.to_owned(), String::new());
                return self
                    .act(Action::DeleteConfiguration { machine, name, uid })
                    .then_some(());
            }
            _ => return None,
        };
        let is_staged = progress.reason == Some(Reason::Staged);
        if !matches!(progress.error, ApplyError::None | ApplyError::NotPermitted) || is_staged {
            return None;
        }
        let machine = machine_of(configuration)?;
        let host = self.observed.machines.get(&machine);
        let is_available = host.is_some_and(|it| it.is_discoverable() && !it.is_in_maintenance());
        let expected = self.expected.get(&machine).cloned().unwrap_or_default();
        let (has_run, has_drifted) = (has_run(configuration), drift::is_reported(configuration));
        let annotations = NodeChange::of(configuration);
        let (spec, generation) = (&configuration.spec, configuration.metadata.generation);
        let status = configuration.status.get_or_insert_default();
        let running = status.system_path.get_or_insert_default().clone();
        let system_path = match expected.changes {
            true => NEW_SYSTEM.to_owned(),
            false => running.clone(),
        };
        let (truth, reason, message) = if !is_available {
            let message = "the machine is in maintenance or unreachable over SSH";
            (ConditionStatus::False, Reason::MachineNotReachable, message)
        } else if spec.hold {
            status.staged = Some(StagedSystem {
                differences: expected.differences.clone(),
                settings: expected.settings.clone(),
                startup_files: expected.startup_files.clone(),
                commit: spec.reference.clone(),
                system_path: system_path.clone(),
                kubernetes_version: expected.to.clone(),
                ..StagedSystem::default()
            });
            (
                ConditionStatus::False,
                Reason::Staged,
                "waiting for its turn",
            )
        } else {
            status.conditions.clear();
            status.applied_commit = Some(spec.reference.clone());
            status.system_path = Some(system_path.clone());
            if spec.activation().reboot != RebootPolicy::Never {
                (status.reboot_required, status.running_system_path) = (None, None);
            }
            (ConditionStatus::True, Reason::Applied, "")
        };
        status.observed_generation = generation;
        status.last_attempt = None;
        status.conditions.retain(|it| it.type_ != STALLED);
        let conditions = &mut status.conditions;
        condition::set(
            conditions,
            READY,
            truth,
            reason.as_str(),
            message,
            generation,
            self.now,
        );
        if reason != Reason::Applied {
            return Some(());
        }
        if !has_run {
            self.events.push((machine.clone(), Event::Joined));
        } else if annotations.changing_since.is_some() && !annotations.health_check.has_passed() {
            self.events.push((machine.clone(), Event::Activated));
        }
        if !has_run || has_drifted || system_path != running {
            self.start_kubernetes(&machine, expected.to);
        }
        Some(())
    }

    /// Makes a machine a healthy node. A new system is assumed to repair a machine that was down.
    pub(super) fn start_kubernetes(&mut self, machine: &MachineName, version: Option<String>) {
        if self.observed.workload == Workload::NotQueried {
            self.observed.workload = Workload::Reachable(View::default());
        }
        let role = self
            .machine(machine)
            .and_then(|it| Role::from_label(it.label(labels::ROLE)?));
        // A new control plane machine is assumed to be like the others.
        let status = self.observed.cluster.status.as_ref();
        let is_nodeless = status.is_some_and(|it| !it.machines_without_node.is_empty())
            && role == Some(Role::ControlPlane)
            && self.node(machine).is_none();
        if self.node(machine).is_none()
            && !is_nodeless
            && let Some(view) = self.view()
        {
            view.nodes.push(Node {
                name: machine.to_string(),
                ..Node::default()
            });
        }
        let mut node_name = machine.to_string();
        if let Some(node) = self.node(machine) {
            node.ready = true;
            node.kubelet_version = version.clone().or(node.kubelet_version.take());
            node_name.clone_from(&node.name);
        }
        if role != Some(Role::ControlPlane) {
            return;
        }
        self.publish_kubeconfig();
        if let Some(Etcd::Members(members)) = self.view().map(|view| &mut view.etcd) {
            members.insert(node_name, EtcdMember::Healthy);
        }
        let status = self.observed.cluster.status.get_or_insert_default();
        status
            .api_servers
            .retain(|it| it.machine != machine.as_str());
        if is_nodeless {
            status.machines_without_node.push(machine.to_string());
            status.api_servers.push(ApiServerStatus {
                machine: machine.to_string(),
                ready: true,
                version,
                ..ApiServerStatus::default()
            });
        }
        let Some(etcd) = &mut status.etcd else {
            return;
        };
        let is_own = |it: &&mut EtcdMemberStatus| it.machine.as_deref() == Some(machine.as_str());
        match etcd.members.iter_mut().find(is_own) {
            Some(member) => (member.learner, member.healthy, member.message) = (false, true, None),
            None => etcd.members.push(EtcdMemberStatus {
                id: format!("{:x}", self.now.as_second()),
                name: machine.to_string(),
                machine: Some(machine.to_string()),
                learner: false,
                healthy: true,
                message: None,
            }),
        }
    }
}
