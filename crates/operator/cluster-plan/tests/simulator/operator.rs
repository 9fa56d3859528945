//! The simulated operator. It executes one action at a time, so that any event can occur in between.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::KubernetesClusterStatus;
use nico_api::names::{CommitId, MachineName};
use nico_api::nixos_configuration::Trial;
use nico_api::node_change::{Drain, NodeChange};
use nico_api::{MachineOperation, NixosConfiguration, labels};
use nico_cluster_plan::action::Action;
use nico_cluster_plan::contact::Contact;
use nico_cluster_plan::leases::Leases;
use nico_cluster_plan::observed::{KubeconfigState, Node};
use nico_cluster_plan::plan::{self, Intervals};
use nico_cluster_plan::role::Role;

use crate::commits::systems;
use crate::configuration::machine_of;
use crate::coverage::Situation;
use crate::invariants::{self, Decision, Disruption};
use crate::world::{World, at};

/// The number of operator steps per machine within which the operator must run out of work for a cluster.
const MAX_STEPS_PER_MACHINE: usize = 200;

/// The operator's pending actions and in-memory state for one cluster.
#[derive(Default)]
pub(crate) struct Operator {
    actions: VecDeque<Action>,
    /// The state that was observable when those actions were planned.
    decision: Rc<Decision>,
    status: Option<KubernetesClusterStatus>,
    /// The time since which the operator has seen each API server fail.
    pub(crate) failing_since: BTreeMap<MachineName, i64>,
    /// Whether this process has evicted a Pod, and so follows its replacement.
    pub(crate) has_evicted: bool,
    /// The time of its last eviction, for as long as it follows evicted Pods.
    pub(crate) evicted_at: Option<i64>,
    /// The time of its last request to evict each Pod.
    pub(crate) asked: BTreeMap<String, Timestamp>,
    pub(crate) leases: Leases,
    /// The commits that are being compared.
    pub(crate) comparing: Option<(CommitId, CommitId)>,
    /// The Node on which that replacement cannot start, and the time since which the operator has seen that.
    pub(crate) stuck_pod: Option<(MachineName, i64)>,
    pub(crate) fails_next_action: bool,
    pub(crate) contact: Option<Contact>,
    pub(crate) clock_jumped_at: Option<i64>,
    /// The Nodes in the workload cluster's last response.
    pub(crate) last_nodes: Option<Vec<Node>>,
    /// The Nodes that are down but still reported as Ready. Only filled after an outage of the workload
    /// cluster that was so long that the operator must not trust the status of Nodes.
    pub(crate) unnoticed: BTreeSet<MachineName>,
}

impl World {
    /// Executes one action, or plans again. Returns whether there was any work.
    pub(crate) fn operate(&mut self, number: usize) -> Result<bool, String> {
        if self.clusters[number].is_gone {
            return Ok(false);
        }
        let operator = &mut self.clusters[number].operator;
        if let Some(action) = operator.actions.pop_front() {
            let is_refused = std::mem::take(&mut operator.fails_next_action);
            if is_refused || !self.perform(number, &action)? {
                self.clusters[number].operator.actions.clear();
            }
            self.step()?;
            return Ok(true);
        }
        if let Some(status) = self.clusters[number].operator.status.take() {
            let object = &mut self.clusters[number].object;
            let is_new = object.status.as_ref() != Some(&status);
            object.status = Some(status);
            self.step()?;
            if is_new {
                return Ok(true);
            }
        }
        let observed = self.observe(number);
        let plan = plan::plan(&observed, &Intervals::default(), at(self.now));
        invariants::of_plan(self, number, &observed, &plan).map_err(|why| {
            let actions: Vec<String> = plan.actions.iter().map(short).collect();
            format!("{why}\nby the plan: {}", actions.join(", "))
        })?;
        invariants::of_status(self, number, &observed, &plan.status)?;
        let situations = invariants::situations(self, number, &observed, &plan);
        for situation in situations.chain(invariants::waits::situations(self, &observed, &plan)) {
            self.coverage.record(situation);
        }
        if invariants::has_finished_rollback(&plan.status) {
            self.coverage.record(Situation::RollbackFinished);
        }
        let retried = |it: &KubernetesClusterStatus| it.source.as_ref()?.retried_step;
        if retried(&plan.status) > observed.cluster.status.as_ref().and_then(retried) {
            self.add_to_timeline("retry");
        }
        let last = observed.cluster.status.iter().flat_map(|it| &it.source);
        if last.zip(&plan.status.source).any(|(old, new)| {
            old.introduced_by == new.introduced_by
                && old.commit != new.commit
                && old.configuration_hash != new.configuration_hash
        }) {
            self.add_to_timeline("new members and files");
        }
        let is_idle = plan.actions.is_empty()
            && self.clusters[number].object.status.as_ref() == Some(&plan.status);
        if !plan.actions.is_empty() {
            self.clusters[number].operator.decision =
                Rc::new(Decision::of(self, number, &observed, &plan));
        }
        let operator = &mut self.clusters[number].operator;
        operator.actions = plan.actions.into();
        operator.status = Some(plan.status);
        self.step()?;
        Ok(!is_idle)
    }

    pub(crate) fn operate_until_idle(&mut self, number: usize) -> Result<(), String> {
        // Each machine may need several reconciles of several steps each.
        for _ in 0..MAX_STEPS_PER_MACHINE * (1 + self.hosts.len()) {
            if !self.operate(number)? {
                return Ok(());
            }
        }
        Err(format!("the operator never converges on cluster {number}"))
    }

    /// Executes an action. Returns false if the API server rejects it.
    fn perform(&mut self, number: usize, action: &Action) -> Result<bool, String> {
        if is_for_workload_cluster(action) && !self.responds(number) {
            return Ok(false);
        }
        if let Some(machine) = disrupted_by(action) {
            let cluster = &mut self.clusters[number];
            let decision = Rc::clone(&cluster.operator.decision);
            cluster.decisions.insert(machine, decision);
        }
        self.log(&format!("c-{number} {}", short(action)));
        if is_for_workload_cluster(action) {
            self.add_to_timeline(&short(action));
        }
        invariants::watch::note(&mut self.clusters[number], action);
        let decision = Rc::clone(&self.clusters[number].operator.decision);
        let uid = self.clusters[number].object.uid().unwrap();
        let name = self.clusters[number].object.name_any();
        match action {
            Action::CreateConfiguration(_) | Action::RecreateConfiguration(_)
                if self.refuses_configurations =>
            {
                return Ok(false);
            }
            Action::AddFinalizer => {
                let finalizers = self.clusters[number].object.finalizers_mut();
                finalizers.push(labels::CLUSTER_FINALIZER.to_owned());
            }
            Action::EndRollback => {
                let annotations = self.clusters[number].object.annotations_mut();
                annotations.remove(labels::ROLLBACK);
            }
            Action::KeepApprovals(names) => {
                let annotations = self.clusters[number].object.annotations_mut();
                annotations.insert(labels::APPROVED_REMOVALS.to_owned(), names.join(" "));
            }
            Action::EndTrial {
                name,
                boot_id,
                has_passed,
                ..
            } => {
                if let Some(found) = self.clusters[number].configurations.get_mut(name) {
                    found
                        .annotations_mut()
                        .insert(Trial::annotation(*has_passed).to_owned(), boot_id.clone());
                }
            }
            Action::RecoverJoinToken { .. } => unreachable!("no simulated host is surveyed"),
            Action::StopReset { name, .. } => {
                if let Some(found) = self.clusters[number].configurations.get_mut(name) {
                    found.annotations_mut().remove(labels::REMOVAL_APPROVED);
                }
            }
            Action::RecordStop(stop) => self.record_stop(number, stop.as_ref()),
            Action::DistrustPower { machine, .. } => self.distrust(machine),
            Action::RequestBackup(backup) => self.back_up(number, backup),
            Action::RemoveFinalizer => {
                self.clusters[number].is_gone = true;
                let is_owned =
                    |it: &MachineOperation| it.labels().get(labels::CLUSTER) == Some(&name);
                self.operations.retain(|it| !is_owned(it));
            }
            Action::Adopt { orphan, ran } => {
                let cluster = &mut self.clusters[number];
                cluster.orphans.remove(&orphan.name);
                if let Some(adopted) = cluster.configurations.get_mut(&orphan.name) {
                    adopted.owner_references_mut()[0].uid = uid;
                    let restored = ran.then(|| (labels::RESTORED.to_owned(), "true".to_owned()));
                    adopted.annotations_mut().extend(restored);
                }
            }
            Action::Claim {
                machine,
                role,
                version,
            } => {
                if !self.is_unchanged(machine, version) {
                    return Ok(false);
                }
                self.recreated.remove(machine);
                if let Some(node) = self.clusters[number].nodes.get_mut(machine) {
                    node.lost_its_machine = false;
                }
                if let Some(member) = self.clusters[number].etcd.members.get_mut(machine) {
                    member.lost_its_machine &= *role == Role::Worker;
                }
                self.change(machine, |machine| {
                    let labels = machine.labels_mut();
                    labels.insert(labels::CLUSTER.to_owned(), name);
                    labels.insert(labels::ROLE.to_owned(), role.to_string());
                    let annotations = machine.annotations_mut();
                    annotations.remove(labels::REMEDIATION);
                    annotations.insert(labels::CLUSTER_UID.to_owned(), uid);
                });
            }
            Action::Release { machine, version } => {
                if !self.is_unchanged(machine, version) {
                    return Ok(!self.machines.contains_key(machine));
                }
                self.clusters[number]
                    .worked
                    .retain(|_, (it, _)| it != machine);
                self.change(machine, |machine| {
                    machine.labels_mut().remove(labels::CLUSTER);
                    machine.labels_mut().remove(labels::ROLE);
                    machine.annotations_mut().remove(labels::CLUSTER_UID);
                });
            }
            Action::CreateJoinToken => {
                if !self.clusters[number].etcd.members.is_empty() {
                    return Err(format!("{name} is running, but gets a new join token"));
                }
                self.clusters[number].token.change();
            }
            Action::RestoreJoinToken { copy } => {
                if !self.clusters[number].token.restore(copy) {
                    return Ok(false);
                }
            }
            Action::CopySecret { copy, .. } => {
                if !self.clusters[number].token.copy(copy, self.now) {
                    return Ok(false);
                }
            }
            Action::CreateConfiguration(configuration)
            | Action::UpdateConfiguration(configuration)
            | Action::StageConfiguration(configuration)
            | Action::UpdateJoinTarget(configuration)
            | Action::RenewPermit(configuration)
            | Action::RecordHealth(configuration)
            | Action::CompleteUpdate(configuration)
            | Action::ForgetPreviousSpec(configuration)
            | Action::RollBackConfiguration { configuration, .. }
            | Action::RecordFailure { configuration, .. } => self.store(number, configuration),
            Action::DeleteConfiguration { name, .. } => {
                let now = at(self.now);
                if let Some(found) = self.clusters[number].configurations.get_mut(name) {
                    found.metadata.deletion_timestamp = Some(Time(now));
                    let approval = (labels::REMOVAL_APPROVED.to_owned(), name.clone());
                    found.annotations_mut().extend([approval]);
                }
            }
            Action::DiscardConfiguration(deleted) => {
                let configurations = &mut self.clusters[number].configurations;
                let found = configurations.get(&deleted.name);
                if found
                    .is_some_and(|it| it.resource_version().unwrap_or_default() != deleted.version)
                {
                    return Ok(false);
                }
                configurations.remove(&deleted.name);
            }
            Action::RecreateConfiguration(configuration) => {
                self.store(number, configuration);
                self.coverage.record(Situation::ConfigurationRecreated);
            }
            Action::PauseConfiguration { name, paused, .. } => {
                if let Some(found) = self.clusters[number].configurations.get_mut(name) {
                    let annotations = found.annotations_mut();
                    match paused {
                        true => annotations.insert(labels::PAUSED.to_owned(), "true".to_owned()),
                        false => annotations.remove(labels::PAUSED),
                    };
                }
            }
            Action::DeleteNode { expires, .. } if *expires <= at(self.now) => return Ok(false),
            Action::DeleteNode { machine, .. } => {
                let cluster = &mut self.clusters[number];
                let node = cluster.nodes.remove(machine);
                if cluster.shape.distribution.manages_members() {
                    self.disrupt(
                        number,
                        machine,
                        Disruption::RemoveMember,
                        &decision,
                        |world| {
                            world.clusters[number].etcd.members.remove(machine);
                        },
                    )?;
                }
                if let Some(host) = self.hosts.get_mut(machine) {
                    host.was_removed |= node.is_some_and(|it| it.installation == host.installation);
                }
            }
            Action::DrainNode {
                machine,
                since,
                attempt,
                cordon,
                ..
            } => {
                if let Some(node) = self.clusters[number].nodes.get_mut(machine) {
                    node.drain = Some(Drain {
                        since: *since,
                        attempt: attempt.clone(),
                        cordoned: *cordon,
                    });
                    node.unschedulable |= *cordon;
                }
            }
            Action::RecordRemediation {
                machine,
                record,
                abandoned,
            } => self.record_remediation(number, machine, record, abandoned.as_ref()),
            Action::EditNode { machine, edit, .. } => {
                if let Some(node) = self.clusters[number].nodes.get_mut(machine) {
                    edit.apply(std::sync::Arc::make_mut(&mut node.settings));
                }
            }
            Action::EvictPod { machine, uid, .. } => {
                (self.clusters[number].operator.asked).insert(uid.clone(), at(self.now));
                let is_refused = (self.clusters[number].nodes.get(machine))
                    .is_some_and(|it| it.is_blocked_by_budget);
                if self.evict(number, uid)? || is_refused {
                    return Ok(true);
                }
                self.clusters[number].operator.has_evicted = true;
                self.clusters[number].operator.evicted_at = Some(self.now);
                if let Some(node) = self.clusters[number].nodes.get_mut(machine) {
                    node.has_pod = false;
                }
            }
            Action::RestoreNode {
                machine, uncordon, ..
            } => {
                if let Some(node) = self.clusters[number].nodes.get_mut(machine) {
                    node.drain = None;
                    if *uncordon {
                        node.unschedulable = false;
                        node.is_cordoned_by_user = false;
                    }
                }
            }
            Action::RemoveEtcdMember { operation, .. }
            | Action::RequestRepair { operation, .. }
            | Action::RequestDefragmentation { operation, .. }
            | Action::RequestRestart { operation, .. } => {
                self.approvals.insert(operation.name_any(), decision);
                self.create_operation((**operation).clone());
            }
            Action::RequestJoin { operation, .. } | Action::RequestShutdown(operation) => {
                self.create_operation((**operation).clone());
            }
            Action::DeleteEtcdObject { name, .. } => {
                let objects = &mut self.clusters[number].etcd_objects;
                objects.retain(|machine, _| machine.as_str() != name);
                self.coverage.record(Situation::EtcdObjectDeleted);
            }
            Action::WithdrawApproval(operation) => {
                let found = self.operation(&operation.name);
                let Some(pending) = found.filter(|it| it.status.is_none()) else {
                    return Ok(false);
                };
                pending.annotations_mut().remove(labels::APPROVED);
                pending.annotations_mut().remove(labels::PERMIT_EXPIRES);
                self.coverage.record(Situation::ApprovalWithdrawn);
            }
            Action::ApproveOperation { name, expires, .. } => {
                self.annotate(name, labels::PERMIT_EXPIRES, &expires.to_string());
                self.approvals.insert(name.clone(), decision);
                return Ok(self.annotate(name, labels::APPROVED, "true"));
            }
            Action::RecordOperationHealth {
                name, health_check, ..
            } => return Ok(self.annotate(name, labels::HEALTH_CHECK, health_check)),
            Action::DeleteOperation { uid, .. } => {
                self.operations
                    .retain(|it| it.metadata.uid.as_ref() != Some(uid));
            }
            Action::ChooseReset { name, commit, .. } => {
                if let Some(found) = self.clusters[number].configurations.get_mut(name) {
                    let annotations = found.annotations_mut();
                    annotations.remove(labels::RESET_COMMIT);
                    annotations.extend(
                        commit
                            .clone()
                            .map(|it| (labels::RESET_COMMIT.to_owned(), it)),
                    );
                }
            }
            Action::RetryConfiguration { name, request, .. } => {
                if let Some(found) = self.clusters[number].configurations.get_mut(name) {
                    found
                        .annotations_mut()
                        .insert(labels::RECONCILE_AT.to_owned(), request.clone());
                }
            }
            Action::SetSecretOwner { .. }
            | Action::DeleteNodePassword { .. }
            | Action::StageReset { .. }
            | Action::MarkInstalled { .. }
            | Action::CreateMachineKey { .. } => {}
            Action::PublishKubeconfig(kubeconfig) | Action::RenewKubeconfig { kubeconfig, .. } => {
                self.publish(number, kubeconfig);
            }
            Action::DeleteSecret { name, .. } if name.contains("-join-token") => {
                self.clusters[number].token.delete(name);
            }
            Action::DeleteSecret { .. } => {
                self.clusters[number].kubeconfig = KubeconfigState::Missing(None);
            }
        }
        Ok(true)
    }

    /// Sets an annotation of an operation. Returns whether the operation exists.
    fn annotate(&mut self, name: &str, key: &str, value: &str) -> bool {
        let annotations = self.operation(name).map(ResourceExt::annotations_mut);
        annotations
            .map(|it| it.insert(key.to_owned(), value.to_owned()))
            .is_some()
    }

    fn is_unchanged(&self, machine: &MachineName, version: &str) -> bool {
        self.machines
            .get(machine)
            .is_some_and(|found| found.metadata.resource_version.as_deref() == Some(version))
    }

    fn store(&mut self, number: usize, configuration: &NixosConfiguration) {
        let name = configuration.name_any();
        let configurations = &mut self.clusters[number].configurations;
        let existing = configurations.get(&name);
        let mut stored = configuration.clone();
        let generation = existing.and_then(|existing| existing.metadata.generation);
        let is_same = existing.is_some_and(|existing| existing.spec == stored.spec);
        for key in [
            labels::RESTORED,
            labels::PAUSED,
            labels::REMOVAL_APPROVED,
            labels::RECONCILE_AT,
            labels::TRIAL_PASSED,
            labels::TRIAL_FAILED,
        ] {
            if let Some(value) = existing.and_then(|it| it.annotations().get(key)) {
                let annotations = stored.annotations_mut();
                annotations.insert(key.to_owned(), value.clone());
            }
        }
        stored.metadata.generation = Some(generation.unwrap_or(0) + i64::from(!is_same));
        let created = existing.and_then(ResourceExt::creation_timestamp);
        stored.metadata.creation_timestamp = created.or(Some(Time(at(self.now))));
        stored.metadata.deletion_timestamp =
            existing.and_then(|existing| existing.metadata.deletion_timestamp.clone());
        stored.status = existing.unwrap_or(configuration).status.clone();
        stored.metadata.uid = Some(name.clone());
        stored.metadata.finalizers = Some(vec![labels::CONFIGURATION_FINALIZER.to_owned()]);
        configurations.insert(name, stored);
    }
}

fn is_for_workload_cluster(action: &Action) -> bool {
    matches!(
        action,
        Action::DeleteNode { .. }
            | Action::DeleteEtcdObject { .. }
            | Action::DrainNode { .. }
            | Action::EditNode { .. }
            | Action::EvictPod { .. }
            | Action::RestoreNode { .. }
    )
}

/// The machine that an action restarts, resets or removes, now or later.
fn disrupted_by(action: &Action) -> Option<MachineName> {
    match action {
        Action::CreateConfiguration(configuration)
        | Action::RenewPermit(configuration)
        | Action::UpdateConfiguration(configuration)
        | Action::RollBackConfiguration { configuration, .. } => Some(machine_of(configuration)),
        // This has passed the check again, and continues an update.
        Action::UpdateJoinTarget(it) => NodeChange::of(it).changing_since.map(|_| machine_of(it)),
        Action::DeleteConfiguration { machine, .. }
        | Action::DeleteNode { machine, .. }
        | Action::EndTrial {
            machine,
            has_passed: false,
            ..
        } => Some(machine.clone()),
        _ => None,
    }
}

/// A short description of an action, for the log.
fn short(action: &Action) -> String {
    match action {
        Action::CreateConfiguration(it) => format!("create {}", it.name_any()),
        Action::RecreateConfiguration(it) => format!("recreate {}", it.name_any()),
        Action::UpdateConfiguration(it) => {
            format!(
                "update {} to {}",
                it.name_any(),
                systems(&it.spec.reference)
            )
        }
        Action::StageConfiguration(it) => {
            format!("stage {} to {}", it.name_any(), systems(&it.spec.reference))
        }
        Action::RecordHealth(it) => {
            format!(
                "health of {}: {:?}",
                it.name_any(),
                NodeChange::of(it).health_check.phase
            )
        }
        Action::RemoveEtcdMember { operation, member } => {
            format!(
                "remove member {member} by {}",
                operation.spec.machine_ref.name
            )
        }
        Action::RequestJoin {
            machine, through, ..
        } => format!("join {machine} through {through}"),
        Action::UpdateJoinTarget(it) => format!("update join target of {}", it.name_any()),
        Action::RenewPermit(it) => format!("renew permit of {}", it.name_any()),
        Action::ForgetPreviousSpec(it) => format!("forget previous spec of {}", it.name_any()),
        Action::CompleteUpdate(it) => format!("complete update of {}", it.name_any()),
        Action::RollBackConfiguration {
            configuration,
            failure,
        } => format!("roll back {}: {failure:?}", configuration.name_any()),
        Action::RecordFailure {
            configuration,
            failure,
        } => format!(
            "record failure of {}: {failure:?}",
            configuration.name_any()
        ),
        Action::RequestRestart { machine, .. } => format!("restart {machine}"),
        Action::RequestRepair { machine, operation } => {
            format!("{:?} for {machine}", operation.spec.type_)
        }
        Action::DrainNode { machine, .. } => format!("drain {machine}"),
        Action::EvictPod { machine, .. } => format!("evict from {machine}"),
        Action::RestoreNode { machine, .. } => format!("restore Node {machine}"),
        Action::DeleteNode { machine, .. } => format!("delete Node {machine}"),
        Action::RequestShutdown(it) => format!("shut down {}", it.spec.machine_ref.name),
        Action::RequestBackup(_) => "back up".to_owned(),
        Action::EditNode { machine, edit, .. } => {
            format!("{machine} {}", edit.describe().join(", "))
        }
        other => format!("{other:?}"),
    }
}
