//! The view that an operator has of the simulated world.

use std::collections::{BTreeMap, BTreeSet};

use kube::ResourceExt;
use nico_api::names::MachineName;
use nico_api::reason::ClusterReason;
use nico_cluster_plan::contact::Contact;
use nico_cluster_plan::leases::Leases;
use nico_cluster_plan::observed::components::{self, Examination, Kind, State};
use nico_cluster_plan::observed::{
    Comparison, Etcd, EtcdMember, EtcdObject, FlakeEvaluation, GateResult, KubeconfigState, Node,
    ObjectVersion, Observed, Problem, Source, StartingPod, View, Workload,
};
use nico_cluster_plan::plan::queries;
use nico_distribution::ApiServer;
use nico_etcd::MemberId;

use crate::commits;
use crate::configuration::machine_of;
use crate::events::{Component, Distribution};
use crate::world::{World, at, identity};

/// Seconds for which an API server has to fail before the operator treats it as down.
const FAILURE_THRESHOLD: i64 = 30;

/// Seconds after its eviction at which a Pod runs on another Node.
pub(crate) const POD_START: i64 = 20;

impl World {
    /// Builds the snapshot of a cluster. Like the real operator, this runs only the queries that the planner asks for.
    pub(crate) fn observe(&mut self, number: usize) -> Observed {
        let mut observed = self.objects(number);
        self.add_promotion(number, &mut observed);
        observed.comparison = self.compare(number, &observed);
        let mut is_published = observed.has_responded();
        if !is_published {
            observed.workload = queries::without_kubeconfig(&observed, at(self.now));
        }
        let hosts = queries::hosts_to_inspect(&observed).into_iter();
        observed.inspections = hosts.map(|it| (it.clone(), self.inspect(&it))).collect();
        observed.just_failed = self.just_failed(number, &observed);
        if !is_published {
            observed.workload = queries::without_kubeconfig(&observed, at(self.now));
        }
        let has_kubeconfig = |machine: &MachineName| {
            self.machines.contains_key(machine)
                && self.hosts[machine].can_be_reached(self.now)
                && self.api_server_works(number, machine)
                && self.responds(number)
        };
        if !is_published
            && let Some(machine) = queries::first_kubeconfig(&observed)
                .into_iter()
                .find(has_kubeconfig)
        {
            self.publish(
                number,
                &identity::kubeconfig(self.clusters[number].ca, &machine),
            );
            observed.kubeconfig = self.clusters[number].kubeconfig.clone();
            observed.workload = Workload::NotQueried;
            is_published = true;
        }
        if is_published {
            observed.workload = self.workload(
                number,
                queries::is_rollout_in_progress(&observed, at(self.now)),
            );
            if queries::gate_round(&observed).is_some()
                && let Workload::Reachable(view) = &mut observed.workload
            {
                let result = match self.is_gate_open(number) {
                    true => GateResult::Open,
                    false => GateResult::Closed("degraded".to_owned()),
                };
                view.gates.insert("workload".to_owned(), result);
            }
            if self.is_tang_up == Some(false) {
                let hosts = queries::unlocks_to_test(&observed, at(self.now)).into_iter();
                observed.unlock_problems =
                    hosts.map(|it| (it, "Tang is down".to_owned())).collect();
            }
            let workers = queries::workers_to_inspect(&observed, at(self.now)).into_iter();
            let responses = workers.filter_map(|it| Some((it.clone(), self.inspect(&it).ok()?)));
            observed.worker_inspections = responses.collect();
        }
        if matches!(observed.workload, Workload::Reachable(_)) {
            // The operator examines a staged machine once a plan would activate it.
            let staged = observed.configurations.values().filter(|it| it.spec.hold);
            let subjects = queries::machines_to_examine(&observed);
            let new = queries::nodes_to_test(&observed, &subjects).into_iter();
            observed.pod_tests = new
                .map(|it| (it.machine.clone(), Ok(vec![self.start_pod(&it.machine)])))
                .collect();
            let machines = subjects
                .into_iter()
                .map(|it| it.machine)
                .chain(staged.map(machine_of));
            observed.examinations = machines.map(|it| (it.clone(), self.examine(&it))).collect();
        }
        self.add_other_ca(number, &mut observed);
        observed
    }

    /// The DaemonSet that a commit can break is the CNI plugin.
    fn start_pod(&self, machine: &MachineName) -> components::Component {
        components::Component {
            kind: Kind::Test,
            name: components::POD_START.to_owned(),
            state: match self.hosts[machine].is_broken(Component::Daemon, self.now) {
                true => State::Down("it cannot start a Pod".to_owned()),
                false => State::Up(String::new()),
            },
            restarted: None,
        }
    }

    fn examine(&self, machine: &MachineName) -> Examination {
        let host = &self.hosts[machine];
        if !host.can_be_reached(self.now) {
            return Err("connection timed out".to_owned());
        }
        // A broken kubelet keeps running, so only its Lease shows the fault.
        let kubelet = components::Component {
            kind: Kind::Unit,
            name: "kubelet.service".to_owned(),
            state: State::Up(host.up_at.to_string()),
            restarted: None,
        };
        let daemon = components::Component {
            kind: Kind::DaemonSet,
            name: "kube-system/daemon".to_owned(),
            state: match host.is_broken(Component::Daemon, self.now) {
                true => State::Down("is not ready".to_owned()),
                false => State::Up(host.boots.to_string()),
            },
            restarted: None,
        };
        Ok(vec![kubelet, daemon])
    }

    /// The replacement of an evicted Pod, if it is scheduled to a node that cannot mount its volume.
    fn stuck_pod(&mut self, number: usize, is_rollout: bool) -> Option<StartingPod> {
        let cluster = &mut self.clusters[number];
        let operator = &mut cluster.operator;
        operator.has_evicted &= is_rollout;
        let before = operator.stuck_pod.take();
        let (machine, _) = cluster.nodes.iter().find(|(name, node)| {
            let is_broken = self.hosts[*name].is_broken(Component::Mounts, self.now);
            operator.has_evicted && is_broken && node.reports_ready && !node.unschedulable
        })?;
        let since = before
            .filter(|it| it.0 == *machine)
            .map_or(self.now, |it| it.1);
        operator.stuck_pod = Some((machine.clone(), since));
        Some(StartingPod {
            workload: "default/db".to_owned(),
            name: "default/db-0".to_owned(),
            node: machine.to_string(),
            problem: Some("mount failed".to_owned()),
            since: at(since),
        })
    }

    /// The hosts whose API server this operator has seen failing for less than `FAILURE_THRESHOLD` seconds.
    fn just_failed(&mut self, number: usize, observed: &Observed) -> BTreeSet<MachineName> {
        let since = &mut self.clusters[number].operator.failing_since;
        let failing = observed.inspections.iter().filter(|(_, inspection)| {
            matches!(inspection, Ok(it) if matches!(it.api_server, ApiServer::NotReady(_)))
        });
        *since = failing
            .map(|(name, _)| (name.clone(), since.get(name).copied().unwrap_or(self.now)))
            .collect();
        let recent = since
            .iter()
            .filter(|(_, at)| self.now - **at < FAILURE_THRESHOLD);
        recent.map(|(name, _)| name.clone()).collect()
    }

    /// The objects in the management cluster.
    fn objects(&self, number: usize) -> Observed {
        let cluster = &self.clusters[number];
        let others = self.clusters.iter().enumerate();
        let other_clusters = others
            .filter(|(other, cluster)| *other != number && !cluster.is_gone)
            .filter(|(_, cluster)| cluster.object.metadata.deletion_timestamp.is_none())
            .map(|(_, cluster)| cluster.as_other_cluster());
        Observed {
            cluster: cluster.object.clone(),
            machines: self.machines.clone(),
            unreadable_machines: BTreeMap::new(),
            is_deleted_indirectly: false,
            future_backups: vec![],
            promotion: None,
            soak_seconds: vec![],
            unlock_problems: BTreeMap::new(),
            surveys: BTreeMap::new(),
            other_clusters: other_clusters.collect(),
            deleted_clusters: self
                .clusters
                .iter()
                .flat_map(|cluster| {
                    let last = cluster.is_gone.then(|| cluster.object.uid().unwrap());
                    cluster.past_uids.iter().cloned().chain(last)
                })
                .collect::<BTreeSet<String>>(),
            configurations: cluster.configurations.clone(),
            orphans: cluster
                .orphans
                .iter()
                .map(|name| ObjectVersion {
                    name: name.clone(),
                    version: String::new(),
                })
                .collect(),
            misowned_secrets: vec![],
            configured_by_others: self
                .clusters
                .iter()
                .enumerate()
                .filter(|(other, _)| *other != number)
                .flat_map(|(_, other)| other.configurations.values())
                .map(|configuration| {
                    let machine = configuration.spec.machine_ref.name.parse().unwrap();
                    (machine, configuration.name_any())
                })
                .collect(),
            source: match self.is_git_reachable {
                true => Source::Resolved {
                    repository: "https://git.example/clusters.git".parse().unwrap(),
                    commit: commits::id(cluster.unrelated, cluster.head)
                        .parse()
                        .unwrap(),
                },
                false => Source::Unresolved(Problem {
                    reason: ClusterReason::GitUnreachable,
                    message: "connection timed out".to_owned(),
                    needs_change: false,
                }),
            },
            join_token: cluster.token.observed(),
            secrets: cluster.token.secrets(),
            has_bootstrap_token: true,
            kubeconfig: match cluster.is_kubeconfig_deleted {
                true => KubeconfigState::Missing(None),
                false => cluster.kubeconfig.clone(),
            },
            workload: Workload::NotQueried,
            inspections: BTreeMap::new(),
            just_failed: BTreeSet::new(),
            worker_inspections: BTreeMap::new(),
            examinations: BTreeMap::new(),
            pod_tests: BTreeMap::new(),
            backups: Vec::from_iter(cluster.backup.clone()),
            restore: None,
            evaluation: FlakeEvaluation::Passed,
            comparison: Comparison::Unavailable,
            operations: self.operations.clone(),
        }
    }

    fn workload(&mut self, number: usize, with_leases: bool) -> Workload {
        let now = at(self.now);
        let is_reachable = self.responds(number);
        let (pods, of_applications) = self.observe_pods(number);
        let starting = Vec::from_iter(self.stuck_pod(number, with_leases));
        let cluster = &mut self.clusters[number];
        let was_uncertain = cluster.was_uncertain();
        let contact = &mut cluster.operator.contact;
        let contact = contact.get_or_insert_with(|| Contact::new(was_uncertain));
        if !is_reachable {
            cluster.operator.leases = Leases::default();
            return Workload::Unreachable {
                is_rejected: false,
                since: contact.failed(now),
                last_nodes: cluster.operator.last_nodes.clone(),
                message: "connection timed out".to_owned(),
            };
        }
        let recovered_at = contact.responded(now);
        let nodes: Vec<Node> = cluster
            .nodes
            .iter()
            .map(|(name, node)| node.observed(name, with_leases))
            .collect();
        cluster.operator.last_nodes = Some(nodes.clone());
        let silent = cluster.operator.leases.silent(&nodes, now);
        let renewals = cluster.operator.leases.renewals();
        cluster.operator.evicted_at = cluster.operator.evicted_at.filter(|_| with_leases);
        let is_displaced = cluster
            .operator
            .evicted_at
            .is_some_and(|it| self.now < it + POD_START);
        if recovered_at == Some(now) {
            cluster.operator.unnoticed = cluster.unnoticed.clone();
        }
        let draining = cluster
            .nodes
            .iter()
            .filter(|(name, node)| {
                node.drain.is_some() || node.observed(name, false).is_out_of_service()
            })
            .map(|(name, node)| (name.to_string(), node.pods(name)));
        let mut draining: BTreeMap<_, _> = draining.collect();
        for (node, pod) in of_applications {
            draining.entry(node).or_default().push(pod);
        }
        let shows_etcd = cluster.shape.distribution != Distribution::Unknown;
        let cluster = &self.clusters[number];
        let control_planes = cluster.nodes.keys().filter(|it| {
            self.hosts[*it].is_control_plane() || cluster.etcd.members.contains_key(*it)
        });
        let members = control_planes.map(|machine| {
            let state = match (
                cluster.etcd.is_voter(machine),
                cluster.nodes[machine].reports_ready,
            ) {
                (false, _) => EtcdMember::Joining,
                (true, true) => EtcdMember::Healthy,
                (true, false) => EtcdMember::Unhealthy,
            };
            (machine.to_string(), state)
        });
        let objects = cluster.etcd_objects.iter();
        let joined = objects.clone().filter(|(it, _)| cluster.etcd.is_voter(it));
        let joined = joined.map(|(machine, _)| (machine.to_string(), EtcdMember::Healthy));
        let members = members.chain(joined).collect();
        let objects = objects.map(|(machine, id)| EtcdObject {
            name: machine.to_string(),
            uid: String::new(),
            member: MemberId(*id),
        });
        Workload::Reachable(View {
            local_volumes: None,
            claimed_volumes: Some(cluster.workloads.claims().collect()),
            pods,
            all_pods: None,
            removed_apis: vec![],
            refused_evictions: BTreeMap::new(),
            starting,
            silent,
            renewals,
            displaced: is_displaced
                .then(|| "default/web".to_owned())
                .into_iter()
                .collect(),
            gates: BTreeMap::new(),
            nodes,
            not_ready: None,
            etcd: match shows_etcd {
                true => Etcd::Members(members),
                false => Etcd::NotVisible,
            },
            promoted_at: cluster
                .etcd
                .promoted_at
                .filter(|_| cluster.shape.distribution == Distribution::K3s)
                .map(at),
            etcd_objects: objects.collect(),
            draining,
            skipped: BTreeSet::new(),
            attached: BTreeMap::new(),
            node_passwords: BTreeMap::new(),
            recovered_at,
            clock_jumped_at: cluster.operator.clock_jumped_at.map(at),
        })
    }
}
