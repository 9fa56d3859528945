//! The activation of a system on a host: its effect on Kubernetes and etcd, and the host's guard.

use kube::ResourceExt;
use nico_api::NixosConfiguration;
use nico_api::names::MachineName;
use nico_api::node_change::{FailedStep, NodeChange};
use nico_api::reason::ConfigurationReason as Reason;
use nico_cluster_plan::plan::configuration::is_same_revision;
use nico_cluster_plan::plan::{cluster_init, readiness};
use nico_cluster_plan::role::Role;

use super::World;
use crate::configuration::machine_of;
use crate::coverage::Situation;
use crate::events::{Distribution, Quality};
use crate::host::{Cause, Data, Drift, Join, System};
use crate::invariants::{self, Decision, Disruption};

impl World {
    /// Activates a system that the host does not run yet. Returns the reason to report.
    pub(super) fn activate(
        &mut self,
        configuration: &NixosConfiguration,
        system: System,
    ) -> Result<Reason, String> {
        let (number, machine) = (system.cluster, machine_of(configuration));
        let host = &self.hosts[&machine];
        let is_first = !self.clusters[number]
            .worked
            .contains_key(&configuration.name_any());
        let is_in_progress = NodeChange::of(configuration).changing_since.is_some();
        // A machine that lost its configuration and looks down is repaired like a new one.
        let looked_down = !self.clusters[number].decisions[&machine]
            .ready
            .contains(&machine);
        let is_repair = looked_down && !readiness::has_run(configuration);
        if !is_first && !is_in_progress && !is_repair && host.system.is_some() {
            return Err(format!(
                "{machine} was changed outside of its turn in a rollout"
            ));
        }
        if host.drift != Drift::None && !is_first {
            self.coverage.record(Situation::DriftRepaired);
        }
        if host.is_stranded && !self.is_reachable(number) {
            self.coverage.record(Situation::FixedDuringOutage);
        }
        let commit = system.spec.reference.trim_start_matches('0').to_owned();
        let same_role = |it: &System| it.role == system.role;
        let has_joined = host.join != Join::Waiting;
        let reason = match has_joined && host.system_of(number).is_some_and(same_role) {
            true => self.update(configuration, system)?,
            false => self.join(&machine, system)?,
        };
        self.add_to_timeline(&format!("{machine} activates {commit}"));
        self.log(&format!("{machine} activates commit {commit}: {reason:?}"));
        Ok(reason)
    }

    /// Whether the activation of a system would leave the Pods of a host alone.
    pub(crate) fn is_harmless(&self, machine: &MachineName, new: &System) -> bool {
        let host = &self.hosts[machine];
        self.clusters[new.cluster].spares_harmless_changes()
            && host.system_of(new.cluster).is_some_and(|old| {
                let mut spec = old.spec.clone();
                spec.reference.clone_from(&new.spec.reference);
                old.commit.units == new.commit.units
                    && old.token == new.token
                    && is_same_revision(&spec, &new.spec)
            })
    }

    /// Replaces a system of the same cluster. A failed activation is undone, which also restarts
    /// the units.
    fn update(
        &mut self,
        configuration: &NixosConfiguration,
        system: System,
    ) -> Result<Reason, String> {
        let (number, now, machine) = (system.cluster, self.now, &machine_of(configuration));
        self.check_cluster_data(configuration, &system)?;
        let host = &self.hosts[machine];
        let fails = [Quality::DoesNotActivate, Quality::FailsAfterJoining]
            .iter()
            .any(|bad| system.commit.quality == bad(host.number));
        let decision = self.clusters[number].decisions[machine].clone();
        let worked = host.works(now) && decision.working.contains(machine);
        let is_harmless = self.is_harmless(machine, &system);
        let locks_out = fails
            && !is_harmless
            && configuration.reboots_after_lockout()
            && system.commit.units % 2 == 1;
        let is_rollback = NodeChange::of(configuration).failure.is_some();
        if is_harmless {
            self.coverage.record(Situation::HarmlessChange);
        } else if readiness::has_run(configuration) {
            invariants::pods::of_disruption(machine, &decision, is_rollback)?;
        }
        self.disrupt(number, machine, Disruption::Restart, &decision, |world| {
            let host = world.hosts.get_mut(machine).unwrap();
            // Any activation starts the units that have stopped.
            if is_harmless && host.works(now) && !host.was_removed {
                host.changed_at = if fails { host.changed_at } else { now };
            } else {
                host.restart(now);
                // After a restore, NICO treats a machine that was down as new until its activation succeeds.
                let was_serving = worked && readiness::has_run(configuration);
                host.cause = Cause::Nico { was_serving };
            }
            let has_other_kernel = |it: &System| it.commit.kernel != system.commit.kernel;
            if system.spec.activation.is_some() && host.system.iter().any(has_other_kernel) {
                let default = host.fallback.take().or(host.system.clone());
                host.boot(now);
                host.fallback = default.filter(|it| has_other_kernel(it) && !fails);
            }
            if !fails {
                let runs = host.system.as_ref().map(|it| &it.spec.reference);
                host.is_stranded &= runs == Some(&system.spec.reference);
                host.drift = Drift::None;
                host.system = Some(system);
                host.was_broken_by_update =
                    host.has_bad_revision() && (worked || host.was_broken_by_update);
            }
        })?;
        // A rollback is not checked, because the failed update already counts against the worker budget.
        match NodeChange::of(configuration).failure {
            None if is_harmless => {}
            None => invariants::of_budget(self, number, machine, &decision)?,
            Some(it) if it.step == FailedStep::PodStart => {
                self.coverage.record(Situation::RolledBackLate);
            }
            Some(it) if it.step == FailedStep::Gate => {
                self.coverage.record(Situation::RolledBackByGate);
            }
            Some(it) if it.step == FailedStep::Watch => {
                self.coverage.record(Situation::RolledBackByWatch);
            }
            Some(it) if it.step == FailedStep::Revert => self.coverage.record(Situation::Reverted),
            Some(_) => {}
        }
        if locks_out {
            self.hosts.get_mut(machine).unwrap().locked_out_at = Some(now);
            return Ok(Reason::NotConfirmed);
        }
        if fails {
            return Ok(Reason::RolledBack);
        }
        let host = &self.hosts[machine];
        let mut nodes = self.clusters[number].nodes.iter();
        if (!worked || host.has_api_server_fault)
            && nodes.any(|(other, node)| other != machine && node.drain.is_some())
        {
            self.coverage.record(Situation::RepairedDuringDrain);
        }
        if host.is_nodeless() {
            self.coverage.record(Situation::NodelessUpdated);
        }
        self.coverage
            .record(match (host.was_broken_by_update, host.is_control_plane()) {
                (true, true) => Situation::BadRevisionOnControlPlane,
                (true, false) => Situation::BadRevisionOnWorker,
                (false, true) => Situation::ControlPlaneUpdated,
                (false, false) => Situation::WorkerUpdated,
            });
        if worked && self.hosts[machine].was_broken_by_update {
            invariants::of_bad_revision(self, number, machine)?;
        }
        Ok(Reason::Applied)
    }

    /// The first activation of a system of the cluster.
    fn join(&mut self, machine: &MachineName, system: System) -> Result<Reason, String> {
        let (number, now, distribution) = (system.cluster, self.now, system.distribution);
        let is_control_plane = system.role == Role::ControlPlane;
        let is_init_node =
            cluster_init::join_target_in_spec(&system.spec) == Some(machine.as_str());
        let host = &self.hosts[machine];
        let fails_late = system.commit.quality == Quality::FailsAfterJoining(host.number);
        // The guard keeps a failed system only if it finds etcd data, and it does not know where an unknown
        // distribution stores that data. Workers and unknown distributions are therefore always rolled back.
        // So are hosts that wait for credentials.
        let waits = self.clusters[number].shape.needs_credentials && !is_init_node;
        let may_fail_late = is_control_plane && distribution != Distribution::Unknown && !waits;
        let fails_early = system.commit.quality == Quality::DoesNotActivate(host.number)
            || (fails_late && !may_fail_late);
        let node = self.clusters[number].nodes.get(machine);
        let has_old_node = node.is_some_and(|node| node.installation != host.installation);
        let is_refused = is_control_plane
            && !is_init_node
            && !waits
            && (has_old_node || !self.accepts_member(number, machine));
        if fails_early || is_refused {
            return Ok(Reason::RolledBack);
        }
        let host = self.hosts.get_mut(machine).unwrap();
        host.reset();
        host.restart(now);
        host.cause = Cause::Environment;
        host.system = Some(system);
        if waits {
            host.join = Join::Waiting;
            return Ok(Reason::Applied);
        }
        host.data = Some(Data {
            cluster: number,
            member: None,
        });
        if !is_control_plane {
            return Ok(Reason::Applied);
        }
        if is_init_node {
            self.initialize(number, machine)?;
        } else if distribution != Distribution::Unknown {
            self.add_learner(number, machine);
            // k3s promotes its etcd member before it starts the kubelet, so even a bad revision adds a voter.
            let dies = distribution == Distribution::K3s && self.hosts[machine].has_bad_revision();
            if fails_late || dies {
                self.clusters[number].etcd.promote(machine, now);
            }
        }
        if !fails_late {
            return Ok(Reason::Applied);
        }
        self.coverage.record(Situation::JoinFailedAfterPromotion);
        self.hosts.get_mut(machine).unwrap().finish_start(now);
        self.tick(number);
        // The guard does not roll back the failed activation, because the host now has etcd data.
        Ok(Reason::ActivationFailed)
    }

    /// Initializes a new cluster on a machine. Only a cluster that was never reachable may be replaced.
    fn initialize(&mut self, number: usize, machine: &MachineName) -> Result<(), String> {
        let cluster = &mut self.clusters[number];
        if cluster.has_responded() && cluster.etcd.voters().any(|voter| voter != machine) {
            let name = cluster.object.name_any();
            return Err(format!("{machine} initializes a second {name}"));
        }
        cluster.nodes.clear();
        cluster.etcd_objects.clear();
        let id = cluster.etcd.initialize(machine, self.now);
        self.hosts.get_mut(machine).unwrap().data = Some(Data {
            cluster: number,
            member: Some(id),
        });
        Ok(())
    }

    /// Applies a disruption that NICO has caused, and checks its effect on etcd.
    pub(crate) fn disrupt(
        &mut self,
        number: usize,
        machine: &MachineName,
        disruption: Disruption,
        decision: &Decision,
        effect: impl FnOnce(&mut Self),
    ) -> Result<(), String> {
        match disruption {
            Disruption::Restart => invariants::of_delay(self, machine, decision)?,
            Disruption::Reset => invariants::of_reset(self, number, machine, decision)?,
            Disruption::RemoveMember => {
                invariants::of_delay(self, machine, decision)?;
                invariants::of_member_removal(self, number, machine, decision)?;
            }
        }
        let had_quorum = self.has_quorum(number);
        effect(self);
        match had_quorum {
            true => invariants::of_quorum(self, number, machine, disruption, decision),
            false => Ok(()),
        }
    }
}
