//! A copy of a cluster's state in which the planner's actions succeed at once.

mod hosts;

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::ResourceExt;
use nico_api::kubernetes_cluster::{BlockerStatus, EtcdClusterStatus, EtcdMemberStatus, Override};
use nico_api::machine_operation::OperationPhase;
use nico_api::names::MachineName;
use nico_api::node_change::health_check::Phase;
use nico_api::node_change::{Drain, DrainKind, NodeChange};
use nico_api::reason::BlockerReason;
use nico_api::settings::{Approval, SettingChange};
use nico_api::{Machine, NixosConfiguration, labels};
use nico_cluster_plan::action::{Action, NodeEdit};
use nico_cluster_plan::naming;
use nico_cluster_plan::observed::{
    Etcd, KubeconfigState, Node, Observed, OwnedSecret, Published, View, Workload,
};
use nico_cluster_plan::plan::configuration::without_user_fields;
use nico_cluster_plan::plan::inventory::Inventory;
use nico_cluster_plan::plan::readiness::has_run;
use nico_cluster_plan::plan::{Plan, declared_taints};
use nico_cluster_plan::role::Role;

/// The result of evaluating a machine's systems.
#[derive(Clone, Debug, Default)]
pub(crate) struct Expected {
    /// Whether the new system differs from the running one.
    pub(crate) changes: bool,
    /// The parts that differ, if they are known.
    pub(crate) differences: Option<Vec<String>>,
    /// The cluster-wide settings that differ.
    pub(crate) settings: Vec<SettingChange>,
    /// The changed files for which Kubernetes restarts.
    pub(crate) startup_files: Vec<String>,
    /// The Kubernetes version of the running system.
    pub(crate) from: Option<String>,
    /// The Kubernetes version of the new system.
    pub(crate) to: Option<String>,
}

/// A disruption of a machine, or the end of one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Event {
    Drained,
    DrainedForTaint,
    Activated,
    Updated,
    Joined,
    Removed,
}

pub(super) struct World<'a> {
    pub(super) observed: Observed,
    pub(super) now: Timestamp,
    pub(super) events: Vec<(MachineName, Event)>,
    pub(super) remarks: Vec<String>,
    pub(super) edits: Vec<(MachineName, NodeEdit)>,
    expected: &'a BTreeMap<MachineName, Expected>,
}

impl<'a> World<'a> {
    /// Removes everything that only delays a rollout: a pause, approvals, backups, windows, gates, waiting times and restarts.
    pub(super) fn new(
        mut observed: Observed,
        expected: &'a BTreeMap<MachineName, Expected>,
        now: Timestamp,
    ) -> Self {
        let machines = observed.machines.keys().map(ToString::to_string);
        let configured = observed
            .configurations
            .values()
            .map(|it| it.spec.machine_ref.name.clone());
        let taints = observed.machines.iter().flat_map(|(name, it)| {
            it.spec
                .node
                .iter()
                .flat_map(|settings| declared_taints(name, settings))
        });
        let approved = Vec::from_iter(machines.chain(configured).chain(taints)).join(" ");
        let cluster = &mut observed.cluster;
        (cluster.annotations_mut()).insert(labels::APPROVED_REMOVALS.to_owned(), approved);
        (cluster.spec.paused, cluster.spec.remediation) = (false, None);
        cluster.spec.backup.get_or_insert_default().interval = std::time::Duration::ZERO.into();
        cluster
            .spec
            .rollout
            .get_or_insert_default()
            .wait_for_workloads = Some(std::time::Duration::ZERO.into());
        cluster.annotations_mut().remove(labels::PAUSED);
        cluster.annotations_mut().remove(labels::RESTART);
        let staged = observed
            .configurations
            .values()
            .filter_map(|it| it.status.as_ref()?.staged.as_ref());
        let changes = staged
            .map(|it| &it.settings)
            .chain(expected.values().map(|it| &it.settings));
        let changes = Vec::from_iter(changes.flatten().cloned());
        let approval = Approval {
            skip_backup: true,
            ..cluster.approval_of(&changes)
        };
        (cluster.annotations_mut()).insert(
            labels::APPROVED_SETTINGS.to_owned(),
            serde_json::json!(approval).to_string(),
        );
        let request = Override {
            until: now + SignedDuration::from_hours(24),
            gates: true,
        };
        (cluster.annotations_mut()).insert(
            labels::OVERRIDE.to_owned(),
            serde_json::json!(request).to_string(),
        );
        cluster
            .finalizers_mut()
            .push(labels::CLUSTER_FINALIZER.to_owned());
        observed.operations.clear();
        for machine in observed.machines.values_mut() {
            if let Some(status) = &mut Arc::make_mut(machine).status {
                status.certificate = None;
            }
        }
        observed.orphans.clear();
        // The cluster replaces a configuration that a user has deleted with an equal one.
        for configuration in observed.configurations.values_mut() {
            configuration.metadata.deletion_timestamp = None;
            if let Some(status) = &mut configuration.status {
                (status.reset, status.trial) = (None, None);
            }
        }
        if observed.join_token == OwnedSecret::Missing {
            observed.join_token = OwnedSecret::Foreign;
        }
        let mut world = Self {
            observed,
            now,
            events: Vec::new(),
            remarks: Vec::new(),
            edits: Vec::new(),
            expected,
        };
        if !matches!(world.observed.workload, Workload::Reachable(_)) {
            world.assume_nodes();
            // Without the Nodes, every declared setting would look like a change.
            for machine in world.observed.machines.values_mut() {
                Arc::make_mut(machine).spec.node = None;
            }
        }
        world.assume_joins_and_versions();
        if let Some(view) = world.view() {
            (view.recovered_at, view.promoted_at) = (None, None);
            let drained = view.nodes.iter().filter(|it| it.drain.is_some());
            view.draining = drained.map(|it| (it.name.clone(), vec![])).collect();
        }
        world
    }

    /// Takes the state of the Nodes from the operator's last status, unless the operator cannot reach them either.
    fn assume_nodes(&mut self) {
        if self.observed.was_uncertain() {
            self.observed.workload = Workload::Unreachable {
                since: self.now,
                last_nodes: None,
                is_rejected: false,
                message: "the operator cannot reach the workload cluster".to_owned(),
            };
            return self.publish_kubeconfig();
        }
        let status = self.observed.cluster.status.clone().unwrap_or_default();
        let planes = [status.control_plane, status.data_plane]
            .into_iter()
            .flatten();
        let ready = Vec::from_iter(planes.flat_map(|plane| plane.ready_machines));
        let running = self
            .observed
            .configurations
            .values()
            .filter(|it| has_run(it));
        let running = Vec::from_iter(running.filter_map(machine_of));
        let has_node = |it: &&MachineName| !status.machines_without_node.contains(&it.to_string());
        let nodes = Vec::from_iter(running.iter().filter(has_node).map(|machine| Node {
            name: machine.to_string(),
            ready: ready.contains(&machine.to_string()),
            message: "the operator does not report the machine as ready".to_owned(),
            kubelet_version: self.expected.get(machine).and_then(|it| it.from.clone()),
            ..Node::default()
        }));
        if running.is_empty() {
            self.observed.workload = Workload::NotQueried;
            return;
        }
        self.publish_kubeconfig();
        let remark = "the workload cluster was not queried, so the state of its Nodes is the one that the operator \
                      last reported";
        self.remarks.push(remark.to_owned());
        self.observed.workload = Workload::Reachable(View {
            nodes,
            ..View::default()
        });
    }

    /// Completes the joins that are running, and gives the API server of a control plane
    /// without a Node the version of its system.
    fn assume_joins_and_versions(&mut self) {
        let Some(status) = &mut self.observed.cluster.status else {
            return;
        };
        let expected = self.expected;
        let runs = |machine: &str| expected.get(&machine.parse().ok()?)?.from.clone();
        for server in &mut status.api_servers {
            server.version = server.version.take().or_else(|| runs(&server.machine));
        }
        let blockers = status.blockers.iter();
        let is_running = |it: &&BlockerStatus| it.reason == BlockerReason::Joining.as_str();
        let joining = blockers.filter(is_running);
        let joining = joining.filter_map(|it| it.machine.as_ref()?.parse().ok());
        for machine in Vec::<MachineName>::from_iter(joining) {
            self.start_kubernetes(&machine, runs(machine.as_str()));
            self.events.push((machine, Event::Joined));
        }
    }

    fn publish_kubeconfig(&mut self) {
        self.observed.kubeconfig = KubeconfigState::Published(Published {
            uid: String::new(),
            version: String::new(),
            machine: None,
            contents: Err("a preview does not need it".to_owned()),
            found: None,
            problem: None,
        });
    }

    /// Lets time pass: each kubelet renews its Lease, and `rollout.minHealthyTime` is over.
    pub(super) fn advance(&mut self, by: SignedDuration) {
        self.now += by;
        let now = self.now;
        for node in self.view().into_iter().flat_map(|view| &mut view.nodes) {
            node.lease = Some(now);
        }
        // Setting the field in the spec could change the hash of the rollout, by which a failed one is recognized.
        for configuration in self.observed.configurations.values_mut() {
            let mut annotations = NodeChange::of(configuration);
            if matches!(annotations.health_check.phase, Phase::Healthy { .. }) {
                annotations.health_check.phase = Phase::Passed;
                annotations.write_to(configuration);
            }
        }
    }

    /// Performs a plan, and lets the hosts apply their configurations. Returns whether anything has changed.
    pub(super) fn perform(&mut self, plan: Plan) -> bool {
        self.observed.cluster.status = Some(plan.status);
        let mut has_changed = false;
        for action in plan.actions {
            has_changed |= self.act(action);
        }
        for name in Vec::from_iter(self.observed.configurations.keys().cloned()) {
            has_changed |= self.reconcile(&name).is_some();
        }
        has_changed
    }

    fn act(&mut self, action: Action) -> bool {
        match action {
            Action::Claim { machine, role, .. } => self.claim(&machine, Some(role)),
            Action::Release { machine, .. } => self.claim(&machine, None),
            Action::CompleteUpdate(configuration) => {
                (self.events).extend(machine_of(&configuration).map(|it| (it, Event::Updated)));
                self.store(*configuration);
            }
            Action::CreateConfiguration(configuration)
            | Action::UpdateConfiguration(configuration)
            | Action::StageConfiguration(configuration)
            | Action::UpdateJoinTarget(configuration)
            | Action::RenewPermit(configuration)
            | Action::RecordHealth(configuration)
            | Action::ForgetPreviousSpec(configuration)
            | Action::RollBackConfiguration { configuration, .. }
            | Action::RecordFailure { configuration, .. } => self.store(*configuration),
            Action::DrainNode {
                machine,
                node,
                since,
                attempt,
                cordon,
            } => {
                let event = if DrainKind::parse(&attempt) == DrainKind::Taint {
                    Event::DrainedForTaint
                } else {
                    Event::Drained
                };
                if let Some(view) = self.view() {
                    view.draining.insert(node, vec![]);
                }
                if let Some(node) = self.node(&machine) {
                    let cordoned = cordon;
                    (node.unschedulable, node.drain) = (
                        true,
                        Some(Drain {
                            since,
                            attempt,
                            cordoned,
                        }),
                    );
                }
                self.events.push((machine, event));
            }
            Action::RestoreNode {
                machine, uncordon, ..
            } => {
                if let Some(node) = self.node(&machine) {
                    node.drain = None;
                    node.unschedulable &= !uncordon;
                }
            }
            Action::EditNode { machine, edit, .. } => {
                if let Some(node) = self.node(&machine) {
                    edit.apply(Arc::make_mut(&mut node.settings));
                }
                self.edits.push((machine, edit));
            }
            Action::DeleteNode { machine, node, .. } => {
                if let Some(view) = self.view() {
                    view.nodes.retain(|it| it.name != node);
                    if let Etcd::Members(members) = &mut view.etcd {
                        members.remove(&node);
                    }
                }
                self.leave_etcd(|it| it.machine.as_deref() == Some(machine.as_str()));
            }
            Action::RemoveEtcdMember { member, .. } => self.leave_etcd(|it| it.name == member),
            Action::DeleteConfiguration { machine, name, .. } => {
                self.observed.configurations.remove(&name);
                if let Some(machine) = self.machine(&machine) {
                    let status = machine.status.get_or_insert_default();
                    (status.has_configuration, status.applied_commit) = (Some(false), None);
                }
                self.events.push((machine, Event::Removed));
            }
            Action::RequestBackup(mut backup) => {
                backup.status.get_or_insert_default().phase = Some(OperationPhase::Succeeded);
                backup.metadata.creation_timestamp = Some(Time(Timestamp::MAX));
                self.observed.backups = vec![*backup];
            }
            // The other actions concern Secrets, Pods and operations, none of which delays this rollout.
            _ => return false,
        }
        true
    }

    fn claim(&mut self, name: &MachineName, role: Option<Role>) {
        let cluster = naming::label_value(&self.observed.name());
        let uid = self.observed.uid().to_owned();
        let Some(machine) = self.machine(name) else {
            return;
        };
        if let Some(role) = role {
            let claim = [(labels::CLUSTER, cluster), (labels::ROLE, role.to_string())];
            (machine.labels_mut()).extend(claim.map(|(key, value)| (key.to_owned(), value)));
            (machine.annotations_mut()).insert(labels::CLUSTER_UID.to_owned(), uid);
        } else {
            machine.labels_mut().remove(labels::CLUSTER);
            machine.annotations_mut().remove(labels::CLUSTER_UID);
        }
    }

    fn store(&mut self, mut configuration: NixosConfiguration) {
        let name = configuration.name_any();
        let existing = self
            .observed
            .configurations
            .remove(&name)
            .unwrap_or_default();
        let spec = without_user_fields(&existing.spec);
        let generation = existing.metadata.generation.unwrap_or_default();
        configuration.metadata.generation =
            Some(generation + i64::from(spec != configuration.spec));
        configuration.metadata.uid = Some(name.clone());
        configuration.status = existing.status;
        self.observed.configurations.insert(name, configuration);
    }

    fn leave_etcd(&mut self, leaves: impl Fn(&EtcdMemberStatus) -> bool) {
        let status = self.observed.cluster.status.as_mut();
        if let Some(EtcdClusterStatus {
            members, leader, ..
        }) = status.and_then(|it| it.etcd.as_mut())
        {
            members.retain(|it| !leaves(it));
            if leader.is_some() && members.iter().all(|it| Some(&it.name) != leader.as_ref()) {
                *leader = members.first().map(|it| it.name.clone());
            }
        }
    }

    fn view(&mut self) -> Option<&mut View> {
        match &mut self.observed.workload {
            Workload::Reachable(view) => Some(view),
            Workload::NotQueried | Workload::Unreachable { .. } => None,
        }
    }

    fn node(&mut self, machine: &MachineName) -> Option<&mut Node> {
        let name = Inventory::of(&self.observed)
            .get(machine)
            .node?
            .name
            .clone();
        self.view()?.nodes.iter_mut().find(|it| it.name == name)
    }

    fn machine(&mut self, name: &MachineName) -> Option<&mut Machine> {
        self.observed.machines.get_mut(name).map(Arc::make_mut)
    }
}

fn machine_of(configuration: &NixosConfiguration) -> Option<MachineName> {
    configuration.spec.machine_ref.name.parse().ok()
}
