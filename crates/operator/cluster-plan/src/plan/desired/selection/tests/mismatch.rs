//! Tests for machines that no longer match the selector of their plane.

use super::*;

/// The selection of a plane: new claims, members, leaving machines, and the messages about mismatched
/// machines that are kept.
#[derive(Debug, PartialEq)]
struct Outcome {
    claims: Vec<String>,
    members: Vec<String>,
    leaving: Vec<String>,
    kept: Vec<String>,
}

fn outcome(world: &World, role: Role) -> Outcome {
    let selection = selected(world);
    let texts = |names: &[MachineName]| names.iter().map(ToString::to_string).collect();
    let plane = match role {
        Role::ControlPlane => &selection.control_plane,
        Role::Worker => &selection.workers,
    };
    Outcome {
        claims: claims(&selection).iter().map(ToString::to_string).collect(),
        members: texts(&plane.members),
        leaving: texts(&plane.leaving),
        kept: plane.kept.iter().map(Kept::describe).collect(),
    }
}

fn expect(world: &World, role: Role, claims: &[&str], members: &[&str], leaving: &[&str]) {
    let found = outcome(world, role);
    assert_eq!(found.claims, claims, "claims: {found:?}");
    assert_eq!(found.members, members, "members: {found:?}");
    assert_eq!(found.leaving, leaving, "leaving: {found:?}");
}

fn workers(count: i32, machines: &[&str]) -> World {
    let machines = [&["cp-01"], machines].concat();
    World::new(named(&["cp-01"]), Some(by_label("w", count)), &machines).applied()
}

fn set_data_plane(world: &mut World, plane: Plane) {
    world.observed.cluster.spec.data_plane = Some(plane);
}

#[test]
fn all_available_replacements_are_claimed_before_workers_leave() {
    let machines = ["w-01", "w-02", "w-03", "fast-01", "fast-02"];
    let mut world = workers(3, &machines);
    set_data_plane(&mut world, by_label("fast", 3));
    let before = ["w-01", "w-02", "w-03"];
    let new = ["fast-01", "fast-02"];
    expect(&world, Role::Worker, &new, &before, &[]);
    for name in new {
        world.claim(name, Role::Worker);
    }
    let members = ["w-01", "fast-01", "fast-02"];
    expect(&world, Role::Worker, &[], &members, &["w-03", "w-02"]);
    let kept = outcome(&world, Role::Worker).kept;
    assert_eq!(
        kept,
        [
            "data plane: w-01 does not match machineSelector anymore but is kept: w-03 must leave first"
        ]
    );
    world.approve(&["w-02", "w-03"]);
    for _ in 0..2 {
        world.step();
        world.apply_all();
    }
    for name in ["w-02", "w-03"] {
        world.finish_removal(name);
        world.release(name);
    }
    let kept = outcome(&world, Role::Worker).kept;
    assert_eq!(
        kept,
        [
            "data plane: w-01 does not match machineSelector anymore but is kept: no other Machine matches"
        ]
    );
}

#[test]
fn unavailable_replacements_are_counted_by_reason() {
    let mut world = workers(2, &["w-01", "w-02", "fast-01", "fast-02"]);
    world.claim_for("fast-01", Role::Worker, "other");
    world.change("fast-02", |machine| machine.spec.maintenance = true);
    set_data_plane(&mut world, by_label("fast", 2));
    expect(&world, Role::Worker, &[], &["w-01", "w-02"], &[]);
    let kept = outcome(&world, Role::Worker).kept;
    assert_eq!(
        kept,
        [
            "data plane: w-01, w-02 do not match machineSelector anymore but are kept: \
             no other matching Machine is free: 1 in maintenance, 1 in use"
        ]
    );
}

#[test]
fn control_plane_nodes_are_replaced_one_at_a_time_except_the_first() {
    let old = ["cp-01", "cp-02", "cp-03"];
    let machines = [&old[..], &["fast-01", "fast-02", "fast-03"]].concat();
    let mut world = World::new(by_label("cp", 3), None, &machines).applied();
    world.observed.cluster.spec.control_plane = by_label("fast", 3);
    let strategy = serde_json::json!({"drain": {"enabled": false}, "minHealthyTime": "0s"});
    world.observed.cluster.spec.rollout = serde_json::from_value(strategy).unwrap();
    expect(&world, Role::ControlPlane, &["fast-01"], &old, &[]);
    world.claim("fast-01", Role::ControlPlane);
    let members = ["cp-01", "cp-02", "fast-01"];
    expect(&world, Role::ControlPlane, &[], &members, &["cp-03"]);
    world.step();
    world.apply_all();
    world.join();
    world.finish_removal("cp-03");
    world.release("cp-03");
    expect(&world, Role::ControlPlane, &["fast-02"], &members, &[]);
    world.claim("fast-02", Role::ControlPlane);
    let members = ["cp-01", "fast-01", "fast-02"];
    expect(&world, Role::ControlPlane, &[], &members, &["cp-02"]);
    for _ in 0..2 {
        world.step();
        world.apply_all();
        world.join();
    }
    world.finish_removal("cp-02");
    world.release("cp-02");
    expect(&world, Role::ControlPlane, &[], &members, &[]);
    let kept = outcome(&world, Role::ControlPlane).kept;
    assert_eq!(kept.len(), 1);
    assert!(kept[0].contains("cp-01"), "{kept:?}");
    assert!(kept[0].contains("first control plane"), "{kept:?}");
}

#[test]
fn no_machine_is_replaced_while_a_member_is_unhealthy_or_the_cluster_is_paused() {
    type Change = fn(&mut World);
    let table: &[(&str, Change)] = &[
        ("w-01 is unhealthy", |world| {
            world.report_not_ready("w-01", "ActivationFailed", "");
        }),
        ("the cluster is paused", |world| {
            world.observed.cluster.spec.paused = true;
        }),
        ("machines are missing", |world| {
            let plane = world.observed.cluster.spec.data_plane.as_mut().unwrap();
            plane.count = Some(9);
        }),
    ];
    for (why, change) in table {
        let mut world = workers(2, &["w-01", "w-02", "w-03"]);
        world.change("w-02", |machine| {
            machine
                .labels_mut()
                .insert("role".to_owned(), "slow".to_owned());
        });
        expect(&world, Role::Worker, &["w-03"], &["w-01", "w-02"], &[]);
        change(&mut world);
        let found = outcome(&world, Role::Worker);
        assert!(found.kept[0].contains(why), "{why}: {found:?}");
        assert_eq!(found.leaving, [""; 0]);
    }
}

#[test]
fn mismatched_machines_leave_first_in_a_scale_down() {
    let mut world = workers(3, &["w-01", "w-02", "w-03"]);
    world.change("w-01", |machine| {
        machine
            .labels_mut()
            .insert("role".to_owned(), "slow".to_owned());
    });
    for (count, leaving) in [(2, &["w-01"][..]), (1, &["w-01", "w-03"])] {
        set_data_plane(&mut world, by_label("w", count));
        assert_eq!(outcome(&world, Role::Worker).leaving, leaving);
    }
}

#[test]
fn reverting_a_selector_reselects_the_old_machines() {
    let mut world = workers(1, &["w-01", "fast-01"]);
    set_data_plane(&mut world, by_label("fast", 1));
    world.claim("fast-01", Role::Worker);
    expect(&world, Role::Worker, &[], &["fast-01"], &["w-01"]);
    world.approve(&["w-01"]);
    world.step();
    set_data_plane(&mut world, by_label("w", 1));
    expect(&world, Role::Worker, &[], &["w-01"], &["fast-01"]);
}

#[test]
fn a_mismatched_machine_is_released_immediately_before_the_cluster_starts() {
    let mut world = World::new(by_label("cp", 1), None, &["cp-01", "fast-01"]);
    world.claim("cp-01", Role::ControlPlane);
    world.observed.cluster.spec.control_plane = by_label("fast", 1);
    let selection = selected(&world);
    assert_eq!(selection.releases, [crate::fixtures::name("cp-01")]);
    assert_eq!(claims(&selection), ["fast-01"]);
}

#[test]
fn a_plane_without_a_selector_replaces_no_machine() {
    let mut world = workers(1, &["w-01", "w-02"]);
    let without = Plane {
        count: Some(1),
        ..Plane::default()
    };
    set_data_plane(&mut world, without);
    expect(&world, Role::Worker, &[], &["w-01"], &[]);
    assert_eq!(outcome(&world, Role::Worker).kept, [""; 0]);
}
