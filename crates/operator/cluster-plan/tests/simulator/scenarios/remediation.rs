//! The repair of unhealthy nodes.

use super::*;
use crate::cluster::{CONTROL_PLANE, NodeObject};
use crate::events::Distribution;
use crate::events::Event::{PowerOff, Strand, ToggleSsh};

fn is_out_of_service(node: &NodeObject) -> bool {
    node.settings
        .taints
        .iter()
        .any(|it| it.key != CONTROL_PLANE && it.key != nico_api::labels::UNINITIALIZED)
}

/// Plays events in a cluster with three workers and a spare, and then 35 minutes in which the operator keeps crashing.
/// Returns the operations, each with the number of its host.
fn repairs(distribution: Distribution, control_planes: usize, events: &[Event]) -> (World, String) {
    let setup = Setup {
        spare: 1,
        ..Setup::one_cluster(distribution, control_planes, 3)
    };
    let mut world = world_after(
        &setup,
        &[&[Event::UseRemediation, Event::Probe], events].concat(),
    );
    let is_tainted = |world: &World, name| {
        world.clusters[0]
            .nodes
            .get(&name)
            .is_some_and(is_out_of_service)
    };
    let crash = vec![Event::Operate(0), Event::Operate(0), Event::Crash(0)];
    let work = [
        Event::ApplyAll,
        Event::OperateAll,
        Event::Pass(10),
        Event::Probe,
    ]
    .repeat(5);
    for event in [crash, work].concat().repeat(42) {
        let running = Vec::from_iter(
            world
                .hosts
                .iter()
                .filter(|it| it.1.has_power && !is_tainted(&world, it.0.clone()))
                .map(|it| it.0.clone()),
        );
        world
            .apply_event(&event)
            .unwrap_or_else(|violation| panic!("{violation}\n{}", world.recent_log()));
        assert!(!running.into_iter().any(|it| is_tainted(&world, it)));
    }
    let operations = world
        .operations
        .iter()
        .filter(|it| it.spec.type_.is_disruptive() || it.spec.type_.is_power());
    let operations = Vec::from_iter(
        operations.map(|it| format!("{:?} {}", it.spec.type_, &it.spec.machine_ref.name[4..])),
    );
    (world, operations.join(", "))
}

fn is_ready(world: &World) -> bool {
    let cluster = &world.clusters[0];
    cluster
        .object
        .status
        .iter()
        .all(|it| it.phase == Some(Phase::Ready))
        && cluster
            .nodes
            .values()
            .all(|it| !is_out_of_service(it) && !it.unschedulable)
}

#[test]
fn a_node_that_has_lost_its_power_gets_it_back() {
    for (distribution, host) in [(K3s, 4), (Kubeadm, 0), (K0s, 1), (Unknown, 2)] {
        let (world, steps) = repairs(distribution, 3, &[PowerOff(host)]);
        assert_eq!(
            steps,
            format!("PowerOff {host}, PowerOn {host}"),
            "{distribution:?}"
        );
        assert!(is_ready(&world), "{}", world.recent_log());
    }
}

#[test]
fn a_node_that_no_step_repairs_is_replaced_and_keeps_its_disk() {
    for (distribution, host) in [(K3s, 4), (K3s, 1), (Kubeadm, 2), (K0s, 1)] {
        let (world, steps) = repairs(distribution, 3, &[PowerOff(6), Strand(host)]);
        let expected =
            "RestartKubernetes #, Reboot #, PowerOff #, PowerOn #, PowerOn 6, PowerOff #";
        assert_eq!(
            steps,
            expected.replace('#', &host.to_string()),
            "{distribution:?}"
        );
        let (name, old) = world.hosts.iter().nth(host).unwrap();
        assert!(
            is_ready(&world) && !world.clusters[0].selects(name) && old.data.is_some(),
            "{}",
            world.recent_log()
        );
    }
}

#[test]
fn nothing_is_switched_off_unless_that_is_safe() {
    let no_ssh = Vec::from_iter((0..6).map(ToggleSsh));
    for events in [
        vec![Event::TogglePartition(0)],
        no_ssh.clone(),
        [&no_ssh[..], &[Event::TogglePartition(0)]].concat(),
        [&no_ssh[..], &[Strand(4)]].concat(),
        vec![
            PowerOff(4),
            run(6, 10),
            Event::TogglePartition(0),
            Event::PowerOn(4),
        ],
        vec![Strand(3), Strand(4), Strand(5)],
        vec![Strand(1), Event::ToggleApiServer(2)],
        vec![Event::TogglePause(0), Strand(4)],
        vec![Event::ShutDownForMaintenance(4)],
    ] {
        assert_eq!(repairs(Kubeadm, 3, &events).1, "", "{events:?}");
    }
}

#[test]
fn a_bad_commit_is_rolled_back_and_nothing_is_replaced() {
    let (world, steps) = repairs(K3s, 1, &[push_that_breaks(Component::Kubelet, 0)]);
    assert!(
        steps.is_empty() && world.recent_log().contains("roll back"),
        "{steps}"
    );
    assert!(world.hosts.values().take(4).all(|it| it.works(world.now)));
}

#[test]
fn a_node_that_keeps_failing_is_left_to_a_person() {
    let (world, steps) = repairs(K3s, 1, &[PowerOff(2), run(40, 10)].repeat(4));
    assert_eq!(steps.matches("PowerOn").count(), 3);
    assert!(!is_ready(&world));
}

#[test]
fn a_user_waits_for_the_drain_and_for_the_quorum() {
    let off = |host| Event::Request(host, OperationType::PowerOff);
    let events = [
        Event::UseRemediation,
        Event::Probe,
        Event::ToggleBudget(3),
        off(3),
        off(1),
        off(2),
        run(16, 5),
    ];
    let world = world_after(&Setup::one_cluster(Kubeadm, 3, 2), &events);
    assert_eq!(
        Vec::from_iter(
            world
                .hosts
                .values()
                .filter(|it| !it.has_power)
                .map(|it| it.number)
        ),
        [1]
    );
}
