//! MachineOperations: users request them, and the machine controllers run them one step at a time.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use nico_api::machine_operation::{
    MachineOperationSpec, OperationPhase, OperationType, ShutdownStep,
};
use nico_api::names::MachineName;
use nico_api::references::LocalReference;
use nico_api::{MachineOperation, labels};
use nico_cluster_plan::observed::claimant_uid;

use super::{World, at};
use crate::coverage::Situation;
use crate::host::Cause;
use crate::invariants::{self, Disruption};

/// Seconds after which an operation that cannot reach its host fails.
const REACH_TIMEOUT: i64 = 60;

/// Seconds after its start at which an unfinished reboot or restart fails.
const TIMEOUT: i64 = 900;

impl World {
    /// Simulates a user who requests a reboot or a restart.
    pub(super) fn request(&mut self, machine: &MachineName, type_: OperationType) {
        let spec = MachineOperationSpec {
            machine_ref: LocalReference {
                name: machine.to_string(),
            },
            type_,
            ..MachineOperationSpec::default()
        };
        self.create_operation(MachineOperation::new(&format!("op-{}", self.steps), spec));
    }

    /// Simulates a user who asks a control plane node to remove any member.
    pub(super) fn request_removal(&mut self, machine: &MachineName, choice: usize) {
        let is_claimed = self
            .machines
            .get(machine)
            .is_some_and(|it| claimant_uid(it).is_some());
        let mut clusters = self.clusters.iter();
        let cluster =
            clusters.find(|it| it.etcd.is_voter(machine) && it.selects(machine) && is_claimed);
        let Some(member) = cluster.and_then(|it| it.etcd.members.values().cycle().nth(choice))
        else {
            return;
        };
        let id = format!("{:x}", member.id);
        self.request(machine, OperationType::RemoveEtcdMember);
        self.operations.last_mut().unwrap().spec.etcd_member = Some(id);
    }

    /// Stores an operation, unless one with its name exists.
    pub(crate) fn create_operation(&mut self, mut operation: MachineOperation) {
        if self.operation(&operation.name_any()).is_none() {
            let machine = self
                .machines
                .get(&operation.spec.machine_ref.name.parse().unwrap());
            let claim = machine
                .filter(|_| operation.spec.join.is_none())
                .and_then(|it| claimant_uid(it));
            operation
                .annotations_mut()
                .extend(claim.map(|it| (labels::CLUSTER_UID.to_owned(), it.to_owned())));
            operation.metadata.uid = Some(format!("uid-{}", self.steps));
            operation.metadata.creation_timestamp = Some(Time(at(self.now)));
            self.operations.push(operation);
        }
    }

    pub(crate) fn operation(&mut self, name: &str) -> Option<&mut MachineOperation> {
        let mut operations = self.operations.iter_mut();
        operations.find(|it| it.metadata.name.as_deref() == Some(name))
    }

    /// Reconciles one operation.
    pub(super) fn run_operation(&mut self, index: usize) -> Result<(), String> {
        if self.operations[index].is_finished() {
            return Ok(());
        }
        self.steps += 1;
        let operation = self.operations[index].clone();
        let machine: MachineName = operation.spec.machine_ref.name.parse().unwrap();
        let next = match operation.phase() {
            _ if operation.spec.type_.is_power() => self.switch(&operation, &machine)?,
            _ if operation.awaits_power_off() => {
                (!self.hosts[&machine].hangs).then_some(OperationPhase::Succeeded)
            }
            _ if operation.spec.shutdown.is_some()
                && operation.has_expired_permit(at(self.now)) =>
            {
                Some(OperationPhase::Failed)
            }
            OperationPhase::Running => self.advance(&operation, &machine)?,
            _ => self.start(&operation, &machine),
        };
        if let Some(phase) = next {
            self.set_phase(index, phase);
            self.log(&format!("{} on {machine}: {phase:?}", operation.name_any()));
        }
        Ok(())
    }

    pub(super) fn set_phase(&mut self, index: usize, phase: OperationPhase) {
        let operation = &mut self.operations[index];
        let machine: MachineName = operation.spec.machine_ref.name.parse().unwrap();
        let status = operation.status.get_or_insert_default();
        status.phase = Some(phase);
        if phase == OperationPhase::Running {
            status.started_at = Some(Time(at(self.now)));
            status.boot_id = Some(self.hosts[&machine].boots.to_string());
            status.own_host = self.own_host == Some(self.hosts[&machine].number);
        } else {
            status.finished_at = Some(Time(at(self.now)));
        }
    }

    /// The next phase of a pending operation; `None` while it waits.
    fn start(&self, operation: &MachineOperation, machine: &MachineName) -> Option<OperationPhase> {
        let gives_up = self.has_elapsed(
            operation.metadata.creation_timestamp.as_ref(),
            REACH_TIMEOUT,
        );
        let failure = gives_up.then_some(OperationPhase::Failed);
        let Some(object) = self.machines.get(machine) else {
            return failure;
        };
        let was_claimed = operation.annotations().contains_key(labels::CLUSTER_UID);
        if was_claimed && claimant_uid(object).is_none() && !operation.is_approved() {
            return Some(OperationPhase::Failed);
        }
        let is_disruptive = operation.spec.type_.is_disruptive();
        let lacks_approval = object.label(labels::CLUSTER).is_some()
            && operation.spec.type_ != OperationType::Join
            && !operation.is_approved();
        let is_busy = self.operations.iter().any(|other| {
            other.spec.machine_ref == operation.spec.machine_ref
                && other.phase() == OperationPhase::Running
        });
        if object.spec.maintenance && operation.spec.shutdown.is_none()
            || lacks_approval
            || operation.has_expired_permit(at(self.now))
            || is_disruptive && is_busy
        {
            return None;
        }
        match self.hosts[machine].can_be_reached(self.now) {
            true => Some(OperationPhase::Running),
            false => failure,
        }
    }

    /// Runs the command of an operation that has started. Returns its result, once it has one.
    fn advance(
        &mut self,
        operation: &MachineOperation,
        machine: &MachineName,
    ) -> Result<Option<OperationPhase>, String> {
        let status = operation.status.as_ref().unwrap();
        let (type_, host) = (operation.spec.type_, &self.hosts[machine]);
        let object = self.machines.get(machine);
        let is_reachable = object.is_some() && host.can_be_reached(self.now);
        let has_rebooted = status.boot_id != Some(host.boots.to_string());
        if is_reachable && has_rebooted && type_.is_disruptive() {
            return Ok(Some(OperationPhase::Succeeded));
        }
        if !is_reachable
            || operation.has_expired_permit(at(self.now))
            || object.is_some_and(|it| it.spec.maintenance && operation.spec.shutdown.is_none())
        {
            let limit = if type_.is_disruptive() {
                TIMEOUT
            } else {
                REACH_TIMEOUT
            };
            let is_over = self.has_elapsed(status.started_at.as_ref(), limit);
            return Ok(is_over.then_some(OperationPhase::Failed));
        }
        let fails = std::mem::take(&mut self.fails_next_operation);
        let succeeds = match type_ {
            OperationType::DefragmentEtcd => !fails,
            OperationType::ShutDown => {
                let shutdown = operation.spec.shutdown.as_ref().unwrap();
                let has_timer = self.hosts[machine].shutdown_at.is_some();
                if fails && has_timer && shutdown.step == ShutdownStep::Halt {
                    self.hang(operation, machine);
                    return Ok(None);
                }
                !fails && self.shut_down(machine, shutdown)
            }
            OperationType::Maintenance => {
                self.begin_maintenance(operation, machine).map(|()| true)?
            }
            OperationType::PowerOn | OperationType::PowerOff | OperationType::PowerCycle => {
                unreachable!("they need no host")
            }
            OperationType::Reboot if !fails => {
                self.restart(operation, machine)?;
                return Ok(None);
            }
            OperationType::Reboot => false,
            OperationType::Join => self.join_with_credentials(operation, machine, fails),
            // The restart stops the unit even if starting it then fails.
            OperationType::RestartKubernetes => {
                self.restart(operation, machine)?;
                if !fails {
                    self.renew_certificates(operation, machine);
                }
                !fails
            }
            OperationType::RemoveEtcdMember => !fails && self.remove_member(operation, machine)?,
        };
        Ok(Some(match succeeds {
            true => OperationPhase::Succeeded,
            false => OperationPhase::Failed,
        }))
    }

    fn has_elapsed(&self, since: Option<&Time>, seconds: i64) -> bool {
        since.is_some_and(|since| self.now - since.0.as_second() >= seconds)
    }

    pub(super) fn restart(
        &mut self,
        operation: &MachineOperation,
        machine: &MachineName,
    ) -> Result<(), String> {
        let now = self.now;
        let effect = |world: &mut Self, cause| {
            let host = world.hosts.get_mut(machine).unwrap();
            host.cause = cause;
            match operation.spec.type_ {
                OperationType::Reboot => host.boot(now),
                OperationType::PowerOff | OperationType::PowerCycle => host.has_power = false,
                _ => host.restart(now),
            }
        };
        let system = self.hosts[machine].system.as_ref();
        let approval = self.approvals.get(&operation.name_any()).cloned();
        // An operation needs no approval if no cluster has claimed the Machine, even if the host still
        // runs as a node of a cluster.
        let Some((number, decision)) = system.map(|it| it.cluster).zip(approval) else {
            effect(self, Cause::Environment);
            return Ok(());
        };
        self.add_to_timeline(&format!("{machine}: {:?}", operation.spec.type_));
        // A user's own reboot asks for no drain, and a restart of Kubernetes stops no Pod.
        if operation.spec.type_.is_power()
            || operation.spec.drain
            || operation.spec.type_ == OperationType::Reboot && !operation.labels().is_empty()
        {
            invariants::pods::of_disruption(machine, &decision, false)?;
        }
        let was_serving = self.hosts[machine].works(now) && decision.working.contains(machine);
        self.disrupt(number, machine, Disruption::Restart, &decision, |world| {
            effect(world, Cause::Nico { was_serving });
        })?;
        self.coverage
            .record(match self.hosts[machine].is_control_plane() {
                true => Situation::ControlPlaneRebooted,
                false => Situation::WorkerRebooted,
            });
        invariants::of_budget(self, number, machine, &decision)
    }

    /// Removes the operation's etcd member by sending a request to etcd on `host`. Returns whether the member is gone.
    fn remove_member(
        &mut self,
        operation: &MachineOperation,
        host: &MachineName,
    ) -> Result<bool, String> {
        let Some(number) = self.hosts[host].system.as_ref().map(|it| it.cluster) else {
            return Ok(false);
        };
        if !self.member_works(number, host) || !self.has_quorum(number) {
            return Ok(false);
        }
        let Some(machine) = self.clusters[number].etcd.removed_by(operation).cloned() else {
            return Ok(true);
        };
        self.coverage
            .record(match self.clusters[number].nodes.contains_key(&machine) {
                true => Situation::MemberRemoved,
                false => Situation::MemberWithoutNodeRemoved,
            });
        let decision = self.approvals.get(&operation.name_any()).cloned();
        let decision = decision.ok_or(format!("the member of {machine} is removed unchecked"))?;
        self.disrupt(
            number,
            &machine,
            Disruption::RemoveMember,
            &decision,
            |world| {
                world.clusters[number].etcd.members.remove(&machine);
                let host = world.hosts.get_mut(&machine).unwrap();
                host.was_removed = host.system.is_some();
            },
        )?;
        Ok(true)
    }
}
