//! Records that cannot be read, or that an earlier release has written.

use std::collections::BTreeMap;
use std::sync::Arc;

use kube::ResourceExt;
use nico_api::labels::ROLLBACK;
use nico_api::reason::BlockerReason;
use nico_api::stored::{Kind, OnDamage};

use super::power::{cuts, is_ready, play};
use super::{K3s, run, world_after};
use crate::commits::systems;
use crate::events::{Event, Quality, Setup};
use crate::world::World;

const DAMAGED: &str = r#"{"commit":"#;

/// The annotations of an object that has such a record.
fn holder(world: &mut World, kind: Kind) -> &mut BTreeMap<String, String> {
    use Kind::*;
    let cluster = &mut world.clusters[0];
    match kind {
        // The Jobs of gates are not simulated; `nico-gates` tests their record.
        Stop | Rollback | Restart | Override | ApprovedSettings | SyncedFields | GateRun => {
            cluster.object.annotations_mut()
        }
        PreviousSpec | SupersededUpdate | FailedRollout | HealthCheck | Watch | UpdateSeconds => {
            let configuration = cluster.configurations.values_mut().last();
            configuration.unwrap().annotations_mut()
        }
        PowerSwitch | Remediation | Restore | Boot => {
            Arc::make_mut(world.machines.values_mut().last().unwrap()).annotations_mut()
        }
        ManagedSettings => {
            &mut Arc::make_mut(&mut cluster.nodes.values_mut().last().unwrap().settings).annotations
        }
    }
}

fn running_commits(world: &World) -> Vec<usize> {
    let systems_of = world.hosts.values().filter_map(|it| it.system.as_ref());
    systems_of.map(|it| systems(&it.spec.reference)).collect()
}

#[test]
fn each_damaged_record_blocks_with_advice_or_is_declared_safe() {
    for &kind in Kind::ALL {
        let mut world = world_after(&Setup::one_cluster(K3s, 1, 2), &[Event::UseRemediation]);
        holder(&mut world, kind).insert(kind.annotation().to_owned(), DAMAGED.to_owned());
        play(&mut world, &[Event::Push(0, Quality::Good), run(20, 15)]);
        let status = world.clusters[0].object.status.clone().unwrap();
        let mut blockers = status.blockers.iter();
        let blocker = blockers.find(|it| it.reason == BlockerReason::RecordUnreadable.as_str());
        let advice = blocker.map(|it| Kind::advice_for(it.cause()));
        match kind.on_damage() {
            OnDamage::Ignore(_) => assert_eq!(advice, None, "{kind:?}"),
            OnDamage::Block(expected) => {
                assert_eq!(advice, Some(expected), "{kind:?}");
                assert_eq!(running_commits(&world), [0; 3], "{kind:?}");
                let kept = holder(&mut world, kind).remove(kind.annotation());
                assert_eq!(kept.as_deref(), Some(DAMAGED), "{kind:?}");
            }
        }
        play(&mut world, &[run(40, 15)]);
        assert!(is_ready(&world), "{kind:?}\n{}", world.recent_log());
        assert_eq!(running_commits(&world), [1; 3], "{kind:?}");
    }
}

#[test]
fn a_rejected_commit_does_not_return_when_its_rollback_is_truncated() {
    let events = [
        Event::Push(0, Quality::Good),
        run(40, 15),
        Event::RollBack(0, false),
        run(40, 15),
    ];
    let mut world = world_after(&Setup::one_cluster(K3s, 1, 2), &events);
    assert_eq!(running_commits(&world), [0; 3]);
    holder(&mut world, Kind::Rollback)
        .get_mut(ROLLBACK)
        .unwrap()
        .truncate(30);
    play(&mut world, &[Event::Crash(0), run(40, 15)]);
    assert_eq!(running_commits(&world), [0; 3]);
    assert!(
        world.clusters[0]
            .object
            .status
            .as_ref()
            .unwrap()
            .rollback
            .is_some()
    );
}

/// Restarts the operator, with the records as a release would have left them that lacks the later fields.
fn replace_earlier_release(world: &mut World) {
    for (kind, fields) in [
        (Kind::Stop, &["haltingSince"][..]),
        (Kind::Remediation, &["bootId", "returns"]),
        (Kind::PowerSwitch, &["step", "cutRequestedAt"]),
    ] {
        if let Some(text) = holder(world, kind).get_mut(kind.annotation()) {
            let mut record: serde_json::Map<_, _> = serde_json::from_str(text).unwrap();
            record.retain(|key, _| !fields.contains(&key.as_str()));
            *text = serde_json::to_string(&record).unwrap();
        }
    }
    play(world, &[Event::Crash(0)]);
}

#[test]
fn a_repair_and_a_stop_of_an_earlier_release_are_finished() {
    let setup = Setup::one_cluster(K3s, 1, 2);
    for rounds in 1..16 {
        let mut world = world_after(
            &setup,
            &[Event::UseRemediation, Event::Freeze(2), run(rounds, 15)],
        );
        replace_earlier_release(&mut world);
        play(&mut world, &[run(40, 15)]);
        assert!(
            is_ready(&world) && cuts(&world) == "001",
            "{rounds}\n{}",
            world.recent_log()
        );

        let mut world = world_after(&setup, &[Event::Stop(0), run(rounds, 1)]);
        replace_earlier_release(&mut world);
        play(&mut world, &[run(15, 1)]);
        assert!(
            world.hosts.values().all(|it| !it.has_power),
            "{rounds}\n{}",
            world.recent_log()
        );
    }
}
