//! A running cluster, and what tests may do to it.

use std::io;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;

use super::faults::FaultRule;
use super::hold::Hold;
use super::model::{Call, Defect, EtcdState, History, NodeState, Point, Violation, World};
use super::options::Options;
use super::repository;
use super::secrets::Secrets;
use super::start::{self, PATIENCE, Running, StartError};
use crate::background::Background;

/// A simulated cluster of Talos. It runs in a thread of its own, and ends when it is dropped.
///
/// Nodes are named as in the repository: `cp-1`, `worker-1`. Methods panic at another name, and
/// those that wait do so after a minute. Without [a repository](Options::repository), those about its
/// files and configurations are of no use, and [`deploy`](Self::deploy) makes no Pods.
pub struct Cluster {
    running: Running,
    directory: PathBuf,
    _thread: Background,
}

impl Cluster {
    /// Writes the repository into `directory`, starts the nodes, and returns when all are ready or
    /// in maintenance mode.
    ///
    /// # Errors
    /// If the options are wrong, or a file of somebody else is in the way.
    pub async fn start(directory: &Path, options: Options) -> Result<Self, StartError> {
        let failed = |error: io::Error| StartError::Parts(error.into());
        let directory = std::path::absolute(directory).map_err(failed)?;
        let folder = directory.clone();
        let started =
            Background::start(|| Box::pin(async move { start::start(&folder, &options).await }));
        let (running, thread) = started.await.map_err(failed)?;
        Ok(Self {
            running: running?,
            directory,
            _thread: thread,
        })
    }

    /// The top folder of the repository.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// The repository's talosconfig, with the role `os:admin`.
    pub fn talosconfig_path(&self) -> PathBuf {
        self.directory.join(repository::TALOSCONFIG)
    }

    /// The repository's kubeconfig, whose server is the VIP.
    pub fn kubeconfig_path(&self) -> PathBuf {
        self.directory.join(repository::KUBECONFIG)
    }

    /// The text of a talosconfig with a role such as `os:reader`.
    pub fn talosconfig(&self, role: &str) -> String {
        let made = self.running.talosconfig(role);
        made.expect("the same authority has signed one at the start")
    }

    /// The configuration that the repository had for a node at the start.
    pub fn first_configuration(&self, node: &str) -> String {
        self.running.configurations[self.index(node)].text.clone()
    }

    /// A client that reaches the API server also when no node does.
    pub fn client(&self) -> kube::Client {
        self.running.api.0.clone()
    }

    /// The text of a kubeconfig that reaches the API server also when no node does.
    pub fn direct_kubeconfig(&self) -> &str {
        &self.running.direct_kubeconfig
    }

    /// A finished `cluster.toml` for these machines, with a mirror that speaks plain HTTP.
    pub fn cluster_toml(&self, repository_url: &str, chart_mirror: &str) -> String {
        self.running
            .declaration
            .cluster_toml(repository_url, chart_mirror)
    }

    /// The address of the Kubernetes API that moves between the control planes.
    pub fn vip(&self) -> Ipv4Addr {
        self.running.declaration.vip
    }

    /// The control plane that has the VIP.
    pub fn vip_holder(&self) -> Option<String> {
        self.look(|world| Some(world.machines[world.vip_holder?].name.clone()))
    }

    /// The address of a node.
    pub fn address(&self, node: &str) -> Ipv4Addr {
        self.running.declaration.nodes[self.index(node)].address
    }

    /// Changes the versions of Talos and Kubernetes in the repository.
    ///
    /// # Errors
    /// If `talos/talenv.yaml` cannot be read or written.
    pub fn want(&self, talos: Option<&str>, kubernetes: Option<&str>) -> io::Result<()> {
        let path = self.directory.join(repository::VERSIONS);
        let mut text = String::new();
        for line in std::fs::read_to_string(&path)?.lines() {
            let key = line.split(':').next().unwrap_or_default();
            text += &match (key, talos, kubernetes) {
                ("talosVersion", Some(version), _) | ("kubernetesVersion", _, Some(version)) => {
                    format!("{key}: v{}\n", version.trim_start_matches('v'))
                }
                _ => format!("{line}\n"),
            };
        }
        std::fs::write(path, text)
    }

    fn index(&self, node: &str) -> usize {
        let mut nodes = self.running.declaration.nodes.iter();
        let index = nodes.position(|known| known.name == node);
        index.unwrap_or_else(|| panic!("the sandbox has no node {node:?}"))
    }

    fn look<T>(&self, look: impl FnOnce(&World) -> T) -> T {
        self.running.shared.look(|state| look(&state.world))
    }

    fn change(&self, node: &str, change: impl FnOnce(&mut World, usize)) {
        let (shared, index) = (&self.running.shared, self.index(node));
        shared.change(|state| change(&mut state.world, index));
    }
}

/// Inspection.
impl Cluster {
    /// A node as it is now.
    pub fn node(&self, node: &str) -> NodeState {
        let index = self.index(node);
        self.look(|world| world.node_state(index))
    }

    /// All nodes as they are now, the control planes first.
    pub fn nodes(&self) -> Vec<NodeState> {
        self.look(|world| {
            (0..world.machines.len())
                .map(|it| world.node_state(it))
                .collect()
        })
    }

    /// etcd as it is now.
    pub fn etcd(&self) -> EtcdState {
        self.look(World::etcd_state)
    }

    /// The clusters, secrets and restored snapshots since the start.
    pub fn history(&self) -> History {
        self.look(|world| world.history.clone())
    }

    /// The calls of all nodes, in the order of their arrival.
    pub fn calls(&self) -> Vec<Call> {
        self.running.shared.look(|state| state.calls.clone())
    }

    /// The calls of one node, in the order of their arrival.
    pub fn calls_of(&self, node: &str) -> Vec<Call> {
        let name = &self.running.declaration.nodes[self.index(node)].name;
        self.calls()
            .into_iter()
            .filter(|call| call.node == *name)
            .collect()
    }

    /// The calls that write, as `cp-1 Reboot POWERCYCLE`.
    pub fn writes(&self) -> Vec<String> {
        let writes = self.calls().into_iter().filter(|call| call.writes);
        let line = |call: Call| format!("{} {} {}", call.node, call.name, call.detail);
        writes
            .map(|call| line(call).trim_end().to_owned())
            .collect()
    }

    /// Forgets the calls so far, of which a sandbox that runs for days would have too many.
    pub fn clear_calls(&self) {
        self.running.shared.look(|state| state.calls.clear());
    }

    /// The damage that calls have done.
    pub fn violations(&self) -> Vec<Violation> {
        self.look(|world| world.violations.clone())
    }

    /// Waits for a condition; `what` names it if that is in vain.
    pub async fn until(&self, what: &str, condition: impl Fn(&Self) -> bool) {
        let mut changes = self.running.shared.changes();
        let fulfilled = timeout(PATIENCE, async {
            while !condition(self) {
                // A call that only reads is no change.
                let _ = timeout(Duration::from_millis(20), changes.changed()).await;
            }
        });
        let is_fulfilled = fulfilled.await.is_ok();
        assert!(
            is_fulfilled,
            "waited in vain: {what}\n{:#?}\n{:?}",
            self.nodes(),
            self.etcd()
        );
    }

    /// Waits until every node is ready.
    pub async fn until_ready(&self) {
        let all_are = |cluster: &Self| cluster.nodes().iter().all(|node| node.ready);
        self.until("all nodes are ready", all_are).await;
    }
}

/// Disturbances.
impl Cluster {
    /// Adds a rule for faults of calls behind those that are there.
    pub fn add_fault(&self, rule: FaultRule) {
        let _ = rule.node.as_deref().map(|node| self.index(node));
        let call = rule.call.as_str();
        assert!(
            call == "*" || super::apid::is_call(call),
            "there is no call {call:?}"
        );
        self.running.shared.look(|state| state.faults.push(rule));
    }

    /// Removes all rules for faults of calls.
    pub(crate) fn clear_faults(&self) {
        self.running.shared.look(|state| state.faults.clear());
    }

    /// Gives a node a defect until it is [cured](Self::cure).
    pub fn add_defect(&self, node: &str, defect: Defect) {
        self.change(node, |world, it| {
            world.machines[it].defects.push((defect, false));
        });
    }

    /// Gives a node a defect for one pull, installation, first boot or reset. A defect that is a
    /// state, such as [`Defect::EtcdDown`], stays until it is cured.
    pub fn add_defect_once(&self, node: &str, defect: Defect) {
        self.change(node, |world, it| {
            world.machines[it].defects.push((defect, true));
        });
    }

    /// Lets the images of a node age, as if this much time had passed. Talos removes an unused one
    /// after an hour.
    pub fn age_images(&self, node: &str, age: std::time::Duration) {
        self.change(node, |world, it| world.collect_images(it, age));
    }

    /// Takes a defect away.
    pub fn cure(&self, node: &str, defect: &Defect) {
        self.change(node, |world, index| world.cure(index, defect));
    }

    /// Holds a node when it comes to a point.
    pub fn hold(&self, node: &str, point: Point) -> Hold {
        if let Point::BeforeCall(call) | Point::AfterCall(call) = point {
            assert!(super::apid::is_call(call), "there is no call {call:?}");
        }
        Hold::new(self.running.shared.clone(), self.index(node), point)
    }

    /// Cuts the power of a node, and returns when its ports are closed.
    pub async fn power_off(&self, node: &str) {
        self.change(node, World::power_off);
        let (shared, index) = (&self.running.shared, self.index(node));
        shared
            .until(|state| !state.listening.contains(&index))
            .await;
    }

    /// Starts a node that is off; from boot media if nothing is installed.
    pub fn power_on(&self, node: &str) {
        self.change(node, World::power_on);
    }

    /// Makes a node one of another cluster, with other secrets, and returns when it answers again.
    /// etcd is not told.
    pub async fn give_other_secrets(&self, node: &str) {
        let (running, index) = (&self.running, self.index(node));
        let other = Secrets::generate().expect("secrets were made at the start, too");
        let configuration = running
            .secrets
            .exchange(&other, &running.configurations[index]);
        let configuration = Arc::new(configuration.expect("only values have changed"));
        self.power_off(node).await;
        self.change(node, |world, index| {
            world.other_authorities.push(other.authority("os"));
            world.preinstall(index, configuration);
        });
        self.until("the node answers", |it| it.node(node).up).await;
    }

    /// Gives a node an empty disk, and returns when it is in maintenance mode. etcd is not told.
    pub async fn replace_disk(&self, node: &str) {
        self.power_off(node).await;
        self.change(node, World::replace_disk);
        self.until("the node answers", |it| it.node(node).up).await;
    }

    /// Makes a control plane the leader of etcd. It must be a voter that runs.
    pub fn move_leader(&self, node: &str) {
        self.change(node, |world, index| {
            let (cluster, id) = member(world, index);
            world.clusters[cluster].lead(id);
        });
    }

    /// Removes a control plane from etcd, as somebody else might. The node keeps its data.
    pub fn remove_member(&self, node: &str) {
        self.change(node, |world, index| {
            let removed = world.remove_member(index, member(world, index).1);
            removed.unwrap_or_else(|why| panic!("{node} cannot be removed: {why}"));
        });
    }
}

/// The index of the cluster and the id of the member of a machine.
fn member(world: &World, index: usize) -> (usize, u64) {
    let data = world
        .any_quorum(index)
        .ok()
        .zip(world.machines[index].disk.etcd);
    let (cluster, (_, id)) = data.expect("the node is a member of an etcd with a quorum");
    (cluster, id)
}

/// Workloads, in the namespace `default`.
impl Cluster {
    /// Makes a Deployment with one Pod on each of these nodes, and returns when they are Ready. Evicted
    /// Pods go to any worker, and to control planes if one is among `nodes`.
    ///
    /// # Errors
    /// What the API server refuses.
    pub async fn deploy(&self, name: &str, nodes: &[&str]) -> Result<(), kube::Error> {
        let declared = &self.running.declaration.nodes;
        let leading = nodes
            .iter()
            .any(|node| declared[self.index(node)].is_control_plane);
        let deployed = timeout(PATIENCE, self.running.api.deploy(name, nodes, leading)).await;
        deployed.unwrap_or_else(|_| panic!("the Pods of {name} do not become Ready on {nodes:?}"))
    }

    /// Makes a PodDisruptionBudget that allows no eviction of the Pods of a Deployment, and has its name.
    ///
    /// # Errors
    /// What the API server refuses.
    pub async fn add_budget(&self, name: &str) -> Result<(), kube::Error> {
        let added = timeout(PATIENCE, self.running.api.add_budget(name)).await;
        added.unwrap_or_else(|_| panic!("the budget {name} gets no status"))
    }

    /// Removes such a budget.
    ///
    /// # Errors
    /// What the API server refuses.
    pub async fn remove_budget(&self, name: &str) -> Result<(), kube::Error> {
        self.running.api.remove_budget(name).await
    }
}
