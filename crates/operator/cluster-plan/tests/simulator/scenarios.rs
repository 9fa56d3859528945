//! Scripted runs: incidents that were seen on real clusters, under the same invariants.

mod busy_repository;
mod credentials;
mod damage;
mod deletions;
mod identity;
mod late_failures;
mod lockouts;
mod own_host;
mod phases;
mod placement;
mod power;
mod promotion;
mod proven;
mod rare;
mod remediation;
mod repairs;
mod restored_server;
mod stops;
mod upkeep;
mod workloads;

use nico_api::kubernetes_cluster::Phase;
use nico_api::machine_operation::OperationType;
use nico_api::names::MachineName;

use crate::coverage::Situation;
use crate::events::Distribution::{self, K0s, K3s, Kubeadm, Unknown};
use crate::events::{Choice, Component, Event, Plane, Quality, Setup};
use crate::run::Script;
use crate::world::World;

/// Ten minutes in which the controllers react quickly.
const WORK: Event = Event::Run {
    rounds: 200,
    seconds: 3,
};

/// Plays a script, and checks that it reaches the situation that it is meant to test.
fn play(setup: &Setup, events: &[Event], situation: Situation) {
    let script = Script {
        setup: setup.clone(),
        events: events.to_vec(),
    };
    let (world, outcome) = script.play();
    outcome.unwrap_or_else(|violation| panic!("{violation}\n{script:?}"));
    assert!(world.coverage.has(situation), "{}", world.recent_log());
}

/// Plays events without the recovery that ends a script.
fn world_after(setup: &Setup, events: &[Event]) -> World {
    let mut world = World::new(setup);
    if let Some(first @ Event::UseDefaults) = events.first() {
        world.apply_event(first).unwrap();
    }
    if setup.starts_ready {
        world.converge().unwrap();
    }
    let outcome = events.iter().try_for_each(|event| world.apply_event(event));
    outcome.unwrap_or_else(|violation| panic!("{violation}\n{}", world.recent_log()));
    world
}

const fn run(rounds: usize, seconds: i64) -> Event {
    Event::Run { rounds, seconds }
}

fn converges(setup: &Setup, events: &[Event]) {
    let mut world = world_after(setup, events);
    let outcome = world.recover_and_converge();
    outcome.unwrap_or_else(|violation| panic!("{violation}\n{}", world.recent_log()));
}

fn push_that_breaks(component: Component, after: i64) -> Event {
    let quality = Quality::Breaks {
        component,
        machine: None,
        after,
    };
    Event::Push(0, quality)
}

#[test]
fn clusters_of_every_size_upgrade_without_faults() {
    let small = [(1, 0), (1, 1), (2, 0), (3, 0)];
    let small = [K3s, Kubeadm, K0s, Unknown].map(|it| small.map(|size| (it, size)));
    upgrade(small.as_flattened());
    upgrade(&[(Kubeadm, (3, 20))]);
}

#[test]
fn a_cluster_of_205_nodes_upgrades_without_faults() {
    upgrade(&[(K3s, (5, 200))]);
}

fn upgrade(clusters: &[(Distribution, (usize, usize))]) {
    for &(distribution, (control_planes, workers)) in clusters {
        let setup = Setup::one_cluster(distribution, control_planes, workers);
        let events = [Event::Push(0, Quality::Upgrade)];
        play(&setup, &events, Situation::ControlPlaneUpdated);
    }
}

#[test]
fn a_bad_api_server_flag_stops_at_the_first_control_plane() {
    for after in [0, 10] {
        let events = [push_that_breaks(Component::ApiServer, after), WORK];
        let setup = Setup::one_cluster(Kubeadm, 3, 1);
        play(&setup, &events, Situation::BadRevisionOnControlPlane);
    }
}

#[test]
fn a_broken_kubelet_stops_at_the_first_worker() {
    for (distribution, after) in [(K3s, 0), (Kubeadm, 10), (Unknown, 10)] {
        let events = [push_that_breaks(Component::Kubelet, after), WORK];
        let setup = Setup::one_cluster(distribution, 1, 3);
        play(&setup, &events, Situation::BadRevisionOnWorker);
    }
}

#[test]
fn a_commit_that_breaks_only_pods_is_left_on_no_node() {
    for (component, step) in [
        (Component::Daemon, "NodeReady"),
        (Component::Mounts, "PodStart"),
    ] {
        let events = [push_that_breaks(component, 0), WORK, WORK];
        let world = world_after(&Setup::one_cluster(Kubeadm, 3, 3), &events);
        let status = world.clusters[0].object.status.as_ref().unwrap();
        let message = status.rollout.clone().unwrap().message.unwrap();
        assert!(message.contains(&format!("failed at {step}")), "{message}");
        let mut hosts = world.hosts.values();
        assert!(
            !hosts.any(|it| it.is_broken(component, world.now)),
            "{}",
            world.recent_log()
        );
    }
}

#[test]
fn a_running_member_is_not_restarted_while_the_quorum_rests_on_an_unverified_one() {
    let mut setup = Setup::one_cluster(K0s, 3, 0);
    setup.clusters[0].drains = false;
    let events = [
        push_that_breaks(Component::Kubelet, 8),
        run(3, 13),
        Event::Push(0, Quality::Good),
        Event::ToggleApiServer(0),
        Event::Request(1, OperationType::Reboot),
        run(10, 17),
    ];
    converges(&setup, &events);
}

#[test]
fn a_failed_join_of_the_second_control_plane_keeps_the_quorum() {
    for distribution in [K3s, Kubeadm] {
        let mut setup = Setup::one_cluster(distribution, 3, 0);
        setup.starts_ready = false;
        let events = [Event::Push(0, Quality::FailsAfterJoining(1)), WORK];
        play(&setup, &events, Situation::JoinFailedAfterPromotion);
    }
}

#[test]
fn a_machine_that_returns_during_an_update_does_not_finish_the_rollout() {
    let events = [
        Event::PowerOff(4),
        Event::Pass(60),
        Event::Push(0, Quality::Upgrade),
        Event::OperateAll,
        Event::ApplyAll,
        Event::OperateAll,
        Event::PowerOn(4),
        Event::Pass(40),
        WORK,
    ];
    let setup = Setup::one_cluster(K3s, 3, 2);
    play(&setup, &events, Situation::WorkerUpdated);
}

#[test]
fn a_dead_machine_in_maintenance_does_not_block_staging() {
    let events = [
        Event::ShutDownForMaintenance(4),
        Event::Push(0, Quality::Upgrade),
        WORK,
    ];
    let setup = Setup::one_cluster(K3s, 3, 2);
    play(&setup, &events, Situation::ControlPlaneUpdated);
}

#[test]
fn a_control_plane_node_that_fails_during_the_drain_of_another_is_repaired() {
    let minute = Event::Run {
        rounds: 20,
        seconds: 3,
    };
    let mut events = Vec::from_iter((0..3).map(Event::ToggleBudget));
    events.extend([Event::Push(0, Quality::Upgrade), minute]);
    events.extend([Event::ToggleApiServer(2), minute]);
    events.extend((0..3).map(Event::ToggleBudget));
    events.push(minute);
    let setup = Setup::one_cluster(Kubeadm, 3, 1);
    play(&setup, &events, Situation::RepairedDuringDrain);
}

#[test]
fn drift_on_every_node_waits_for_the_end_of_a_pause_and_is_then_rolled_out() {
    for distribution in [K3s, Kubeadm, K0s, Unknown] {
        let mut events = vec![Event::TogglePause(0)];
        events.extend((0..5).map(Event::Drift));
        events.extend([Event::Pass(60), WORK]);
        let setup = Setup::one_cluster(distribution, 3, 2);
        let mut world = world_after(&setup, &events);
        let status = world.clusters[0].object.status.clone().unwrap();
        assert_eq!(status.drifted_machines.len(), 5);
        assert_eq!(status.phase, Some(Phase::Ready));
        assert!(!world.coverage.has(Situation::DriftRepaired));
        world.apply_event(&Event::TogglePause(0)).unwrap();
        world.converge().unwrap();
        assert!(world.coverage.has(Situation::DriftRepaired));
    }
}

#[test]
fn a_new_machine_id_removes_nothing_but_a_new_disk_does() {
    for (distribution, host) in [(K3s, 2), (K3s, 3), (Kubeadm, 2), (Unknown, 2)] {
        let setup = Setup::one_cluster(distribution, 3, 1);
        for (event, is_deleted) in [
            (Event::RenewMachineId(host), false),
            (Event::Reinstall(host), true),
        ] {
            let mut world = world_after(&setup, &[event, WORK]);
            world.converge().unwrap();
            let coverage = &world.coverage;
            assert_eq!(coverage.has(Situation::ReinstalledNodeDeleted), is_deleted);
            assert_eq!(
                coverage.has(Situation::NodeKeptWithNewMachineId),
                !is_deleted
            );
        }
    }
}

#[test]
fn a_control_plane_node_leaves_under_its_old_name_and_joins_under_the_new_one() {
    for distribution in [K3s, Kubeadm, K0s] {
        let mut setup = Setup::one_cluster(distribution, 3, 0);
        setup.spare = 2;
        let select = |choice| Event::Select(0, Plane::Control, choice);
        let mut world = world_after(&setup, &[Event::Rename(1)]);
        for (event, members) in [
            (select(Choice::Even), ["m-000", "m-002", "m-004"]),
            (Event::Rename(1), ["m-000", "m-002", "m-004"]),
            (select(Choice::Odd), ["m-000", "m-001b", "m-003"]),
        ] {
            world.apply_event(&event).unwrap();
            world.converge().unwrap();
            // The old machine is reset and released after the cluster has become Ready.
            (0..4).for_each(|_| world.round(30).unwrap());
            let voters = world.clusters[0].etcd.voters();
            assert_eq!(Vec::from_iter(voters.map(MachineName::as_str)), members);
        }
    }
}

#[test]
fn a_fix_reaches_a_cluster_whose_api_stays_down_although_a_worker_is_off() {
    for (distribution, control_planes) in [(K3s, 1), (K3s, 3), (Kubeadm, 3), (K0s, 3)] {
        let events = [
            Event::StrandControlPlane(0),
            Event::PowerOff(control_planes),
            WORK,
            Event::Crash(0),
            Event::Push(0, Quality::Good),
            WORK,
        ];
        let world = world_after(
            &Setup::one_cluster(distribution, control_planes, 2),
            &events,
        );
        assert!(world.is_reachable(0), "{}", world.recent_log());
    }
}

#[test]
fn a_fix_is_not_blamed_for_a_quorum_that_silent_hosts_cost() {
    let setup = Setup::one_cluster(Kubeadm, 3, 0);
    let fix = Event::Push(0, Quality::Good);
    let mut world = world_after(&setup, &[Event::StrandControlPlane(0), run(10, 15), fix]);
    let has_fix = |world: &World| world.member_works(0, world.hosts.keys().next().unwrap());
    let is_repaired = (0..600).any(|_| {
        world.round(1).unwrap();
        has_fix(&world)
    });
    assert!(is_repaired, "{}", world.recent_log());
    let outage = [Event::PowerOff(1), Event::PowerOff(2), run(50, 30)];
    power::play(&mut world, &outage);
    power::play(
        &mut world,
        &[Event::PowerOn(1), Event::PowerOn(2), run(40, 15)],
    );
    assert!(power::is_ready(&world), "{}", world.recent_log());
}

#[test]
fn a_fix_reaches_a_stopped_control_plane_whose_configurations_were_lost_in_a_restore() {
    let events = [
        Event::StrandControlPlane(0),
        Event::Restore { with_owners: true },
    ];
    let setup = Setup::one_cluster(Kubeadm, 3, 0);
    play(&setup, &events, Situation::FixedDuringOutage);
}

#[test]
fn an_upgrade_ends_although_a_control_plane_stops_and_loses_its_configuration_in_a_restore() {
    for (rounds, host) in (1..8).flat_map(|rounds| (0..3).map(move |host| (rounds, host))) {
        let script = Script {
            setup: Setup::one_cluster(K3s, 3, 1),
            events: vec![
                Event::Push(0, Quality::Upgrade),
                Event::Run {
                    rounds,
                    seconds: 10,
                },
                Event::Strand(host),
                Event::Restore { with_owners: true },
            ],
        };
        let outcome = script.play().1;
        outcome.unwrap_or_else(|violation| panic!("{violation}\n{script:?}"));
    }
}

#[test]
fn a_fix_reaches_a_control_plane_that_stops_while_a_reinstalled_node_rejoins() {
    for (distribution, host) in [(K3s, 0), (K3s, 2), (K3s, 3), (Kubeadm, 2)] {
        for rounds in 0..6 {
            let events = [
                Event::Reinstall(host),
                Event::Pass(60),
                Event::OperateAll,
                Event::Run { rounds, seconds: 3 },
                Event::StrandControlPlane(0),
            ];
            let setup = Setup::one_cluster(distribution, 3, 1);
            play(&setup, &events, Situation::FixedDuringOutage);
        }
    }
}

#[test]
fn a_cluster_that_is_short_of_machines_takes_none_from_a_restored_one() {
    for distribution in [K3s, Unknown] {
        let mut setup = Setup::one_cluster(distribution, 3, 1);
        setup.clusters.push(setup.clusters[0].clone());
        let events = [
            Event::Scale(0, 3),
            Event::Restore { with_owners: true },
            Event::Probe,
            WORK,
        ];
        let world = world_after(&setup, &events);
        let systems = world.hosts.values().flat_map(|host| &host.system);
        let clusters = Vec::from_iter(systems.map(|system| system.cluster));
        assert_eq!(clusters, [0, 0, 0, 0, 1, 1, 1, 1]);
        let status = world.clusters[1].object.status.as_ref().unwrap();
        assert_eq!(status.phase, Some(Phase::Ready), "{}", world.recent_log());
    }
}

#[test]
fn a_restored_cluster_keeps_control_plane_nodes_that_no_longer_match() {
    let restore = Event::Restore { with_owners: true };
    let odd = Event::Select(0, Plane::Control, Choice::Odd);
    let even = Event::Select(0, Plane::Control, Choice::Even);
    for (size, events) in [
        // The selector changes after the claim, and before the configuration is recreated.
        (1, vec![restore, Event::Operate(0), Event::Operate(0), odd]),
        (3, vec![even, restore]),
    ] {
        let mut setup = Setup::one_cluster(Unknown, size, 0);
        setup.spare = 1;
        let mut world = world_after(&setup, &events);
        world.recover_and_converge().unwrap();
        let status = world.clusters[0].object.status.as_ref().unwrap();
        let all = ["m-000", "m-001", "m-002"];
        let mut selected = status.selected_control_plane_machines.clone();
        selected.sort();
        assert_eq!(selected, all[..size]);
    }
}

#[test]
fn a_reboot_after_a_restore_counts_the_workers_that_are_down() {
    let events = [
        Event::Restore { with_owners: true },
        Event::Strand(2),
        Event::Request(1, OperationType::Reboot),
    ];
    play(
        &Setup::one_cluster(Kubeadm, 1, 2),
        &events,
        Situation::WorkerRebooted,
    );
}

#[test]
fn during_a_partition_a_fix_reaches_only_the_stopped_worker() {
    let events = [
        Event::TogglePartition(0),
        Event::Strand(4),
        WORK,
        Event::Crash(0),
        Event::Push(0, Quality::Good),
        WORK,
        WORK,
    ];
    let world = world_after(&Setup::one_cluster(K3s, 3, 2), &events);
    let systems = world.hosts.values().filter_map(|host| host.system.as_ref());
    let is_updated = systems.map(|system| system.spec.reference.ends_with('1'));
    assert_eq!(
        Vec::from_iter(is_updated),
        [false, false, false, false, true]
    );
}

#[test]
fn a_rollback_undoes_a_rollout_at_any_point_and_survives_a_restart() {
    for (distribution, rounds) in [(K3s, 0), (K3s, 12), (Kubeadm, 25), (K3s, 200)] {
        let events = [
            Event::Push(0, Quality::Good),
            Event::OperateAll,
            Event::Run { rounds, seconds: 3 },
            Event::RollBack(0, false),
            Event::Operate(0),
            Event::Crash(0),
            WORK,
        ];
        let world = world_after(&Setup::one_cluster(distribution, 3, 2), &events);
        assert!(world.coverage.has(Situation::RollbackFinished), "{rounds}");
        for host in world.hosts.values() {
            let system = host.system.as_ref().unwrap();
            assert_eq!(system.spec.reference, "0".repeat(40), "{rounds}");
        }
    }
}

#[test]
fn a_rollback_downgrades_kubernetes_only_on_request() {
    let upgrade = [Event::Push(0, Quality::Upgrade), WORK];
    let refused = [Event::RollBack(0, false), WORK];
    let allowed = [Event::RollBack(0, true), WORK];
    let setup = Setup::one_cluster(K3s, 3, 1);
    for (events, phase, commit) in [
        ([upgrade, refused].concat(), Phase::Failed, 1),
        ([upgrade, refused, allowed].concat(), Phase::Ready, 0),
    ] {
        let world = world_after(&setup, &events);
        let status = world.clusters[0].object.status.as_ref().unwrap();
        assert_eq!(status.phase, Some(phase), "{}", world.recent_log());
        for host in world.hosts.values() {
            let system = host.system.as_ref().unwrap();
            assert_eq!(system.spec.reference, format!("{commit:040x}"));
        }
    }
}

#[test]
fn a_healthy_node_is_not_rolled_back_because_the_operator_was_down() {
    let run = Event::Run {
        rounds: 6,
        seconds: 5,
    };
    let events = [Event::Push(0, Quality::Good), run, Event::Pass(666), run];
    let world = world_after(&Setup::one_cluster(Unknown, 3, 0), &events);
    assert!(world.coverage.has(Situation::ControlPlaneUpdated));
    assert!(!world.recent_log().contains("roll back"));
}
