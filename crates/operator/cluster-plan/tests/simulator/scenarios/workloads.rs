//! Clusters that are not empty.

use nico_api::kubernetes_cluster::{HistoryResult, KubernetesClusterStatus, RolloutOrder};
use nico_api::node_change::FailedStep;
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};

use super::power::play;
use super::{K3s, push_that_breaks, run, world_after};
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
    setup.spare = 1;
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
        // Later restarts would only push the cause of a standstill out of the log.
        if round % crash == 0 && round < 100 * crash {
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

fn has_rebooted(world: &World) -> bool {
    let mut members = world.clusters[0].nodes.keys();
    members.all(|it| world.hosts[it].boots == 1)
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
            assert!(has_rebooted(&world), "{}", world.recent_log());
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
fn a_stuck_deployment_keeps_its_ready_pods_and_a_shared_volume_moves() {
    let sharing = Application {
        shares_volume: true,
        ..application(2, 10)
    };
    for (workers, crash) in [(2, 7), (3, 4)] {
        let applications = [application(3, 10), sharing.clone()];
        let mut world = cluster_with(workers, 1, &applications, 9);
        let workloads = &mut world.clusters[0].workloads;
        workloads.applications[0].broken_after = Some(workloads.created);
        workloads.pods.remove(2);
        world
            .apply_event(&Event::Change(0, Part::Kernel, Quality::Good))
            .unwrap();
        run_until(&mut world, crash, has_result);
        let result = status(&world).history[0].result;
        assert_eq!(result, HistoryResult::Succeeded, "{}", world.recent_log());
        assert_eq!([0, 1].map(|it| world.ready_replicas(0, it)), [2, 2]);
    }
}

/// What begins another rollout. The first four keep the mistake of the commit before.
#[derive(Clone, Copy, Debug)]
enum Interruption {
    Retry,
    NewWorker,
    HarmlessCommit,
    DisruptiveCommit,
    Revert,
    Fix,
}

impl Interruption {
    fn event(self, world: &World) -> Event {
        let quality = world.commits[world.clusters[0].head].quality;
        match self {
            Self::Retry => Event::Retry(0),
            Self::NewWorker => Event::Scale(0, world.hosts.len() - 1),
            Self::HarmlessCommit => Event::Change(0, Part::Motd, quality),
            Self::DisruptiveCommit => Event::Push(0, quality),
            Self::Revert => Event::Revert(0),
            Self::Fix => Event::Push(0, Quality::Good),
        }
    }
}

fn any_interruptions() -> impl Strategy<Value = Vec<(usize, Interruption)>> {
    use Interruption::*;
    let kinds = vec![
        Retry,
        NewWorker,
        HarmlessCommit,
        DisruptiveCommit,
        Revert,
        Fix,
    ];
    prop::collection::vec((0..40_usize, prop::sample::select(kinds)), 1..4)
}

/// Pushes a commit under which Pods crash. Each interruption follows after its number of rounds, before any wait has timed out.
fn supersede_bad_rollout(mut world: World, interruptions: &[(usize, Interruption)], crash: usize) {
    let bad = push_that_breaks(Component::Workload, 0);
    world.apply_event(&bad).unwrap();
    for &(rounds, interruption) in interruptions {
        let events = [run(rounds, 5), interruption.event(&world), run(2, 5)];
        play(&mut world, &events);
    }
    run_until(&mut world, crash, |it| {
        assert!(it.ready_replicas(0, 0) > 0, "{}", it.recent_log());
        has_result(it) && is_available(it) && is_idle(it)
    });
    let step = status(&world).history[0].failure.as_ref().map(|it| it.step);
    let is_fixed = matches!(world.commits[world.clusters[0].head].quality, Quality::Good);
    let expected = (!is_fixed).then_some(FailedStep::Workloads);
    assert_eq!(step, expected, "{}", world.recent_log());
}

#[test]
fn a_rollout_that_supersedes_a_bad_one_undoes_it_unless_it_brings_the_fix() {
    use Interruption::*;
    for (has_local_volumes, interruptions) in [
        (true, &[(20, Retry)][..]),
        (true, &[(20, Revert)]),
        (true, &[(20, DisruptiveCommit), (20, NewWorker)]),
        // The new worker gets the bad commit only in its turn, and with a way back.
        (false, &[(0, NewWorker)]),
        (false, &[(15, NewWorker)]),
    ] {
        let application = Application {
            has_local_volumes,
            ..application(3, 10)
        };
        supersede_bad_rollout(cluster_with(3, 1, &[application], 9), interruptions, 7);
    }
}

proptest! {
    #![proptest_config(Config { cases: 8, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Config::default() })]

    #[test]
    fn rollouts_that_supersede_a_bad_one_end_with_the_application_ready(
        (replicas, has_local_volumes, has_budget) in (2..4_usize, any::<bool>(), any::<bool>()),
        workers in 3..5_usize,
        interruptions in any_interruptions(),
        crash in 3..40_usize,
    ) {
        let application = Application { has_local_volumes, has_budget, ..application(replicas, 10) };
        supersede_bad_rollout(cluster_with(workers, 1, &[application], 9), &interruptions, crash);
    }
}

#[test]
fn a_wait_that_times_out_before_the_next_rollout_reaches_the_node_still_stops_that_rollout() {
    let pinned = Application {
        has_local_volumes: true,
        ..application(2, 10)
    };
    let mut world = cluster_with(2, 1, &[pinned], 9);
    let bad = push_that_breaks(Component::Workload, 0);
    world.apply_event(&bad).unwrap();
    run_until(&mut world, 7, waits);
    let strategy = world.clusters[0].object.spec.rollout.as_mut().unwrap();
    strategy.order = RolloutOrder::ControlPlaneFirst;
    world.apply_event(&bad).unwrap();
    run_until(&mut world, 7, |it| {
        assert!(it.ready_replicas(0, 0) > 0, "{}", it.recent_log());
        has_result(it) && is_available(it) && is_idle(it)
    });
    let failure = status(&world).history[0].failure.clone();
    assert_eq!(failure.map(|it| it.step), Some(FailedStep::Workloads));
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
    run_until(&mut world, 50, |it| has_rebooted(it) && is_available(it));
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
