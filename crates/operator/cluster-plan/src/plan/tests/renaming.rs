//! A host that is listed under a new name while its old Machine still exists.

use std::sync::Arc;

use nico_api::machine::conditions::DUPLICATE;
use nico_api::reason::MachineReason::DuplicateHost;

use super::*;
use crate::fixtures::machine;
use crate::plan::assess;
use crate::plan::known::inventory::Inventory;

/// A ready cluster whose worker `w-01` is replaced in the spec by `nuc`, a duplicate with this host key.
fn listed_as_nuc(host_key: &str) -> World {
    with_new_name(&["cp-01"], "w-01", host_key)
}

/// A ready cluster with the worker `w-01`, whose spec lists the duplicate `nuc` in the place of `old`.
fn with_new_name(control_plane: &[&str], old: &str, host_key: &str) -> World {
    let all = [control_plane, &["w-01"]].concat();
    let mut world = World::new(named(control_plane), Some(named(&["w-01"])), &all)
        .applied()
        .with_secrets();
    let node = |name: &&str| Node {
        name: (*name).to_owned(),
        ready: true,
        ..Node::default()
    };
    world.observed.workload = reachable(all.iter().map(node).collect());
    let renamed = Vec::from_iter(all.iter().map(|it| if *it == old { "nuc" } else { *it }));
    let (control_plane, workers) = renamed.split_at(control_plane.len());
    world.observed.cluster.spec.control_plane = named(control_plane);
    world.observed.cluster.spec.data_plane = Some(named(workers));
    let machines = &mut world.observed.machines;
    machines.insert(name("nuc"), Arc::new(machine("nuc")));
    for (machine, key) in [(old, &*format!("SHA256:{old}")), ("nuc", host_key)] {
        world.change(machine, |it| {
            it.status.get_or_insert_default().ssh_host_key_fingerprints = vec![key.to_owned()];
        });
    }
    world.change("nuc", |nuc| {
        let conditions = &mut nuc.status.get_or_insert_default().conditions;
        let message = format!("Machine {old} is the same host");
        condition::set(
            conditions,
            DUPLICATE,
            true.into(),
            DuplicateHost,
            message,
            None,
            at(0),
        );
    });
    world
}

/// The reasons that keep `w-01` from leaving.
fn blockers(world: &World) -> Vec<String> {
    let blockers = world.plan().status.blockers.into_iter();
    let own = blockers.filter(|it| it.machine.as_deref() == Some("w-01"));
    own.map(|it| it.reason).collect()
}

#[test]
fn a_duplicate_is_not_claimed_and_the_status_names_the_other_machine() {
    let world = listed_as_nuc("SHA256:w-01");
    assert!(!action_names(&world).contains(&"claim nuc".to_owned()));
    let (_, reason, message) = condition(&world, kind::MACHINES_SELECTED);
    assert_eq!(reason, "DuplicateHost");
    assert!(
        message.contains("Machine w-01 is the same host"),
        "{message}"
    );
}

#[test]
fn a_machine_does_not_wait_for_its_own_new_name_as_a_replacement() {
    let missing = "MachinesMissing".to_owned();
    for (host_key, waits) in [("SHA256:w-01", false), ("SHA256:another", true)] {
        let mut world = listed_as_nuc(host_key);
        world.approve(&["w-01"]);
        assert_eq!(blockers(&world).contains(&missing), waits);
    }
}

#[test]
fn a_control_plane_node_leaves_for_its_new_name_unless_it_is_the_only_one() {
    for (control_plane, expected) in [
        (&["cp-01", "cp-02", "cp-03"][..], &["drain cp-01"][..]),
        (&["cp-01"], &[]),
    ] {
        let mut world = with_new_name(control_plane, "cp-01", "SHA256:cp-01");
        world.approve(&["cp-01"]);
        world.back_up();
        // The remaining machines already run the new `cluster.nix`.
        let desired = assess(&Inventory::of(&world.observed), at(1000)).desired;
        for (machine, configuration) in desired {
            world.configuration(machine.as_str()).spec = configuration.spec;
            let annotations = configuration.metadata.annotations;
            world.configuration(machine.as_str()).metadata.annotations = annotations;
        }
        assert_eq!(action_names(&world), expected);
        let blockers = world.plan().status.blockers;
        let is_last = blockers
            .iter()
            .any(|it| it.message.contains("no other control plane node"));
        assert_eq!(is_last, expected.is_empty(), "{blockers:?}");
    }
}
