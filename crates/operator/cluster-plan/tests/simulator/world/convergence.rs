//! Clears all faults and runs the clusters until they converge.

use nico_api::condition;
use nico_api::kubernetes_cluster::conditions::ROLLING_OUT;
use nico_api::kubernetes_cluster::{KubernetesClusterStatus, RolloutOrder};
use nico_api::names::MachineName;
use nico_api::operator::MOVE_ADVICE;
use nico_api::reason::ClusterReason;
use nico_cluster_plan::role::Role;

use super::World;
use crate::commits::Commit;
use crate::events::{Distribution, Event, Quality};
use crate::host::Host;
use crate::invariants;

/// Seconds without any action after which a run counts as stuck, because every timeout has expired by then.
const STUCK: i64 = 1600;

/// Seconds after which the Node of a machine that has failed is no longer Ready.
const NODE_FAILURE_DELAY: i64 = 90;

/// The reasons with which a cluster asks for another commit.
const FAILURES: [ClusterReason; 4] = [
    ClusterReason::WaitingForPods,
    ClusterReason::NodeFailed,
    ClusterReason::ConfigurationFailed,
    ClusterReason::VersionChangeRefused,
];

impl World {
    /// Runs every controller once, and then advances the time.
    pub(crate) fn round(&mut self, seconds: i64) -> Result<(), String> {
        self.approve_settings();
        self.approve_losses();
        let events = [
            Event::OperateAll,
            Event::ApplyAll,
            Event::OperateAll,
            Event::Pass(seconds),
            Event::Probe,
        ];
        events.iter().try_for_each(|event| self.apply_event(event))
    }

    /// Clears the faults of hosts and servers, and resumes everything that users have paused or blocked.
    pub(super) fn recover(&mut self) {
        self.is_tang_up = self.is_tang_up.map(|_| true);
        self.is_git_reachable = true;
        self.is_evaluation_slow = false;
        for host in self.hosts.values_mut() {
            host.is_ssh_up = true;
            host.has_api_server_fault = false;
        }
        self.recover_power();
        self.end_maintenance();
        for cluster in &mut self.clusters {
            cluster.object.spec.paused = false;
            cluster.is_partitioned = false;
            cluster.is_degraded = false;
            cluster.etcd.alarm = None;
            for node in cluster.nodes.values_mut() {
                node.is_blocked_by_budget = false;
            }
        }
    }

    /// Clears all faults, and runs until every cluster matches its spec.
    pub(crate) fn recover_and_converge(&mut self) -> Result<(), String> {
        self.recover();
        for number in 0..self.hosts.len() {
            let name = self.host_name(number);
            if !self.machines.contains_key(&name) {
                self.create_machine(&name);
            }
        }
        // The last faults become visible.
        self.pass(NODE_FAILURE_DELAY);
        self.probe_machines();
        for number in 0..self.clusters.len() {
            let known = self.clusters[number].joined();
            let known = known
                .filter_map(|(machine, _)| Some(self.hosts[&machine].system.as_ref()?.token))
                .max();
            let cluster = &mut self.clusters[number];
            cluster.token.recreate(known);
            cluster.may_get_fix = true;
        }
        self.log("the faults stop");
        self.converge()
    }

    /// Runs until every cluster matches its spec.
    pub(crate) fn converge(&mut self) -> Result<(), String> {
        let machines = self.hosts.len();
        // Each machine may have to be replaced, and each replacement rolls through the cluster.
        let mut changed_at = self.now;
        for _ in 0..80 + 80 * machines {
            let lines_logged = self.lines_logged;
            self.round(30)?;
            // A user may have asked for these before the faults stopped.
            self.recover_power();
            self.end_maintenance();
            self.follow_refusals();
            self.move_the_server();
            self.fix_workloads();
            self.push_fixes();
            self.continue_restarts();
            self.remove_forgotten_members();
            self.reinstall_removed_members();
            self.repair_stranded_leavers();
            self.delete_rejected_nodes();
            if invariants::of_final_state(self).is_ok() {
                return Ok(());
            }
            if self.lines_logged != lines_logged {
                changed_at = self.now;
            } else if self.now - changed_at > STUCK {
                break;
            }
        }
        invariants::of_final_state(self)
    }

    /// Simulates a user who moves the server off its node, but only if a status asks for that.
    fn move_the_server(&mut self) {
        let asks = |status: &KubernetesClusterStatus| {
            let blockers = status.blockers.iter().map(|it| &it.message);
            let mut messages = blockers.chain(status.conditions.iter().map(|it| &it.message));
            messages.any(|it| it.contains(MOVE_ADVICE))
        };
        if self
            .clusters
            .iter()
            .flat_map(|it| &it.object.status)
            .any(asks)
            && self.own_host.take().is_some()
        {
            self.log("the user moves the server");
        }
    }

    /// Simulates a user who pushes one good commit, but only if a rollout has failed or a host needs another commit
    /// to work at all. Any other commit would hide the stalls that a new rollout ends.
    fn push_fixes(&mut self) {
        for number in 0..self.clusters.len() {
            let cluster = &self.clusters[number];
            let mut conditions = cluster.object.status.iter().flat_map(|it| &it.conditions);
            let has_failed =
                conditions.any(|it| FAILURES.iter().any(|reason| reason.as_str() == it.reason));
            let mut hosts = self
                .hosts
                .values()
                .filter(|it| it.system_of(number).is_some());
            if cluster.may_get_fix && (has_failed || hosts.any(Host::needs_new_commit)) {
                let highest = self.control_plane_minors(number).into_iter().max();
                let minor = highest.unwrap_or(self.commits[cluster.head].minor);
                self.commits.push(Commit {
                    quality: Quality::Good,
                    minor,
                    units: self.commits.len(),
                    ..self.commits[cluster.head]
                });
                self.clusters[number].head = self.commits.len() - 1;
                self.clusters[number].may_get_fix = false;
                self.log(&format!("a user pushes a fix for c-{number}"));
            }
        }
    }

    /// The minor versions that the control plane nodes of a cluster run.
    fn control_plane_minors(&self, number: usize) -> Vec<u32> {
        self.clusters[number]
            .joined()
            .filter(|(_, role)| *role == Role::ControlPlane)
            .filter_map(|(machine, _)| Some(self.hosts[&machine].system.as_ref()?.commit.minor))
            .collect()
    }

    /// Simulates a user who removes the etcd members of deleted Machines, once the status reports that
    /// they belong to no machine. NICO never removes such a member. With an unknown distribution, NICO also
    /// cannot see the member of a Machine that was recreated and has become a worker.
    fn remove_forgotten_members(&mut self) {
        for number in 0..self.clusters.len() {
            let etcd = &self.clusters[number].etcd;
            let (intact, lost): (Vec<&MachineName>, Vec<_>) = etcd
                .voters()
                .filter(|voter| !etcd.members[*voter].lost_its_machine)
                .partition(|voter| self.has_member_data(number, voter));
            if !lost.is_empty() && intact.len() <= lost.len() {
                // The other members would have no quorum.
                continue;
            }
            let cluster = &mut self.clusters[number];
            let status = cluster.object.status.iter().flat_map(|status| &status.etcd);
            let listed = status.flat_map(|etcd| &etcd.members);
            let unowned = listed.filter(|member| member.machine.is_none());
            let unowned: Vec<&String> = unowned.map(|member| &member.id).collect();
            let is_visible = cluster.shape.distribution != Distribution::Unknown;
            let members = cluster.etcd.members.iter();
            let forgotten: Vec<MachineName> = members
                .filter(|(_, member)| member.lost_its_machine)
                .filter(|(machine, member)| match is_visible {
                    true => unowned.contains(&&format!("{:x}", member.id)),
                    false => {
                        let host = &self.hosts[*machine];
                        let is_worker = host.system.is_some() && !host.is_control_plane();
                        is_worker
                            || cluster.configuration_of(machine).is_none()
                                && !cluster.selects(machine)
                    }
                })
                .map(|(machine, _)| machine.clone())
                .collect();
            for machine in forgotten {
                cluster.etcd.members.remove(&machine);
                cluster.nodes.remove(&machine);
                if cluster.configuration_of(&machine).is_none() {
                    // Nothing ties the host to the cluster anymore, so it returns as a new machine.
                    cluster.worked.retain(|_, (it, _)| *it != machine);
                }
                if !is_visible && cluster.selects(&machine) {
                    // A join may have failed because of that member, so the user starts another rollout.
                    self.commits.push(self.commits[cluster.head]);
                    cluster.head = self.commits.len() - 1;
                }
            }
        }
    }

    /// Simulates a user who reinstalls a machine that is selected again after its etcd member was removed.
    /// kubeadm and k0s cannot rejoin the control plane with the data of a removed member.
    fn reinstall_removed_members(&mut self) {
        let mut repaired = None;
        for (machine, host) in &mut self.hosts {
            let Some(data) = host.data.filter(|data| data.member.is_some()) else {
                continue;
            };
            let cluster = &self.clusters[data.cluster];
            if !cluster.shape.distribution.manages_members()
                && cluster.selects(machine)
                && !cluster.etcd.members.contains_key(machine)
                && !cluster.is_deleted()
            {
                host.reinstall();
                repaired = Some(data.cluster);
                break;
            }
        }
        if let Some(number) = repaired {
            self.pass(NODE_FAILURE_DELAY);
            self.probe_machines();
            // The rollout may already have failed on that machine, so push a new commit to start another rollout.
            self.commits.push(self.commits[self.clusters[number].head]);
            self.clusters[number].head = self.commits.len() - 1;
            self.log("a user reinstalls a control plane node");
        }
    }

    /// Simulates a user who follows the advice to delete the old Node of a worker. NICO cannot tell that
    /// the disk is new if it was replaced between the start of a repair and its activation.
    fn delete_rejected_nodes(&mut self) {
        for cluster in &mut self.clusters {
            let mut conditions = cluster.object.status.iter().flat_map(|it| &it.conditions);
            if !conditions.any(|it| it.message.contains("delete the Node")) {
                continue;
            }
            let before = cluster.nodes.len();
            cluster.nodes.retain(|machine, node| {
                let host = &self.hosts[machine];
                host.system.is_none()
                    || host.is_control_plane()
                    || host.installation == node.installation
            });
            if cluster.nodes.len() < before {
                self.commits.push(self.commits[cluster.head]);
                cluster.head = self.commits.len() - 1;
            }
        }
    }

    /// Simulates a user who repairs stranded hosts that get no commit, because their cluster does not
    /// select them.
    fn repair_stranded_leavers(&mut self) {
        for (machine, host) in &mut self.hosts {
            let cluster = host.system.as_ref().map(|it| &self.clusters[it.cluster]);
            host.is_stranded &= cluster.is_some_and(|it| it.selects(machine) && !it.is_deleted());
        }
    }

    /// Simulates a user who sets the rollout order explicitly after NICO has refused a version change.
    fn follow_refusals(&mut self) {
        for number in 0..self.clusters.len() {
            let status = self.clusters[number].object.status.as_ref();
            let conditions = status.map_or(&[][..], |status| &status.conditions);
            let is_refused = condition::find(conditions, ROLLING_OUT)
                .is_some_and(|one| one.reason == ClusterReason::VersionChangeRefused.as_str());
            if is_refused {
                let spec = &mut self.cluster(number).object.spec;
                let rollout = spec.rollout.get_or_insert_default();
                rollout.order = RolloutOrder::ControlPlaneFirst;
            }
        }
    }
}
