//! The writes of kubelets and of Talos' controllers. Nothing is written while no control plane serves.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Map, Value, json};
use tokio::sync::Notify;

use super::objects::{self, MIRROR};
use super::server::Kubernetes;
use crate::api::{collection, namespace, text, unless};
use crate::talos::model::{Configuration, Drain, NodeReport};
use crate::talos::shared::Shared;
use crate::workloads;

/// The mark of a cordon that is Talos' own.
const CORDONED: &str = "talos.dev/cordoned";
const CONTROL_PLANE: &str = "node-role.kubernetes.io/control-plane";
const NOT_READY: &str = "node.kubernetes.io/not-ready";
const DAEMON_SETS: &str = "/apis/apps/v1/daemonsets";
const SYSTEM_PODS: &str = "/api/v1/namespaces/kube-system/pods";

/// The time until a refused write or eviction is tried again.
const RETRY: Duration = Duration::from_millis(25);

/// What a new etcd does not know of the one before: groups with their versions, and resources.
const FORGOTTEN: [(&str, &str); 9] = [
    ("apis/apiextensions.k8s.io/v1", "customresourcedefinitions"),
    ("api/v1", "secrets"),
    ("api/v1", "configmaps"),
    ("apis/apps/v1", "deployments"),
    ("apis/apps/v1", "daemonsets"),
    ("apis/policy/v1", "poddisruptionbudgets"),
    ("apis/coordination.k8s.io/v1", "leases"),
    ("api/v1", "nodes"),
    ("api/v1", "pods"),
];

/// What the last round has done.
#[derive(Default)]
struct Done {
    /// Of etcd.
    content: Option<u64>,
    /// The configuration whose manifests were created.
    manifests: Option<Arc<Configuration>>,
}

/// The patch that turns labels or annotations into others.
fn changes(old: &[(String, String)], new: &[(String, String)]) -> Value {
    let removed = old.iter().map(|(key, _)| (key.clone(), Value::Null));
    let set = new
        .iter()
        .map(|(key, value)| (key.clone(), value.as_str().into()));
    removed.chain(set).collect::<Map<_, _>>().into()
}

impl Kubernetes {
    /// Runs for ever.
    pub(in crate::talos) async fn follow(self: Arc<Self>, shared: Arc<Shared>) {
        let (mut changes, mut done) = (shared.changes(), Done::default());
        let daemon_sets = Arc::new(Notify::new());
        self.api.watch(DAEMON_SETS, &daemon_sets);
        loop {
            let is_finished = self
                .round(&shared, &mut done)
                .await
                .unwrap_or_else(|error| {
                    tracing::warn!(%error, "a simulated kubelet cannot write");
                    false
                });
            tokio::select! {
                _ = changes.changed() => {}
                () = daemon_sets.notified() => {}
                () = tokio::time::sleep(RETRY), if !is_finished => {}
            }
        }
    }

    /// False if a drain goes on.
    async fn round(&self, shared: &Shared, done: &mut Done) -> kube::Result<bool> {
        let Some((content, holder, count)) = shared.look(|state| {
            let world = &state.world;
            Some((
                world.clusters.first()?.content,
                world.vip_holder?,
                world.machines.len(),
            ))
        }) else {
            return Ok(true);
        };
        if done.content.is_some_and(|known| known != content) {
            self.forget(shared).await?;
            done.manifests = None;
        }
        done.content = Some(content);
        self.create_manifests(shared, holder, done).await;
        self.look_for_cni(shared, holder).await?;
        let mut is_finished = true;
        for index in 0..count {
            let (address, report, reported, drains) = shared.look(|state| {
                let machine = &state.world.machines[index];
                let drain = machine.boot.as_ref().map(|boot| boot.drain);
                let (report, drains) = (
                    state.world.node_report(index),
                    matches!(drain, Some(Drain::Until(_))),
                );
                (machine.address, report, machine.reported.clone(), drains)
            });
            if let Some(report) = report.filter(|report| Some(report) != reported.as_ref()) {
                // After a new host name, nobody speaks for the old Node any more.
                if let Some(mut old) = reported.clone().filter(|old| old.name != report.name) {
                    old.ready = "Unknown";
                    self.report(address, &old, None).await?;
                }
                self.report(address, &report, reported.as_ref()).await?;
                shared.change(|state| state.world.machines[index].reported = Some(report));
            }
            if drains {
                is_finished &= self.drain(shared, index).await?;
            }
        }
        Ok(is_finished)
    }

    /// Tells the model whether Pods have a network.
    async fn look_for_cni(&self, shared: &Shared, holder: usize) -> kube::Result<()> {
        let (is_built_in, known) = shared.look(|state| {
            let configuration = state.world.machines[holder].active();
            (
                configuration.is_none_or(|it| it.has_cni()),
                state.world.has_network,
            )
        });
        let mut found = is_built_in;
        if !found {
            let mut daemon_sets = self.api.list(DAEMON_SETS).await?;
            // Simulated Pods do not start on a Node that is not Ready; and one that has run leaves its settings.
            daemon_sets.retain(|it| self.has_pods || known || workloads::is_ready(it));
            found = objects::has_cni(&daemon_sets);
        }
        if found != known {
            shared.change(|state| state.world.has_network = found);
        }
        Ok(())
    }

    async fn forget(&self, shared: &Shared) -> kube::Result<()> {
        for (prefix, resource) in FORGOTTEN {
            for object in self.api.list(&format!("/{prefix}/{resource}")).await? {
                let (path, name) = (
                    collection(prefix, namespace(&object), resource),
                    &object["metadata"]["name"],
                );
                self.api.delete(&format!("{path}/{}", text(name))).await?;
            }
        }
        shared.change(|state| {
            for machine in &mut state.world.machines {
                machine.reported = None;
            }
        });
        Ok(())
    }

    /// Talos creates the objects that are missing, and never changes one: that is left to
    /// `upgrade-k8s`.
    async fn create_manifests(&self, shared: &Shared, holder: usize, done: &mut Done) {
        let manifests = shared.look(|state| {
            let machine = &state.world.machines[holder];
            let last = std::mem::replace(&mut done.manifests, machine.active().cloned());
            let is_done = last
                .zip(machine.active())
                .is_some_and(|(a, b)| Arc::ptr_eq(&a, b));
            if is_done {
                Vec::new()
            } else {
                objects::manifests(machine)
            }
        });
        for (id, objects) in manifests {
            for object in objects {
                if let Err(error) = self.create(&object).await {
                    tracing::warn!(%error, manifest = id, "a node cannot create an object");
                }
            }
        }
    }

    async fn create(&self, object: &Value) -> kube::Result<()> {
        let prefix = match text(&object["apiVersion"]) {
            "v1" => "api/v1".to_owned(),
            group => format!("apis/{group}"),
        };
        let served = self
            .api
            .get(&format!("/{prefix}"))
            .await?
            .unwrap_or_default();
        let mut resources = served["resources"].as_array().into_iter().flatten();
        let resource =
            resources.find(|it| it["kind"] == object["kind"] && !text(&it["name"]).contains('/'));
        let path = collection(
            &prefix,
            namespace(object),
            resource.map_or("unknown", |it| text(&it["name"])),
        );
        unless(&[409], self.api.create(&path, object).await).map(drop)
    }

    async fn report(
        &self,
        address: Ipv4Addr,
        report: &NodeReport,
        last: Option<&NodeReport>,
    ) -> kube::Result<()> {
        let path = format!("/api/v1/nodes/{}", report.name);
        let node = match self.api.get(&path).await? {
            Some(node) => node,
            None if report.ready != "True" => return Ok(()),
            None => {
                let mut node = objects::node(&report.name, address);
                taint(&mut node["spec"], NOT_READY, !report.has_network);
                self.api.create("/api/v1/nodes", &node).await?
            }
        };
        if report.ready == "True" {
            self.api
                .patch(&path, &node_patch(&node, report, last))
                .await?;
            for pod in &report.pods {
                self.mirror(&objects::mirror_pod(&node, pod)).await?;
            }
        }
        let status = objects::node_status(report, address, &node);
        self.api
            .patch(&format!("{path}/status"), &status)
            .await
            .map(drop)
    }

    async fn mirror(&self, pod: &Value) -> kube::Result<()> {
        let path = format!("{SYSTEM_PODS}/{}", text(&pod["metadata"]["name"]));
        let hash = |pod: &Value| pod["metadata"]["annotations"][MIRROR].clone();
        match self.api.get(&path).await? {
            Some(old) if hash(&old) == hash(pod) => return Ok(()),
            Some(_) => self.api.delete(&path).await?,
            None => {}
        }
        self.api.create(SYSTEM_PODS, pod).await?;
        if !self.has_pods {
            let ready = json!({"type": "Ready", "status": "True"});
            let own = &pod["spec"]["containers"][0];
            let container = json!({"name": own["name"], "image": own["image"], "imageID": "",
                "ready": true, "restartCount": 0, "state": {"running": {}}});
            let status = json!({"status": {"phase": "Running", "conditions": [ready],
                "containerStatuses": [container]}});
            self.api.patch(&format!("{path}/status"), &status).await?;
        }
        Ok(())
    }

    /// Cordons the Node and asks once for the eviction of each Pod; true when none is left.
    async fn drain(&self, shared: &Shared, index: usize) -> kube::Result<bool> {
        let (name, pods) = self.look_at(shared, index).await?;
        if !shared.look(|state| state.world.machines[index].unschedulable) {
            let cordon = json!({"metadata": {"annotations": {CORDONED: "true"}},
                "spec": {"unschedulable": true}});
            let cordoned = self
                .api
                .patch(&format!("/api/v1/nodes/{name}"), &cordon)
                .await;
            if unless(&[404], cordoned)?.is_some() {
                return Ok(false);
            }
        }
        for (namespace, name) in pods.iter().filter_map(|pod| pod.split_once('/')) {
            let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction",
                "metadata": {"name": name, "namespace": namespace}});
            let path = format!("/api/v1/namespaces/{namespace}/pods/{name}/eviction");
            unless(&[404, 429], self.api.create(&path, &eviction).await)?;
        }
        if pods.is_empty() {
            shared.change(|state| {
                if let Ok(boot) = state.world.boot(index) {
                    boot.drain = Drain::Done;
                }
            });
        }
        Ok(pods.is_empty())
    }

    /// Tells the model whether the Node of a machine is cordoned, and which Pods a drain would evict.
    pub(in crate::talos) async fn observe(&self, shared: &Shared, index: usize) {
        if let Err(error) = self.look_at(shared, index).await {
            tracing::warn!(%error, "a node cannot read its Node");
        }
    }

    /// Returns the name of the Node and these Pods.
    async fn look_at(&self, shared: &Shared, index: usize) -> kube::Result<(String, Vec<String>)> {
        let name = shared.look(|state| state.world.machines[index].hostname().0);
        let node = self.api.get(&format!("/api/v1/nodes/{name}")).await?;
        let path = format!("/api/v1/pods?fieldSelector=spec.nodeName%3D{name}");
        let mut pods = Vec::new();
        for pod in self.api.list(&path).await? {
            let metadata = &pod["metadata"];
            if metadata["annotations"][MIRROR].is_null()
                && metadata["ownerReferences"][0]["kind"] != "DaemonSet"
                && !matches!(text(&pod["status"]["phase"]), "Succeeded" | "Failed")
            {
                pods.push(format!(
                    "{}/{}",
                    text(&metadata["namespace"]),
                    text(&metadata["name"])
                ));
            }
        }
        shared.look(|state| {
            let machine = &mut state.world.machines[index];
            machine.unschedulable = node.is_some_and(|node| node["spec"]["unschedulable"] == true);
            machine.evictable.clone_from(&pods);
        });
        Ok((name, pods))
    }
}

/// Labels, annotations and taints of the configuration. What others wrote stays; after a boot Talos
/// takes back its own cordon, and no other.
fn node_patch(node: &Value, report: &NodeReport, last: Option<&NodeReport>) -> Value {
    let old = last.unwrap_or(report);
    let mut patch = json!({"metadata": {
        "labels": changes(&old.labels, &report.labels),
        "annotations": changes(&old.annotations, &report.annotations),
    }});
    if !node["metadata"]["annotations"][CORDONED].is_null()
        && node["status"]["nodeInfo"]["bootID"] != report.boot_id
    {
        patch["metadata"]["annotations"][CORDONED] = Value::Null;
        patch["spec"]["unschedulable"] = Value::Null;
    }
    let mut spec = node["spec"].clone();
    if taint(&mut spec, CONTROL_PLANE, report.tainted)
        | taint(&mut spec, NOT_READY, !report.has_network)
    {
        patch["spec"]["taints"] = spec["taints"].take();
    }
    patch
}

/// Sets or removes a taint with NoSchedule; true if that is a change.
fn taint(spec: &mut Value, key: &str, is_wanted: bool) -> bool {
    let mut taints = spec["taints"].as_array().cloned().unwrap_or_default();
    if taints.iter().any(|taint| taint["key"] == key) == is_wanted {
        return false;
    }
    taints.retain(|taint| taint["key"] != key);
    taints.extend(is_wanted.then(|| json!({"key": key, "effect": "NoSchedule"})));
    spec["taints"] = taints.into();
    true
}
