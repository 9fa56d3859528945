//! Scripted and seeded runs in which production follows staging.

use nico_api::comparison::ChangedFiles;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::{Config, RngSeed, TestRunner};

use super::*;
use crate::world::promotion::{PRODUCTION, SOAK, STAGING};

const GOOD: Event = Event::Push(STAGING, Quality::Good);
const BOT: Event = Event::PushUnrelated(STAGING, ChangedFiles::Ignored);
const MINUTE: Event = run(4, 15);

fn two_clusters() -> World {
    let mut setup = Setup::one_cluster(K3s, 1, 1);
    setup.clusters.push(setup.clusters[0].clone());
    let mut world = world_after(&setup, &[]);
    world.use_promotion();
    world
}

fn apply(world: &mut World, events: &[Event]) {
    let outcome = events.iter().try_for_each(|it| world.apply_event(it));
    outcome.unwrap_or_else(|violation| panic!("{violation}\n{events:?}\n{}", world.recent_log()));
}

fn has_arrived(world: &World) -> bool {
    let status = world.clusters[PRODUCTION].object.status.as_ref();
    let running = status.and_then(|it| it.revision.as_ref());
    running.is_some_and(|it| crate::commits::systems(&it.commit) == world.clusters[STAGING].head)
}

#[test]
fn neither_a_bot_nor_a_restart_resets_the_soak() {
    let mut world = two_clusters();
    apply(&mut world, &[GOOD]);
    let start = world.now;
    while !has_arrived(&world) {
        apply(
            &mut world,
            &[BOT, MINUTE, Event::Crash(STAGING), Event::Crash(PRODUCTION)],
        );
        assert!(world.now - start < 2 * SOAK, "{}", world.recent_log());
    }
    assert!(world.now - start > SOAK);
}

#[test]
fn a_node_that_goes_down_restarts_the_soak_and_a_user_can_skip_it() {
    let mut world = two_clusters();
    let staging = world.clusters[STAGING].joined().last().unwrap().0;
    let host = world.hosts[&staging].number;
    apply(
        &mut world,
        &[
            GOOD,
            run(40, 15),
            Event::PowerOff(host),
            run(8, 15),
            Event::PowerOn(host),
            run(30, 15),
        ],
    );
    assert!(!has_arrived(&world));
    world.promote(world.clusters[STAGING].head);
    apply(&mut world, &[run(16, 15)]);
    assert!(has_arrived(&world), "{}", world.recent_log());
}

#[test]
fn a_jump_of_the_clock_passes_no_soak() {
    let mut world = two_clusters();
    apply(&mut world, &[GOOD, run(20, 15)]);
    world.set_clock(2 * SOAK);
    apply(&mut world, &[run(30, 15)]);
    assert!(!has_arrived(&world));
    apply(&mut world, &[run(40, 15)]);
    assert!(has_arrived(&world), "{}", world.recent_log());
}

#[test]
fn an_earlier_commit_that_a_user_promotes_stays_until_staging_passes_a_new_one() {
    let mut world = two_clusters();
    apply(&mut world, &[GOOD, run(40, 30)]);
    let earlier = world.clusters[STAGING].head;
    apply(&mut world, &[GOOD, run(40, 30)]);
    assert!(has_arrived(&world));
    world.promote(earlier);
    apply(
        &mut world,
        &[run(20, 30), BOT, Event::Crash(PRODUCTION), run(40, 30)],
    );
    let status = world.clusters[PRODUCTION].object.status.clone().unwrap();
    assert_eq!(
        crate::commits::systems(&status.revision.unwrap().commit),
        earlier
    );
    assert_eq!(status.promotion.unwrap().due_at, None);
    apply(&mut world, &[GOOD, run(40, 30)]);
    assert!(has_arrived(&world), "{}", world.recent_log());
}

#[test]
fn production_gets_only_what_staging_has_passed_and_gets_that_in_the_end() {
    let choices = vec![
        GOOD,
        push_that_breaks(Component::Kubelet, 0),
        push_that_breaks(Component::Kubelet, 200),
        BOT,
        MINUTE,
        run(10, 30),
        run(25, 30),
        Event::Crash(STAGING),
        Event::Crash(PRODUCTION),
        Event::RollBack(STAGING, false),
        Event::ToggleGit,
        Event::TogglePartition(STAGING),
        Event::Restore { with_owners: false },
    ];
    for seed in 0..12 {
        let mut runner = TestRunner::new(Config {
            rng_seed: RngSeed::Fixed(seed),
            ..Config::default()
        });
        let events = prop::collection::vec(prop::sample::select(choices.clone()), 24);
        let mut world = two_clusters();
        apply(&mut world, &events.new_tree(&mut runner).unwrap().current());
        apply(&mut world, &[Event::Recover, GOOD, run(80, 30)]);
        assert!(has_arrived(&world), "seed {seed}\n{}", world.recent_log());
    }
}
