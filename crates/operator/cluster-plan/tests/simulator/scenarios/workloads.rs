//! Clusters that are not empty.

use nico_api::kubernetes_cluster::{HistoryResult, KubernetesClusterStatus};
use nico_api::node_change::FailedStep;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};

use super::{K3s, push_that_breaks, world_after};
use crate::commits::{Part, systems};
use crate::events::{Component, Event, Quality, Setup};
use crate::world::workloads::{Admission, Application, Workloads};
use crate::world::{Upkeep, World};

fn application(replicas: usize, start: i64) -> Application {
    Application {
        replicas,
        start,
        exit: 5,
        ..Application::default()
    }
}

/// A cluster with the settings of `nico init`, whose applications are ready.
fn cluster_with(workers: usize, budget: usize, applications: &[Application], room: usize) -> World {
    let mut setup = Setup::one_cluster(K3s, 1, workers);
    (
        setup.clusters[0].budget,
        setup.clusters[0].taints_control_planes,
    ) = (budget, true);
    let mut world = world_after(&setup, &[Event::UseDefaults]);
    world.clusters[0].workloads = Workloads::new(applications.to_vec(), room);
    for _ in 0..2 {
        world.round(300).unwrap();
    }
    assert!(is_available(&world));
    world
}

fn is_available(world: &World) -> bool {
    let mut applications = world.clusters[0].workloads.applications.iter().enumerate();
    applications.all(|(index, it)| world.ready_replicas(0, index) == it.replicas)
}

fn status(world: &World) -> KubernetesClusterStatus {
    world.clusters[0].object.status.clone().unwrap()
}

/// Runs until `has_ended`, and restarts the operator in every round that `crash` divides.
fn run_until(world: &mut World, crash: usize, has_ended: impl Fn(&World) -> bool) {
    for round in 1..1500 {
        let outcome = world.round(5);
        outcome.unwrap_or_else(|violation| panic!("{violation}\n{}", world.recent_log()));
        if has_ended(world) {
            return;
        }
        if round % crash == 0 {
            world.apply_event(&Event::Crash(0)).unwrap();
        }
    }
    panic!("{}\n{:?}", world.recent_log(), status(world).rollout);
}

fn has_result(world: &World) -> bool {
    let latest = &status(world).history[0];
    systems(&latest.commit) == world.clusters[0].head && latest.result != HistoryResult::InProgress
}

fn is_idle(world: &World) -> bool {
    let mut nodes = world.clusters[0].nodes.values();
    nodes.all(|it| it.drain.is_none())
        && status(world).rollout.iter().all(|it| it.current.is_empty())
}

fn waits(world: &World) -> bool {
    let mut blockers = status(world).blockers.into_iter();
    blockers.any(|it| it.reason == "WorkloadRecovering")
}

fn any_applications() -> impl Strategy<Value = Vec<Application>> {
    let one = (1..4_usize, 0..90_i64, 0..20_i64, any::<bool>());
    let one = one.prop_map(|(replicas, start, exit, has_local_volumes)| Application {
        exit,
        has_local_volumes,
        ..application(replicas, start)
    });
    let admission =
        prop::sample::select(vec![Admission::None, Admission::OfOthers, Admission::OfAll]);
    (prop::collection::vec(one, 1..5), admission).prop_map(|(mut all, admission)| {
        all[0].admission = admission;
        all
    })
}

proptest! {
    #![proptest_config(Config { cases: 60, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

    /// Each eviction is checked by `invariants::workloads`.
    #[test]
    fn updates_and_reboots_keep_a_replica_and_end_with_every_application_ready(
        applications in any_applications(),
        (workers, budget) in (2..5_usize, 1..3_usize),
        spare_room in 0..4_usize,
        crash in 3..40_usize,
        reboots: bool,
    ) {
        // A Pod with a local volume has to find its place again, whatever else has moved there.
        let total: usize = applications.iter().map(|it| it.replicas).sum();
        let has_volumes = applications.iter().any(|it| it.has_local_volumes);
        let room = if has_volumes { total } else { total.div_ceil(workers) + spare_room };
        let mut world = cluster_with(workers, budget, &applications, room);
        if reboots {
            world.apply_event(&Event::Upkeep(0, Upkeep::Restart { reboot: true })).unwrap();
            run_until(&mut world, crash, |it| status(it).restart.is_some_and(|it| it.pending.is_empty()));
            assert!(world.hosts.values().all(|it| it.boots == 1), "{}", world.recent_log());
        } else {
            world.apply_event(&Event::Change(0, Part::Kernel, Quality::Good)).unwrap();
            run_until(&mut world, crash, has_result);
            assert_eq!(status(&world).history[0].result, HistoryResult::Succeeded, "{}", world.recent_log());
        }
        run_until(&mut world, crash, is_available);
    }
}

#[test]
fn a_commit_under_which_pods_crash_is_rolled_back_wherever_they_land() {
    let pinned = Application {
        has_local_volumes: true,
        ..application(3, 10)
    };
    for (workers, application) in [
        (3, pinned),
        (3, application(3, 10)),
        (2, application(2, 10)),
    ] {
        let mut world = cluster_with(workers, 1, &[application], 9);
        world
            .apply_event(&push_that_breaks(Component::Workload, 0))
            .unwrap();
        run_until(&mut world, 7, |it| {
            assert!(it.ready_replicas(0, 0) > 0, "{}", it.recent_log());
            has_result(it) && is_available(it) && is_idle(it)
        });
        let failure = status(&world).history[0].failure.clone().unwrap();
        assert_eq!(failure.step, FailedStep::Workloads);
        assert!(failure.message.contains("default/app-0"), "{failure:?}");
    }
}

#[test]
fn a_rollout_that_begins_during_the_wait_fails_unless_it_brings_the_fix() {
    let pinned = Application {
        has_local_volumes: true,
        ..application(2, 10)
    };
    for (event, failed_step) in [
        (Event::Retry(0), Some(FailedStep::Workloads)),
        (Event::Revert(0), None),
    ] {
        let mut world = cluster_with(2, 1, std::slice::from_ref(&pinned), 9);
        world
            .apply_event(&push_that_breaks(Component::Workload, 0))
            .unwrap();
        run_until(&mut world, 7, waits);
        world.round(60).unwrap();
        world.apply_event(&event).unwrap();
        run_until(&mut world, 7, |it| {
            assert!(it.ready_replicas(0, 0) > 0, "{}", it.recent_log());
            has_result(it) && is_available(it) && is_idle(it)
        });
        let failure = status(&world).history[0].failure.clone();
        assert_eq!(failure.map(|it| it.step), failed_step);
    }
}

#[test]
fn a_budget_does_not_keep_the_fix_from_pods_that_all_crash() {
    let protected = Application {
        has_local_volumes: true,
        has_budget: true,
        ..application(2, 10)
    };
    let mut world = cluster_with(2, 1, &[protected], 9);
    // The Pods crash only after the watch has ended.
    world
        .apply_event(&push_that_breaks(Component::Workload, 1800))
        .unwrap();
    run_until(&mut world, 7, |it| it.ready_replicas(0, 0) == 0);
    world.apply_event(&Event::Revert(0)).unwrap();
    run_until(&mut world, 7, has_result);
    let result = status(&world).history[0].result;
    assert_eq!(result, HistoryResult::Succeeded, "{}", world.recent_log());
    run_until(&mut world, 7, is_available);
}

#[test]
fn a_reboot_does_not_wait_for_the_workload_that_its_own_drain_has_disturbed() {
    let pinned = Application {
        has_local_volumes: true,
        ..application(2, 40)
    };
    let mut world = cluster_with(2, 1, &[pinned], 9);
    let reboot = Event::Upkeep(0, Upkeep::Restart { reboot: true });
    world.apply_event(&reboot).unwrap();
    run_until(&mut world, 50, |it| {
        it.hosts.values().all(|host| host.boots == 1) && is_available(it)
    });
    // Each of the two replicas was replaced once.
    assert_eq!(
        world.clusters[0].workloads.created,
        4,
        "{}",
        world.recent_log()
    );
}

#[test]
fn a_workload_that_is_scaled_down_or_exempted_ends_the_wait() {
    let remedies: [fn(&mut World); 2] = [
        |world| world.clusters[0].workloads.applications[0].replicas = 2,
        |world| {
            let strategy = world.clusters[0].object.spec.rollout.as_mut().unwrap();
            strategy.exempt_from_health_check = vec!["default/app-*".to_owned()];
        },
    ];
    for remedy in remedies {
        let slow = Application {
            has_local_volumes: true,
            ..application(3, 280)
        };
        let mut world = cluster_with(3, 1, &[slow], 9);
        world
            .apply_event(&Event::Change(0, Part::Units, Quality::Good))
            .unwrap();
        run_until(&mut world, 7, waits);
        world.round(60).unwrap();
        assert!(waits(&world));
        remedy(&mut world);
        // Only the plan matters here, and not the evictions that follow it.
        for _ in 0..3 {
            world.apply_event(&Event::Operate(0)).unwrap();
        }
        assert!(!waits(&world), "{}", world.recent_log());
    }
}

#[test]
fn a_pod_within_its_grace_period_fails_no_drain() {
    let slow = Application {
        exit: 900,
        ..application(1, 0)
    };
    let mut world = cluster_with(2, 1, &[slow], 9);
    world
        .apply_event(&Event::Change(0, Part::Units, Quality::Good))
        .unwrap();
    run_until(&mut world, 50, has_result);
    assert_eq!(status(&world).history[0].result, HistoryResult::Succeeded);
}
