//! The part of a status report about the machines of one cluster. Performs no I/O.

use std::collections::{BTreeMap, BTreeSet};

use kube::core::{Selector, SelectorExt};
use kube::{Resource, ResourceExt};
use nico_api::kubernetes_cluster::{KubernetesClusterStatus, Plane, PlaneStatus};
use nico_api::reason::ConfigurationReason;
use nico_api::{KubernetesCluster, Machine, NixosConfiguration, labels};
use nico_cluster_plan::naming;
use nico_cluster_plan::plan::attempt;
use nico_cluster_plan::role::Role;
use nico_terminal::text::printable;

use super::activity;
use super::machine_state::{self, MachineInputs};
use super::snapshot::Snapshot;
use super::status::{ConfigurationReport, MachineReport, PlaneReport};
use crate::ownership::is_owned_by;

/// The inputs of one cluster's report.
pub(super) struct ClusterInputs<'a> {
    snapshot: &'a Snapshot,
    cluster: &'a KubernetesCluster,
    status: &'a KubernetesClusterStatus,
    /// The cluster's configurations, by the name of their Machine.
    pub(super) configurations: BTreeMap<&'a str, &'a NixosConfiguration>,
    ready: BTreeSet<&'a str>,
    attempt: String,
}

impl<'a> ClusterInputs<'a> {
    pub(super) fn new(
        snapshot: &'a Snapshot,
        cluster: &'a KubernetesCluster,
        status: &'a KubernetesClusterStatus,
    ) -> Self {
        let configurations = snapshot.configurations.iter();
        let configurations = configurations.filter(|it| is_owned_by(it.meta(), cluster));
        let planes = status.control_plane.iter().chain(&status.data_plane);
        Self {
            snapshot,
            cluster,
            status,
            configurations: configurations
                .map(|it| (&*it.spec.machine_ref.name, it))
                .collect(),
            ready: planes
                .flat_map(|it| &it.ready_machines)
                .chain(
                    status
                        .pending_removals
                        .iter()
                        .filter(|it| it.ready)
                        .map(|it| &it.machine),
                )
                .map(String::as_str)
                .collect(),
            attempt: attempt::current(cluster),
        }
    }

    pub(super) fn plane(&self, role: Role, selected: &[String]) -> PlaneReport {
        let counts = match role {
            Role::ControlPlane => &self.status.control_plane,
            Role::Worker => &self.status.data_plane,
        };
        let counts = counts.clone().unwrap_or_else(|| self.initial_counts(role));
        let named = match role {
            Role::ControlPlane => self.cluster.spec.control_plane.clone(),
            Role::Worker => self.cluster.spec.data_plane(),
        };
        // Also show the desired machines that are not in the status yet.
        let mut pending = match named.named_machines() {
            Some(names) => names.to_vec(),
            None => self.just_claimed(role, selected, named.size()),
        };
        let known = BTreeSet::from_iter(selected);
        pending.retain(|name| !known.contains(name));
        let mut report = PlaneReport {
            ready: counts.ready,
            ready_nodes: counts.ready_nodes.unwrap_or(counts.ready),
            updated: counts.updated,
            total: counts.total,
            machines: selected
                .iter()
                .chain(&pending)
                .map(|name| {
                    let mut machine = self.machine(name, true);
                    let is_first = role == Role::ControlPlane && selected.first() == Some(name);
                    machine
                        .waits_for
                        .extend(self.mismatch(&named, name, is_first));
                    machine
                })
                .collect(),
        };
        self.add_unapproved(role, &mut report);
        report
    }

    /// A machine is a member like any other until its removal is approved.
    fn add_unapproved(&self, role: Role, report: &mut PlaneReport) {
        for removal in &self.status.pending_removals {
            let name = &removal.machine;
            let has_role =
                self.object(name).and_then(|it| it.label(labels::ROLE)) == Some(&role.to_string());
            if has_role && report.machines.iter().all(|it| it.name != *name) {
                report.machines.push(self.machine(name, true));
                report.total += 1;
                report.updated += 1;
                report.ready += i32::from(removal.ready);
                report.ready_nodes += i32::from(removal.ready);
            }
        }
    }

    fn object(&self, name: &str) -> Option<&'a Machine> {
        self.snapshot
            .machines
            .get(&self.cluster.namespace().unwrap_or_default(), name)
    }

    /// Returns the warnings about settings without an effect.
    pub(super) fn ineffective_settings(&self, planes: [&PlaneReport; 2]) -> Vec<String> {
        // Every group would seem empty to a user who may not read the Machines.
        if !self.snapshot.machines.is_read() {
            return vec![];
        }
        let [control_plane, workers] = planes.map(|plane| {
            Vec::from_iter(plane.machines.iter().filter_map(|it| self.object(&it.name)))
        });
        nico_validation::ineffective_settings(self.cluster, &control_plane, &workers)
    }

    /// Returns a note if a machine no longer matches the selector of its role.
    fn mismatch(&self, plane: &Plane, name: &str, is_first: bool) -> Option<String> {
        let selector = plane.machine_selector.clone();
        let selector = selector.filter(|_| plane.named_machines().is_none())?;
        let selector = Selector::try_from(selector).ok()?;
        let namespace = self.cluster.namespace().unwrap_or_default();
        let machine = self.snapshot.machines.get(&namespace, name)?;
        let why_it_stays = match is_first {
            true => "because it is the first control plane node",
            false => "until another Machine can replace it",
        };
        (!selector.matches(machine.labels()))
            .then(|| format!("no longer matches machineSelector, but stays {why_it_stays}"))
    }

    /// Returns the counts of a role for a cluster that has no status yet.
    fn initial_counts(&self, role: Role) -> PlaneStatus {
        let size = match role {
            Role::ControlPlane => self.cluster.spec.control_plane.size(),
            Role::Worker => self.cluster.spec.data_plane().size(),
        };
        PlaneStatus {
            total: i32::try_from(size).unwrap_or(i32::MAX),
            ..PlaneStatus::default()
        }
    }

    /// Returns the machines that the cluster has claimed or configured, but that are not in
    /// `shown`.
    pub(super) fn leaving(&self, shown: &BTreeSet<String>) -> Vec<MachineReport> {
        let claimed = self.claimed().map(ResourceExt::name_any);
        let configured = self.configurations.keys().map(|it| (*it).to_owned());
        let mut names = BTreeSet::from_iter(claimed.chain(configured));
        names.retain(|name| !shown.contains(name));
        names.iter().map(|name| self.machine(name, false)).collect()
    }

    fn claimed(&self) -> impl Iterator<Item = &Machine> {
        let label = naming::label_value(&self.cluster.name_any());
        self.snapshot
            .machines
            .iter()
            .filter(|machine| machine.metadata.namespace == self.cluster.metadata.namespace)
            .filter(move |machine| machine.label(labels::CLUSTER) == Some(&label))
    }

    /// Returns newly claimed Machines that are not in the cluster's status yet. They exist because
    /// the operator labels a Machine as claimed before it updates the status.
    fn just_claimed(&self, role: Role, selected: &[String], size: usize) -> Vec<String> {
        if selected.len() >= size {
            return vec![];
        }
        self.claimed()
            .filter(|machine| machine.label(labels::ROLE) == Some(&role.to_string()))
            .map(ResourceExt::name_any)
            .filter(|name| !selected.contains(name))
            .take(size.saturating_sub(selected.len()))
            .collect()
    }

    fn machine(&self, name: &str, is_desired: bool) -> MachineReport {
        let namespace = self.cluster.namespace().unwrap_or_default();
        let machine = self.snapshot.machines.get(&namespace, name);
        let configuration = self.configurations.get(name).copied();
        let summary = machine_state::of(&MachineInputs {
            name,
            cluster: self.status,
            attempt: &self.attempt,
            is_ready: self.ready.contains(name),
            is_desired: is_desired && self.cluster.meta().deletion_timestamp.is_none(),
            machine,
            is_missing: self.snapshot.machines.exists(&namespace, name) == Some(false),
            configuration,
            configurations_are_read: self.snapshot.configurations.is_read(),
        });
        MachineReport {
            name: name.to_owned(),
            state: summary.state,
            group: machine
                .filter(|it| it.label(labels::ROLE) == Some(&Role::Worker.to_string()))
                .and_then(|it| Some(printable(&self.cluster.worker_group(it)?.1.name))),
            failure_domain: machine
                .and_then(|it| self.cluster.failure_domain(it))
                .map(printable),
            since: summary.since,
            revision: revision_on(machine, configuration),
            waits_for: summary.waits_for,
            configuration: configuration.map(of_configuration),
        }
    }
}

/// Returns the applied commit from the configuration's status, or else from the Machine's.
fn revision_on(
    machine: Option<&Machine>,
    configuration: Option<&NixosConfiguration>,
) -> Option<String> {
    let by_configuration = || configuration?.status.as_ref()?.applied_commit.clone();
    by_configuration().or_else(|| machine?.status.as_ref()?.applied_commit.clone())
}

pub(super) fn of_configuration(configuration: &NixosConfiguration) -> ConfigurationReport {
    let ready = machine_state::ready_condition(configuration);
    let is_removed = configuration.is_removal_approved();
    ConfigurationReport {
        name: configuration.name_any(),
        state: match ready {
            _ if is_removed => "Removing".to_owned(),
            Some(ready) => ready.reason.clone(),
            None => "Pending".to_owned(),
        },
        since: ready.map(|ready| ready.last_transition_time.clone()),
        revision: configuration.spec.reference.clone(),
        hold: configuration.spec.hold,
        // The state `Staged` is self-explanatory, so its message is omitted to save a line.
        waits_for: ready
            .filter(|ready| {
                ready.status != "True" && ready.reason != ConfigurationReason::Staged.as_str()
            })
            .map(|ready| activity::details(configuration, &ready.message)),
    }
}
