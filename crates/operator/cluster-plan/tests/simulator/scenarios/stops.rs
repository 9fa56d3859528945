//! `nico stop`, `nico start`, and the drain of one machine.

use nico_api::MachineOperation;
use nico_api::kubernetes_cluster::Phase;
use nico_api::machine_operation::OperationType::{Maintenance, Reboot};
use serde_json::json;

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
fn a_host_that_hangs_in_its_shutdown_is_reported_and_a_start_cycles_it() {
    let mut world = world_after(
        &Setup::one_cluster(K3s, 3, 2),
        &[Event::UseRemediation, Event::Stop(0)],
    );
    let is_halting = |world: &World| {
        let stop = world.clusters[0].object.stop();
        stop.is_some_and(|it| it.halting_since.is_some())
    };
    while !is_halting(&world) {
        play(
            &mut world,
            &[Event::ApplyAll, Event::Pass(1), Event::OperateAll],
        );
    }
    play(&mut world, &[Event::FailOperation, run(100, 3)]);
    let stop = world.clusters[0].object.stop().unwrap();
    assert!(
        matches!(&stop.problems[..], [it] if it.starts_with("m-003 has not powered off")),
        "{stop:?}"
    );
    play(&mut world, &[Event::Start(0), run(30, 15)]);
    assert!(is_ready(&world), "{}", world.recent_log());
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
            run(8, 15),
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
fn one_host_that_stays_off_or_whose_kubernetes_fails_does_not_hold_a_start_open() {
    for accident in [Event::Freeze(3), Event::Strand(3)] {
        let stop = [
            Event::UseRemediation,
            Event::Stop(0),
            run(20, 3),
            run(2, 3000),
        ];
        let mut world = world_after(&Setup::one_cluster(K3s, 3, 2), &stop);
        play(&mut world, &[Event::Recover, accident, run(18, 15)]);
        assert_eq!(
            world.clusters[0].object.stop(),
            None,
            "{}",
            world.recent_log()
        );
        play(&mut world, &[run(60, 15)]);
        assert_eq!(
            cuts(&world),
            "00010",
            "{accident:?}\n{}",
            world.recent_log()
        );
    }
}

#[test]
fn a_start_without_an_api_sees_that_the_workers_have_booted() {
    let stop = [Event::Stop(0), run(20, 3), run(2, 3000)];
    let mut world = world_after(&Setup::one_cluster(K3s, 3, 2), &stop);
    let outage = [Event::Recover, Event::StrandControlPlane(0), run(8, 15)];
    play(&mut world, &outage);
    let status = format!("{:?}", world.clusters[0].object.status);
    assert!(status.contains("all hosts are on"), "{status}");
    play(&mut world, &[run(16, 15)]);
    let stop = world.clusters[0].object.stop();
    assert_eq!(stop, None, "{}", world.recent_log());
}

#[test]
fn a_stop_is_canceled_on_all_hosts_or_on_none() {
    let mut outcomes = vec![];
    for steps in 0..12 {
        let mut world = world_after(&Setup::one_cluster(K3s, 3, 2), &[Event::Stop(0)]);
        for _ in 0..steps {
            play(
                &mut world,
                &[Event::OperateAll, Event::ApplyAll, Event::Pass(2)],
            );
        }
        play(
            &mut world,
            &[
                Event::CancelStop(0),
                Event::Crash(0),
                run(10, 3),
                run(30, 15),
            ],
        );
        let has_ended_pods = world.timeline.iter().any(|it| it.ends_with("StopPods"));
        let is_canceled = is_ready(&world) && world.hosts.values().all(|it| it.boots == 0);
        let is_stopped = world.hosts.values().all(|it| !it.has_power);
        assert!(is_canceled || is_stopped, "{steps}\n{}", world.recent_log());
        outcomes.push((has_ended_pods, is_canceled));
    }
    outcomes.dedup();
    assert_eq!(outcomes, [(false, true), (true, true), (true, false)]);
}

#[test]
fn a_host_that_goes_silent_while_it_gets_its_timer_is_started_with_the_others() {
    let mut world = world_after(
        &Setup::one_cluster(K3s, 3, 2),
        &[Event::Stop(0), Event::OperateAll],
    );
    let on_worker = |it: &MachineOperation| it.spec.machine_ref.name == "m-003";
    let status = json!({"phase": "Running", "bootId": "0"});
    let schedule = world.operations.iter_mut().find(|it| on_worker(it));
    schedule.unwrap().status = serde_json::from_value(status).unwrap();
    play(&mut world, &[Event::Freeze(3), run(100, 3)]);
    let stop = world.clusters[0].object.stop().unwrap();
    assert_eq!(stop.problems, ["m-003 has not confirmed its shutdown"]);
    assert_eq!(stop.hosts.len(), 5);
}
