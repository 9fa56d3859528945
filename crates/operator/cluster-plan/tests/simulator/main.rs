//! Drives the planner through a model of the world in which "the unit started", "the Node is
//! Ready", "this API server works" and "this etcd member exists" are four separate facts.
//!
//! Hosts fail, commits are bad, Node status is stale, the operator stops between any two actions,
//! and several clusters compete for machines. The invariants are checked after every step. Once
//! the faults stop, every cluster must converge to its spec.
//!
//! - [`events`]: the events of a run; [`world`]: their effects
//! - [`commits`], [`host`], [`cluster`], [`etcd`], [`secrets`], [`configuration`]: the true state
//! - [`view`], [`inspection`]: the state that the operator observes
//! - [`operator`]: observes, plans, and performs one action at a time
//! - [`invariants`]: the properties that must hold; [`coverage`]: the situations that runs must reach
//! - [`run`]: plays and shrinks one run; [`scenarios`]: scripted runs
//!
//! Each random run has its own seed. `NICO_SIMULATOR_SEED` sets the seed of the first run.
//! `NICO_SIMULATOR_STEPS` sets the total number of steps; a run that has started is always finished.

#![allow(clippy::unwrap_used, reason = "a test may panic here")]

mod cluster;
mod commits;
mod configuration;
mod coverage;
mod etcd;
mod events;
mod host;
mod inspection;
mod invariants;
mod operator;
mod run;
mod scenarios;
mod secrets;
mod view;
mod world;

use std::collections::BTreeMap;
use std::num::NonZero;
use std::sync::Mutex;
use std::time::Instant;

use coverage::Coverage;
use run::Script;

/// The default total number of steps of all random runs.
const STEPS: u64 = 75_000;

/// With this many steps or more, the runs must reach every situation in [`coverage`].
const COVERING_STEPS: u64 = 500_000;

/// The seed of the first run.
const SEED: u64 = 1;

/// The results of many runs.
#[derive(Debug, Default)]
struct Totals {
    steps: u64,
    runs: u64,
    coverage: Coverage,
    /// The seeds of the runs that failed, by the kind of violation.
    failures: BTreeMap<String, Vec<u64>>,
}

fn from_environment(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    Some(
        text.parse()
            .unwrap_or_else(|_| panic!("{name}={text} is not a number")),
    )
}

#[test]
fn no_rollout_breaks_a_cluster_and_every_rollout_finishes() {
    simulate(from_environment("NICO_SIMULATOR_STEPS").unwrap_or(STEPS));
}

#[test]
#[ignore = "run it with ./scripts/test --long"]
fn random_runs_reach_every_situation() {
    simulate(COVERING_STEPS);
}

#[expect(clippy::print_stdout, reason = "prints the seed and each failing run")]
fn simulate(steps: u64) {
    let first = from_environment("NICO_SIMULATOR_SEED").unwrap_or(SEED);
    println!("NICO_SIMULATOR_SEED={first}");
    let stride = from_environment("NICO_SIMULATOR_STRIDE").unwrap_or(1);
    let started = Instant::now();
    let threads = std::thread::available_parallelism().map_or(1, NonZero::get) as u64;
    let totals = Mutex::new(Totals::default());
    std::thread::scope(|scope| {
        for thread in 0..threads {
            let seeds = (0..).map(move |run| first.wrapping_add((run * threads + thread) * stride));
            let share = (steps + threads - 1 - thread) / threads;
            let totals = &totals;
            scope.spawn(move || play_many(seeds, share, totals));
        }
    });
    let totals = totals.into_inner().unwrap();
    println!("{:.1} s: {totals:?}", started.elapsed().as_secs_f64());
    for seed in totals
        .failures
        .values()
        .flat_map(|seeds| seeds.iter().min())
    {
        let script = Script::random(*seed).shrunk();
        let violation = script.play().1.unwrap_err();
        println!("\nNICO_SIMULATOR_STEPS=1 NICO_SIMULATOR_SEED={seed}\n{violation}\n{script:?}");
    }
    assert_eq!(totals.failures, BTreeMap::new());
    if steps >= COVERING_STEPS {
        assert_eq!(
            totals.coverage.missing(),
            [],
            "no run reached these situations"
        );
    }
}

/// Plays one run for each seed, until `steps` steps are done.
fn play_many(mut seeds: impl Iterator<Item = u64>, steps: u64, totals: &Mutex<Totals>) {
    let mut done = 0;
    while let Some(seed) = seeds.next().filter(|_| done < steps) {
        let (world, outcome) = Script::random(seed).play();
        done += world.steps;
        let mut totals = totals.lock().unwrap();
        totals.steps += world.steps;
        totals.runs += 1;
        totals.coverage.add(&world.coverage);
        if let Err(violation) = outcome {
            let seeds = totals.failures.entry(run::kind(&violation)).or_default();
            seeds.push(seed);
        }
    }
}
