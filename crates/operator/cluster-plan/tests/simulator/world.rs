//! The simulated world: its hosts and clusters, and the effects of events on them.

mod activation;
mod convergence;
mod defaults;
mod deletions;
mod effects;
pub(crate) mod identity;
mod joins;
mod kubernetes;
mod lockouts;
mod machine_controllers;
mod manual_changes;
mod operations;
mod placement;
mod power;
pub(crate) mod promotion;
mod settings;
mod stops;
mod trials;
mod upkeep;
mod waits;
pub(crate) mod workloads;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::rc::Rc;
use std::sync::Arc;

use k8s_openapi::jiff::Timestamp;
use nico_api::comparison::ChangedFiles;
use nico_api::names::MachineName;
use nico_api::{Machine, MachineOperation, NixosConfiguration};
use serde_json::json;

use crate::cluster::Cluster;
use crate::commits::{self, Commit};
use crate::coverage::Coverage;
use crate::events::{Quality, Setup};
use crate::host::Host;
use crate::invariants::{self, Decision};

pub(crate) use power::{Plug, PlugEvent};
pub(crate) use upkeep::{Upkeep, any_upkeep};
pub(crate) use waits::{Waits, any_waits};

/// Minor version of Kubernetes in the first commit.
const FIRST_MINOR: u32 = 30;

/// The number of log lines that are printed when an invariant is violated.
const LOG_LINES: usize = 200;

pub(crate) fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

/// The value of a machine's `number` label.
fn parity(is_even: bool) -> &'static str {
    match is_even {
        true => "even",
        false => "odd",
    }
}

/// The complete state of a simulation.
pub(crate) struct World {
    pub(crate) now: i64,
    pub(crate) steps: u64,
    /// The number of the script's events that have begun.
    pub(crate) played: usize,
    pub(crate) hosts: BTreeMap<MachineName, Host>,
    /// The Machine objects that exist.
    pub(crate) machines: BTreeMap<MachineName, Arc<Machine>>,
    /// The Machines that a user has deleted or recreated, and that have not been claimed since.
    pub(crate) recreated: BTreeSet<MachineName>,
    pub(crate) clusters: Vec<Cluster>,
    /// The MachineOperations, oldest first.
    pub(crate) operations: Vec<MachineOperation>,
    /// The state that was observable when each operation was approved or created, by operation name.
    pub(crate) approvals: BTreeMap<String, Rc<Decision>>,
    /// The number of the host on which NICO runs. The simulated operator outlives it.
    pub(crate) own_host: Option<usize>,
    /// `None` unless the disks are encrypted.
    pub(crate) is_tang_up: Option<bool>,
    /// Set if the second cluster follows the first.
    pub(crate) soaks: Option<promotion::Soaks>,
    fails_next_operation: bool,
    pub(crate) refuses_configurations: bool,
    pub(crate) commits: Vec<Commit>,
    /// The changes of the critical setting that a user has approved, with the numbers of their clusters.
    approved_settings: BTreeSet<(usize, String)>,
    pub(crate) is_git_reachable: bool,
    pub(crate) is_evaluation_slow: bool,
    /// Whether flake inputs and caches are unreachable, so that no commit can be compared or built.
    pub(crate) is_offline: bool,
    /// The files that the commits without a change of a system touch.
    pub(crate) unrelated_files: ChangedFiles,
    pub(crate) coverage: Coverage,
    recent_log: VecDeque<String>,
    /// Everything that NICO has done to a node, with its time.
    pub(crate) timeline: Vec<String>,
    /// The total number of lines that have been logged.
    lines_logged: u64,
    versions: u64,
}

impl World {
    pub(crate) fn new(setup: &Setup) -> Self {
        let desired: usize = setup
            .clusters
            .iter()
            .map(|shape| shape.control_planes + shape.workers)
            .sum();
        let mut world = Self {
            now: 1_000_000,
            steps: 0,
            played: 0,
            hosts: BTreeMap::new(),
            machines: BTreeMap::new(),
            recreated: BTreeSet::new(),
            clusters: vec![],
            operations: vec![],
            approvals: BTreeMap::new(),
            own_host: None,
            is_tang_up: None,
            soaks: None,
            fails_next_operation: false,
            refuses_configurations: false,
            commits: vec![Commit {
                quality: Quality::Good,
                minor: FIRST_MINOR,
                setting: 0,
                units: 0,
                kernel: 0,
            }],
            approved_settings: BTreeSet::new(),
            is_git_reachable: true,
            is_evaluation_slow: false,
            is_offline: false,
            unrelated_files: ChangedFiles::Ignored,
            coverage: Coverage::default(),
            recent_log: VecDeque::new(),
            timeline: vec![],
            lines_logged: 0,
            versions: 0,
        };
        for number in 0..desired + setup.spare {
            let name: MachineName = format!("m-{number:03}").parse().unwrap();
            world.hosts.insert(name.clone(), Host::new(number));
            world.create_machine(&name);
        }
        for (number, shape) in setup.clusters.iter().enumerate() {
            world.clusters.push(Cluster::new(number, shape, world.now));
        }
        world
    }

    fn create_machine(&mut self, name: &MachineName) {
        self.hosts.get_mut(name).unwrap().plug.is_doubtful = false;
        let host = &self.hosts[name];
        let machine_id = host.machine_id.to_string();
        let number = parity(host.number.is_multiple_of(2));
        let machine = json!({
            "apiVersion": "nio.homystack.com/v1alpha1", "kind": "Machine",
            "metadata": {"name": name.as_str(), "namespace": "default",
                "labels": {"pool": "all", "number": number, "rack": (host.number % 3).to_string()}, "resourceVersion": "0"},
            "spec": {"hostname": format!("{name}.lan")},
            "status": {"discoverable": true, "hasConfiguration": false,
                "hardwareFacts": {"os": {"id": "nixos"}, "system": {"machineId": machine_id}}},
        });
        let machine = serde_json::from_value(machine).unwrap();
        self.machines.insert(name.clone(), Arc::new(machine));
    }

    /// Changes a Machine object, which gets a new resourceVersion.
    pub(crate) fn change(&mut self, name: &MachineName, change: impl FnOnce(&mut Machine)) {
        self.versions += 1;
        let version = self.versions.to_string();
        if let Some(machine) = self.machines.get_mut(name) {
            let machine = Arc::make_mut(machine);
            change(machine);
            machine.metadata.resource_version = Some(version);
        }
    }

    pub(crate) fn log(&mut self, line: &str) {
        self.lines_logged += 1;
        if self.recent_log.len() == LOG_LINES {
            self.recent_log.pop_front();
        }
        self.recent_log.push_back(format!("{} {line}", self.now));
    }

    pub(crate) fn add_to_timeline(&mut self, line: &str) {
        self.timeline.push(format!("{} {line}", self.now));
    }

    /// The most recent log lines.
    pub(crate) fn recent_log(&self) -> String {
        Vec::from(self.recent_log.clone()).join("\n")
    }

    /// Counts a step and checks the invariants that must hold after every step.
    pub(crate) fn step(&mut self) -> Result<(), String> {
        self.steps += 1;
        for number in 0..self.clusters.len() {
            self.track_availability(number);
            self.run_workloads(number);
        }
        invariants::of_world(self)
    }

    /// The commit that a configuration specifies.
    pub(crate) fn commit_of(&self, configuration: &NixosConfiguration) -> Commit {
        self.commits[commits::systems(&configuration.spec.reference)]
    }
}
