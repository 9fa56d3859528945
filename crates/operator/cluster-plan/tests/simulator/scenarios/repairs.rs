//! Scripted runs in which a second fault meets a repair.

use super::*;

const fn run(rounds: usize, seconds: i64) -> Event {
    Event::Run { rounds, seconds }
}

fn converges(setup: &Setup, events: &[Event]) {
    let mut world = world_after(setup, events);
    let outcome = world.recover_and_converge();
    outcome.unwrap_or_else(|violation| panic!("{violation}\n{}", world.recent_log()));
}

#[test]
fn a_member_without_data_is_removed_while_no_api_server_works() {
    let events = [
        Event::StrandControlPlane(0),
        Event::ShutDownForMaintenance(0),
        push_that_breaks(Component::ApiServer, 6),
        run(11, 12),
        Event::Reinstall(0),
    ];
    converges(&Setup::one_cluster(K3s, 3, 0), &events);
}

#[test]
fn a_member_that_cannot_be_inspected_is_not_restarted_as_if_it_were_down() {
    let events = [
        Event::Strand(2),
        Event::ToggleSsh(1),
        Event::Request(1, OperationType::RestartKubernetes),
        Event::OperateAll,
        Event::Recover,
        run(8, 15),
    ];
    let mut setup = Setup::one_cluster(K0s, 3, 0);
    setup.clusters[0].taints_control_planes = true;
    converges(&setup, &events);
}

#[test]
fn a_recreated_machine_with_an_etcd_member_does_not_become_a_worker() {
    let events = [
        Event::Select(0, Plane::Control, Choice::Even),
        Event::DeleteDefinition,
        Event::Scale(0, 1),
        Event::ToggleMachine(1),
        Event::ToggleMachine(1),
        run(10, 15),
    ];
    let world = world_after(&Setup::one_cluster(Kubeadm, 3, 0), &events);
    assert!(world.api_server_works(0, &"m-001".parse().unwrap()));
}

/// The init node gets another join target once its API responds, here during the health check of the fix.
#[test]
fn the_fix_of_an_init_node_does_not_wait_for_the_joins_that_wait_for_it() {
    for distribution in [K3s, Kubeadm, K0s] {
        let mut setup = Setup::one_cluster(distribution, 3, 0);
        setup.starts_ready = false;
        let events = [
            push_that_breaks(Component::ApiServer, 0),
            run(3, 5),
            Event::Push(0, Quality::Good),
            run(40, 5),
        ];
        let world = world_after(&setup, &events);
        let are_working = world.hosts.values().all(|host| host.works(world.now));
        assert!(are_working, "{}", world.recent_log());
    }
}
