//! Services, unmet conditions and the Node, as they follow from the state of a machine.

use nico_talos_api::messages::MachineStage;

use super::configuration::COMPONENTS;
use super::etcd::Member;
use super::machine::{NodeReport, Power, Process};
use super::record::{Defect, EtcdState, NodeState};
use super::world::World;

/// A service of Talos.
pub(crate) struct Service {
    pub id: &'static str,
    pub state: &'static str,
    /// None while it is unknown.
    pub healthy: Option<bool>,
    pub message: &'static str,
}

/// As in the resource MachineStatus.
pub(crate) fn stage_name(stage: MachineStage) -> &'static str {
    match stage {
        MachineStage::Unknown => "unknown",
        MachineStage::Booting => "booting",
        MachineStage::Installing => "installing",
        MachineStage::Maintenance => "maintenance",
        MachineStage::Running => "running",
        MachineStage::Rebooting => "rebooting",
        MachineStage::ShuttingDown => "shutting down",
        MachineStage::Resetting => "resetting",
        MachineStage::Upgrading => "upgrading",
    }
}

/// State, health and last message of a service.
type Condition = (&'static str, Option<bool>, &'static str);

const HEALTHY: Condition = ("Running", Some(true), "Health check successful");
const FINISHED: Condition = ("Finished", None, "Service finished successfully");
const PREPARING: Condition = ("Preparing", None, "Running pre state");

impl World {
    /// In the order of their names.
    pub(crate) fn services(&self, index: usize) -> Vec<Service> {
        let machine = &self.machines[index];
        let Some(boot) = &machine.boot else {
            return Vec::new();
        };
        let mut services = ["apid", "containerd", "machined", "udevd"]
            .map(|id| (id, HEALTHY))
            .to_vec();
        let kubelet = match &boot.kubelet {
            None => FINISHED,
            Some(kubelet) if kubelet.starting > 0 => PREPARING,
            Some(_) if machine.system.ill => (
                "Running",
                Some(false),
                "Health check failed: 127.0.0.1:10248: connection refused",
            ),
            Some(_) => HEALTHY,
        };
        if boot.cri {
            services.extend([("cri", HEALTHY), ("kubelet", kubelet)]);
        }
        if boot.cri && boot.control_plane {
            let etcd = match boot.etcd_failure {
                Some(why) => ("Failed", None, why),
                None if boot.etcd => self.etcd_service(index),
                None => FINISHED,
            };
            services.extend([("etcd", etcd), ("trustd", HEALTHY)]);
        }
        services.sort_by_key(|(id, _)| *id);
        let service = |(id, (state, healthy, message))| Service {
            id,
            state,
            healthy,
            message,
        };
        services.into_iter().map(service).collect()
    }

    /// Preparing means no data; Running means data, and its health asks for a quorum.
    fn etcd_service(&self, index: usize) -> Condition {
        match self.membership(index) {
            None => PREPARING,
            Some((_, None)) => (
                "Waiting",
                Some(false),
                "going to restart forever: the member has been permanently removed from the cluster",
            ),
            Some(_) if self.machines[index].has(&Defect::EtcdDown) => (
                "Waiting",
                Some(false),
                "going to restart forever: task \"etcd\" failed: exit code 1",
            ),
            Some(_) if self.local_quorum(index).is_err() => (
                "Running",
                Some(false),
                "Health check failed: context deadline exceeded",
            ),
            Some(_) => HEALTHY,
        }
    }

    pub(super) fn unhealthy_services(&self, index: usize) -> Vec<String> {
        let services = self.services(index);
        let ill = services.iter().filter(|it| it.healthy != Some(true));
        let mut ill: Vec<String> = ill.map(|it| format!("{} not healthy", it.id)).collect();
        if !services.iter().any(|service| service.id == "kubelet") {
            ill.push("kubelet not started".to_owned());
        }
        ill
    }

    /// Names and reasons, as `controllers/runtime/machine_status.go` asks for them in each stage.
    pub(crate) fn unmet(&self, index: usize) -> Vec<(&'static str, String)> {
        let machine = &self.machines[index];
        let mut unmet = Vec::new();
        let Some(boot) = &machine.boot else {
            return unmet;
        };
        if !matches!(boot.stage, MachineStage::Booting | MachineStage::Running) {
            return unmet;
        }
        let services = self.unhealthy_services(index);
        if !services.is_empty() {
            unmet.push(("services", services.join(", ")));
        }
        // Talos learns of static Pods by asking the kubelet now and then: a restart may pass unseen.
        let is_missed = |pod: &Process| {
            pod.starting > 0 && (pod.revision == 1 || machine.missing(&pod.image).is_some())
        };
        let mut pods = COMPONENTS.iter().zip(&boot.static_pods);
        if let Some((component, _)) = pods.find(|(_, pod)| is_missed(pod)) {
            unmet.push((
                "staticPods",
                format!("kube-system/{} not ready", component.name),
            ));
        }
        let report = machine.reported.as_ref();
        if !report.is_some_and(|it| it.ready == "True" && it.boot_id == machine.boot_id) {
            let name = machine.hostname().0;
            unmet.push((
                "nodeReady",
                format!("node {name:?} status is not available yet"),
            ));
        } else if !report.is_some_and(NodeReport::is_ready) {
            let name = machine.hostname().0;
            unmet.push(("nodeReady", format!("node {name:?} is not ready")));
        }
        unmet
    }

    /// Whether the API server of a machine answers. It asks only the member of etcd beside it.
    pub(crate) fn serves_kubernetes(&self, index: usize) -> bool {
        let boot = self.machines[index].boot.as_ref();
        let server = boot.and_then(|boot| boot.static_pods.first());
        server.is_some_and(|server| server.starting == 0)
            && self
                .local_quorum(index)
                .is_ok_and(|cluster| cluster.id == self.clusters[0].id)
    }

    /// What the Node of a machine is to say; none if there is no news of it.
    pub(crate) fn node_report(&self, index: usize) -> Option<NodeReport> {
        let machine = &self.machines[index];
        let token = self.clusters.first().map(|cluster| cluster.token.as_str());
        let runs = machine.boot.as_ref().and_then(|boot| {
            let configuration = boot.active.as_ref()?;
            let kubelet = boot.kubelet.as_ref()?;
            let joins = token == Some(configuration.cluster_token())
                && !machine.system.ill
                && !boot.is_cut_off;
            joins.then_some((boot, configuration, kubelet))
        });
        let Some((boot, configuration, kubelet)) = runs else {
            // A kubelet that is stopped says so; one without power only falls silent.
            let mut last = machine.reported.clone()?;
            if last.ready == "True" {
                let is_cut = machine.boot.is_none() && machine.power == Power::Off;
                last.ready = if is_cut { "Unknown" } else { "False" };
            }
            return Some(last);
        };
        if kubelet.starting > 0 {
            // A short restart goes unnoticed; a kubelet whose image is not there does not.
            let mut last = machine.reported.clone()?;
            if machine.missing(&kubelet.image).is_some() {
                last.ready = "Unknown";
            }
            return Some(last);
        }
        let mut labels = configuration.node_metadata("labels", "nodeLabels");
        if boot.control_plane {
            labels.push(("node-role.kubernetes.io/control-plane".into(), "".into()));
        }
        let mut annotations = configuration.node_metadata("annotations", "nodeAnnotations");
        let schematic = machine.system.schematic.clone();
        annotations.extend(schematic.map(|id| ("extensions.talos.dev/schematic".into(), id)));
        let tag = kubelet.image.split('@').next().unwrap_or_default();
        let version = tag.rsplit(':').next().and_then(|tag| tag.split('-').next());
        let mut pods = machine.static_pods();
        pods.retain(|pod| pod.runs);
        Some(NodeReport {
            name: machine.hostname().0,
            ready: "True",
            has_network: self.has_network,
            boot_id: machine.boot_id.clone(),
            talos: machine.system.version.tag(),
            kubelet: version.unwrap_or_default().to_owned(),
            labels,
            annotations,
            tainted: boot.control_plane && configuration.repels_workloads(),
            pods,
        })
    }

    pub(crate) fn node_state(&self, index: usize) -> NodeState {
        let machine = &self.machines[index];
        let (disk, stage) = (&machine.disk, self.stage(index));
        NodeState {
            name: machine.name.clone(),
            address: machine.address,
            up: machine.api().is_some() && !machine.is_cut_off(),
            stage: machine.boot.as_ref().map_or("off", |_| stage_name(stage)),
            ready: stage == MachineStage::Running
                && self.unmet(index).is_empty()
                && machine.static_pods().iter().all(|pod| pod.runs)
                && self.node_report(index) == machine.reported,
            version: machine.system.version.tag(),
            schematic: machine.system.schematic.clone(),
            kernel_arguments: machine.system.arguments.clone(),
            boot_id: machine.boot_id.clone(),
            reboots: machine.reboots,
            installations: machine.installations.clone(),
            fallback: (disk.slots[1 - disk.default].as_ref()).map(|it| it.version.tag()),
            has_way_back: machine.has_way_back,
            pulled: machine.pulled.clone(),
            configuration: machine.active().map(|it| it.text.clone()),
            persistent_configuration: disk.configuration.as_ref().map(|it| it.text.clone()),
        }
    }

    pub(crate) fn etcd_state(&self) -> EtcdState {
        let Some(cluster) = self.clusters.first() else {
            return EtcdState::default();
        };
        let name = |member: &Member| member.name.clone();
        let learners = cluster.members.iter().filter(|member| member.learner);
        EtcdState {
            clusters: self.clusters.len(),
            voters: cluster.voters().map(name).collect(),
            learners: learners.map(name).collect(),
            leader: cluster.leader.and_then(|id| cluster.member(id)).map(name),
        }
    }
}
