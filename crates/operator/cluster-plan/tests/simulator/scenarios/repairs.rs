//! Scripted runs in which a second fault meets a repair.

use super::*;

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

#[test]
fn a_waiting_configuration_does_not_make_its_node_look_down_to_a_new_operator() {
    let events = [
        Event::LoseCopies(0),
        Event::Crash(0),
        Event::ApplyAll,
        Event::TogglePartition(0),
        push_that_breaks(Component::Kubelet, 0),
        run(9, 9),
    ];
    converges(&Setup::one_cluster(Unknown, 2, 1), &events);
}

#[test]
fn a_broken_kubelet_does_not_pass_its_health_check_through_a_reboot() {
    for rounds in 3..8 {
        let events = [
            push_that_breaks(Component::Kubelet, 8),
            run(rounds, 8),
            Event::PowerOff(1),
            Event::PowerOn(1),
            Event::Pass(20),
            run(5, 10),
        ];
        converges(&Setup::one_cluster(K3s, 1, 4), &events);
    }
}

#[test]
fn a_new_join_target_does_not_hold_up_the_repair_of_other_control_planes() {
    let mut setup = Setup::one_cluster(Kubeadm, 5, 3);
    setup.starts_ready = false;
    converges(
        &setup,
        &[push_that_breaks(Component::Kubelet, 12), run(1, 11)],
    );
}

#[test]
fn a_repair_waits_for_the_removal_of_a_working_member() {
    let mut setup = Setup::one_cluster(Kubeadm, 3, 1);
    (setup.starts_ready, setup.spare) = (false, 1);
    let events = [
        run(4, 9),
        Event::Push(0, Quality::Good),
        Event::ToggleMachine(2),
        Event::DeleteDefinition,
        Event::StrandControlPlane(0),
        run(5, 8),
        push_that_breaks(Component::ApiServer, 11),
        run(7, 8),
    ];
    converges(&setup, &events);
}

#[test]
fn an_emptied_voter_is_no_reason_to_try_a_commit_on_a_second_node() {
    let events = [
        Event::Reinstall(3),
        Event::ShutDownForMaintenance(1),
        Event::OperateAll,
        Event::Pass(350),
        push_that_breaks(Component::ApiServer, 3),
        run(10, 5),
    ];
    converges(&Setup::one_cluster(Kubeadm, 4, 0), &events);
}

#[test]
fn two_rollbacks_do_not_take_down_a_quorum_that_each_would_keep() {
    let mut setup = Setup::one_cluster(K3s, 5, 1);
    (setup.spare, setup.clusters[0].drains) = (2, false);
    let events = [
        Event::Strand(0),
        Event::Pass(282),
        Event::Reinstall(1),
        Event::ToggleSsh(0),
        Event::Push(0, Quality::Good),
        run(3, 19),
        Event::PowerOff(3),
        Event::OperateAll,
        Event::Pass(143),
        Event::Recover,
        run(6, 4),
        Event::Pass(691),
        Event::TogglePartition(0),
        run(7, 17),
    ];
    converges(&setup, &events);
}

#[test]
fn a_voter_does_not_leave_while_only_nodes_show_that_the_others_work() {
    let events = [
        Event::ShutDownForMaintenance(1),
        Event::ToggleMachine(2),
        Event::ToggleSsh(0),
        Event::Restore { with_owners: false },
    ];
    let mut setup = Setup::one_cluster(K3s, 3, 0);
    setup.clusters[0].taints_control_planes = true;
    for last in [Event::OperateAll, Event::FlipNodeReady(2)] {
        converges(&setup, &[&events[..], &[last, Event::OperateAll]].concat());
    }
}

#[test]
fn a_machine_of_a_forgotten_cluster_is_not_readopted_during_a_partition() {
    let mut setup = Setup::one_cluster(K0s, 2, 1);
    setup
        .clusters
        .extend(Setup::one_cluster(Unknown, 3, 2).clusters);
    setup.spare = 2;
    let events = [
        Event::TogglePartition(0),
        Event::Restore { with_owners: true },
        Event::ToggleGit,
        Event::DeleteCluster(1),
        run(10, 3),
        Event::TogglePartition(0),
        Event::ToggleMachine(1),
        run(10, 13),
        Event::Push(0, Quality::Upgrade),
        Event::Recover,
        Event::TogglePartition(0),
        run(6, 15),
    ];
    converges(&setup, &events);
}

#[test]
fn a_recreated_machine_that_joined_etcd_in_a_failed_activation_counts_toward_the_quorum() {
    let mut setup = Setup::one_cluster(Kubeadm, 2, 0);
    let shape = &mut setup.clusters[0];
    (shape.drains, shape.rolls_back) = (false, false);
    setup.spare = 2;
    let events = [
        Event::Push(0, Quality::FailsAfterJoining(2)),
        Event::Select(0, Plane::Control, Choice::Even),
        run(11, 11),
        Event::Strand(0),
        Event::ToggleMachine(2),
        Event::PowerOff(2),
        run(10, 3),
        push_that_breaks(Component::ApiServer, 4),
        Event::PowerOff(0),
        Event::Recover,
        run(7, 11),
        Event::DeleteKubeconfig(0),
        push_that_breaks(Component::ApiServer, 0),
        run(3, 15),
    ];
    converges(&setup, &events);
}

#[test]
fn a_member_that_only_lacks_a_quorum_is_not_updated_while_a_failed_one_is_switched_off() {
    let mut setup = Setup::one_cluster(Kubeadm, 2, 0);
    let shape = &mut setup.clusters[0];
    (shape.drains, shape.rolls_back) = (false, false);
    let events = [
        push_that_breaks(Component::Kubelet, 0),
        run(11, 12),
        Event::ShutDownForMaintenance(1),
        push_that_breaks(Component::Kubelet, 0),
        run(5, 14),
    ];
    converges(&setup, &events);
}

#[test]
fn a_kubelet_that_is_restarted_by_hand_does_not_pass_with_the_lease_of_that_start() {
    let events = [
        push_that_breaks(Component::Kubelet, 6),
        run(4, 13),
        Event::Drift(1),
        Event::Pass(17),
        Event::OperateAll,
    ];
    converges(&Setup::one_cluster(Kubeadm, 1, 2), &events);
}

/// Both nodes run a bad commit, so the rollback of the first one would undo its fix.
#[test]
fn a_repair_is_not_rolled_back_because_the_outage_goes_on() {
    let events = [
        Event::Pass(18),
        run(5, 7),
        Event::Reinstall(9),
        run(3, 19),
        Event::Pass(11),
        push_that_breaks(Component::ApiServer, 0),
        run(8, 16),
        Event::ToggleAlarm(2, 12),
        Event::ToggleApiServer(13),
        Event::RenewMachineId(1),
        Event::ApplyAll,
        run(5, 11),
        Event::Request(9, OperationType::Reboot),
        Event::Push(0, Quality::Good),
        Event::FailOperation,
        run(2, 13),
        Event::TogglePartition(0),
        Event::Pass(537),
        run(10, 7),
    ];
    let mut setup = Setup::one_cluster(Kubeadm, 2, 2);
    setup.starts_ready = false;
    (setup.clusters).extend(Setup::one_cluster(Unknown, 3, 1).clusters);
    for shape in &mut setup.clusters {
        shape.drains = false;
    }
    setup.clusters[0].needs_credentials = true;
    setup.clusters[0].taints_control_planes = true;
    let mut world = world_after(&setup, &events);
    let log = world.recent_log();
    assert!(log.contains("m-001 activates commit 2"), "{log}");
    assert!(!log.contains("roll back"), "{log}");
    world.recover_and_converge().unwrap();
}
