//! All machines and clusters of etcd.

use std::collections::BTreeSet;
use std::time::Duration;

use nico_talos_api::messages::MachineStage;

use super::configuration::Authority;
use super::etcd::Cluster;
use super::images::Registry;
use super::machine::{Boot, Drain, Event, Happening, Machine};
use super::record::{History, Violation};
use super::refusal::Refusal;

/// Everything that is simulated. Machines are known by their index.
pub(crate) struct World {
    pub machines: Vec<Machine>,
    /// The oldest first; it is the one behind the Kubernetes API.
    pub clusters: Vec<Cluster>,
    pub registry: Registry,
    /// The CAs of clusters whose control planes are somewhere else.
    pub other_authorities: Vec<Authority>,
    pub vip_holder: Option<usize>,
    pub violations: Vec<Violation>,
    pub history: History,
    /// Those that `history` counts.
    pub(super) secrets: BTreeSet<String>,
    /// There is a CNI.
    pub has_network: bool,
    /// The time since the start.
    pub now: Duration,
    pub drain_time: Duration,
    seed: u64,
}

impl World {
    pub(crate) fn new(
        machines: Vec<Machine>,
        registry: Registry,
        drain_time: Duration,
        seed: u64,
    ) -> Self {
        Self {
            machines,
            clusters: Vec::new(),
            registry,
            other_authorities: Vec::new(),
            vip_holder: None,
            violations: Vec::new(),
            history: History::default(),
            secrets: BTreeSet::new(),
            has_network: true,
            now: Duration::ZERO,
            drain_time,
            seed,
        }
    }

    /// Moves each machine on by one step; false if none could move.
    pub(crate) fn tick(&mut self) -> bool {
        let mut moved = false;
        for index in 0..self.machines.len() {
            moved |= self.power_up(index)
                || (self.revert_tried(index)
                    | self.run_installer(index)
                    | self.start_processes(index)
                    | self.join_etcd(index)
                    | self.run_sequence(index)
                    | self.serve_api(index));
            self.settle();
        }
        moved
    }

    /// The next time at which something happens by itself.
    pub(crate) fn next_deadline(&self) -> Option<Duration> {
        let boots = self.machines.iter().filter_map(|it| it.boot.as_ref());
        let deadlines = boots.flat_map(|boot| {
            let drain = match boot.drain {
                Drain::Until(deadline) => Some(deadline),
                Drain::Idle | Drain::Done => None,
            };
            [drain, boot.revert.as_ref().map(|(deadline, _)| *deadline)]
        });
        deadlines.flatten().min()
    }

    /// Draws the consequences of a change: leaders, the holder of the VIP, events about the status.
    pub(crate) fn settle(&mut self) {
        self.elect();
        for index in 0..self.machines.len() {
            let status = Happening::Status(self.stage(index), self.unmet(index));
            if let Some(boot) = &mut self.machines[index].boot
                && boot.announced.as_ref() != Some(&status)
            {
                boot.announced = Some(status.clone());
                self.publish(index, "", status);
            }
        }
    }

    pub(crate) fn stage(&self, index: usize) -> MachineStage {
        let boot = self.machines[index].boot.as_ref();
        boot.map_or(MachineStage::Unknown, |boot| boot.stage)
    }

    /// The boot of a machine that is called.
    pub(crate) fn boot(&mut self, index: usize) -> Result<&mut Boot, Refusal> {
        self.machines[index].boot.as_mut().ok_or_else(Refusal::gone)
    }

    pub(super) fn publish(&mut self, index: usize, actor: &str, happening: Happening) {
        if let Some(boot) = &mut self.machines[index].boot {
            boot.events.push(Event {
                actor: actor.to_owned(),
                at: self.now,
                happening,
            });
        }
    }

    /// A new id, by SplitMix64.
    pub(super) fn id(&mut self) -> u64 {
        self.seed = self.seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut id = self.seed;
        id = (id ^ (id >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        id = (id ^ (id >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        id ^ (id >> 31)
    }

    pub(super) fn uuid(&mut self) -> String {
        let bytes = ((u128::from(self.id()) << 64) | u128::from(self.id())).to_be_bytes();
        let builder = uuid::Builder::from_random_bytes(bytes);
        builder.into_uuid().to_string()
    }
}
