//! `nico stop`, `nico start`, and the drain of one machine.

use std::sync::Arc;

use kube::ResourceExt;
use nico_api::kubernetes_cluster::Phase;
use nico_api::labels;
use nico_api::machine_operation::OperationType::{Maintenance, Reboot};

use super::power::{blockers, cuts, is_ready, play};
use super::{K0s, K3s, Kubeadm, push_that_breaks, run, world_after};
use crate::events::{Component, Event, Quality, Setup};
use crate::world::World;

#[test]
fn a_cluster_stops_in_order_and_returns_by_command_or_by_hand() {
    for (distribution, start, expected) in [
        (K3s, Event::Start(0), "11101"),
        (K0s, Event::Recover, "00000"),
        (Kubeadm, Event::Recover, "00000"),
    ] {
        let mut world = world_after(
            &Setup::one_cluster(distribution, 3, 2),
            &[
                Event::UseRemediation,
                Event::RunNicoOn(3),
                Event::Stop(0),
                run(20, 3),
                run(10, 3000),
            ],
        );
        let steps = world
            .timeline
            .iter()
            .filter(|it| it.ends_with("Pods") || it.ends_with("Halt"));
        let order = String::from_iter(steps.map(|it| &it.split_once("m-00").unwrap().1[..1]));
        assert_eq!(order, "3401240123");
        assert!(world.clusters[0].backup.is_some());
        assert_eq!(
            world.clusters[0].object.status.as_ref().unwrap().phase,
            Some(Phase::Stopped)
        );
        play(
            &mut world,
            &[Event::PowerOn(3), run(4, 15), start, run(20, 15)],
        );
        assert!(
            is_ready(&world) && cuts(&world) == expected,
            "{}",
            world.recent_log()
        );
    }
}

#[test]
fn the_hosts_meet_the_deadline_without_the_operator() {
    let world = world_after(
        &Setup::one_cluster(K3s, 3, 2),
        &[Event::Stop(0), run(2, 1), Event::Pass(290), Event::Probe],
    );
    assert!(world.hosts.values().all(|it| !it.has_power));
}

#[test]
fn a_rollout_continues_after_a_stop_at_any_moment() {
    for rounds in 1..14 {
        let events = [
            Event::Push(0, Quality::Good),
            run(rounds, 10),
            Event::Stop(0),
            run(20, 3),
            run(2, 3000),
            Event::Recover,
            run(40, 15),
        ];
        let world = world_after(&Setup::one_cluster(K3s, 1, 1), &events);
        assert!(is_ready(&world), "{rounds}\n{}", world.recent_log());
    }
}

#[test]
fn a_start_does_not_wait_for_a_node_that_its_update_has_broken() {
    let mut world = world_after(
        &Setup::one_cluster(K3s, 1, 2),
        &[
            push_that_breaks(Component::Kubelet, 0),
            run(40, 3),
            Event::Stop(0),
            run(20, 3),
            run(2, 3000),
            Event::PowerOn(0),
            Event::PowerOn(2),
            run(12, 15),
        ],
    );
    let is_stopped = |world: &World| world.clusters[0].object.stop().is_some();
    assert!(is_stopped(&world), "{}", world.recent_log());
    play(&mut world, &[Event::PowerOn(1), run(8, 15)]);
    assert!(!is_stopped(&world), "{}", world.recent_log());
    let has_broken_node =
        |world: &World| world.clusters[0].nodes.values().any(|it| !it.reports_ready);
    assert!(has_broken_node(&world), "{}", world.recent_log());
    play(&mut world, &[run(80, 15)]);
    assert!(!has_broken_node(&world), "{}", world.recent_log());
}

#[test]
fn a_machine_in_maintenance_stays_drained_and_counts_as_unavailable() {
    for (first, second) in [(3, 4), (1, 2)] {
        let mut world = world_after(
            &Setup::one_cluster(K3s, 3, 2),
            &[
                Event::Drain(first, Maintenance),
                run(40, 30),
                Event::Drain(second, Reboot),
                run(10, 15),
            ],
        );
        let drained = world.clusters[0]
            .nodes
            .values()
            .map(|it| it.unschedulable && !it.has_pod);
        assert!(drained.eq((0..5).map(|it| it == first)));
        assert!(
            blockers(&world).contains(&format!("m-00{first} is")),
            "{}",
            blockers(&world)
        );
        play(&mut world, &[Event::ToggleMaintenance(first), run(20, 15)]);
        assert!(
            world.clusters[0].nodes.values().all(|it| !it.unschedulable)
                && world.hosts.values().any(|it| it.boots > 0)
        );
    }
}

#[test]
fn a_rollout_waits_for_a_damaged_record_and_does_not_overwrite_it() {
    for key in [
        labels::STOP,
        labels::REMEDIATION,
        labels::POWER_SWITCH,
        labels::MANAGED_SETTINGS,
    ] {
        let replace = |world: &mut World, value: Option<&str>| {
            let cluster = &mut world.clusters[0];
            let annotations = match key {
                labels::STOP => cluster.object.annotations_mut(),
                labels::MANAGED_SETTINGS => {
                    &mut Arc::make_mut(&mut cluster.nodes.values_mut().next().unwrap().settings)
                        .annotations
                }
                _ => Arc::make_mut(world.machines.values_mut().next().unwrap()).annotations_mut(),
            };
            let before = annotations.remove(key);
            annotations.extend(value.map(|it| (key.to_owned(), it.to_owned())));
            before
        };
        let starts = |world: &World| Vec::from_iter(world.hosts.values().map(|it| it.up_at));
        let mut world = world_after(&Setup::one_cluster(K3s, 3, 2), &[Event::UseRemediation]);
        let before = starts(&world);
        replace(&mut world, Some("{"));
        play(&mut world, &[Event::Push(0, Quality::Good), run(20, 15)]);
        assert_eq!(starts(&world), before, "{key}");
        assert_eq!(replace(&mut world, None).as_deref(), Some("{"), "{key}");
        play(&mut world, &[run(100, 15)]);
        assert!(is_ready(&world) && starts(&world) != before, "{key}");
    }
}
