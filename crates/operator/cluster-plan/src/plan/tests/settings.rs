//! Commits that change a setting of the whole cluster.

use nico_api::nixos_configuration::StagedSystem;
use nico_api::node_change::NodeChange;
use nico_api::node_change::health_check::Effect;
use nico_api::settings::{Approval, Risk, SettingChange};

use super::*;

/// Stages a commit that changes only the systems of the control plane.
fn stage(world: &mut World, commit: &str, changes: &[SettingChange]) {
    push(world, commit);
    world.step();
    world.apply_all();
    for configuration in world.observed.configurations.values_mut() {
        let is_worker = configuration.spec.machine_ref.name.starts_with('w');
        let status = configuration.status.get_or_insert_default();
        status.system_path = is_worker.then(String::new);
        status.staged = Some(StagedSystem {
            unchanged: is_worker,
            settings: if is_worker { vec![] } else { changes.to_vec() },
            ..StagedSystem::default()
        });
    }
}

fn critical(irreversible: bool) -> [SettingChange; 1] {
    [SettingChange {
        summary: "a changes".to_owned(),
        risk: Some(Risk {
            irreversible,
            ..Risk::default()
        }),
        restarts_workers: false,
    }]
}

fn approve(world: &mut World, skip_backup: bool) {
    let cluster = &mut world.observed.cluster;
    let approval = serde_json::json!(Approval {
        skip_backup,
        ..cluster.approval_of(&critical(true))
    });
    (cluster.annotations_mut()).insert(labels::APPROVED_SETTINGS.to_owned(), approval.to_string());
}

fn deployed() -> World {
    let mut world = home().applied().with_secrets();
    push(&mut world, "f");
    run(&mut world);
    world.step();
    world
}

#[test]
fn a_critical_setting_waits_for_an_approval_and_a_backup_each_time() {
    let mut world = deployed();
    for commit in ["b", "c"] {
        stage(&mut world, commit, &critical(true));
        assert_eq!(action_names(&world), [""; 0], "{commit}");
        assert_eq!(condition(&world, kind::READY).1, "SettingNotApproved");
        approve(&mut world, false);
        assert_eq!(action_names(&world), ["update w-01", "update w-02"]);
        world.step();
        world.apply_all();
        assert!(matches!(
            world.plan().actions[..],
            [Action::RequestBackup(_)]
        ));
        approve(&mut world, true);
        run(&mut world);
        assert_eq!(
            world.step().status.revision.unwrap().commit,
            commit.repeat(40)
        );
    }
}

#[test]
fn neither_an_irreversible_change_nor_its_failed_fix_is_rolled_back() {
    for irreversible in [false, true] {
        let mut world = deployed();
        for (commit, changes) in [("b", &critical(irreversible)[..]), ("c", &[])] {
            stage(&mut world, commit, changes);
            approve(&mut world, true);
            world.step();
            world.apply_all();
            assert_eq!(action_names(&world), ["update cp-01"]);
            world.step();
            world.report_not_ready("cp-01", "ActivationFailed", "exit status 4");
            world.step();
            assert_eq!(condition(&world, kind::ROLLING_OUT).1, "NodeFailed");
            assert_eq!(
                world.configuration("cp-01").spec.reference == commit.repeat(40),
                irreversible
            );
        }
    }
}

#[test]
fn workers_restart_after_the_control_plane_for_a_setting_that_they_read() {
    let mut world = deployed();
    stage(
        &mut world,
        "b",
        &[SettingChange {
            restarts_workers: true,
            ..SettingChange::default()
        }],
    );
    let mut updates = vec![];
    for _ in 0..30 {
        for action in world.step().actions {
            if let Action::UpdateConfiguration(it) = action {
                updates.push(format!(
                    "{} {}",
                    it.spec.machine_ref.name,
                    NodeChange::of(&it).has(Effect::Restart)
                ));
            }
        }
        world.apply_all();
    }
    assert_eq!(
        updates,
        [
            "cp-01 false",
            "cp-02 false",
            "cp-03 false",
            "w-01 true",
            "w-02 true"
        ]
    );
}
