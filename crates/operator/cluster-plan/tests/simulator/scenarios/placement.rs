//! Failure domains, groups of workers, and taints.

use std::collections::BTreeSet;

use super::*;
use crate::world::Upkeep;

fn setup() -> Setup {
    let mut setup = Setup::one_cluster(K3s, 1, 6);
    setup.clusters[0].budget = 6;
    setup
}

/// Returns every set of workers that is cordoned at once after the events, although the operator keeps crashing.
fn batches(events: &[Event]) -> (World, BTreeSet<Vec<usize>>) {
    let (mut world, mut batches) = (world_after(&setup(), events), BTreeSet::new());
    for event in [
        Event::Operate(0),
        Event::Operate(0),
        Event::Crash(0),
        run(1, 5),
    ]
    .repeat(150)
    {
        world.apply_event(&event).unwrap();
        let cordoned = world.clusters[0]
            .nodes
            .iter()
            .filter(|it| it.1.unschedulable);
        batches.insert(Vec::from_iter(
            cordoned
                .map(|it| world.hosts[it.0].number)
                .filter(|it| *it > 0),
        ));
    }
    (world, batches)
}

#[test]
fn no_two_domains_are_disrupted_at_once() {
    for change in [
        Event::Push(0, Quality::Good),
        Event::Upkeep(0, Upkeep::Restart { reboot: true }),
    ] {
        let (_, mut batches) = batches(&[Event::UseRacks, change]);
        batches.retain(|it| it.len() > 1);
        assert_eq!(Vec::from_iter(batches), [[1, 4], [2, 5], [3, 6]]);
    }
}

#[test]
fn a_bad_commit_stays_in_the_first_group() {
    let (mut world, batches) = batches(&[
        Event::UseCanaries(false),
        push_that_breaks(Component::Kubelet, 10),
    ]);
    assert_eq!(
        BTreeSet::from_iter(batches.into_iter().flatten()),
        [2, 4, 6].into()
    );
    assert!(world.coverage.has(Situation::BadRevisionOnWorker));
    world.recover_and_converge().unwrap();
}

#[test]
fn a_taint_waits_for_a_disruption_budget_and_holds_back_the_next_one() {
    let tainted = |world: &World| {
        world.clusters[0]
            .nodes
            .values()
            .filter(|it| !it.settings.taints.is_empty())
            .count()
    };
    let mut world = world_after(
        &setup(),
        &[
            Event::ToggleBudget(1),
            Event::ToggleTaint(1),
            Event::ToggleTaint(2),
            WORK,
        ],
    );
    assert_eq!(tainted(&world), 0);
    world.apply_event(&Event::ToggleBudget(1)).unwrap();
    world.apply_event(&WORK).unwrap();
    assert_eq!(tainted(&world), 2);
    assert!(world.clusters[0].nodes.values().all(|it| !it.unschedulable));
}

#[test]
fn a_group_whose_nodes_are_all_down_is_not_skipped() {
    let mut setup = Setup::one_cluster(K3s, 1, 3);
    setup.clusters[0].budget = 2;
    let events = [
        Event::UseCanaries(false),
        Event::PowerOff(2),
        run(8, 15),
        Event::Push(0, Quality::Good),
        run(40, 15),
    ];
    let mut world = world_after(&setup, &events);
    let blockers = power::blockers(&world);
    assert!(
        blockers.contains("no node of the group canary"),
        "{blockers}"
    );
    assert!(!world.recent_log().contains("activates commit 1"));
    world.recover_and_converge().unwrap();
}

#[test]
fn only_a_control_plane_without_workers_takes_pods() {
    for (workers, reserved) in [(0, 0), (1, 3)] {
        let world = world_after(&Setup::one_cluster(Kubeadm, 3, workers), &[]);
        let nodes = world.clusters[0].nodes.values();
        assert_eq!(nodes.filter(|it| it.is_reserved()).count(), reserved);
    }
}
