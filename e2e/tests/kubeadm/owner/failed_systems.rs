//! Finds a system that is activated again after NICO has blamed it.

use std::collections::BTreeSet;
use std::fs;

use nico_sandbox::host::Host;

use super::timeline::{Tail, Timeline};

/// The activations of one host.
pub struct Activations {
    log: Tail,
    /// The store path of the last system with a mistake.
    suspect: Option<String>,
    failed: BTreeSet<String>,
    /// Whether the last system that was activated has a mistake.
    pub has_mistake: bool,
}

impl Activations {
    pub fn of(host: &Host) -> Self {
        Self {
            log: Tail::new(host.disk().join("var/log/activations")),
            suspect: None,
            failed: BTreeSet::new(),
            has_mistake: false,
        }
    }

    /// Returns whether an activation has begun. `is_blamed` says whether the cluster's status has just named this host in a failure.
    pub fn update(&mut self, host: &Host, is_blamed: bool, timeline: &mut Timeline) -> bool {
        let mut has_begun = false;
        for line in self.log.read().lines() {
            let ["begin", _, system, "switch" | "test"] = Vec::from_iter(line.split(' '))[..]
            else {
                continue;
            };
            has_begun = true;
            let mistake =
                fs::read_to_string(format!("{}{system}/etc/mistake", host.disk().display()))
                    .unwrap_or_default();
            timeline.add(&format!(
                "{}: activates {system:.18} {mistake}",
                host.name()
            ));
            self.has_mistake = !mistake.is_empty();
            if self.failed.contains(system) {
                timeline.violation(&format!("{system} has failed, and is activated again"));
            } else if self.has_mistake {
                self.suspect = Some(system.to_owned());
            }
        }
        self.failed.extend(self.suspect.take_if(|_| is_blamed));
        has_begun
    }

    /// The owner has asked for a rollout.
    pub fn forgive(&mut self) {
        self.failed.clear();
    }
}
