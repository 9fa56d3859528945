//! The world as an operator observes it.

use nico_drain::DrainedPod;
use nico_talos_config::{Component, Difference, Edit, Effect, Role};
use nico_talos_plan::cluster::{
    self, Cluster, Drift, Etcd, EtcdView, Host, NextBoot, Node, NodeObject,
};

use crate::machine::{Config, Kind, Machine, Object};
use crate::world::{Repository, World};

pub(crate) fn difference(path: &str, effect: Effect) -> Edit {
    let difference = Difference {
        path: path.to_owned(),
        from: None,
        to: None,
        is_secret: false,
        origin: None,
        effect,
    };
    Edit {
        difference,
        is_implied: false,
    }
}

fn role(machine: &Machine) -> Role {
    match machine.is_control_plane {
        true => Role::ControlPlane,
        false => Role::Worker,
    }
}

impl World {
    pub(crate) fn observe(&self, repository: &Repository) -> Cluster {
        let has_api = self.api_since.is_some();
        let installer = repository.image.installer();
        let node = |machine: &Machine| Node {
            name: machine.name.clone(),
            role: role(machine),
            installer: installer.clone(),
            version: repository.image.version,
            extensions: None,
            identifiers: Vec::new(),
            machine: match (self.answers(machine), machine.is_configured) {
                (false, _) => cluster::Machine::Off("timed out".to_owned()),
                (true, false) => cluster::Machine::Maintenance {
                    disk: Ok("/dev/sda".to_owned()),
                },
                (true, true) => {
                    cluster::Machine::Configured(Box::new(self.host(machine, repository)))
                }
            },
            object: machine
                .object
                .as_ref()
                .filter(|_| has_api)
                .map(|it| self.object(machine, it)),
        };
        let mut objects = self.machines.iter().filter_map(|it| it.object.as_ref());
        let is_cordoned = objects.any(|it| it.note.as_ref().is_some_and(|note| note.cordoned));
        let unready = (self.now < self.flux_fault).then(|| "HelmRelease apps/web".to_owned());
        Cluster {
            name: "home".to_owned(),
            talos: repository.image.version,
            kubernetes: repository.kubernetes,
            nodes: self.machines.iter().map(node).collect(),
            undeclared: Vec::new(),
            api_error: (!has_api).then(|| "connection refused".to_owned()),
            unready_flux: (has_api && !is_cordoned).then(|| Vec::from_iter(unready)),
        }
    }

    fn host(&self, machine: &Machine, repository: &Repository) -> Host {
        let sequence = machine.sequence.filter(|it| it.starts <= self.now);
        let stage = match sequence.map(|it| it.kind) {
            Some(Kind::Install) => "installing",
            Some(Kind::Reboot) => "rebooting",
            Some(Kind::Upgrade(..)) => "upgrading",
            Some(Kind::Reset { .. }) => "resetting",
            None if self.now < machine.booted + 15 => "booting",
            None if machine.is_control_plane && machine.data.is_none() => "booting",
            None => "running",
        };
        let components = machine.components().iter();
        let is_ready = self.has_kubelet(machine)
            && !self.is_ill(machine)
            && machine.object.as_ref().is_some_and(|it| it.is_ready)
            && components
                .clone()
                .all(|it| machine.service(*it).running(self.now).is_some());
        Host {
            hostname: machine.name.clone(),
            role: role(machine),
            version: machine.image().version,
            schematic: Some(machine.image().schematic_id()),
            extensions: Vec::new(),
            hardware: machine.hardware.to_string(),
            platform: "metal".to_owned(),
            secure_boot: Some(false),
            boots_uki: true,
            boot_id: Some(machine.boot.to_string()),
            stage: stage.to_owned(),
            unmet: Vec::from_iter((!is_ready).then(|| "services".to_owned())),
            etcd: self.etcd(machine),
            components: components
                .map(|it| (*it, machine.service(*it).version))
                .collect(),
            drift: Some(drift(machine, repository.config)),
        }
    }

    fn etcd(&self, machine: &Machine) -> Etcd {
        if !machine.is_control_plane {
            return Etcd::Absent;
        }
        if machine.sequence.is_none_or(|it| self.now < it.stops)
            && (machine.data.is_none() || self.now < machine.preparing)
        {
            return Etcd::Preparing;
        }
        let own = self
            .members
            .iter()
            .find(|it| Some(it.id) == machine.data && self.is_alive(it));
        let Some((own, leader)) = own.zip(self.leader) else {
            return Etcd::Silent("no leader".to_owned());
        };
        let members = self.members.iter().map(|it| cluster::Member {
            id: it.id,
            hostname: self.machines[it.node].name.clone(),
            is_learner: it.learner_since.is_some(),
        });
        let alarms = self
            .members
            .iter()
            .filter(|it| self.now < self.machines[it.node].faults.alarm);
        let lags = self.now < machine.faults.lag && own.id != leader;
        Etcd::Answers(EtcdView {
            id: own.id,
            leader,
            term: self.term,
            applied_index: if lags { 1 } else { 5_000 },
            members: members.collect(),
            alarms: alarms.map(|it| (it.id, "NOSPACE".to_owned())).collect(),
        })
    }

    fn object(&self, machine: &Machine, object: &Object) -> NodeObject {
        let components = machine
            .components()
            .iter()
            .filter(|it| **it != Component::Proxy);
        let pod = |(number, leaving): &(u64, Option<u64>)| DrainedPod {
            namespace: "apps".to_owned(),
            name: format!("web-{number}"),
            uid: number.to_string(),
            is_leaving: leaving.is_some(),
            has_empty_dir: false,
            has_controller: true,
            held_by: (self.now < machine.faults.budget).then(|| "web".to_owned()),
        };
        NodeObject {
            name: machine.name.clone(),
            is_ready: object.is_ready,
            is_unschedulable: object.cordon.is_some(),
            boot_id: object.boot.to_string(),
            components: components
                .filter_map(|it| Some((*it, object.components[*it as usize]?)))
                .collect(),
            note: object.note.clone(),
            pods: object
                .pods
                .iter()
                .filter(|_| object.note.is_some())
                .map(pod)
                .collect(),
        }
    }
}

fn drift(machine: &Machine, wanted: Config) -> Drift {
    let active = machine.active;
    let values = [
        (
            active.sysctl != wanted.sysctl,
            "machine.sysctls",
            Effect::Immediate,
        ),
        (
            active.network != wanted.network,
            "machine.network",
            Effect::Network,
        ),
        (active.file != wanted.file, "machine.files", Effect::Reboot),
        (
            active.disk != wanted.disk,
            "machine.install.disk",
            Effect::Install,
        ),
    ];
    let differing = values.into_iter().filter(|it| it.0);
    Drift {
        edits: differing
            .map(|(_, path, effect)| difference(path, effect))
            .collect(),
        next_boot: (machine.persistent != active).then_some(match machine.persistent == wanted {
            true => NextBoot::Wanted,
            false => NextBoot::Other,
        }),
        needs_reboot: active.file != wanted.file,
        ..Drift::default()
    }
}
