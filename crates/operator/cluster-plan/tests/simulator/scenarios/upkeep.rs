//! Restarts and certificates.

use super::*;
use crate::world::Upkeep;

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
