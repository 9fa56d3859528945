//! Commits that change no system.

use nico_api::comparison::ChangedFiles;
use nico_api::condition;
use nico_api::kubernetes_cluster::{HistoryResult, KubernetesClusterStatus};
use nico_api::node_change::FailedStep;

use super::{K3s, push_that_breaks, run, world_after};
use crate::commits::{id, systems};
use crate::events::{Component, Event, Quality, Setup};
use crate::run::Script;
use crate::world::World;

const README: Event = Event::PushUnrelated(0, ChangedFiles::Other);
const SETTLE: Event = run(40, 30);

fn status(world: &World) -> &KubernetesClusterStatus {
    world.clusters[0].object.status.as_ref().unwrap()
}

fn activations(world: &World, systems: usize) -> usize {
    world
        .timeline
        .iter()
        .filter(|it| it.ends_with(&format!("activates {systems}")))
        .count()
}

/// The events with a commit before each of them, and before each round of the controllers.
fn with_commits(events: &[Event], files: ChangedFiles) -> Vec<Event> {
    let rounds = events.iter().flat_map(|event| match *event {
        Event::Run { rounds, seconds } => vec![run(1, seconds); rounds],
        other => vec![other],
    });
    rounds
        .flat_map(|it| [it, Event::PushUnrelated(0, files)])
        .collect()
}

#[test]
fn commits_that_change_no_system_change_nothing_that_happens_to_a_node() {
    let mut compared = 0;
    for seed in (0..crate::from_environment("NICO_SIMULATOR_TWINS").unwrap_or(16))
        .filter(|it| it / 4 % 2 == 1)
    {
        let Script {
            mut setup,
            mut events,
        } = Script::random(seed);
        setup.starts_ready = true;
        // These count the operator's writes, delay its work, or lose what it knows about commits.
        events.retain(|it| {
            !matches!(
                it,
                Event::Operate(_)
                    | Event::Conflict(_)
                    | Event::ToggleSlowEvaluation
                    | Event::PushUnrelated(..)
                    | Event::Restore { with_owners: true }
                    | Event::DeleteDefinition
            )
        });
        let files = if seed % 3 == 0 {
            ChangedFiles::Ignored
        } else {
            ChangedFiles::Other
        };
        events.truncate(80);
        events.insert(0, Event::UseDefaults);
        let quiet = world_after(&setup, &events);
        let busy = world_after(&setup, &with_commits(&events, files));
        // Any commit retries a failure that is not the system's fault, and may change the systems of other members.
        let end = busy
            .timeline
            .iter()
            .position(|it| it.ends_with("retry") || it.ends_with("new members and files"))
            .unwrap_or(usize::MAX);
        let [quiet, busy] = [&quiet, &busy].map(|it| Vec::from_iter(it.timeline.iter().take(end)));
        assert_eq!(quiet, busy, "seed {seed}");
        compared += quiet.len();
    }
    assert!(compared > 200, "{compared}");
}

#[test]
fn evaluated_commits_disturb_no_soak_failure_or_rollback() {
    let setup = Setup::one_cluster(K3s, 1, 3);
    for settings in [Event::UseDefaults, Event::Probe] {
        let events = [
            settings,
            Event::UseCanaries(false),
            run(4, 30),
            Event::Push(0, Quality::Good),
            SETTLE,
            push_that_breaks(Component::Kubelet, 0),
            SETTLE,
            Event::RollBack(0, false),
            run(10, 30),
            Event::RollBack(0, false),
            SETTLE,
        ];
        let busy = world_after(&setup, &with_commits(&events, ChangedFiles::Other));
        assert_eq!(world_after(&setup, &events).timeline, busy.timeline);
        assert_eq!(activations(&busy, 2), 1);
        let history = Vec::from_iter(status(&busy).history.iter().map(|it| systems(it.name())));
        assert_eq!(history, [0, 1, 2, 1, 0]);
    }
}

#[test]
fn a_failure_keeps_the_name_of_its_commit_also_if_an_earlier_release_recorded_it() {
    for is_upgraded in [false, true] {
        let mut world = world_after(
            &Setup::one_cluster(K3s, 1, 2),
            &[push_that_breaks(Component::Kubelet, 0), SETTLE],
        );
        world.clusters[0]
            .object
            .status
            .as_mut()
            .unwrap()
            .source
            .take_if(|_| is_upgraded);
        for event in [Event::Crash(0), README, SETTLE] {
            world.apply_event(&event).unwrap();
        }
        let entry = &status(&world).history[0];
        assert_eq!(
            (entry.name(), &entry.commit, entry.result),
            (&id(0, 1), &id(1, 1), HistoryResult::Failed)
        );
        assert_eq!(activations(&world, 1), 1);
    }
}

#[test]
fn a_machine_that_comes_or_goes_during_an_update_does_not_hide_its_failure() {
    for push in [
        push_that_breaks(Component::Kubelet, 0),
        Event::Push(0, Quality::DoesNotActivate(1)),
    ] {
        for workers in [1, 3] {
            let mut setup = Setup::one_cluster(K3s, 1, 2);
            setup.spare = 1;
            let mut world = world_after(&setup, &[Event::UseDefaults, push]);
            let attempts = |world: &World| {
                world
                    .timeline
                    .iter()
                    .filter(|it| it.ends_with("m-001 activates 1"))
                    .count()
            };
            let has_begun = (0..100).any(|_| {
                world.apply_event(&run(1, 3)).unwrap();
                attempts(&world) > 0
            });
            assert!(has_begun, "{:?}", world.timeline);
            for event in [Event::Scale(0, workers), SETTLE, SETTLE] {
                world.apply_event(&event).unwrap();
            }
            assert_eq!(
                (attempts(&world), status(&world).history[0].result),
                (1, HistoryResult::Failed),
                "{}",
                world.recent_log()
            );
        }
    }
}

#[test]
fn any_commit_retries_a_failure_that_is_not_the_fault_of_the_system() {
    let begin = [Event::Push(0, Quality::Good), run(3, 5)];
    for (before, after, step) in [
        (Event::ToggleBudget(1), Event::Probe, FailedStep::Drain),
        (Event::Probe, Event::PowerOff(1), FailedStep::NodeReady),
    ] {
        let events = [
            &[before][..],
            &begin,
            &[after, SETTLE, Event::Recover, SETTLE],
        ]
        .concat();
        let mut world = world_after(&Setup::one_cluster(K3s, 1, 1), &events);
        assert_eq!(status(&world).history[0].result, HistoryResult::Failed);
        for event in [README, SETTLE] {
            world.apply_event(&event).unwrap();
        }
        assert_eq!(
            status(&world).source.as_ref().unwrap().retried_step,
            Some(step)
        );
        assert_eq!(status(&world).revision.as_ref().unwrap().commit, id(1, 1));
        assert_eq!(status(&world).history.len(), 2);
    }
}

/// Plays an event without access to the Internet, and then restores it.
fn offline(world: &mut World, event: Event) {
    world.is_offline = true;
    for event in [event, SETTLE] {
        world.apply_event(&event).unwrap();
    }
    world.is_offline = false;
}

#[test]
fn any_commit_retries_a_build_whose_cache_was_unreachable() {
    let mut world = world_after(&Setup::one_cluster(K3s, 1, 1), &[]);
    offline(&mut world, Event::Push(0, Quality::Good));
    assert_eq!(status(&world).history[0].result, HistoryResult::Failed);
    for event in [README, SETTLE] {
        world.apply_event(&event).unwrap();
    }
    assert_eq!(activations(&world, 1), 2);
}

#[test]
fn a_commit_that_cannot_be_compared_is_reported_and_retries_no_failed_system() {
    let events = [push_that_breaks(Component::Kubelet, 0), SETTLE];
    let mut world = world_after(&Setup::one_cluster(K3s, 1, 1), &events);
    offline(&mut world, README);
    let source = condition::find(&status(&world).conditions, "SourceResolved").unwrap();
    assert!(
        source.message.ends_with("cannot fetch nixpkgs"),
        "{source:?}"
    );
    world.apply_event(&SETTLE).unwrap();
    assert!(condition::is_true(
        &status(&world).conditions,
        "SourceResolved"
    ));
    assert_eq!(activations(&world, 1), 1);
}

#[test]
fn a_retry_takes_the_fix_that_is_still_being_compared() {
    let events = [
        push_that_breaks(Component::Kubelet, 0),
        SETTLE,
        Event::ToggleSlowEvaluation,
        Event::Push(0, Quality::Good),
        run(2, 5),
        Event::Retry(0),
        SETTLE,
    ];
    let world = world_after(&Setup::one_cluster(K3s, 1, 1), &events);
    assert_eq!([activations(&world, 1), activations(&world, 2)], [1, 2]);
}

#[test]
fn an_idle_cluster_stays_ready_while_it_follows_such_commits() {
    for (workers, files, recorded) in [
        (0, ChangedFiles::Ignored, 0),
        (3, ChangedFiles::Other, 0),
        (0, ChangedFiles::Nix, 1),
        (3, ChangedFiles::Nix, 1),
    ] {
        let mut world = world_after(
            &Setup::one_cluster(K3s, 1, workers),
            &[Event::UseDefaults, Event::PushUnrelated(0, files)],
        );
        let timeline = world.timeline.clone();
        for event in (0..60).flat_map(|it| [Event::Operate(0), Event::Apply(it)]) {
            world.apply_event(&event).unwrap();
            assert!(condition::is_true(&status(&world).conditions, "Ready"));
        }
        let revision = status(&world).revision.as_ref().unwrap();
        assert_eq!(
            [&revision.commit, revision.applied()],
            [&id(1, 0), &id(recorded, 0)]
        );
        assert_eq!(
            (status(&world).history.len(), &world.timeline),
            (1, &timeline)
        );
    }
}

#[test]
fn a_cluster_without_the_newer_fields_is_not_ready_while_a_commit_is_evaluated() {
    for (settings, is_ready) in [(Event::UseDefaults, true), (Event::Probe, false)] {
        let world = world_after(
            &Setup::one_cluster(K3s, 1, 0),
            &[settings, Event::ToggleSlowEvaluation, README, run(1, 1)],
        );
        assert_eq!(
            condition::is_true(&status(&world).conditions, "Ready"),
            is_ready
        );
    }
}
