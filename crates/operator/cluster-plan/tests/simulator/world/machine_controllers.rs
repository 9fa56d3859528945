//! The simulated machine controllers, which apply configurations to hosts and probe the hosts.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use nico_api::NixosConfiguration;
use nico_api::condition::{self, ConditionStatus};
use nico_api::kubernetes_cluster::MaintenanceScope;
use nico_api::labels::{FAILED_ROLLOUT, PAUSED, permit_expiry};
use nico_api::machine::conditions::RUNS_NICO;
use nico_api::names::MachineName;
use nico_api::nixos_configuration::{RebootPolicy, StagedSystem};
use nico_api::reason::{ConfigurationReason as Reason, MachineReason};
use nico_cluster_plan::plan::cluster_init::join_target_in_spec;
use nico_cluster_plan::plan::configuration::is_same_revision;
use nico_cluster_plan::plan::drift;
use nico_cluster_plan::plan::readiness::has_run;
use serde_json::json;

use super::lockouts;
use super::{World, at};
use crate::cluster::Cluster;
use crate::commits::canonical;
use crate::configuration::{
    has_reason, has_turn, is_activated, is_stalled, machine_of, may_activate, report, role_of,
};
use crate::coverage::Situation;
use crate::events::Quality;
use crate::host::{Cause, Drift, System};
use crate::invariants::Disruption;

/// The number of failed activations of one generation after which a first configuration is stalled.
/// Later ones are not retried.
const MAX_FAILURES: u32 = 3;

impl World {
    pub(crate) fn configurations(&self) -> Vec<(usize, String)> {
        let of = |(number, cluster): (usize, &Cluster)| {
            let names: Vec<String> = cluster.configurations.keys().cloned().collect();
            names.into_iter().map(move |name| (number, name))
        };
        self.clusters.iter().enumerate().flat_map(of).collect()
    }

    /// Reconciles one NixosConfiguration.
    pub(super) fn apply(&mut self, number: usize, name: &str) -> Result<(), String> {
        self.advance_trial(number, name)?;
        let Some(mut configuration) = self.clusters[number].configurations.get(name).cloned()
        else {
            return Ok(());
        };
        self.steps += 1;
        if configuration.is_removal_approved() {
            return self.remove(number, &configuration);
        }
        if let Some((reason, is_stalled)) = self.reconcile(number, &mut configuration)? {
            report(&mut configuration, reason, is_stalled, self.now);
            configuration.metadata.resource_version = Some(self.steps.to_string());
            let configurations = &mut self.clusters[number].configurations;
            configurations.insert(name.to_owned(), configuration);
        }
        Ok(())
    }

    /// Resets the host of a deleted configuration. Without a Machine the host keeps running.
    fn remove(&mut self, number: usize, configuration: &NixosConfiguration) -> Result<(), String> {
        let machine = machine_of(configuration);
        let is_forced = configuration
            .annotations()
            .contains_key(nico_api::labels::FORCE_REMOVE);
        if let Some(object) = self.machines.get(&machine).filter(|_| !is_forced) {
            if object.spec.maintenance || !self.hosts[&machine].can_be_reached(self.now) {
                return Ok(());
            }
            let decision = self.clusters[number].decisions[&machine].clone();
            self.disrupt(number, &machine, Disruption::Reset, &decision, |world| {
                let host = world.hosts.get_mut(&machine).unwrap();
                host.reset();
                host.cause = Cause::Nico { was_serving: false };
            })?;
        }
        // A host that could not be reset keeps its system, but its next activation is a join.
        self.hosts.get_mut(&machine).unwrap().was_broken_by_update = false;
        let (cluster, name) = (&mut self.clusters[number], configuration.name_any());
        cluster.configurations.remove(&name);
        cluster.worked.remove(&name);
        cluster.orphans.remove(&name);
        self.record_configuration(&machine, false);
        Ok(())
    }

    /// Stages or activates a configuration. Returns the reason to report and whether the
    /// configuration is stalled, or `None` if its status does not change.
    fn reconcile(
        &mut self,
        number: usize,
        configuration: &mut NixosConfiguration,
    ) -> Result<Option<(Reason, bool)>, String> {
        let machine = machine_of(configuration);
        let Some(object) = self.machines.get(&machine) else {
            return Ok(Some((Reason::MachineNotFound, false)));
        };
        let is_orphan = self.clusters[number]
            .orphans
            .contains(&configuration.name_any());
        let awaits_adoption = is_orphan && configuration.status.is_none();
        if awaits_adoption || is_stalled(configuration) {
            return Ok(None);
        }
        let (cluster, host) = (&self.clusters[number], &self.hosts[&machine]);
        let spec = &canonical(&configuration.spec);
        let Some(token) = cluster.token.delivered_by(spec) else {
            return Ok(Some((Reason::SecretNotFound, false)));
        };
        let was_applied = host
            .system_of(number)
            .is_some_and(|it| it.token == token && is_same_revision(&it.spec, spec));
        let runs_it = was_applied && host.drift == Drift::None;
        let is_node = has_run(configuration);
        if host.drift == Drift::Probed && is_activated(configuration) {
            configuration.status.get_or_insert_default().staged = None;
            return Ok(Some((Reason::Drifted, false)));
        }
        if has_reason(configuration, Reason::Applied) && (runs_it || host.drift != Drift::None) {
            return Ok(None);
        }
        let is_staged = configuration.status.iter().any(|it| it.staged.is_some());
        let is_repair = is_staged
            && has_turn(configuration)
            && drift::is_reported(configuration)
            && !configuration.annotations().contains_key(FAILED_ROLLOUT);
        if drift::is_reported(configuration) && !spec.hold && !is_repair {
            return Ok(Some((Reason::Drifted, false)));
        }
        if object.spec.maintenance {
            return Ok(Some((Reason::MachineInMaintenance, false)));
        }
        if !host.can_be_reached(self.now) {
            return Ok(Some((Reason::MachineNotReachable, false)));
        }
        lockouts::end(configuration);
        let commit = self.commit_of(configuration);
        if commit.quality == Quality::DoesNotEvaluate(host.number) {
            return Ok(Some((Reason::EvaluationFailed, true)));
        }
        if self.is_offline && spec.hold {
            return Ok(Some((Reason::BuildFailed, true)));
        }
        let system = System {
            spec: spec.clone(),
            commit,
            cluster: number,
            distribution: cluster.shape.distribution,
            role: role_of(configuration),
            token,
        };
        if spec.hold {
            let status = configuration.status.get_or_insert_default();
            status.system_path = was_applied.then(String::new);
            let is_renamed = status
                .applied_commit
                .iter()
                .any(|it| *it != configuration.spec.reference);
            status.staged = Some(StagedSystem {
                settings: Vec::from_iter(
                    host.system_of(number)
                        .and_then(|it| super::settings::change(it, commit)),
                ),
                commit: configuration.spec.reference.clone(),
                unchanged: runs_it && is_renamed,
                differences: self
                    .is_harmless(&machine, &system)
                    .then(|| vec!["/etc/motd".to_owned()]),
                system_path: String::new(),
                kubernetes_version: Some(format!("1.{}.0", commit.minor)),
                ..StagedSystem::default()
            });
            return Ok(Some((Reason::Staged, false)));
        }
        if !is_node && configuration.annotations().contains_key(PAUSED) {
            return Ok(Some((Reason::ClusterPaused, false)));
        }
        let is_expected = has_turn(configuration) && host.drift == Drift::None;
        if is_node && !runs_it && !is_expected && !is_repair {
            configuration.status.get_or_insert_default().staged = None;
            return Ok(Some((Reason::Drifted, false)));
        }
        // Another join target restarts nothing, but changes the system, and so needs an activation too.
        let is_retargeted = host
            .system_of(number)
            .is_some_and(|it| join_target_in_spec(&it.spec) != join_target_in_spec(spec));
        let activates = !runs_it || is_retargeted && may_activate(configuration);
        if activates && permit_expiry(configuration) <= Some(at(self.now)) {
            self.coverage.record(Situation::ActivationSuspended);
            return Ok(Some((Reason::PermitExpired, false)));
        }
        let reason = match runs_it {
            true if commit.quality == Quality::FailsAfterJoining(host.number) => {
                Reason::ActivationFailed
            }
            true => {
                self.hosts.get_mut(&machine).unwrap().system = Some(system);
                Reason::Applied
            }
            false => self.activate(configuration, system)?,
        };
        if reason != Reason::Applied {
            lockouts::note(configuration, reason, self.now);
            let generation = configuration.metadata.generation;
            let failures = &mut self.hosts.get_mut(&machine).unwrap().failures;
            let earlier = u32::from(failures.0 == generation) * failures.1;
            *failures = (generation, earlier + 1);
            return Ok(Some((reason, is_node || failures.1 >= MAX_FAILURES)));
        }
        let status = configuration.status.get_or_insert_default();
        status.applied_commit = Some(configuration.spec.reference.clone());
        if !runs_it {
            let strategy = self.clusters[number].object.spec.rollout();
            let has_new_kernel = strategy.reboot != RebootPolicy::Never
                && strategy
                    .schedule()
                    .is_some_and(|it| it.scope == MaintenanceScope::Reboots);
            status.reboot_required =
                has_new_kernel.then(|| configuration.spec.activation.is_none());
        }
        status.staged = None;
        self.record_configuration(&machine, true);
        let worked = &mut self.clusters[number].worked;
        worked.insert(configuration.name_any(), (machine, role_of(configuration)));
        Ok(Some((reason, false)))
    }

    /// Whether the system that is staged on a machine is the one that it runs.
    pub(crate) fn runs_staged_system(&self, number: usize, machine: &MachineName) -> bool {
        let configuration = self.clusters[number].configuration_of(machine);
        let status = configuration.and_then(|it| it.status.as_ref());
        status.is_some_and(|status| status.system_path.is_some())
            && !configuration.is_some_and(drift::is_reported)
    }

    fn record_configuration(&mut self, machine: &MachineName, has: bool) {
        self.change(machine, |machine| {
            let status = machine.status.get_or_insert_default();
            status.has_configuration = Some(has);
            status.applied_commit = has.then(String::new);
        });
    }

    /// Records which machines are reachable, and their systems and machine IDs.
    pub(super) fn probe_machines(&mut self) {
        self.read_certificates();
        self.reboot_locked_out_hosts();
        for host in self.hosts.values_mut() {
            if host.drift == Drift::Unnoticed && host.can_be_reached(self.now) {
                host.drift = Drift::Probed;
            }
        }
        let hosts = self.hosts.iter();
        let probes: Vec<(MachineName, bool, usize)> = hosts
            .map(|(name, host)| (name.clone(), host.can_be_reached(self.now), host.machine_id))
            .collect();
        for (name, is_reachable, machine_id) in probes {
            if is_reachable {
                self.record_machine_id(&name, machine_id);
            }
            self.record_own_host(&name);
            let machine = self.machines.get(&name);
            let status = machine.map(|machine| machine.status.as_ref());
            if status
                .is_some_and(|status| status.and_then(|it| it.discoverable) != Some(is_reachable))
            {
                let seen = is_reachable.then_some(Time(at(self.now + 1)));
                self.change(&name, |machine| {
                    let status = machine.status.get_or_insert_default();
                    status.discoverable = Some(is_reachable);
                    status.last_seen_time = seen.or(status.last_seen_time.take());
                });
            }
        }
    }

    fn record_own_host(&mut self, name: &MachineName) {
        let (is_own, now) = (self.own_host == Some(self.hosts[name].number), at(self.now));
        if self
            .machines
            .get(name)
            .is_some_and(|it| it.runs_nico() != is_own)
        {
            self.change(name, |machine| {
                let conditions = &mut machine.status.get_or_insert_default().conditions;
                match is_own {
                    true => condition::set(
                        conditions,
                        RUNS_NICO,
                        ConditionStatus::True,
                        MachineReason::OwnHost,
                        "",
                        None,
                        now,
                    ),
                    false => condition::remove(conditions, RUNS_NICO),
                }
            });
        }
    }

    fn record_machine_id(&mut self, name: &MachineName, machine_id: usize) {
        let (fact, boot_id) = (machine_id.to_string(), self.hosts[name].boots.to_string());
        let is_encrypted = self.is_tang_up.is_some();
        let is_known = self.machines.get(name).is_none_or(|machine| {
            machine.facts().machine_id() == Some(&fact)
                && machine.facts().has_encrypted_disks() == is_encrypted
                && machine.facts().boot_id() == Some(&boot_id)
        });
        if !is_known {
            self.change(name, |machine| {
                let status = machine.status.get_or_insert_default();
                let facts = status.hardware_facts.get_or_insert_default();
                facts.insert(
                    "system".to_owned(),
                    json!({"machineId": fact, "bootId": boot_id}),
                );
                facts.insert("os".to_owned(), json!({"id": "nixos"}));
                facts.extend(
                    is_encrypted.then(|| ("nixos".to_owned(), json!({"diskUnlock": "automatic"}))),
                );
            });
        }
    }
}
