//! Tests for each rule of machine selection.

mod mismatch;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelectorRequirement, Time};
use kube::ResourceExt;
use nico_api::condition::{self, ConditionStatus};
use nico_api::kubernetes_cluster::Plane;
use nico_api::labels::CLUSTER_UID;
use nico_api::machine::conditions::NEEDS_CLEANUP;
use nico_api::names::MachineName;
use nico_api::reason::ClusterReason;

use super::{Kept, Selection, select};
use crate::fixtures::{World, at, by_label, named};
use crate::observed::OtherCluster;
use crate::plan::known::inventory::Inventory;
use crate::role::Role;

fn claims(selection: &Selection) -> Vec<&str> {
    selection
        .claims
        .iter()
        .map(|(name, _)| name.as_str())
        .collect()
}

fn selected(world: &World) -> Selection {
    select(&Inventory::of(&world.observed))
}

/// Applies the selection's claims and releases until there are no more.
fn converge(world: &mut World) -> Selection {
    loop {
        let selection = selected(world);
        if selection.claims.is_empty() && selection.releases.is_empty() {
            return selection;
        }
        for name in &selection.releases {
            world.release(name.as_str());
        }
        for (name, role) in &selection.claims {
            world.claim(name.as_str(), *role);
        }
    }
}

fn members(selection: &Selection, role: Role) -> Vec<String> {
    let plane = match role {
        Role::ControlPlane => &selection.control_plane,
        Role::Worker => &selection.workers,
    };
    plane.members.iter().map(ToString::to_string).collect()
}

fn other_cluster(name: &str, created: i64) -> OtherCluster {
    OtherCluster {
        name: name.to_owned(),
        uid: format!("{name}-uid"),
        created: at(created),
        control_plane: named(&["m-1", "m-2", "m-3"]),
        data_plane: by_label("none", 0),
        started: false,
    }
}

#[test]
fn named_machines_are_selected_in_the_listed_order() {
    let mut world = World::new(
        named(&["cp-03", "cp-01"]),
        None,
        &["cp-01", "cp-02", "cp-03"],
    );
    assert_eq!(
        members(&converge(&mut world), Role::ControlPlane),
        ["cp-03", "cp-01"]
    );
}

#[test]
fn a_selector_picks_the_first_count_machines_by_name() {
    let mut world = World::new(
        by_label("cp", 1),
        Some(by_label("w", 2)),
        &["cp-02", "cp-01", "w-3", "w-1", "w-2"],
    );
    let selection = converge(&mut world);
    assert_eq!(members(&selection, Role::ControlPlane), ["cp-01"]);
    assert_eq!(members(&selection, Role::Worker), ["w-1", "w-2"]);
}

#[test]
fn match_expressions_are_applied() {
    let mut plane = by_label("w", 2);
    plane.machine_selector.as_mut().unwrap().match_expressions =
        Some(vec![LabelSelectorRequirement {
            key: "disk".to_owned(),
            operator: "NotIn".to_owned(),
            values: Some(vec!["small".to_owned()]),
        }]);
    let mut world = World::new(
        named(&["cp-01"]),
        Some(plane),
        &["cp-01", "w-1", "w-2", "w-3"],
    );
    world.change("w-1", |machine| {
        machine
            .metadata
            .labels
            .as_mut()
            .unwrap()
            .insert("disk".to_owned(), "small".to_owned());
    });
    assert_eq!(members(&converge(&mut world), Role::Worker), ["w-2", "w-3"]);
}

#[test]
fn only_free_and_usable_machines_are_selected() {
    type Change = fn(&mut World);
    let unfit: &[(&str, Change)] = &[
        ("1 not discoverable", |world| {
            world.change("w-1", |m| {
                m.status.as_mut().unwrap().discoverable = Some(false);
            });
        }),
        ("1 in use", |world| {
            world.change("w-1", |m| {
                m.status.as_mut().unwrap().has_configuration = Some(true);
            });
        }),
        ("1 in use", |world| {
            world.claim_for("w-1", Role::Worker, "other");
        }),
        ("1 in maintenance", |world| {
            world.change("w-1", |m| m.spec.maintenance = true);
        }),
        ("1 being deleted", |world| {
            world.change("w-1", |m| m.metadata.deletion_timestamp = Some(Time(at(1))));
        }),
        ("1 in need of cleanup", |world| {
            world.change("w-1", |m| {
                let conditions = &mut m.status.as_mut().unwrap().conditions;
                condition::set(
                    conditions,
                    NEEDS_CLEANUP,
                    ConditionStatus::True,
                    "RemovalForced",
                    "",
                    None,
                    at(1),
                );
            });
        }),
    ];
    for (expected, change) in unfit {
        let mut world = World::new(
            named(&["cp-01"]),
            Some(by_label("w", 2)),
            &["cp-01", "w-1", "w-2"],
        );
        change(&mut world);
        let selection = converge(&mut world);
        assert_eq!(members(&selection, Role::Worker), ["w-2"]);
        let shortage = selection.workers.shortage.unwrap();
        assert_eq!(shortage.reason, ClusterReason::NotEnoughMachines);
        assert!(
            shortage.message.contains(expected),
            "{} should contain {expected}",
            shortage.message
        );
    }
}

#[test]
fn skipped_machines_are_counted_by_reason() {
    let machines = ["cp-01", "w-1", "w-2", "w-3", "w-4", "w-5"];
    let mut world = World::new(named(&["cp-01"]), Some(by_label("w", 3)), &machines);
    for machine in ["w-1", "w-2"] {
        world.claim_for(machine, Role::Worker, "other");
    }
    world.change("w-3", |machine| machine.spec.maintenance = true);
    world.change("w-4", |machine| {
        machine.status.as_mut().unwrap().discoverable = Some(false);
    });
    assert_eq!(
        converge(&mut world).workers.shortage.unwrap().message,
        "data plane: 1 of 3 machines; 5 match the selector, 1 of them usable: 2 in use, 1 in maintenance, 1 not discoverable"
    );
}

#[test]
fn the_selection_is_stable_when_a_better_candidate_appears() {
    let mut world = World::new(by_label("cp", 2), None, &["cp-02", "cp-03"]);
    world.step();
    world.step();
    let mut more = World::new(by_label("cp", 2), None, &["cp-01"]);
    world.observed.machines.append(&mut more.observed.machines);
    world.change("cp-02", |machine| {
        machine.status.as_mut().unwrap().discoverable = Some(false);
    });
    assert_eq!(
        members(&converge(&mut world), Role::ControlPlane),
        ["cp-02", "cp-03"]
    );
}

#[test]
fn the_replacement_of_a_missing_machine_is_appended() {
    let mut world = World::new(by_label("cp", 2), None, &["cp-01", "cp-02", "cp-03"]).applied();
    world
        .observed
        .machines
        .remove(&crate::fixtures::name("cp-01"));
    assert_eq!(
        members(&converge(&mut world), Role::ControlPlane),
        ["cp-02", "cp-03"]
    );
}

#[test]
fn nothing_is_claimed_while_the_control_plane_cannot_be_complete() {
    let world = World::new(
        named(&["cp-01", "cp-02"]),
        Some(by_label("w", 1)),
        &["cp-01", "w-1"],
    );
    let selection = selected(&world);
    assert_eq!(selection.claims, []);
    let shortage = selection.control_plane.shortage.unwrap();
    assert_eq!(shortage.reason, ClusterReason::MachineNotFound);
    assert!(
        shortage.message.contains("cp-02 does not exist"),
        "{}",
        shortage.message
    );
}

#[test]
fn workers_are_claimed_after_the_control_plane_and_do_not_block_it() {
    let mut world = World::new(
        named(&["cp-01"]),
        Some(named(&["w-1", "w-2"])),
        &["cp-01", "w-1"],
    );
    assert_eq!(claims(&selected(&world)), ["cp-01"]);
    world.claim("cp-01", Role::ControlPlane);
    assert_eq!(claims(&selected(&world)), ["w-1"]);
    let selection = converge(&mut world);
    assert!(selection.control_plane.is_complete());
    assert_eq!(
        selection.workers.shortage.unwrap().reason,
        ClusterReason::MachineNotFound
    );
}

#[test]
fn the_shortage_message_names_the_cluster_that_has_claimed_a_listed_machine() {
    let mut world = World::new(named(&["cp-01"]), None, &["cp-01"]);
    world.claim_for("cp-01", Role::Worker, "other");
    let shortage = selected(&world).control_plane.shortage.unwrap();
    assert_eq!(shortage.reason, ClusterReason::MachineInUse);
    assert!(
        shortage
            .message
            .contains("cp-01 is claimed by cluster other"),
        "{}",
        shortage.message
    );
}

#[test]
fn the_claim_of_a_deleted_cluster_is_ignored() {
    let mut world = World::new(named(&["cp-01"]), None, &["cp-01"]);
    world.claim_for("cp-01", Role::Worker, "other");
    world
        .observed
        .deleted_clusters
        .insert("other-uid".to_owned());
    assert_eq!(claims(&selected(&world)), ["cp-01"]);
}

#[test]
fn a_restored_cluster_keeps_the_machines_that_it_still_needs() {
    for (workers, is_replaced, is_free) in [
        (named(&["w-1"]), false, false),
        (by_label("w", 1), false, false),
        (by_label("w", 1), true, true),
        (by_label("w", 0), false, true),
        (by_label("gpu", 1), false, true),
        (named(&["w-2"]), false, true),
    ] {
        let mut world = World::new(named(&["w-1"]), None, &["w-1", "w-2"]);
        let restored = OtherCluster {
            uid: "new-uid".to_owned(),
            data_plane: workers.clone(),
            ..other_cluster("other", 200)
        };
        world.claim_for("w-1", Role::Worker, "other");
        if is_replaced {
            world.claim_for("w-2", Role::Worker, "other");
            world.change("w-2", |machine| {
                let claim = (CLUSTER_UID.to_owned(), restored.uid.clone());
                machine.annotations_mut().extend([claim]);
            });
        }
        world.observed.deleted_clusters = ["other-uid".to_owned()].into();
        world.observed.other_clusters = vec![restored];
        let selection = selected(&world);
        assert_eq!(claims(&selection) == ["w-1"], is_free, "{workers:?}");
        let message = selection.control_plane.shortage.unwrap().message;
        assert_eq!(message.contains("claimed by cluster other"), !is_free);
    }
}

#[test]
fn a_restored_cluster_does_not_leave_its_machines_to_an_older_one() {
    let machines = ["m-1", "m-2", "m-3"];
    let mut world = World::new(named(&machines), None, &machines);
    for machine in machines {
        world.claim(machine, Role::ControlPlane);
    }
    world.observed.cluster.metadata.uid = Some("new-uid".to_owned());
    world.observed.deleted_clusters = ["home-uid".to_owned()].into();
    world.observed.other_clusters = vec![other_cluster("other", 50)];
    assert_eq!(claims(&selected(&world)), machines);
}

#[test]
fn a_recreated_cluster_does_not_inherit_the_claims_of_the_old_one() {
    let mut world = World::new(named(&["cp-01"]), None, &["cp-01"]);
    world.claim("cp-01", Role::ControlPlane);
    world.observed.cluster.metadata.uid = Some("new-uid".to_owned());
    assert_eq!(members(&selected(&world), Role::ControlPlane), [""; 0]);
}

#[test]
fn the_older_cluster_waits_and_the_younger_one_releases_its_claims() {
    let machines = ["m-1", "m-2", "m-3"];
    let mut world = World::new(named(&machines), None, &machines);
    world.claim("m-1", Role::ControlPlane);
    world.claim_for("m-2", Role::ControlPlane, "other");
    world.observed.other_clusters = vec![other_cluster("other", 200)];
    let older_cluster = selected(&world);
    assert_eq!(
        (older_cluster.claims, older_cluster.releases),
        (vec![], vec![])
    );
    assert_eq!(
        older_cluster.control_plane.shortage.unwrap().reason,
        ClusterReason::ClaimContended
    );

    world.observed.other_clusters = vec![other_cluster("other", 50)];
    let younger = selected(&world);
    assert_eq!(younger.releases, [crate::fixtures::name("m-1")]);
    assert_eq!(younger.claims, []);
    assert_eq!(members(&selected(&world), Role::ControlPlane), [""; 0]);
}

#[test]
fn a_cluster_that_has_started_keeps_its_claims() {
    let machines = ["m-1", "m-2", "m-3"];
    let mut world = World::new(named(&machines), None, &machines).applied();
    world.release("m-3");
    world.claim_for("m-3", Role::Worker, "other");
    world.observed.other_clusters = vec![other_cluster("other", 50)];
    let selection = selected(&world);
    assert_eq!(selection.releases, []);
    assert_eq!(members(&selection, Role::ControlPlane), ["m-1", "m-2"]);
}

#[test]
fn the_first_control_plane_machine_stays_when_the_count_is_lowered() {
    let mut world = World::new(by_label("cp", 3), None, &["cp-01", "cp-02", "cp-03"]).applied();
    world.observed.cluster.spec.control_plane.count = Some(1);
    let selection = selected(&world);
    assert_eq!(members(&selection, Role::ControlPlane), ["cp-01"]);
    assert_eq!(selection.control_plane.leaving.len(), 2);
    assert_eq!(selection.releases, [], "they still have configurations");
}

#[test]
fn an_invalid_selector_is_reported() {
    let mut plane = by_label("w", 1);
    plane.machine_selector.as_mut().unwrap().match_expressions =
        Some(vec![LabelSelectorRequirement {
            key: "disk".to_owned(),
            operator: "Near".to_owned(),
            values: None,
        }]);
    let world = World::new(plane, None, &["w-1"]);
    assert_eq!(
        selected(&world).control_plane.shortage.unwrap().reason,
        ClusterReason::InvalidSpec
    );
}
