//! Rollouts that have failed, and records that cannot be read.

use super::*;

#[test]
fn a_failed_node_is_rolled_back_and_a_retry_or_a_new_commit_resumes_the_rollout() {
    let mut world = home().applied().with_secrets();
    push(&mut world, "b");
    world.step();
    world.apply_all();
    assert_eq!(action_names(&world), ["update w-01"]);
    world.step();
    world.report_not_ready("w-01", "ActivationFailed", "exit status 4");
    assert_eq!(action_names(&world), ["roll back w-01"]);
    world.step();
    let spec = &world.configuration("w-01").spec;
    assert_eq!(
        (spec.reference.as_str(), spec.hold),
        (&*"a".repeat(40), false)
    );
    world.apply_all();
    assert_eq!(action_names(&world), ["complete w-01"]);
    world.step();
    assert_eq!(
        action_names(&world),
        [""; 0],
        "the other machines are not changed"
    );
    let (_, reason, message) = condition(&world, kind::ROLLING_OUT);
    assert_eq!(reason, "NodeFailed");
    assert!(
        message.contains("w-01 failed at Apply: ActivationFailed: exit status 4"),
        "{message}"
    );
    assert_eq!(world.plan().status.phase, Some(Phase::Failed));

    let mut again = world.clone();
    let request = labels::RECONCILE_AT.to_owned();
    again
        .observed
        .cluster
        .annotations_mut()
        .insert(request, "now".to_owned());
    assert_eq!(action_names(&again), ["stage w-01"]);

    push(&mut world, "c");
    run(&mut world);
    assert_eq!(
        world.plan().status.revision.unwrap().short_commit,
        "ccccccc"
    );
}

#[test]
fn reverting_to_the_old_commit_finishes_a_failed_rollout() {
    let mut world = home().applied();
    push(&mut world, "b");
    world.step();
    world.apply_all();
    world.step();
    world.report_not_ready("w-01", "RolledBack", "not confirmed in time");
    world.step();
    push(&mut world, "a");
    run(&mut world);
    assert_eq!(condition(&world, kind::ROLLING_OUT).1, "Finished");
    assert!(
        world
            .observed
            .configurations
            .values()
            .all(|it| !it.spec.hold)
    );
}

/// A rollout in which w-01 is activating.
fn activating() -> World {
    let mut world = home().applied().with_secrets();
    push(&mut world, "b");
    world.step();
    world.apply_all();
    world.step();
    world
}

#[test]
fn an_unreadable_record_blocks_every_update_and_is_not_overwritten() {
    for key in [
        labels::PREVIOUS_SPEC,
        labels::CHANGING_SINCE,
        labels::HEALTH_CHECK,
        labels::FAILED_ROLLOUT,
    ] {
        let mut world = activating();
        world.apply_all();
        world
            .configuration("w-01")
            .annotations_mut()
            .insert(key.to_owned(), "{".to_owned());
        let plan = world.step();
        assert_eq!(plan.actions, [], "{key}");
        let blocker = &plan.status.blockers[0];
        assert_eq!(blocker.reason, "RecordUnreadable");
        assert!(blocker.message.contains(key), "{blocker:?}");

        push(&mut world, "c");
        assert!(!action_names(&world).contains(&"stage w-01".to_owned()));
        world.configuration("w-01").annotations_mut().remove(key);
        run(&mut world);
        assert_eq!(
            world.plan().status.revision.unwrap().short_commit,
            "ccccccc"
        );
    }
}

#[test]
fn an_unreadable_record_on_a_machine_keeps_the_next_update_from_beginning() {
    for key in [labels::REMEDIATION, labels::POWER_SWITCH] {
        let mut world = activating();
        world.apply_all();
        std::sync::Arc::make_mut(world.observed.machines.values_mut().next().unwrap())
            .annotations_mut()
            .insert(key.to_owned(), "{".to_owned());
        run(&mut world);
        let status = world.plan().status;
        assert!(
            status
                .blockers
                .iter()
                .any(|it| it.reason == "RecordUnreadable" && it.message.contains(key))
        );
        assert_eq!(status.rollout.unwrap().updated, 1);
    }
}

#[test]
fn without_git_or_a_token_a_node_is_rolled_back_and_a_step_that_needs_them_says_so() {
    let problem = Problem {
        reason: ClusterReason::InvalidSpec,
        message: String::new(),
        needs_change: false,
    };
    for reason in ["SourceUnresolved", "JoinTokenUnusable"] {
        let break_input = |mut world: World| {
            match reason {
                "SourceUnresolved" => world.observed.source = Source::Unresolved(problem.clone()),
                _ => world.observed.join_token = OwnedSecret::Unusable(problem.clone()),
            }
            world
        };
        let mut world = break_input(activating());
        world.report_not_ready("w-01", "ActivationFailed", "exit status 4");
        assert_eq!(action_names(&world), ["roll back w-01"]);

        let mut new = break_input(home());
        (0..4).for_each(|_| _ = new.step());
        let blockers = new.plan().status.blockers;
        assert!(
            blockers
                .iter()
                .any(|it| it.reason == reason && it.machine.as_deref() == Some("cp-01")),
            "{blockers:?}"
        );
    }
}

#[test]
fn no_worker_is_ready_before_a_control_plane_node_has_been() {
    let mut world = World::of_one_control_plane_and_one_worker().applied();
    world.report_not_ready("cp-01", "ActivationFailed", "k3s.service failed");
    assert_eq!(world.plan().status.data_plane_ready.unwrap(), "0/1");
}
