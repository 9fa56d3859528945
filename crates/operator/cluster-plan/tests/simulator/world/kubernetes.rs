//! Kubernetes and etcd as time passes: Leases, Node status, promotions and elections.

use nico_api::labels::UNINITIALIZED;
use nico_api::names::MachineName;
use nico_cluster_plan::observed::claimant_uid;
use nico_cluster_plan::role::Role;

use super::World;
use crate::cluster::NodeObject;
use crate::configuration::role_of;
use crate::events::Distribution;
use crate::host::{Cause, Data, Join};

/// Seconds between two renewals of a Node's Lease.
const LEASE_INTERVAL: i64 = 10;

/// Seconds for which a Node stays Ready without a renewal (`node-monitor-grace-period`).
const GRACE_PERIOD: i64 = 50;

/// Seconds after a promotion in which etcd refuses another member.
const PROMOTION_COOLDOWN: i64 = 5;

/// The longest time between two updates of the world, in seconds.
const TICK: i64 = 5;

/// Seconds after an event at which the world has settled: until the next event, only Leases change.
const TRANSIENT: i64 = 120;

impl World {
    /// Whether a machine is in the member list, has that member's data, and runs etcd.
    pub(crate) fn member_works(&self, number: usize, machine: &MachineName) -> bool {
        self.has_member_data(number, machine) && self.hosts[machine].etcd_runs(self.now)
    }

    /// Whether a machine is in the member list and has that member's data.
    pub(crate) fn has_member_data(&self, number: usize, machine: &MachineName) -> bool {
        let member = self.clusters[number].etcd.members.get(machine);
        member.is_some_and(|member| {
            let data = Data {
                cluster: number,
                member: Some(member.id),
            };
            self.hosts[machine].data == Some(data)
        })
    }

    pub(crate) fn has_quorum(&self, number: usize) -> bool {
        let etcd = &self.clusters[number].etcd;
        etcd.is_majority(|voter| self.member_works(number, voter))
    }

    /// Whether the API server of a machine is ready at its own address.
    pub(crate) fn api_server_works(&self, number: usize, machine: &MachineName) -> bool {
        self.hosts[machine].api_server_runs(self.now)
            && self.clusters[number].etcd.is_voter(machine)
            && self.has_member_data(number, machine)
            && self.has_quorum(number)
    }

    /// Whether the endpoint of a cluster is reachable: any working API server is enough.
    pub(crate) fn is_reachable(&self, number: usize) -> bool {
        let mut voters = self.clusters[number].etcd.voters();
        voters.any(|voter| self.api_server_works(number, voter))
    }

    /// Whether the operator gets a response from the endpoint of a cluster.
    pub(crate) fn responds(&self, number: usize) -> bool {
        let cluster = &self.clusters[number];
        self.is_reachable(number) && !cluster.is_partitioned && cluster.loss.is_none()
    }

    pub(crate) fn kubelet_works(&self, number: usize, machine: &MachineName) -> bool {
        let host = &self.hosts[machine];
        host.system_of(number).is_some() && host.kubelet_works(self.now)
    }

    /// Whether a machine has a Ready Node or, if it registers none, a voter that NICO can see working.
    pub(crate) fn looks_ready(&self, number: usize, machine: &MachineName) -> bool {
        let (cluster, host) = (&self.clusters[number], &self.hosts[machine]);
        let votes = || {
            cluster.etcd.is_voter(machine)
                && self.member_works(number, machine)
                && self.has_quorum(number)
                && host.can_be_reached(self.now)
                && self.machines.contains_key(machine)
        };
        let node = cluster.nodes.get(machine);
        node.is_some_and(|node| node.reports_ready) || host.is_nodeless() && votes()
    }

    /// Whether etcd accepts a member for a machine now.
    pub(crate) fn accepts_member(&self, number: usize, machine: &MachineName) -> bool {
        let cluster = &self.clusters[number];
        let etcd = &cluster.etcd;
        // During the cooldown, only k3s fails its activation. Other distributions retry until etcd accepts them.
        let is_settling = cluster.shape.distribution == Distribution::K3s
            && etcd.voters().count() > 1
            && etcd
                .promoted_at
                .is_some_and(|at| self.now - at < PROMOTION_COOLDOWN);
        self.is_reachable(number)
            && etcd.voters().all(|voter| self.member_works(number, voter))
            && etcd.learner().is_none()
            && !etcd.members.contains_key(machine)
            && !is_settling
    }

    /// Adds a learner for a machine, and assigns the machine's data to that member.
    pub(crate) fn add_learner(&mut self, number: usize, machine: &MachineName) {
        let id = self.clusters[number].etcd.add_learner(machine);
        self.hosts.get_mut(machine).unwrap().data = Some(Data {
            cluster: number,
            member: Some(id),
        });
    }

    pub(super) fn pass(&mut self, seconds: i64) {
        let (start, end) = (self.now, self.now + seconds);
        while self.now < end {
            self.now = match self.now - start < TRANSIENT {
                true => end.min(self.now + TICK),
                false => end,
            };
            for number in 0..self.clusters.len() {
                self.tick(number);
            }
        }
    }

    /// Advances the processes of a cluster to the current time.
    pub(super) fn tick(&mut self, number: usize) {
        for host in self
            .hosts
            .values_mut()
            .filter(|it| it.has_failed_late(self.now))
        {
            host.cause = Cause::Environment;
        }
        self.track_availability(number);
        if !self.is_reachable(number) {
            return;
        }
        if let Some(learner) = self.clusters[number].etcd.learner().cloned()
            && self.member_works(number, &learner)
            && self.hosts[&learner].join == Join::Done
        {
            self.clusters[number].etcd.promote(&learner, self.now);
        }
        for (machine, member) in self.clusters[number].etcd.members.clone() {
            if self.hosts[&machine].is_nodeless() && self.api_server_works(number, &machine) {
                self.clusters[number]
                    .etcd_objects
                    .insert(machine, member.id);
            }
        }
        let hosts = self.hosts.iter();
        let new: Vec<MachineName> = hosts
            .filter(|(_, host)| host.system_of(number).is_some() && !host.was_removed)
            .filter(|(_, host)| !host.is_nodeless())
            .filter(|(machine, host)| {
                let cluster = &self.clusters[number];
                !cluster.nodes.contains_key(*machine)
                    || (host.is_control_plane() && !cluster.etcd.members.contains_key(*machine))
            })
            .map(|(machine, _)| machine.clone())
            .collect();
        for machine in new {
            self.register(number, &machine);
        }
        self.update_nodes(number);
    }

    /// Creates the Node and the etcd member of a machine, where they are missing.
    fn register(&mut self, number: usize, machine: &MachineName) {
        let cluster = &self.clusters[number];
        // Only managed machines register. A Node that registered later would have to be deleted by the user,
        // so that case is not simulated.
        let claimed = self.machines.get(machine);
        let is_managed = claimed.is_some_and(|it| claimant_uid(it).is_some())
            && cluster
                .configuration_of(machine)
                .is_some_and(|it| !it.is_removal_approved());
        if !is_managed || !self.kubelet_works(number, machine) {
            return;
        }
        let distribution = cluster.shape.distribution;
        let host = &self.hosts[machine];
        let (installation, machine_id) = (host.installation, host.machine_id);
        let is_control_plane = host.is_control_plane();
        // kubeadm and k0s join only once. Other distributions rejoin when they find that their member was removed.
        let joins = is_control_plane && distribution.manages_members();
        if joins && !cluster.etcd.members.contains_key(machine) {
            if !self.accepts_member(number, machine) {
                return;
            }
            self.add_learner(number, machine);
            // The host of a deleted Machine keeps its old system until it activates the one for its new role.
            let cluster = &mut self.clusters[number];
            let is_worker = cluster.configuration_of(machine).map(role_of) == Some(Role::Worker);
            cluster
                .etcd
                .members
                .get_mut(machine)
                .unwrap()
                .lost_its_machine = is_worker;
            if distribution == Distribution::Unknown {
                // This member is visible only through its Node, so the two appear together.
                self.clusters[number].etcd.promote(machine, self.now);
            }
        }
        let cluster = &mut self.clusters[number];
        let mut settings =
            super::placement::at_registration(self.hosts[machine].system.as_ref().unwrap());
        let has_pod = settings.taints.is_empty();
        let is_reserved = is_control_plane && cluster.shape.taints_control_planes;
        settings
            .taints
            .extend(is_reserved.then(super::placement::control_plane_taint));
        let node = NodeObject {
            has_pod,
            settings: settings.into(),
            installation,
            machine_id,
            ..NodeObject::default()
        };
        cluster.nodes.entry(machine.clone()).or_insert(node);
    }

    /// Renews the Leases of working kubelets, and marks the other Nodes as not Ready after the grace period.
    fn update_nodes(&mut self, number: usize) {
        let now = self.now;
        let cluster = &mut self.clusters[number];
        let reachable_since = cluster.reachable_since.unwrap_or(now);
        for (machine, node) in &mut cluster.nodes {
            let host = &self.hosts[machine];
            let system = host.system_of(number).filter(|_| host.kubelet_works(now));
            // A reinstalled host cannot update its old Node, because it has lost that Node's password or certificate.
            match system.filter(|_| node.installation == host.installation) {
                Some(system) => {
                    if now - node.renewed_at >= LEASE_INTERVAL {
                        node.renewed_at = now;
                    }
                    node.reports_ready = true;
                    node.machine_id = host.machine_id;
                    node.boot_id = host.boots.to_string();
                    node.minor = Some(system.commit.minor);
                    node.has_pod |= !node.unschedulable
                        && node
                            .settings
                            .taints
                            .iter()
                            .all(|it| it.key != UNINITIALIZED);
                }
                None => {
                    node.has_pod &= node
                        .settings
                        .taints
                        .iter()
                        .all(|it| it.key != nico_api::labels::OUT_OF_SERVICE);
                    node.reports_ready &= now - node.renewed_at.max(reachable_since) < GRACE_PERIOD;
                }
            }
        }
    }

    /// Elects a leader if there is none, and tracks the outages of the API.
    pub(super) fn track_availability(&mut self, number: usize) {
        let leader = self.clusters[number].etcd.leader.as_ref();
        if !self.has_quorum(number) || leader.is_none_or(|it| !self.member_works(number, it)) {
            self.elect(number, self.commits.len());
        }
        let (etcd, has_quorum) = (&self.clusters[number].etcd, self.has_quorum(number));
        let responds = |name: &&MachineName| {
            self.member_works(number, name) && (has_quorum || etcd.responding.contains(*name))
        };
        let responding = etcd.members.keys().filter(responds).cloned().collect();
        self.clusters[number].etcd.responding = responding;
        let is_reachable = self.is_reachable(number);
        let now = self.now;
        let cluster = &mut self.clusters[number];
        let is_lost = |name: &MachineName, node: &NodeObject| {
            node.reports_ready && !self.hosts[name].kubelet_works(now)
        };
        if is_reachable {
            cluster.reachable_since.get_or_insert(now);
            let nodes = &cluster.nodes;
            let is_still_lost =
                |name: &MachineName| nodes.get(name).is_some_and(|node| is_lost(name, node));
            cluster.unnoticed.retain(is_still_lost);
            cluster.operator.unnoticed.retain(is_still_lost);
        } else {
            cluster.reachable_since = None;
            // The operator's next observation decides whether it knows of this outage.
            cluster.operator.unnoticed.clear();
            let lost = cluster.nodes.iter();
            let lost = lost.filter(|(name, node)| is_lost(name, node));
            cluster.unnoticed.extend(lost.map(|(name, _)| name.clone()));
        }
    }

    /// Makes one of the working voters the leader, if they have a quorum.
    pub(super) fn elect(&mut self, number: usize, choice: usize) {
        let voters = self.clusters[number].etcd.voters();
        let candidates: Vec<&MachineName> =
            voters.filter(|it| self.member_works(number, it)).collect();
        let leader = self
            .has_quorum(number)
            .then(|| candidates[choice % candidates.len()].clone());
        self.clusters[number].etcd.leader = leader;
    }
}
