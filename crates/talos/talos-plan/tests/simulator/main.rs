//! Drives the decisions of `nico talos` through a model of Talos, etcd and Kubernetes: machines that
//! die, fall back or come back ill, calls that are lost, two operators that end between any two
//! calls. Each call is judged before it takes effect, and once the faults end, the commands that the
//! messages name must make the cluster as its repository says.
//!
//! - [`machine`], [`world`]: the model; [`calls`]: the effects of calls; [`view`]: an observation
//! - [`operator`]: one command; [`events`]: faults and commands; [`history`]: the life of one cluster
//! - [`invariants`]: the rules that hold whatever happens
//! - [`decisions`]: tables of single decisions; [`runs`]: single commands
//!
//! `NICO_SIMULATOR_STEPS` sets the number of steps, each an observation or a call, and
//! `NICO_SIMULATOR_SEED` the first cluster; the same seed gives the same life.

#![allow(clippy::unwrap_used, reason = "a test may end here")]

mod calls;
mod decisions;
mod events;
mod history;
mod invariants;
mod machine;
mod operator;
mod runs;
mod view;
mod world;

use std::collections::BTreeSet;

/// Steps over random clusters in one run of the tests.
const STEPS: u64 = 1_000_000;

/// The first cluster, so that every run of the tests is the same.
const SEED: u64 = 1;

/// The lines of a failure's story that are shown.
const LINES: usize = 60;

fn from_environment(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    Some(
        text.parse()
            .unwrap_or_else(|_| panic!("{name}={text} is not a number")),
    )
}

/// Lives the same life again, and tells its end.
fn story(seed: u64) -> String {
    let mut world = history::any_world(seed);
    world.story = Some(Vec::new());
    history::live(&mut world).unwrap_err();
    let mut lines = world.story.unwrap();
    lines.dedup_by(|one, other| one.get(6..) == other.get(6..));
    lines[lines.len().saturating_sub(LINES)..].join("\n")
}

#[test]
fn no_command_breaks_a_cluster_and_every_cluster_comes_to_order() {
    let wanted = from_environment("NICO_SIMULATOR_STEPS").unwrap_or(STEPS);
    let first = from_environment("NICO_SIMULATOR_SEED").unwrap_or(SEED);
    let (mut steps, mut seed, mut seen) = (0, first, BTreeSet::new());
    while steps < wanted {
        let mut world = history::any_world(seed);
        if let Err(rule) = history::live(&mut world) {
            panic!(
                "{}\nbroken: {rule}\nNICO_SIMULATOR_SEED={seed}",
                story(seed)
            );
        }
        seen.append(&mut world.seen);
        (steps, seed) = (steps + world.steps, seed + 1);
    }
    println!("{steps} steps in {} clusters", seed - first);
    if wanted >= STEPS && first == SEED {
        let all = calls::KINDS.iter().chain(&operator::STOPS).chain(&["late"]);
        let missing = Vec::from_iter(all.filter(|it| !seen.contains(**it)));
        assert!(missing.is_empty(), "these did not occur: {missing:?}");
    }
}
