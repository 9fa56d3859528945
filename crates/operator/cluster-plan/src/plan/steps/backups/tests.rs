use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::etcd_restore::{Mark, Part};
use nico_api::machine_operation::OperationPhase::{self, Failed, Running, Succeeded};
use nico_api::{EtcdRestore, condition};

use super::*;
use crate::fixtures::{World, at, name};
use crate::observed::Source;
use crate::plan::known::inventory::Inventory;

/// The time at which a [`World`] plans.
const NOW: i64 = 1000;

/// A running cluster that is backed up every 100 s, with backups of these phases and ages.
fn world(backups: &[(OperationPhase, i64)]) -> World {
    let mut world = World::of_one_control_plane_and_one_worker()
        .applied()
        .with_secrets();
    world.step();
    world.observed.cluster.status.as_mut().unwrap().etcd = Some(Default::default());
    let policy = world.observed.cluster.spec.backup.get_or_insert_default();
    policy.interval = Duration::from_secs(100).into();
    for (phase, age) in backups {
        let mut backup =
            EtcdBackup::request(&world.observed.cluster, Trigger::Manual, at(NOW - age));
        let status = backup.status.get_or_insert_default();
        (status.phase, status.message) = (Some(*phase), Some("no space".to_owned()));
        (status.started_at, status.finished_at) =
            (Some(Time(at(NOW - age))), Some(Time(at(NOW - age))));
        world.observed.backups.push(backup);
    }
    world
}

fn actions(world: &World) -> Vec<String> {
    let describe = |action: &Action| match action {
        Action::RequestBackup(backup) => format!("{:?}", backup.spec.trigger),
        Action::DeleteConfiguration { machine, .. } => format!("remove {machine}"),
        other => other.describe("home").what,
    };
    world.plan().actions.iter().map(describe).collect()
}

fn condition_of(world: &World, kind: &str) -> (String, String) {
    let found = condition::find(&world.plan().status.conditions, kind)
        .unwrap()
        .clone();
    (found.reason, found.message)
}

#[test]
fn a_backup_is_requested_when_it_is_due_and_reported_when_it_is_missing() {
    for (backups, is_due, reason) in [
        (&[][..], true, "NoBackupYet"),
        (&[(Running, 5)], false, "NoBackupYet"),
        (&[(Running, 200)], false, "BackupOverdue"),
        (&[(Succeeded, 99)], false, "BackupSucceeded"),
        (&[(Succeeded, 100)], true, "BackupSucceeded"),
        (&[(Succeeded, 200), (Running, 99)], false, "BackupOverdue"),
        (&[(Succeeded, 150), (Failed, 50)], false, "BackupFailed"),
        (&[(Succeeded, 250), (Failed, 100)], true, "BackupFailed"),
        (&[(Failed, 50), (Succeeded, 5)], false, "BackupSucceeded"),
    ] {
        let world = world(backups);
        assert_eq!(
            actions(&world),
            Vec::from_iter(is_due.then_some("Schedule")),
            "{backups:?}"
        );
        assert_eq!(condition_of(&world, "BackedUp").0, reason, "{backups:?}");
        assert_eq!(condition_of(&world, "Ready").0, "AllReady");
    }
}

#[test]
fn a_deletion_waits_for_a_backup_that_started_after_it() {
    let deleted = |backups| {
        let mut world = world(backups);
        world.observed.cluster.metadata.deletion_timestamp = Some(Time(at(NOW - 60)));
        world.confirm_deletion();
        world
    };
    assert_eq!(actions(&deleted(&[(Succeeded, 61)])), ["Deletion"]);
    assert_eq!(actions(&deleted(&[(Running, 59)])), [""; 0]);
    assert_eq!(actions(&deleted(&[(Succeeded, 59)])), ["remove w-01"]);
    assert_eq!(actions(&deleted(&[(Failed, 40)])), ["Deletion"]);

    let mut same_second = deleted(&[(Succeeded, 60)]);
    assert_eq!(actions(&same_second), ["Deletion"]);
    same_second.observed.backups[0].spec.trigger = Trigger::Deletion;
    assert_eq!(actions(&same_second), ["remove w-01"]);

    let mut world = deleted(&[(Failed, 5)]);
    let (_, message) = condition_of(&world, "Ready");
    assert!(
        message.ends_with("no space; to go on without it, run `nico delete --skip-backup home`"),
        "{message}"
    );
    let annotations = world.observed.cluster.annotations_mut();
    annotations.insert(labels::SKIP_BACKUP.to_owned(), "true".to_owned());
    assert_eq!(actions(&world), ["remove w-01"]);
}

#[test]
fn a_user_lets_one_rollout_go_on_without_its_backup() {
    let mut observed = world(&[(Failed, 5)]).observed;
    let start = |observed: &mut Observed, time| {
        let status = observed.cluster.status.as_mut().unwrap();
        status.rollout.get_or_insert_default().started_at = Some(Time(at(time)));
        awaited(observed, Trigger::Upgrade, at(time))
    };
    let message = start(&mut observed, NOW - 10).unwrap();
    assert!(
        message.ends_with("run `nico approve --skip-backup home`"),
        "{message}"
    );
    let waiver = observed.cluster.backup_waiver().unwrap();
    observed
        .cluster
        .annotations_mut()
        .insert(labels::SKIP_BACKUP.to_owned(), waiver);
    assert_eq!(start(&mut observed, NOW - 10), None);
    assert!(start(&mut observed, NOW).is_some());
    observed.cluster.metadata.deletion_timestamp = Some(Time(at(NOW)));
    assert!(before_deletion(&observed).is_some());
}

#[test]
fn a_cluster_without_etcd_is_reported_until_its_schedule_is_switched_off() {
    let mut world = world(&[]);
    let status = world.observed.cluster.status.as_mut().unwrap();
    (status.distribution, status.etcd) = (Some("k3s".to_owned()), None);
    assert_eq!(scheduled(&world.observed, at(NOW)), None);
    assert_eq!(condition(&world.observed, at(NOW)).0, Reason::NoEtcd);
    world
        .observed
        .cluster
        .spec
        .backup
        .as_mut()
        .unwrap()
        .interval = Duration::ZERO.into();
    assert_eq!(condition(&world.observed, at(NOW)).0, Reason::NoBackupYet);
}

#[test]
fn a_restore_suspends_rollouts_and_backups() {
    let mut world = world(&[]);
    world.observed.source = Source::Resolved {
        repository: "https://git.example/clusters.git".parse().unwrap(),
        commit: "b".repeat(40).parse().unwrap(),
    };
    assert_eq!(actions(&world).len(), 3);
    let mut restore = EtcdRestore::new("now", Default::default());
    restore.status.get_or_insert_default().phase = Some(Running);
    world.observed.restore = Some(restore);
    assert_eq!(actions(&world), [""; 0]);
    assert_eq!(world.plan().status.restore.unwrap().name, "now");
    assert_eq!(condition_of(&world, "Ready").0, "Restoring");
}

#[test]
fn the_inspection_of_a_host_with_stale_data_counts_for_nothing() {
    let mut world = world(&[]);
    world
        .observed
        .inspections
        .insert(name("cp-01"), Ok(Default::default()));
    let mark = Mark {
        restarts_pods: false,
        restore: "1".to_owned(),
        distribution: "k3s".to_owned(),
        part: Part::Returning,
        is_stale: true,
        keeps: None,
    };
    let mark = (
        labels::RESTORE.to_owned(),
        serde_json::to_string(&mark).unwrap(),
    );
    world.change("cp-01", |it| it.annotations_mut().extend([mark]));
    let inventory = Inventory::of(&world.observed);
    assert!(inventory.get(&name("cp-01")).inspection.unwrap().is_err());
}

#[test]
fn the_backup_of_a_deleted_cluster_is_not_the_last_one_of_its_successor() {
    let mut world = world(&[(Succeeded, 50)]);
    assert!(world.plan().status.last_backup.is_some());
    world.observed.cluster.metadata.creation_timestamp = Some(Time(at(NOW - 10)));
    assert_eq!(world.plan().status.last_backup, None);
    assert_eq!(condition_of(&world, "BackedUp").0, "NoBackupYet");
}
