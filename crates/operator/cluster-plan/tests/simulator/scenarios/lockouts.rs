//! Hosts that stay unreachable after their rollback.

use nico_api::comparison::ChangedFiles;
use nico_api::machine_operation::OperationType;

use super::{K3s, run, world_after};
use crate::events::{Event, Quality, Setup};

#[test]
fn a_host_that_stays_silent_is_cycled_once_and_its_commit_is_not_retried() {
    for host in [0, 3, 4] {
        let mut world = world_after(
            &Setup::one_cluster(K3s, 3, 2),
            &[Event::UseDefaults, Event::UseRemediation, run(4, 30)],
        );
        world.clusters[0].object.spec.remediation = None;
        for event in [
            Event::Push(0, Quality::DoesNotActivate(host)),
            run(120, 30),
            Event::PushUnrelated(0, ChangedFiles::Other),
            run(60, 30),
        ] {
            world.apply_event(&event).unwrap();
        }
        let operations = Vec::from_iter(world.operations.iter().map(|it| it.spec.type_));
        assert_eq!(
            operations,
            [OperationType::PowerCycle],
            "{}",
            world.recent_log()
        );
        let cluster = &world.clusters[0];
        assert!(
            cluster
                .nodes
                .values()
                .all(|it| it.reports_ready && !it.unschedulable),
            "{}",
            world.recent_log()
        );
        let failure = cluster
            .object
            .status
            .clone()
            .unwrap()
            .rollout
            .unwrap()
            .failure
            .unwrap()
            .failure;
        assert_eq!(
            (&*failure.message, failure.interrupted),
            ("NICO could not log in", false)
        );
    }
}
