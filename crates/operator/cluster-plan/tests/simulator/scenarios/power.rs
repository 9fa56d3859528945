//! Plugs that cannot be relied on. The hosts 4 and 5 have plugs without an ID.

use nico_api::condition;
use nico_api::machine::PowerTrust;
use nico_api::machine_operation::OperationType::PowerCycle;

use super::{K3s, run, world_after};
use crate::events::Event::{self, Freeze, Plug, Strand, ToggleSsh};
use crate::events::Setup;
use crate::world::PlugEvent::{Bypass, LoseRequests, Swap, ToggleSilence, ToggleSpec};
use crate::world::World;

const SETTLE: Event = run(90, 15);

fn after(events: &[Event]) -> World {
    world_after(
        &Setup::one_cluster(K3s, 3, 4),
        &[&[Event::UseRemediation, Event::Probe], events].concat(),
    )
}

pub(super) fn play(world: &mut World, events: &[Event]) {
    for event in events {
        world
            .apply_event(event)
            .unwrap_or_else(|it| panic!("{it}\n{}", world.recent_log()));
    }
}

/// The number of cuts of each host's plug.
pub(super) fn cuts(world: &World) -> String {
    world
        .hosts
        .values()
        .map(|it| it.plug.cuts.to_string())
        .collect()
}

fn trust(world: &World, host: usize) -> PowerTrust {
    world.machines.values().nth(host).unwrap().power_trust()
}

pub(super) fn blockers(world: &World) -> String {
    let status = world.clusters[0].object.status.as_ref().unwrap();
    status.blockers.iter().map(|it| &*it.message).collect()
}

pub(super) fn is_ready(world: &World) -> bool {
    world.hosts.values().all(|it| it.has_power)
        && world.clusters[0]
            .object
            .status
            .iter()
            .all(|it| condition::is_true(&it.conditions, "Ready"))
}

#[test]
fn a_plug_that_is_off_for_a_running_host_fences_nothing_until_it_is_verified() {
    for first in [Event::Probe, ToggleSsh(3)] {
        let mut world = after(&[first, Plug(3, Bypass(true)), run(12, 15)]);
        assert_eq!(trust(&world, 3), PowerTrust::Revoked);
        play(&mut world, &[Freeze(3), run(30, 15)]);
        assert!(
            blockers(&world).contains("not verified"),
            "{}",
            blockers(&world)
        );
        play(
            &mut world,
            &[
                Event::Recover,
                run(8, 15),
                Event::Request(3, PowerCycle),
                run(30, 15),
            ],
        );
        assert_eq!(trust(&world, 3), PowerTrust::Verified);
    }
}

/// Like [`after`], with plugs that no user has verified.
fn unverified_after(events: &[Event]) -> World {
    let mut world = after(&[]);
    for machine in world.machines.values_mut() {
        let machine = std::sync::Arc::make_mut(machine);
        machine
            .metadata
            .annotations
            .get_or_insert_default()
            .remove(nico_api::labels::POWER_VERIFIED);
    }
    play(&mut world, &[&[run(8, 15)], events].concat());
    world
}

#[test]
fn the_id_of_a_plug_permits_no_cut() {
    let world = unverified_after(&[Freeze(3), run(40, 15)]);
    assert_eq!(cuts(&world), "0000000");
    assert!(
        blockers(&world).contains("not verified"),
        "{}",
        blockers(&world)
    );
}

#[test]
fn a_cycle_that_the_host_does_not_follow_verifies_nothing() {
    let world = unverified_after(&[
        Plug(3, Bypass(false)),
        Event::Request(3, PowerCycle),
        run(40, 15),
        Event::PowerOn(3),
        run(4, 15),
    ]);
    assert_eq!(trust(&world, 3), PowerTrust::Unverified);
}

#[test]
fn a_plug_with_another_id_is_not_used() {
    let mut world = after(&[Plug(1, Swap(2)), Freeze(1), run(40, 15)]);
    assert!(cuts(&world) == "0000000" && blockers(&world).contains("another ID"));
    play(&mut world, &[Event::Recover, Freeze(1), run(40, 15)]);
    assert!(
        cuts(&world) == "0100000" && is_ready(&world),
        "{}",
        world.recent_log()
    );
}

#[test]
fn a_cut_that_hits_another_node_is_undone_and_not_repeated() {
    for (control_planes, victim, expected) in [(3, 5, "0000010"), (1, 0, "1000000")] {
        let world = world_after(
            &Setup::one_cluster(K3s, control_planes, 7 - control_planes),
            &[
                Event::UseRemediation,
                Plug(4, Swap(victim)),
                Freeze(4),
                SETTLE,
            ],
        );
        assert_eq!(
            (&*cuts(&world), trust(&world, 4)),
            (expected, PowerTrust::Revoked)
        );
        assert!(
            world
                .hosts
                .values()
                .all(|it| it.has_power || it.number == 4)
        );
    }
}

#[test]
fn the_power_returns_whatever_happens_during_the_cut() {
    for events in [
        &[Plug(3, LoseRequests)][..],
        &[Plug(3, ToggleSilence), run(40, 30), Plug(3, ToggleSilence)],
        &[Plug(3, ToggleSpec)],
        &[Event::ToggleMaintenance(3)],
        &[Event::DropRemediation(0)],
        &[Event::DeleteOperations, Event::TogglePartition(0)],
    ] {
        // The second host responds, and so has only shut down by then.
        for fault in [Freeze(3), Strand(3)] {
            let mut world = after(&[fault]);
            assert!((0..60).any(|_| {
                play(&mut world, &[run(1, 15)]);
                world.hosts.values().any(|it| it.plug.is_owed)
            }));
            play(&mut world, &[events, &[run(16, 30)]].concat());
            assert!(
                world.hosts.values().all(|it| it.has_power) && cuts(&world) == "0001000",
                "{events:?}\n{}",
                world.recent_log()
            );
        }
    }
}

#[test]
fn a_cut_that_has_not_happened_is_repeated_and_its_error_is_shown() {
    let mut world = after(&[Freeze(3)]);
    play(
        &mut world,
        &[
            Plug(3, LoseRequests),
            Event::OperateAll,
            Event::ApplyAll,
            Plug(3, LoseRequests),
            Event::Pass(15),
            Event::Probe,
        ]
        .repeat(16),
    );
    assert!(
        blockers(&world).contains("has failed: lost"),
        "{}",
        blockers(&world)
    );
    play(
        &mut world,
        &[
            Plug(3, ToggleSilence),
            run(20, 15),
            Plug(3, ToggleSilence),
            run(50, 15),
        ],
    );
    assert!(is_ready(&world), "{}", world.recent_log());
}

#[test]
fn hosts_that_boot_slowly_after_a_power_cut_are_not_cut() {
    // Their plugs have been on for long, so only the end of the suspension tells.
    let mut world = after(&[Freeze(3), Freeze(4), Freeze(5), Freeze(6), run(20, 15)]);
    play(
        &mut world,
        &[
            Event::PowerOn(3),
            Event::PowerOn(4),
            run(6, 15),
            Event::Recover,
            run(20, 15),
        ],
    );
    // One host alone suspends nothing.
    play(
        &mut world,
        &[
            Freeze(3),
            Plug(3, ToggleSilence),
            run(40, 15),
            Plug(3, ToggleSilence),
            run(4, 15),
            Event::Recover,
            run(20, 15),
        ],
    );
    assert!(
        cuts(&world) == "0000000" && is_ready(&world),
        "{}",
        world.recent_log()
    );
}

#[test]
fn nico_does_not_cut_its_own_host() {
    let world = after(&[Event::RunNicoOn(3), Strand(3), run(40, 15)]);
    assert!(
        blockers(&world).contains("its own power"),
        "{}",
        blockers(&world)
    );
}

/// The seconds from the freeze of a worker until its plug is cut.
fn time_to_cut() -> usize {
    let mut world = after(&[Freeze(3)]);
    let rounds = (1..100).find(|_| {
        play(&mut world, &[run(1, 5)]);
        cuts(&world) == "0001000"
    });
    rounds.unwrap() * 5
}

#[test]
fn a_plug_is_not_blamed_for_a_node_that_has_frozen_just_before_the_cut() {
    let cut = time_to_cut();
    for lead in [25, 40] {
        let rounds = (cut - lead) / 5;
        let world = after(&[Freeze(3), run(rounds, 5), Freeze(6), run(40, 5)]);
        assert!(cuts(&world).starts_with("0001"), "{}", world.recent_log());
        assert_eq!(trust(&world, 3), PowerTrust::Verified, "{lead}");
    }
}

#[test]
fn a_host_that_boots_just_before_its_cut_gets_time_to_recover() {
    // A restart and a reboot do not help, so the cut is next whether the host responds or not.
    let mut world = after(&[Strand(3)]);
    let rounds = (1..200).find(|_| {
        play(&mut world, &[run(1, 5)]);
        world.hosts.values().any(|it| it.plug.is_owed)
    });
    for lead in 4..12 {
        let before = run(rounds.unwrap() - lead, 5);
        let world = after(&[Strand(3), before, Freeze(3), Event::PowerOn(3), run(70, 5)]);
        // Each cut is checked by `invariants::power::of_cut`.
        assert_eq!(cuts(&world), "0001000", "{}", world.recent_log());
    }
}
