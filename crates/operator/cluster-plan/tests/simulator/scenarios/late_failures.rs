//! Nodes that go down after their health check, and commits that arrive during one.

use std::collections::BTreeSet;

use nico_api::comparison::ChangedFiles;
use nico_api::kubernetes_cluster::{HistoryResult, IrreversibleCause};
use nico_api::node_change::{FailedStep, Failure};

use super::{K0s, K3s, Kubeadm, run, world_after};
use crate::commits::{Part, systems};
use crate::coverage::Situation;
use crate::events::{Component, Event, Quality, Setup};
use crate::world::World;

fn dies(machine: Option<usize>, after: i64) -> Quality {
    Quality::Breaks {
        component: Component::Kubelet,
        machine,
        after,
    }
}

fn failure(world: &World) -> Option<Failure> {
    Some(
        world.clusters[0]
            .object
            .status
            .clone()?
            .rollout?
            .failure?
            .failure,
    )
}

/// The systems of the hosts, all of which have to be in service.
fn running(world: &World) -> Vec<usize> {
    let serves = world.hosts.values().all(|it| it.works(world.now))
        && world.clusters[0].nodes.values().all(|it| !it.unschedulable);
    assert!(serves, "{}", world.recent_log());
    world
        .hosts
        .values()
        .flat_map(|it| &it.system)
        .map(|it| systems(&it.spec.reference))
        .collect()
}

#[test]
fn a_commit_that_kills_nodes_late_is_left_on_none_and_costs_no_quorum() {
    for (distribution, part, after) in [
        (K3s, Part::Motd, 50),
        (K3s, Part::Units, 80),
        (Kubeadm, Part::Kernel, 80),
        (K0s, Part::Motd, 50),
        (K0s, Part::Units, 80),
    ] {
        let mut world = world_after(
            &Setup::one_cluster(distribution, 3, 2),
            &[
                Event::UseDefaults,
                Event::Change(0, part, dies(None, after)),
            ],
        );
        for _ in 0..150 {
            world.round(5).unwrap();
            assert!(world.has_quorum(0), "{}", world.recent_log());
        }
        assert_eq!(running(&world), [0; 5]);
        assert_eq!(
            failure(&world).map(|it| (it.step, it.interrupted)),
            Some((FailedStep::Watch, false))
        );
    }
}

#[test]
fn a_commit_that_kills_nodes_after_its_rollout_has_ended_is_taken_back() {
    let status = |world: &World| world.clusters[0].object.status.clone().unwrap();
    for (distribution, after) in [(K3s, 200), (K3s, 500), (Kubeadm, 200), (K0s, 200)] {
        let events = [
            Event::UseDefaults,
            Event::Change(0, Part::Motd, dies(None, after)),
            run(32, 5),
        ];
        let mut world = world_after(&Setup::one_cluster(distribution, 3, 2), &events);
        assert_eq!(status(&world).history[0].result, HistoryResult::Succeeded);
        assert_eq!(running(&world), [1; 5]);
        // It changes no system, and so does not end the watch.
        for event in [Event::PushUnrelated(0, ChangedFiles::Nix), run(150, 10)] {
            let outcome = world.apply_event(&event);
            outcome.unwrap_or_else(|violation| panic!("{violation}\n{}", world.recent_log()));
        }
        assert_eq!(running(&world), [0; 5]);
        assert_eq!(status(&world).history[0].result, HistoryResult::Failed);
        assert_eq!(systems(&status(&world).revision.unwrap().commit), 0);
    }
}

#[test]
fn the_watch_after_a_rollout_ends_after_ten_minutes_and_delays_no_commit() {
    let setup = Setup::one_cluster(K3s, 3, 2);
    let motd = |quality| Event::Change(0, Part::Motd, quality);
    let events = [Event::UseDefaults, motd(dies(Some(4), 900)), run(150, 10)];
    assert_eq!(failure(&world_after(&setup, &events)), None);

    let good = [motd(Quality::Good), run(32, 5)];
    let world = world_after(&setup, &[&[Event::UseDefaults][..], &good, &good].concat());
    assert_eq!(running(&world), [2; 5]);
}

#[test]
fn only_the_first_node_of_each_role_waits_in_full_and_only_for_a_harmless_change() {
    for (part, expected) in [(Part::Motd, 2), (Part::Units, 5)] {
        let mut world = world_after(
            &Setup::one_cluster(K3s, 3, 2),
            &[Event::UseDefaults, Event::Change(0, part, Quality::Good)],
        );
        let mut waiting = BTreeSet::new();
        for _ in 0..150 {
            world.round(5).unwrap();
            let blockers = world.clusters[0]
                .object
                .status
                .iter()
                .flat_map(|it| &it.blockers);
            waiting.extend(
                blockers
                    .filter(|it| it.message.contains("minHealthyTime"))
                    .map(|it| it.machine.clone()),
            );
        }
        assert_eq!((running(&world), waiting.len()), (vec![1; 5], expected));
    }
}

#[test]
fn healthy_nodes_return_too_unless_that_downgrades_the_control_plane() {
    for (is_upgrade, expected) in [(false, [0; 6]), (true, [2, 0, 0, 0, 0, 0])] {
        let first = Event::Push(
            0,
            if is_upgrade {
                Quality::Upgrade
            } else {
                Quality::Good
            },
        );
        let events = [
            Event::UseDefaults,
            first,
            Event::Push(0, dies(Some(2), 80)),
            run(120, 10),
        ];
        let world = world_after(&Setup::one_cluster(K3s, 1, 5), &events);
        assert_eq!(running(&world), expected, "{}", world.recent_log());
        assert!(world.coverage.has(Situation::Reverted));
    }
}

#[test]
fn a_power_cut_holds_the_rollout_and_does_not_fail_it() {
    let events = [
        Event::UseDefaults,
        Event::Change(0, Part::Motd, Quality::Good),
        run(12, 5),
        Event::PowerOff(3),
        run(100, 10),
    ];
    let mut world = world_after(&Setup::one_cluster(K3s, 3, 2), &events);
    let blockers = &world.clusters[0].object.status.as_ref().unwrap().blockers;
    assert_eq!(
        blockers[0].reason,
        "UpdatedNodeDown",
        "{}",
        world.recent_log()
    );
    world.apply_event(&Event::PowerOn(3)).unwrap();
    world.hosts.values_mut().nth(3).unwrap().delay_start(120);
    world.apply_event(&run(100, 5)).unwrap();
    assert_eq!((running(&world), failure(&world)), (vec![1; 5], None));
}

/// The invariants check the drains, the budgets and the waves.
#[test]
fn a_kernel_can_follow_a_harmless_commit_at_any_moment() {
    for (workers, budget) in [(0, 1), (1, 1), (2, 2), (6, 1), (6, 3)] {
        for rounds in [1, 3, 6, 9] {
            let mut setup = Setup::one_cluster(K3s, 1, workers);
            setup.clusters[0].budget = budget;
            let events = [
                Event::UseDefaults,
                Event::Change(0, Part::Motd, Quality::Good),
                run(rounds, 10),
                Event::Change(0, Part::Kernel, Quality::Good),
                run(8, 10),
            ];
            super::play(&setup, &events, Situation::TrialPassed);
        }
    }
}

#[test]
fn a_server_on_which_pods_cannot_start_keeps_its_upgraded_etcd() {
    let mut world = world_after(
        &Setup::one_cluster(K3s, 1, 1),
        &[Event::Push(0, Quality::Upgrade)],
    );
    world.commits.last_mut().unwrap().quality = Quality::Breaks {
        component: Component::Mounts,
        machine: Some(0),
        after: 0,
    };
    super::power::play(&mut world, &[run(120, 10)]);
    let entry = &world.clusters[0].object.status.as_ref().unwrap().history[0];
    assert_eq!(
        (entry.result, entry.irreversible.as_ref().map(|it| it.cause)),
        (HistoryResult::Failed, Some(IrreversibleCause::EtcdUpgraded)),
        "{}",
        world.recent_log()
    );
}

#[test]
fn a_server_is_rolled_back_only_until_etcd_has_been_upgraded() {
    // The upgrade breaks the API server of the first or the last server to get it.
    for (broken, expected) in [(1, None), (0, Some(IrreversibleCause::EtcdUpgraded))] {
        let mut world = world_after(
            &Setup::one_cluster(K3s, 3, 1),
            &[Event::Push(0, Quality::Upgrade)],
        );
        world.commits.last_mut().unwrap().quality = Quality::Breaks {
            component: Component::ApiServer,
            machine: Some(broken),
            after: 0,
        };
        super::power::play(&mut world, &[run(120, 10)]);
        let status = world.clusters[0].object.status.clone().unwrap();
        let entry = &status.history[0];
        assert_eq!(entry.result, HistoryResult::Failed);
        assert_eq!(
            entry.irreversible.as_ref().map(|it| it.cause),
            expected,
            "{}",
            world.recent_log()
        );
        let system = world.hosts.values().nth(broken).unwrap().system.as_ref();
        assert_eq!(
            systems(&system.unwrap().spec.reference),
            usize::from(expected.is_some())
        );
    }
}
