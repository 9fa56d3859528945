//! Machines, etcd and Kubernetes, and what they do by themselves in each second.

use std::collections::BTreeSet;

use nico_talos_config::{Component, Version};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use crate::machine::{Config, Fate, Faults, Image, Kind, Machine, Object, Service};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Repository {
    pub image: Image,
    pub config: Config,
    pub kubernetes: Version,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Member {
    pub id: u64,
    /// The machine whose name it has.
    pub node: usize,
    pub learner_since: Option<u64>,
}

pub(crate) struct World {
    pub now: u64,
    pub random: SmallRng,
    pub repository: Repository,
    pub machines: Vec<Machine>,
    pub members: Vec<Member>,
    pub leader: Option<u64>,
    pub term: u64,
    /// Since when the Kubernetes API answers.
    pub api_since: Option<u64>,
    /// The operator that has the Lease, and when it was renewed.
    pub lease: Option<(usize, u64)>,
    /// The value of the network configuration that cuts a machine off.
    pub bad_network: Option<u8>,
    pub api_fault: u64,
    pub flux_fault: u64,
    /// One in so many calls goes wrong; none for 0.
    pub call_faults: u64,
    /// When a reset of the whole cluster last struck a machine.
    pub ended: Option<u64>,
    /// Whether a disk with data of etcd was lost.
    pub has_lost_data: bool,
    /// The calls and the reasons to stop that have occurred.
    pub seen: BTreeSet<&'static str>,
    /// What has happened, if that is kept.
    pub story: Option<Vec<String>>,
    pub steps: u64,
}

impl World {
    /// A cluster that is well, and as its repository says: `c1`, `c2`, …, `w1`, ….
    pub(crate) fn new(seed: u64, control_planes: usize, workers: usize, talos: Version) -> Self {
        let repository = Repository {
            image: Image {
                version: talos,
                schematic: 0,
            },
            config: Config::default(),
            kubernetes: Version::new(1, 33, 0),
        };
        let version = repository.kubernetes;
        let machine = |index: usize| Machine {
            name: match index.checked_sub(control_planes) {
                None => format!("c{}", index + 1),
                Some(worker) => format!("w{}", worker + 1),
            },
            is_control_plane: index < control_planes,
            hardware: usize::from(index >= control_planes),
            is_configured: true,
            slots: [Some((repository.image, Fate::Works)), None],
            running: 0,
            default: 0,
            installer: None,
            boot: 1,
            booted: 0,
            sequence: None,
            active: repository.config,
            persistent: repository.config,
            trial: None,
            services: [Service {
                version,
                before: version,
                changed: 0,
            }; 5],
            data: (index < control_planes).then_some(index as u64 + 1),
            preparing: 0,
            object: None,
            faults: Faults::default(),
            struck: 0,
            is_down_by_us: false,
            installations: 0,
            pulled: None,
        };
        let member = |node| Member {
            id: node as u64 + 1,
            node,
            learner_since: None,
        };
        let mut world = Self {
            now: 100,
            random: SmallRng::seed_from_u64(seed),
            repository,
            machines: (0..control_planes + workers).map(machine).collect(),
            members: (0..control_planes).map(member).collect(),
            leader: Some(1),
            term: 1,
            api_since: None,
            lease: None,
            bad_network: None,
            api_fault: 0,
            flux_fault: 0,
            call_faults: 0,
            ended: None,
            has_lost_data: false,
            seen: BTreeSet::new(),
            story: None,
            steps: 0,
        };
        world.pass(20);
        world
    }

    pub(crate) fn below(&mut self, limit: u64) -> u64 {
        self.random.random_range(0..limit)
    }

    /// True once in so many times; never for 0.
    pub(crate) fn one_in(&mut self, times: u64) -> bool {
        times > 0 && self.below(times) == 0
    }

    pub(crate) fn any_node(&mut self) -> usize {
        self.below(self.machines.len() as u64) as usize
    }

    pub(crate) fn index(&self, name: &str) -> usize {
        self.machines.iter().position(|it| it.name == name).unwrap()
    }

    pub(crate) fn tell(&mut self, line: impl FnOnce() -> String) {
        if let Some(story) = &mut self.story {
            story.push(format!("{:6} {}", self.now, line()));
        }
    }

    pub(crate) fn answers(&self, machine: &Machine) -> bool {
        let is_cut_off = machine.is_configured && self.bad_network == Some(machine.active.network);
        machine.booted <= self.now && machine.faults.silence <= self.now && !is_cut_off
    }

    pub(crate) fn has_services(&self, machine: &Machine) -> bool {
        let is_stopped = machine.sequence.is_some_and(|it| it.stops <= self.now);
        machine.is_configured && self.answers(machine) && !is_stopped
    }

    pub(crate) fn has_kubelet(&self, machine: &Machine) -> bool {
        self.has_services(machine)
            && machine.booted + 15 <= self.now
            && machine
                .service(Component::Kubelet)
                .running(self.now)
                .is_some()
    }

    pub(crate) fn is_ill(&self, machine: &Machine) -> bool {
        machine.fate() == Fate::Ill || self.now < machine.faults.illness
    }

    pub(crate) fn is_alive(&self, member: &Member) -> bool {
        let machine = &self.machines[member.node];
        machine.data == Some(member.id)
            && self.has_services(machine)
            && machine.preparing.max(machine.faults.etcd_down) <= self.now
    }

    pub(crate) fn member(&self, node: usize) -> Option<&Member> {
        self.members.iter().find(|member| member.node == node)
    }

    pub(crate) fn voters(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|it| it.learner_since.is_none())
    }

    pub(crate) fn is_majority(&self, counts: impl Fn(&Member) -> bool) -> bool {
        2 * self.voters().filter(|it| counts(it)).count() > self.voters().count()
    }

    pub(crate) fn pass(&mut self, seconds: u64) {
        (0..seconds).for_each(|_| self.tick());
    }

    pub(crate) fn tick(&mut self) {
        self.now += 1;
        (0..self.machines.len()).for_each(|node| self.tick_machine(node));
        self.tick_etcd();
        let serves = |it: &Machine| {
            it.is_control_plane
                && self.has_services(it)
                && it.booted + 20 <= self.now
                && it.service(Component::ApiServer).running(self.now).is_some()
        };
        let is_up =
            self.leader.is_some() && self.api_fault <= self.now && self.machines.iter().any(serves);
        self.api_since = is_up.then(|| self.api_since.unwrap_or(self.now));
        if is_up {
            (0..self.machines.len()).for_each(|node| self.tick_object(node));
        }
    }

    fn tick_machine(&mut self, node: usize) {
        let now = self.now;
        let machine = &mut self.machines[node];
        if let Some((image, fate, _)) = machine.installer.take_if(|it| it.2 <= now) {
            machine.install(image, fate);
        }
        if let Some((before, _)) = machine.trial.take_if(|it| it.1 <= now) {
            (machine.active, machine.struck) = (before, now);
        }
        let Some(sequence) = machine.sequence else {
            return;
        };
        if matches!(sequence.kind, Kind::Reset { graceful: true, .. })
            && now == sequence.starts + 1
            && machine.is_control_plane
        {
            // A sequence that fails reboots the machine.
            match self.leader.is_some() && self.voters().any(|it| it.node != node) {
                true => self.members.retain(|member| member.node != node),
                false => self.machines[node].restart(now + 30),
            }
        }
        if now < sequence.ends {
            return;
        }
        let down = 20 + self.below(25);
        let machine = &mut self.machines[node];
        match sequence.kind {
            Kind::Install | Kind::Reboot => {}
            Kind::Upgrade(image, fate) => machine.install(image, fate),
            Kind::Reset { wipe_state, .. } => {
                (machine.data, machine.is_configured) = (None, !wipe_state);
            }
        }
        machine.restart(now + down);
    }

    fn tick_etcd(&mut self) {
        let now = self.now;
        let has_quorum = self.is_majority(|it| self.is_alive(it));
        let alive = || self.voters().filter(|it| has_quorum && self.is_alive(it));
        if !alive().any(|it| Some(it.id) == self.leader) {
            // The election takes a second.
            self.leader = alive()
                .map(|it| it.id)
                .last()
                .filter(|_| self.leader.is_none());
            self.term += 1;
        }
        if self.leader.is_none() {
            return;
        }
        if let Some(at) = self
            .members
            .iter()
            .position(|it| it.learner_since.is_some())
        {
            let learner = self.members[at];
            let is_stuck = now < self.machines[learner.node].faults.learning;
            if self.is_alive(&learner) && !is_stuck && learner.learner_since < Some(now - 15) {
                self.members[at].learner_since = None;
            }
        }
        for node in 0..self.machines.len() {
            let machine = &self.machines[node];
            let is_waiting =
                machine.is_control_plane && machine.data.is_none() && machine.sequence.is_none();
            let is_its_turn = || {
                self.members
                    .iter()
                    .all(|it| it.learner_since.is_none() || it.node == node)
            };
            if is_waiting
                && self.has_services(machine)
                && machine.booted + 10 <= now
                && is_its_turn()
            {
                self.members.retain(|member| member.node != node);
                self.add_member(node, Some(now));
            }
        }
    }

    pub(crate) fn add_member(&mut self, node: usize, learner_since: Option<u64>) {
        let id = self.now * 16 + node as u64;
        self.members.push(Member {
            id,
            node,
            learner_since,
        });
        self.machines[node].data = Some(id);
        self.machines[node].preparing = self.now + 4;
    }

    /// The kubelet reports every few seconds, and its silence is noticed after 40.
    fn tick_object(&mut self, node: usize) {
        let now = self.now;
        if !(now + node as u64).is_multiple_of(4) {
            return;
        }
        let machine = &self.machines[node];
        let (has_kubelet, is_ill) = (self.has_kubelet(machine), self.is_ill(machine));
        let machine = &mut self.machines[node];
        if !has_kubelet {
            if let Some(object) = machine.object.as_mut().filter(|it| it.reported + 40 < now) {
                object.is_ready = false;
            }
            return;
        }
        let object = machine.object.get_or_insert_with(Object::default);
        (object.is_ready, object.reported, object.boot) = (!is_ill, now, machine.boot);
        object.components = machine.services.map(|service| service.running(now));
        object
            .pods
            .retain(|(_, leaving)| leaving.is_none_or(|since| now < since + 5));
        if object.is_ready && object.cordon.is_none() && object.pods.len() < 2 {
            object.pods.push((now, None));
        }
    }
}
