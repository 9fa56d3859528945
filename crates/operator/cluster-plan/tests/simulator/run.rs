//! One run: a setup and its events, played to the end and shrunk if it fails.

use std::time::{Duration, Instant};

use proptest::prelude::*;
use proptest::sample::Index;
use proptest::strategy::ValueTree;
use proptest::test_runner::{Config, RngSeed, TestRunner};

use crate::commits::Part;
use crate::events::{self, Component, Event, Quality, Setup, Shape};
use crate::world::{Upkeep, World, any_upkeep, any_waits};

/// The maximum number of events in a random run.
const EVENTS: usize = 400;

/// The time limit for shrinking one failure.
const SHRINKING: Duration = Duration::from_secs(25);

/// The end of some random runs. Random events rarely leave a rollback alone until it has finished.
const ROLLBACK: [Event; 7] = [
    Event::Recover,
    Event::Push(0, Quality::Good),
    Event::Run {
        rounds: 30,
        seconds: 30,
    },
    Event::Push(0, Quality::Good),
    Event::Run {
        rounds: 2,
        seconds: 10,
    },
    Event::RollBack(0, false),
    Event::Run {
        rounds: 10,
        seconds: 30,
    },
];

/// The start of some random runs. Random events rarely leave a rollout alone until an updated node is blamed.
const LATE_FAILURE: [Event; 2] = [
    Event::Push(
        0,
        Quality::Breaks {
            component: Component::Mounts,
            machine: None,
            after: 0,
        },
    ),
    Event::Run {
        rounds: 36,
        seconds: 10,
    },
];

/// The start of some random runs. Random events rarely leave a rollout alone until a gate times out.
const BROKEN_WORKLOAD: [Event; 3] = [
    Event::Pass(900),
    Event::Upkeep(0, Upkeep::PushBrokenWorkload),
    Event::Run {
        rounds: 14,
        seconds: 30,
    },
];

/// The complete input of a run.
#[derive(Clone, Debug)]
pub(crate) struct Script {
    pub(crate) setup: Setup,
    pub(crate) events: Vec<Event>,
}

impl Script {
    pub(crate) fn random(seed: u64) -> Self {
        let mut runner = TestRunner::new(Config {
            rng_seed: RngSeed::Fixed(seed),
            ..Config::default()
        });
        // Some runs start with a commit that fails a join. A later commit would rarely affect a join, because
        // most clusters have formed by then.
        let bad_join = (0..3_usize).prop_map(|it| Event::Push(0, Quality::FailsAfterJoining(it)));
        let first = prop::option::weighted(0.25, bad_join);
        let events = prop::collection::vec(events::any_event(), 0..EVENTS);
        let tree = (events::any_setup(), first, events).new_tree(&mut runner);
        let (mut setup, mut first, mut events) = tree.unwrap().current();
        // The other runs keep their rollouts free of these events.
        if seed % 4 >= 2 {
            let upkeep = (any::<Index>(), 0..2_usize, any_upkeep());
            let upkeep = prop::collection::vec(upkeep, 0..=events.len() / 12).new_tree(&mut runner);
            for (place, cluster, event) in upkeep.unwrap().current() {
                events.insert(place.index(events.len() + 1), Event::Upkeep(cluster, event));
            }
            let waits = any_waits().new_tree(&mut runner).unwrap().current();
            let breaks_workload = seed % 12 == 3;
            setup.starts_ready |= breaks_workload;
            let broken = BROKEN_WORKLOAD.into_iter().filter(|_| breaks_workload);
            events.splice(
                ..0,
                [Event::Upkeep(0, Upkeep::Configure(waits))]
                    .into_iter()
                    .chain(broken),
            );
        }
        if seed % 5 == 4 {
            for place in (30..events.len()).step_by(61) {
                events.insert(place, Event::ToggleTaint(place));
            }
            events.insert(0, Event::UseRacks);
        }
        if seed % 7 == 6 {
            let power = prop::collection::vec((any::<Index>(), events::any_power_event()), 0..40);
            // Half of these runs begin with them, because other faults suspend a remediation.
            let range = if seed % 14 == 6 { 0 } else { events.len() };
            setup.starts_ready |= range == 0;
            for (place, event) in power.new_tree(&mut runner).unwrap().current() {
                events.insert(place.index(range + 1), event);
            }
            events.insert(0, Event::UseRemediation);
        }
        // Independent of the choices above.
        let has_defaults = seed / 4 % 2 == 1;
        if has_defaults {
            let everyday =
                prop::collection::vec((any::<Index>(), events::any_everyday_event()), 0..40);
            // Half of these runs begin without faults, which rarely leave a rollout alone.
            let is_calm = seed / 8 % 2 == 1;
            setup.starts_ready |= is_calm;
            for (place, event) in everyday.new_tree(&mut runner).unwrap().current() {
                events.insert(
                    if is_calm {
                        0
                    } else {
                        place.index(events.len() + 1)
                    },
                    event,
                );
            }
            if seed % 16 == 13 {
                let quality = Quality::Breaks {
                    component: Component::Kubelet,
                    machine: (seed % 32 == 13).then_some(setup.clusters[0].control_planes),
                    after: 65,
                };
                events.splice(
                    ..0,
                    [
                        Event::Change(0, Part::Motd, quality),
                        Event::Run {
                            rounds: 30,
                            seconds: 10,
                        },
                    ],
                );
            }
            let groups = seed
                .is_multiple_of(3)
                .then_some(Event::UseCanaries(seed.is_multiple_of(2)));
            events.splice(..0, [Event::UseDefaults].into_iter().chain(groups));
            setup.clusters.iter_mut().for_each(Shape::use_defaults);
        }
        if seed % 16 == 2 {
            let middle = events.len() / 2;
            events.splice(middle..middle, [Event::Tang(false), Event::Probe]);
        }
        if seed % 3 == 1 {
            events.splice(..0, [Event::RunNicoOn(seed as usize / 3 % 6), Event::Probe]);
        }
        let last = ROLLBACK.into_iter().filter(|_| seed.is_multiple_of(25));
        let fails_late = seed % 20 == 1;
        if fails_late {
            let shape = &mut setup.clusters[0];
            (shape.workers, shape.drains) = (shape.workers.max(2), true);
            (setup.starts_ready, first) = (true, None);
        }
        let late = LATE_FAILURE.into_iter().filter(|_| fails_late);
        let events = first
            .into_iter()
            .chain(late)
            .chain(events)
            .chain(last)
            .collect();
        Self { setup, events }
    }

    /// Plays the events, then clears the faults and lets the clusters converge. An error has the
    /// violated invariant in its first line, followed by the most recent log lines.
    pub(crate) fn play(&self) -> (World, Result<(), String>) {
        let mut world = World::new(&self.setup);
        let mut play = || {
            // A cluster has these from its start.
            if self
                .events
                .iter()
                .any(|it| matches!(it, Event::UseDefaults))
            {
                world.apply_event(&Event::UseDefaults)?;
            }
            if self.setup.starts_ready {
                world.converge()?;
            }
            for event in &self.events {
                world.played += 1;
                world.apply_event(event)?;
            }
            world.recover_and_converge()
        };
        let outcome = play().map_err(|violation| format!("{violation}\n{}", world.recent_log()));
        (world, outcome)
    }

    /// Drops the events that a failing script does not need to violate the same invariant.
    pub(crate) fn shrunk(mut self) -> Self {
        let started = Instant::now();
        let kind_of = |script: &Self| script.play().1.map_err(|violation| kind(&violation));
        let (world, outcome) = self.play();
        let original = outcome.map_err(|violation| kind(&violation));
        self.events.truncate(world.played);
        // The events that only let controllers run are frequent, and rarely all needed.
        let mut shorter = self.clone();
        shorter
            .events
            .retain(|it| !matches!(it, Event::Operate(_) | Event::Apply(_) | Event::Probe));
        if kind_of(&shorter) == original {
            self = shorter;
        }
        let mut size = self.events.len();
        while size > 0 {
            let mut end = self.events.len();
            while end > 0 && started.elapsed() < SHRINKING {
                let start = end.saturating_sub(size);
                let mut shorter = self.clone();
                shorter.events.drain(start..end);
                if kind_of(&shorter) == original {
                    self = shorter;
                }
                end = start;
            }
            size /= 2;
        }
        self
    }
}

/// The kind of a violation: the start of its message with all digits removed, so that the kind does not
/// depend on which machine is affected.
pub(crate) fn kind(violation: &str) -> String {
    let describe = violation.split(['\n', ':', '(', '[']).next().unwrap();
    describe.replace(|it: char| it.is_ascii_digit(), "")
}
