//! Restarts, certificates, gates and maintenance windows.

use nico_api::kubernetes_cluster::MaintenanceScope;

use super::*;
use crate::world::{Upkeep, Waits};

#[test]
fn a_restart_reaches_every_node_exactly_once_although_the_operator_crashes() {
    for (distribution, reboot) in [(K3s, false), (Kubeadm, true), (K0s, false), (Unknown, true)] {
        let mut events = vec![Event::Upkeep(0, Upkeep::Restart { reboot })];
        events.extend(
            [
                Event::Operate(0),
                Event::Operate(0),
                Event::Crash(0),
                run(1, 5),
            ]
            .repeat(200),
        );
        let world = world_after(&Setup::one_cluster(distribution, 3, 2), &events);
        let restart = world.clusters[0]
            .object
            .status
            .clone()
            .unwrap()
            .restart
            .unwrap();
        assert_eq!(
            (restart.total, restart.pending, restart.failure),
            (5, vec![], None)
        );
        let mut restarted = Vec::from_iter(
            world
                .operations
                .iter()
                .map(|it| it.spec.machine_ref.name.as_str()),
        );
        assert_eq!(
            restarted.split_off(3),
            ["m-003", "m-004"],
            "{distribution:?}"
        );
        restarted.sort_unstable();
        assert_eq!(restarted, ["m-000", "m-001", "m-002"]);
    }
}

#[test]
fn a_failed_restart_stops_until_it_is_continued() {
    let setup = Setup::one_cluster(K3s, 3, 2);
    let events = [
        Event::FailOperation,
        Event::Upkeep(0, Upkeep::Restart { reboot: false }),
        WORK,
    ];
    assert_eq!(world_after(&setup, &events).operations.len(), 1);
    play(&setup, &events, Situation::RestartContinued);
}

#[test]
fn certificates_are_renewed_although_a_rollout_has_failed_and_git_is_down() {
    let expire = Event::Upkeep(
        0,
        Upkeep::Expire {
            machine: 0,
            days: 20,
        },
    );
    let events = [
        push_that_breaks(Component::Kubelet, 0),
        run(300, 5),
        Event::ToggleGit,
        expire,
        WORK,
    ];
    let world = world_after(&Setup::one_cluster(Kubeadm, 3, 2), &events);
    assert!(world.coverage.has(Situation::CertificatesRenewed));
    assert_eq!(world.operations.len(), 1);
}

#[test]
fn a_renewal_is_not_repeated_if_its_operation_is_deleted_before_the_next_scan() {
    let expire = Upkeep::Expire {
        machine: 0,
        days: 2,
    };
    let mut events = vec![Event::Upkeep(0, expire), Event::Probe];
    events.extend([Event::OperateAll, Event::ApplyAll, Event::Pass(20)].repeat(8));
    events.extend([
        Event::DeleteOperations,
        Event::OperateAll,
        Event::OperateAll,
    ]);
    let world = world_after(&Setup::one_cluster(Kubeadm, 3, 2), &events);
    assert!(world.coverage.has(Situation::CertificatesRenewed));
    assert_eq!(world.operations.len(), 0);
}

/// The windows are closed when a cluster has formed.
const INTO_WINDOW: Event = Event::Pass(900);

fn configure(window: Option<MaintenanceScope>) -> Event {
    Event::Upkeep(
        0,
        Upkeep::Configure(Waits {
            has_gate: true,
            waits_for_drains: true,
            window,
        }),
    )
}

/// The machines that run the newest commit.
fn updated(world: &World) -> Vec<&str> {
    let head = crate::commits::id(0, world.clusters[0].desired_systems());
    let hosts = world
        .hosts
        .iter()
        .filter(|(_, it)| it.system.iter().any(|it| it.spec.reference == head));
    hosts.map(|(name, _)| name.as_str()).collect()
}

#[test]
fn a_commit_that_breaks_a_workload_stops_at_the_first_node_and_its_fix_needs_no_override() {
    for rolls_back in [true, false] {
        let mut setup = Setup::one_cluster(Kubeadm, 3, 2);
        setup.clusters[0].rolls_back = rolls_back;
        let mut events = vec![
            configure(None),
            Event::Upkeep(0, Upkeep::PushBrokenWorkload),
            run(100, 10),
        ];
        let world = world_after(&setup, &events);
        assert_eq!(world.coverage.has(Situation::RolledBackByGate), rolls_back);
        assert_eq!(updated(&world), ["m-003"][..usize::from(!rolls_back)]);
        events.extend([Event::Push(0, Quality::Good), run(150, 10)]);
        assert_eq!(updated(&world_after(&setup, &events)).len(), 5);
    }
}

#[test]
fn the_node_in_progress_is_finished_when_the_window_closes_and_the_others_wait() {
    let events = [
        configure(Some(MaintenanceScope::All)),
        INTO_WINDOW,
        Event::Upkeep(0, Upkeep::EndWindow(15)),
        Event::Push(0, Quality::Good),
        run(70, 10),
    ];
    let setup = Setup::one_cluster(K3s, 3, 2);
    assert_eq!(updated(&world_after(&setup, &events)), ["m-003"]);
    play(&setup, &events, Situation::FinishedAfterWindow);
}

#[test]
fn a_change_goes_out_at_once_and_its_reboots_follow_in_the_window() {
    let events = [
        configure(Some(MaintenanceScope::Reboots)),
        INTO_WINDOW,
        run(40, 10),
        Event::Upkeep(0, Upkeep::EndWindow(0)),
        Event::Push(0, Quality::Good),
        run(60, 10),
    ];
    let setup = Setup::one_cluster(K3s, 1, 1);
    assert_eq!(updated(&world_after(&setup, &events)).len(), 2);
    play(&setup, &events, Situation::RebootDeferred);
}

#[test]
fn neither_an_update_nor_a_user_reboots_a_host_that_cannot_unlock_its_disk() {
    let is_down = [
        configure(Some(MaintenanceScope::Reboots)),
        INTO_WINDOW,
        run(40, 10),
        Event::Tang(false),
        Event::Probe,
    ];
    for change in [
        Event::Push(0, Quality::Good),
        Event::Request(1, nico_api::machine_operation::OperationType::Reboot),
    ] {
        let setup = Setup::one_cluster(K3s, 1, 1);
        let boots = |world: &World| Vec::from_iter(world.hosts.values().map(|it| it.boots));
        let before = boots(&world_after(&setup, &is_down));
        let mut world = world_after(&setup, &[&is_down[..], &[change, run(6, 5)]].concat());
        let blockers = &world.clusters[0].object.status.as_ref().unwrap().blockers;
        assert!(
            blockers.iter().any(|it| it.reason == "DiskUnlockFailed"),
            "{blockers:?}\n{}",
            world.recent_log()
        );
        assert_eq!(boots(&world), before);
        world.recover_and_converge().unwrap();
    }
}

#[test]
fn drift_is_repaired_without_a_reboot_while_the_window_is_closed() {
    let events = [
        configure(Some(MaintenanceScope::Reboots)),
        INTO_WINDOW,
        run(40, 10),
        Event::Upkeep(0, Upkeep::EndWindow(0)),
        Event::Drift(1),
        run(30, 10),
    ];
    let world = world_after(&Setup::one_cluster(K3s, 1, 1), &events);
    assert!(world.coverage.has(Situation::DriftRepaired));
}

#[test]
fn a_gate_does_not_hold_back_the_fix_for_an_api_that_has_never_responded() {
    let mut setup = Setup::one_cluster(Unknown, 3, 2);
    setup.starts_ready = false;
    let events = [configure(None), push_that_breaks(Component::ApiServer, 0)];
    converges(&setup, &events);
}

#[test]
fn a_restarted_node_that_awaits_its_gates_does_not_block_the_repair_of_an_outage() {
    let expire = Upkeep::Expire {
        machine: 0,
        days: 20,
    };
    let mut setup = Setup::one_cluster(Kubeadm, 5, 2);
    setup.clusters[0].drains = false;
    let events = [
        configure(None),
        Event::Upkeep(0, expire),
        Event::Restore { with_owners: true },
        run(7, 13),
        Event::Reinstall(0),
        Event::StrandControlPlane(0),
    ];
    converges(&setup, &events);
}

#[test]
fn the_status_is_stable_while_a_lost_join_token_holds_back_a_reboot_whose_gate_is_open() {
    let events = [
        configure(None),
        Event::Pass(900),
        Event::LoseToken(0),
        Event::LoseCopies(0),
        Event::DeleteDefinition,
        Event::Request(0, OperationType::Reboot),
        Event::Recover,
        run(8, 16),
    ];
    converges(&Setup::one_cluster(K0s, 3, 2), &events);
}

#[test]
fn the_status_is_stable_while_no_host_can_remove_a_member_whose_gate_is_open() {
    let mut setup = Setup::one_cluster(Kubeadm, 5, 2);
    setup.clusters[0].drains = false;
    let events = [
        configure(None),
        Event::ToggleMachine(4),
        Event::Restore { with_owners: false },
        Event::OperateAll,
    ];
    converges(&setup, &events);
}
