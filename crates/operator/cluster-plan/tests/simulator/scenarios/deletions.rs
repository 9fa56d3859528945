//! Scripted runs in which a user deletes objects that a cluster owns.

use super::*;

const DELETE_ALL: Event = Event::DeleteConfigurations(None);

#[test]
fn deleting_every_configuration_restarts_nothing_wherever_the_operator_stops() {
    for distribution in [K3s, Kubeadm, K0s, Unknown] {
        for steps in 0..6 {
            let mut events = vec![DELETE_ALL];
            events.extend(vec![Event::Operate(0); steps]);
            events.push(Event::Crash(0));
            let mut world = world_after(&Setup::one_cluster(distribution, 3, 1), &events);
            world.converge().unwrap();
            assert!(world.coverage.has(Situation::ConfigurationRecreated));
            assert!(!world.coverage.has(Situation::ControlPlaneUpdated));
            assert!(!world.coverage.has(Situation::WorkerUpdated));
        }
    }
}

#[test]
fn a_bad_commit_is_rolled_back_whenever_the_configurations_are_deleted() {
    for rounds in 0..8 {
        let events = [
            push_that_breaks(Component::ApiServer, 10),
            Event::Run { rounds, seconds: 3 },
            DELETE_ALL,
            Event::Run {
                rounds: 50,
                seconds: 20,
            },
        ];
        let world = world_after(&Setup::one_cluster(Kubeadm, 3, 0), &events);
        assert!(world.coverage.has(Situation::BadRevisionOnControlPlane));
        assert!(world.hosts.values().all(|host| host.works(world.now)));
        let mut configurations = world.clusters[0].configurations.values();
        assert!(configurations.all(|it| it.metadata.deletion_timestamp.is_none()));
    }
}

/// Found by seed 1059 of an earlier generator.
#[test]
fn a_host_that_still_runs_a_deleted_cluster_is_not_readopted_during_an_outage() {
    let mut setup = Setup::one_cluster(K3s, 3, 0);
    setup
        .clusters
        .extend(Setup::one_cluster(K0s, 1, 0).clusters);
    let run = Event::Run {
        rounds: 10,
        seconds: 17,
    };
    let events = [
        Event::Restore { with_owners: true },
        Event::Operate(1),
        Event::DeleteCluster(1),
        run,
        // The foreign host is claimed just before the outage.
        Event::ToggleMachine(0),
        Event::Operate(0),
        Event::Operate(0),
        Event::ApproveLosses,
        Event::Operate(0),
        Event::TogglePartition(0),
        run,
    ];
    let mut world = world_after(&setup, &events);
    let (cluster, foreign) = (&world.clusters[0], "m-003".parse().unwrap());
    assert!(cluster.selects(&foreign) && world.api_server_works(1, &foreign));
    assert_eq!(cluster.configuration_of(&foreign), None);
    world.recover_and_converge().unwrap();
}

#[test]
fn a_cluster_that_was_never_reached_gets_no_second_token() {
    let mut setup = Setup::one_cluster(Unknown, 2, 1);
    setup.starts_ready = false;
    let run = Event::Run {
        rounds: 8,
        seconds: 5,
    };
    let events = [
        Event::TogglePartition(0),
        run,
        Event::LoseCopies(0),
        Event::LoseToken(0),
        run,
        Event::DeleteDefinition,
        run,
    ];
    converges(&setup, &events);
}

#[test]
fn the_recreated_machine_of_the_only_control_plane_lets_its_replacement_join() {
    let mut setup = Setup::one_cluster(Kubeadm, 1, 2);
    (setup.starts_ready, setup.spare) = (false, 1);
    setup.clusters[0].needs_credentials = true;
    let run = Event::Run {
        rounds: 9,
        seconds: 9,
    };
    let events = [
        push_that_breaks(Component::Kubelet, 9),
        run,
        Event::ToggleMachine(0),
        run,
    ];
    converges(&setup, &events);
}

/// Found by seed 51707. The hosts keep their etcd members, which NICO cannot see.
#[test]
fn recreated_machines_of_an_unknown_distribution_get_a_bad_commit_one_at_a_time() {
    let mut setup = Setup::one_cluster(Unknown, 3, 3);
    setup.starts_ready = false;
    let events = [
        run(7, 8),
        Event::ToggleMachine(1),
        push_that_breaks(Component::Kubelet, 6),
        run(2, 6),
        Event::ToggleMachine(0),
        Event::OperateAll,
        Event::ApplyAll,
    ];
    converges(&setup, &events);
}

#[test]
fn a_failed_update_is_checked_again_after_its_record_is_deleted_with_the_crd() {
    let events = [
        push_that_breaks(Component::Kubelet, 8),
        run(7, 8),
        Event::ShutDownForMaintenance(1),
        Event::Pass(800),
        Event::DeleteDefinition,
        Event::Recover,
        Event::Pass(31),
        run(2, 10),
    ];
    let mut setup = Setup::one_cluster(Unknown, 1, 4);
    (setup.clusters[0].drains, setup.clusters[0].rolls_back) = (false, false);
    converges(&setup, &events);
}

#[test]
fn the_failing_activation_of_an_unseen_voter_is_not_retried_forever() {
    let events = [
        Event::ToggleMachine(0),
        WORK,
        Event::Push(0, Quality::DoesNotActivate(0)),
    ];
    converges(&Setup::one_cluster(Unknown, 2, 0), &events);
}

#[test]
fn the_fix_for_a_cluster_that_was_never_reached_goes_to_the_node_with_data_first() {
    let mut setup = Setup::one_cluster(Kubeadm, 3, 1);
    setup.starts_ready = false;
    let events = [
        Event::OperateAll,
        Event::ToggleMaintenance(1),
        push_that_breaks(Component::ApiServer, 7),
        Event::Apply(0),
        Event::ToggleMachine(0),
        run(4, 6),
        Event::Recover,
        Event::ApplyAll,
    ];
    converges(&setup, &events);
}

#[test]
fn a_second_init_node_is_stopped_when_the_machine_of_the_first_returns() {
    let mut setup = Setup::one_cluster(Kubeadm, 3, 2);
    setup.starts_ready = false;
    setup.clusters[0].needs_credentials = true;
    // The operator is slow, so that it publishes no kubeconfig before the Machine is deleted.
    for (before, after) in (0..5).flat_map(|before| (1..4).map(move |after| (before, after))) {
        let mut events = vec![
            Event::OperateAll,
            Event::Push(0, Quality::Good),
            Event::ApplyAll,
        ];
        events.extend(vec![Event::Operate(0); before]);
        events.push(Event::ToggleMachine(0));
        events.extend(vec![Event::Operate(0); after]);
        converges(&setup, &events);
    }
}

/// Found by seed 9100089.
#[test]
fn a_restore_without_any_secret_generates_no_token_for_running_hosts() {
    for distribution in [K3s, Kubeadm, K0s, Unknown] {
        let events = [
            Event::LoseCopies(0),
            Event::LoseToken(0),
            Event::Restore { with_owners: true },
            Event::DeleteKubeconfig(0),
            run(10, 17),
        ];
        converges(&Setup::one_cluster(distribution, 1, 3), &events);
    }
}

/// Found by seed 9100143.
#[test]
fn a_host_of_another_distribution_is_not_readopted_to_end_an_outage() {
    let mut setup = Setup::one_cluster(K3s, 3, 0);
    let other = Setup::one_cluster(Unknown, 1, 0);
    setup.clusters.extend(other.clusters);
    let events = [
        Event::Restore { with_owners: true },
        Event::Operate(1),
        Event::DeleteCluster(1),
        run(10, 17),
        Event::ToggleMachine(0),
        Event::Operate(0),
        Event::Operate(0),
        Event::ApproveLosses,
        Event::Operate(0),
        Event::PowerOff(0),
        Event::PowerOff(1),
        Event::PowerOff(2),
        run(20, 30),
    ];
    let mut world = world_after(&setup, &events);
    let (cluster, foreign) = (&world.clusters[0], "m-003".parse().unwrap());
    let configuration = cluster.configuration_of(&foreign);
    let mut annotations = configuration.iter().flat_map(|it| &it.metadata.annotations);
    assert!(cluster.selects(&foreign), "{}", world.recent_log());
    assert!(!annotations.any(|it| it.contains_key(nico_api::labels::RESTORED)));
    world.recover_and_converge().unwrap();
}

#[test]
fn a_worker_gets_its_deleted_node_back_without_an_update() {
    for distribution in [K3s, Kubeadm, K0s] {
        let events = [Event::DeleteNode(3), run(2, 20)];
        let mut world = world_after(&Setup::one_cluster(distribution, 3, 2), &events);
        let has_node = |it: &World| it.clusters[0].nodes.keys().any(|it| it.as_str() == "m-003");
        assert!(!has_node(&world));
        world.apply_event(&run(8, 20)).unwrap();
        assert!(has_node(&world), "{}", world.recent_log());
        assert!(!world.coverage.has(Situation::WorkerUpdated));
    }
}

#[test]
fn the_node_of_a_deleted_machine_stays_in_a_protected_cluster_until_a_user_approves() {
    let mut events = vec![Event::UseDefaults, Event::ToggleMachine(4)];
    events.extend((0..10).flat_map(|_| [Event::OperateAll, Event::Pass(60)]));
    let mut world = world_after(&Setup::one_cluster(K3s, 3, 2), &events);
    let status = world.clusters[0].object.status.clone().unwrap();
    assert_eq!(
        status.pending_removals[0].message,
        "Machine m-004 was deleted"
    );
    assert_eq!(world.clusters[0].nodes.len(), 5);

    // The simulated user approves in each round.
    world.apply_event(&run(10, 20)).unwrap();
    assert_eq!(world.clusters[0].nodes.len(), 4, "{}", world.recent_log());
    world.recover_and_converge().unwrap();
}
