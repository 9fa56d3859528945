//! Finds a system that is activated again after NICO has blamed it, or its host has rolled it back.

use std::collections::BTreeSet;
use std::fs;
use std::ops::Range;

use nico_sandbox::host::Host;

use super::timeline::{Tail, Timeline};

/// The seconds in which an activation stops the services of the previous system.
const SWITCH: u64 = 10;

/// The activations of one host.
pub(super) struct Activations {
    log: Tail,
    /// The store path of the last system with a mistake.
    suspect: Option<String>,
    failed: BTreeSet<String>,
    /// The last system without a mistake, to which a rollback returns.
    working: String,
    /// Whether the last system that was activated has a mistake.
    pub has_mistake: bool,
    /// The seconds in which a mistyped flag crashes k3s. They begin only after the activation has stopped the working k3s.
    pub crash_loop: Range<u64>,
}

impl Activations {
    pub(super) fn of(host: &Host) -> Self {
        Self {
            log: Tail::new(host.disk().join("var/log/activations")),
            suspect: None,
            failed: BTreeSet::new(),
            working: String::new(),
            has_mistake: false,
            crash_loop: 0..0,
        }
    }

    /// Returns whether an activation has begun. `is_blamed` says whether the cluster's status has just named this host in a failure.
    pub(super) fn update(&mut self, host: &Host, is_blamed: bool, timeline: &mut Timeline) -> bool {
        let mut has_begun = false;
        for line in self.log.read().lines() {
            let ["begin", _, system, "switch" | "test"] = Vec::from_iter(line.split(' '))[..]
            else {
                continue;
            };
            has_begun = true;
            let read =
                |file| fs::read_to_string(format!("{}{system}/etc/{file}", host.disk().display()));
            let (mistake, switched) =
                (read("mistake").unwrap_or_default(), timeline.now() + SWITCH);
            match read("crashes") {
                Ok(_) => self.crash_loop = switched..u64::MAX,
                Err(_) => self.crash_loop.end = self.crash_loop.end.min(switched),
            }
            timeline.add(&format!(
                "{}: activates {system:.18} {mistake}",
                host.name()
            ));
            self.has_mistake = !mistake.is_empty();
            if self.failed.contains(system) {
                timeline.violation(&format!("{system} has failed, and is activated again"));
            } else if self.has_mistake {
                self.suspect = Some(system.to_owned());
            } else if std::mem::replace(&mut self.working, system.to_owned()) == system {
                self.failed.extend(self.suspect.take());
            }
        }
        self.failed.extend(self.suspect.take_if(|_| is_blamed));
        has_begun
    }

    /// The owner has asked for a rollout.
    pub(super) fn forgive(&mut self) {
        self.failed.clear();
    }
}
