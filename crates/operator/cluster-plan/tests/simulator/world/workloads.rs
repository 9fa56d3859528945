//! Applications with replicas, slow starts and local volumes, on Nodes with limited room, behind an admission webhook.

use std::collections::{BTreeMap, BTreeSet};

use nico_api::kubernetes_cluster::PodController;
use nico_api::names::MachineName;
use nico_cluster_plan::observed::pods::{
    Backend, Owner, Pods, Replica, ReplicaState, Replicas, Resident, Webhook,
};
use nico_drain::DrainedPod;

use super::{World, at};
use crate::events::Component;

const WEBHOOK: &str = "policy.example.org";

/// What a user has deployed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Application {
    pub(crate) replicas: usize,
    /// Seconds from the start of a Pod until it is ready.
    pub(crate) start: i64,
    /// Seconds that a Pod needs to end, within its grace period.
    pub(crate) exit: i64,
    /// Whether each replica can run only on the Node that it had first.
    pub(crate) has_local_volumes: bool,
    pub(crate) admission: Admission,
    /// Whether a `PodDisruptionBudget` asks for one ready Pod.
    pub(crate) has_budget: bool,
    /// Whether all replicas use one volume, which only one Node can attach.
    pub(crate) shares_volume: bool,
    /// The number of the last Pod that can start, after its user has deployed a revision that cannot.
    pub(crate) broken_after: Option<usize>,
}

/// Whether an application is a webhook that fails closed on new Pods.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Admission {
    #[default]
    None,
    OfOthers,
    OfAll,
}

#[derive(Clone, Debug)]
pub(crate) struct Pod {
    uid: String,
    pub(crate) application: usize,
    replica: usize,
    number: usize,
    pub(crate) node: Option<MachineName>,
    /// The boot of the host in which its containers run, and the time at which they started.
    run: Option<(String, i64)>,
    ends_at: Option<i64>,
}

/// The applications of one cluster, and their Pods.
#[derive(Clone, Debug, Default)]
pub(crate) struct Workloads {
    pub(crate) applications: Vec<Application>,
    /// The number of Pods that fit on a Node.
    pub(crate) room: usize,
    pub(crate) pods: Vec<Pod>,
    volumes: BTreeMap<(usize, usize), MachineName>,
    pub(crate) created: usize,
}

impl Workloads {
    /// The claims of the volumes that Pods have got.
    pub(crate) fn claims(&self) -> impl Iterator<Item = String> {
        self.volumes
            .keys()
            .map(|(application, replica)| format!("default/{application}-{replica}"))
    }

    pub(crate) fn new(applications: Vec<Application>, room: usize) -> Self {
        Self {
            applications,
            room,
            ..Self::default()
        }
    }

    fn is_broken(&self, pod: &Pod) -> bool {
        let last_good = self.applications[pod.application].broken_after;
        last_good.is_some_and(|it| pod.number > it)
    }

    /// The Node that has attached the shared volume of a Pod's application.
    fn attached_to(&self, pod: &Pod) -> Option<&MachineName> {
        let shares = self.applications[pod.application].shares_volume;
        let mut users = self
            .pods
            .iter()
            .filter(|it| shares && it.application == pod.application);
        users.find(|it| it.run.is_some())?.node.as_ref()
    }

    fn running(&self, application: usize) -> impl Iterator<Item = &Pod> {
        let pods = self.pods.iter();
        pods.filter(move |it| it.application == application && it.ends_at.is_none())
    }
}

impl Pod {
    pub(crate) fn is_ending(&self) -> bool {
        self.ends_at.is_some()
    }
}

impl World {
    /// Does the work of the controllers, the scheduler and the kubelets.
    pub(super) fn run_workloads(&mut self, number: usize) {
        let (now, cluster) = (self.now, &mut self.clusters[number]);
        let has_node = |it: &Pod| it.node.iter().all(|node| cluster.nodes.contains_key(node));
        (cluster.workloads.pods)
            .retain(|it| it.ends_at.is_none_or(|end| now < end) && has_node(it));
        for application in 0..cluster.workloads.applications.len() {
            self.replace_pods(number, application);
        }
        for index in 0..self.clusters[number].workloads.pods.len() {
            let mut pod = self.clusters[number].workloads.pods[index].clone();
            pod.node = pod.node.clone().or_else(|| self.place(number, &pod, None));
            if let Some(node) = &pod.node {
                let (host, workloads) = (&self.hosts[node], &mut self.clusters[number].workloads);
                let boot = host.boots.to_string();
                pod.run = pod
                    .run
                    .filter(|it| it.0 == boot && !host.is_broken(Component::Workload, now));
                let starts = host.kubelet_works(now)
                    && !host.is_broken(Component::Workload, now)
                    && !workloads.is_broken(&pod)
                    && workloads.attached_to(&pod).is_none_or(|it| it == node);
                pod.run = pod.run.or(starts.then_some((boot, now)));
                if workloads.applications[pod.application].has_local_volumes {
                    workloads
                        .volumes
                        .insert((pod.application, pod.replica), node.clone());
                }
            }
            self.clusters[number].workloads.pods[index] = pod;
        }
    }

    /// As in a StatefulSet, a Pod is replaced once it is gone.
    fn replace_pods(&mut self, number: usize, application: usize) {
        let workloads = &self.clusters[number].workloads;
        let own = &workloads.applications[application];
        let is_new = workloads.created < workloads.applications.iter().map(|it| it.replicas).sum();
        let is_refused = workloads
            .applications
            .iter()
            .enumerate()
            .any(|(index, it)| {
                let applies = it.admission == Admission::OfAll
                    || it.admission == Admission::OfOthers && index != application;
                applies && !is_new && self.ready_replicas(number, index) == 0
            });
        for replica in (0..own.replicas).filter(|_| !is_refused) {
            let workloads = &mut self.clusters[number].workloads;
            let mut pods = workloads.pods.iter();
            if pods.all(|it| (it.application, it.replica) != (application, replica)) {
                workloads.created += 1;
                workloads.pods.push(Pod {
                    uid: format!("app-{application}-{replica}.{}", workloads.created),
                    application,
                    replica,
                    number: workloads.created,
                    node: None,
                    run: None,
                    ends_at: None,
                });
            }
        }
    }

    /// The emptiest Node that can take a Pod.
    pub(crate) fn place(
        &self,
        number: usize,
        pod: &Pod,
        except: Option<&MachineName>,
    ) -> Option<MachineName> {
        let workloads = &self.clusters[number].workloads;
        let load = |name: &MachineName| {
            workloads
                .pods
                .iter()
                .filter(|it| it.node.as_ref() == Some(name))
                .count()
        };
        let candidates = self
            .candidates(number, pod)
            .filter(|it| Some(*it) != except);
        let candidates = candidates.filter(|it| load(it) < workloads.room);
        // The user of a shared volume has given the Pods an affinity for each other.
        let is_apart = |name: &MachineName| {
            let mut others = workloads.running(pod.application);
            workloads.applications[pod.application].shares_volume
                && others.all(|it| it.node.as_ref() != Some(name))
        };
        candidates
            .min_by_key(|it| (is_apart(it), load(it)))
            .cloned()
    }

    fn candidates<'a>(&'a self, number: usize, pod: &Pod) -> impl Iterator<Item = &'a MachineName> {
        let cluster = &self.clusters[number];
        let volume = cluster
            .workloads
            .volumes
            .get(&(pod.application, pod.replica));
        let nodes = cluster.nodes.iter().filter(move |(name, node)| {
            node.reports_ready
                && !node.unschedulable
                && !node.is_reserved()
                && volume.is_none_or(|it| it == *name)
        });
        nodes.map(|(name, _)| name)
    }

    pub(crate) fn serves(&self, number: usize, pod: &Pod) -> bool {
        let start = self.clusters[number].workloads.applications[pod.application].start;
        !pod.is_ending() && pod.run.iter().any(|(_, since)| self.now >= since + start)
    }

    pub(crate) fn ready_replicas(&self, number: usize, application: usize) -> usize {
        let pods = self.clusters[number].workloads.running(application);
        pods.filter(|it| self.serves(number, it)).count()
    }

    /// Whether a budget forbids the eviction. As in Kubernetes, an unready Pod is held too while the budget is not met.
    fn is_held(&self, number: usize, pod: &Pod) -> bool {
        let application = &self.clusters[number].workloads.applications[pod.application];
        let own = usize::from(self.serves(number, pod));
        application.has_budget
            && !pod.is_ending()
            && self.ready_replicas(number, pod.application) == own
    }

    /// Returns whether an application has such a Pod.
    pub(crate) fn evict(&mut self, number: usize, uid: &str) -> Result<bool, String> {
        let workloads = &self.clusters[number].workloads;
        let Some(index) = workloads.pods.iter().position(|it| it.uid == uid) else {
            return Ok(false);
        };
        let pod = &workloads.pods[index];
        if self.is_held(number, pod) {
            return Ok(true);
        }
        crate::invariants::workloads::of_eviction(self, number, pod)?;
        let end = self.now + workloads.applications[pod.application].exit;
        self.clusters[number].workloads.pods[index]
            .ends_at
            .get_or_insert(end);
        Ok(true)
    }

    /// What the operator reads about the Pods of the drained Nodes, and about their workloads.
    pub(crate) fn observe_pods(&self, number: usize) -> (Pods, Vec<(String, DrainedPod)>) {
        let (cluster, mut pods, mut drained) = (&self.clusters[number], Pods::default(), vec![]);
        let is_drained = |name: &str| {
            cluster
                .nodes
                .iter()
                .any(|(it, node)| it.as_str() == name && node.drain.is_some())
        };
        let records = cluster
            .object
            .status
            .iter()
            .flat_map(|it| &it.disturbed_workloads);
        let awaited = records.filter(|it| !is_drained(&it.node));
        let mut read =
            BTreeSet::<usize>::from_iter(awaited.map(|it| it.controller.uid.parse().unwrap()));
        for pod in &cluster.workloads.pods {
            if let Some(node) = pod.node.as_ref().filter(|it| is_drained(it.as_str())) {
                read.insert(pod.application);
                let residents = pods.residents.entry(node.to_string()).or_default();
                residents.push(self.resident(number, pod));
                drained.push((
                    node.to_string(),
                    drained_pod(pod, self.is_held(number, pod)),
                ));
            }
        }
        pods.workloads = (read
            .into_iter()
            .map(|it| (it.to_string(), self.replicas(number, it))))
        .collect();
        for (index, application) in cluster.workloads.applications.iter().enumerate() {
            let backends = cluster.workloads.running(index).filter_map(|pod| {
                Some(Backend {
                    uid: pod.uid.clone(),
                    node: pod.node.as_ref()?.to_string(),
                    is_ready: self.serves(number, pod),
                })
            });
            pods.webhooks
                .extend((application.admission != Admission::None).then(|| Webhook {
                    name: WEBHOOK.to_owned(),
                    backends: backends.collect(),
                }));
        }
        pods.asked.clone_from(&cluster.operator.asked);
        (pods, drained)
    }

    fn resident(&self, number: usize, pod: &Pod) -> Resident {
        let admission = self.clusters[number].workloads.applications[pod.application].admission;
        let controller = PodController {
            uid: pod.application.to_string(),
            ..PodController::default()
        };
        Resident {
            uid: pod.uid.clone(),
            name: format!("default/{}", pod.uid),
            owner: Some(Owner {
                name: format!("default/app-{}", pod.application),
                controller,
            }),
            is_ready: self.serves(number, pod),
            ends_at: pod.ends_at.map(at),
            // The operator looks for room only for the Pod of a webhook.
            is_pinned: match admission {
                Admission::None => self.candidates(number, pod).next().is_none(),
                _ => self.place(number, pod, None).is_none(),
            },
            exclusive_claims: self.shared_claims(number, pod.application),
            admitted_by: (admission == Admission::OfAll)
                .then(|| WEBHOOK.to_owned())
                .into_iter()
                .collect(),
            ..Resident::default()
        }
    }

    fn shared_claims(&self, number: usize, application: usize) -> BTreeSet<String> {
        let shares = self.clusters[number].workloads.applications[application].shares_volume;
        BTreeSet::from_iter(shares.then(|| format!("default/{application}")))
    }

    fn replicas(&self, number: usize, application: usize) -> Replicas {
        let workloads = &self.clusters[number].workloads;
        let replica = |pod: &Pod| Replica {
            name: pod.uid.clone(),
            node: pod.node.as_ref().map(ToString::to_string),
            state: match (&pod.node, &pod.run) {
                _ if self.serves(number, pod) => ReplicaState::Ready,
                (None, _) => ReplicaState::Unschedulable("no room".to_owned()),
                (Some(node), None)
                    if workloads.is_broken(pod)
                        || self.hosts[node].is_broken(Component::Workload, self.now) =>
                {
                    ReplicaState::Failing("it crashes".to_owned())
                }
                (Some(_), run) => {
                    ReplicaState::Starting(at(run.as_ref().map_or(self.now, |it| it.1)))
                }
            },
        };
        Replicas {
            desired: workloads.applications[application].replicas.try_into().ok(),
            pods: workloads.running(application).map(replica).collect(),
            is_unproven: workloads.applications[application].broken_after.is_some(),
            shared_claims: self.shared_claims(number, application),
            // Now and then, the controller's object cannot be read.
            revision: if self.now % 4 == 0 { "" } else { "1" }.to_owned(),
        }
    }
}

fn drained_pod(pod: &Pod, is_held: bool) -> DrainedPod {
    DrainedPod {
        namespace: "default".to_owned(),
        name: pod.uid.clone(),
        uid: pod.uid.clone(),
        is_leaving: pod.is_ending(),
        has_empty_dir: false,
        has_controller: true,
        held_by: is_held.then(|| format!("app-{}", pod.application)),
    }
}
