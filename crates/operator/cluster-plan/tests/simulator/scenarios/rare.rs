//! Rare sequences that random runs have found. A test whose name starts with `limit` states what NICO cannot prevent,
//! and fails once that is fixed.

use super::*;
use Event::{
    Conflict, DeleteCluster, DeleteConfigurations, DeleteDefinition, DeleteKubeconfig, LoseCopies,
    LoseToken, Operate, OperateAll, Push, Recover, Reinstall, ToggleGit, ToggleMachine,
    TogglePartition,
};

const RESTORE: Event = Event::Restore { with_owners: false };

fn violates(setup: Setup, events: &[Event], expected: &str) {
    let events = events.to_vec();
    let violation = Script { setup, events }.play().1.unwrap_err();
    assert!(
        violation.lines().next().unwrap().contains(expected),
        "{violation}"
    );
}

fn forming(setup: Setup) -> Setup {
    Setup {
        starts_ready: false,
        ..setup
    }
}

#[test]
fn no_second_cluster_is_created_when_every_record_of_the_only_control_plane_is_lost() {
    for distribution in [K3s, Kubeadm] {
        let setup = Setup {
            spare: 1,
            ..Setup::one_cluster(distribution, 1, 2)
        };
        let events = [
            DeleteConfigurations(None),
            Operate(0),
            Operate(0),
            ToggleMachine(0),
            Conflict(0),
            run(5, 4),
            RESTORE,
            DeleteKubeconfig(0),
            run(20, 30),
        ];
        let world = world_after(&setup, &events);
        assert_eq!(
            Vec::from_iter(world.clusters[0].etcd.voters().map(MachineName::as_str)),
            ["m-000"]
        );
    }
}

#[test]
fn workers_get_a_commit_one_at_a_time_after_a_restore_and_the_loss_of_more_records() {
    for with_owners in [true, false] {
        for loss in [
            &[ToggleMachine(0)][..],
            &[TogglePartition(0), DeleteKubeconfig(0), DeleteDefinition],
        ] {
            let push = [push_that_breaks(Component::Kubelet, 0), run(20, 10)];
            let events = [&[Event::Restore { with_owners }], loss, &push].concat();
            converges(&Setup::one_cluster(K3s, 1, 2), &events);
        }
    }
}

/// NICO sees only the Nodes, so the commit reaches every API server.
#[test]
fn limit_an_unknown_distribution_without_an_api_server_does_not_survive_a_lost_disk() {
    let events = [
        push_that_breaks(Component::ApiServer, 0),
        run(12, 10),
        Reinstall(2),
    ];
    violates(Setup::one_cluster(Unknown, 3, 0), &events, "m-002 failed");
}

/// The worker was last seen NotReady, and its host cannot say that it works again.
#[test]
fn limit_in_an_unknown_distribution_a_repair_during_a_partition_may_exceed_the_budget() {
    let events = [
        run(7, 9),
        ToggleGit,
        Event::ToggleSsh(2),
        Event::Drift(1),
        Reinstall(2),
        run(10, 17),
        Event::FlipNodeReady(1),
        Operate(0),
        Recover,
        Event::Pass(19),
        TogglePartition(0),
        run(4, 10),
    ];
    violates(
        forming(Setup::one_cluster(Unknown, 1, 2)),
        &events,
        "m-001 is restarted, and the workers",
    );
}

/// Without its Machine, NICO cannot ask the host for its token.
#[test]
fn limit_a_cluster_that_has_lost_its_only_machine_and_its_token_gets_a_new_token() {
    let events = [
        Push(0, Quality::FailsAfterJoining(0)),
        run(1, 1),
        LoseCopies(0),
        LoseToken(0),
        ToggleMachine(0),
        run(11, 8),
    ];
    violates(
        forming(Setup::one_cluster(Kubeadm, 1, 0)),
        &events,
        "gets a new join token",
    );
}

/// The restore has lost the distribution and the members, so the replacement's etcd passes for the cluster's.
#[test]
fn limit_a_host_of_a_deleted_cluster_blocks_the_rollout_as_the_only_control_plane() {
    let mut setup = forming(Setup::one_cluster(K0s, 1, 2));
    setup
        .clusters
        .extend(Setup::one_cluster(Kubeadm, 5, 0).clusters);
    setup.clusters[1].needs_credentials = true;
    let events = [
        run(11, 8),
        Event::ChangeToken(0),
        Operate(0),
        ToggleGit,
        DeleteDefinition,
        DeleteCluster(1),
        Recover,
        ToggleMachine(0),
        OperateAll,
        RESTORE,
        Event::Probe,
        OperateAll,
        Event::ApproveLosses,
        OperateAll,
        push_that_breaks(Component::Kubelet, 0),
    ];
    violates(setup, &events, "ClusterNotHealthy");
}

/// The restore has lost the record that the node has yet to join, so it is repaired first like a member.
#[test]
fn limit_a_node_that_had_not_joined_before_a_restore_may_join_with_a_newer_version() {
    let events = [
        Event::PowerOff(2),
        run(6, 4),
        Push(0, Quality::Upgrade),
        DeleteConfigurations(None),
        Operate(0),
        Operate(0),
        RESTORE,
    ];
    violates(
        forming(Setup::one_cluster(Kubeadm, 3, 3)),
        &events,
        "joins with 1.31",
    );
}

#[test]
fn a_new_join_target_does_not_renew_the_permit_of_an_update_that_needed_no_drain() {
    let mut setup = Setup::one_cluster(K3s, 2, 1);
    (setup.spare, setup.starts_ready) = (1, false);
    let events = [
        Event::OperateAll,
        Event::Apply(0),
        Event::Scale(0, 4),
        run(10, 8),
    ];
    world_after(&setup, &events);
}

#[test]
fn a_commit_that_waits_for_the_approval_of_a_removal_is_not_reported_as_finished() {
    let events = [
        Event::UseDefaults,
        Event::Push(0, Quality::Good),
        Event::ToggleMachine(1),
        Event::Operate(0),
    ];
    world_after(&Setup::one_cluster(K3s, 1, 2), &events);
}

#[test]
fn a_commit_that_waits_for_the_approval_of_a_removal_is_not_finished_during_a_partition() {
    let events = [
        Event::UseDefaults,
        Push(0, Quality::Good),
        run(40, 20),
        Event::ToggleSlowEvaluation,
        Push(0, Quality::Good),
        run(7, 12),
        TogglePartition(0),
        Event::Crash(0),
        ToggleMachine(1),
        OperateAll,
    ];
    world_after(&Setup::one_cluster(Kubeadm, 1, 4), &events);
}

#[test]
fn no_machine_joins_through_a_node_that_has_just_lost_its_disk() {
    let mut setup = forming(Setup::one_cluster(Kubeadm, 5, 3));
    (setup.spare, setup.clusters[0].needs_credentials) = (2, true);
    let events = [
        run(11, 3),
        Event::Pass(7),
        ToggleMachine(7),
        Reinstall(0),
        run(10, 5),
    ];
    converges(&setup, &events);
}

#[test]
fn a_paused_cluster_drains_a_node_for_a_user() {
    let events = [
        Event::TogglePause(0),
        Event::Drain(1, OperationType::Maintenance),
        run(10, 18),
    ];
    let world = world_after(&Setup::one_cluster(K3s, 1, 2), &events);
    assert!(world.clusters[0].nodes.values().any(|it| it.unschedulable));
}

#[test]
fn an_update_survives_an_outage_of_nico_between_its_permit_and_its_activation() {
    for first in [Event::ApplyAll, OperateAll] {
        let staging = [Push(0, Quality::Good), OperateAll, Event::ApplyAll];
        let mut world = world_after(&Setup::one_cluster(K3s, 1, 1), &staging);
        for event in [OperateAll, Event::Pass(3600), first, run(30, 10)] {
            world.apply_event(&event).unwrap();
        }
        let log = world.recent_log();
        let rollout = world.clusters[0].object.status.clone().unwrap().rollout;
        assert_eq!(rollout.unwrap().message.unwrap(), "finished", "{log}");
        assert!(log.contains("renew permit"), "{log}");
    }
}

#[test]
fn a_reboot_waits_for_an_activation_in_another_domain_that_has_lost_its_turn() {
    let mut setup = Setup::one_cluster(K3s, 3, 3);
    setup.clusters[0].budget = 2;
    let events = [
        Event::UseDefaults,
        Event::UseRacks,
        Push(0, Quality::Good),
        OperateAll,
        Event::ApplyAll,
        OperateAll,
        Event::Request(4, OperationType::Reboot),
        Event::ChangeToken(0),
        ToggleMachine(2),
        OperateAll,
    ];
    let world = world_after(&setup, &events);
    let log = world.recent_log();
    assert!(log.contains("update c-0-m-003 to 1"), "{log}");
    assert!(!world.operations[0].is_approved(), "{log}");
}
