//! A host that is listed under a new name while its old Machine still exists.

use std::sync::Arc;

use nico_api::machine::conditions::DUPLICATE;
use nico_api::reason::MachineReason::DuplicateHost;

use super::*;
use crate::fixtures::machine;

/// A ready cluster whose worker `w-01` is replaced in the spec by `nuc`, a duplicate with this host key.
fn listed_as_nuc(host_key: &str) -> World {
    let mut world = World::of_one_control_plane_and_one_worker()
        .applied()
        .with_secrets();
    let node = |name: &str| Node {
        name: name.to_owned(),
        ready: true,
        ..Node::default()
    };
    world.observed.workload = reachable(vec![node("cp-01"), node("w-01")]);
    world.observed.cluster.spec.data_plane = Some(named(&["nuc"]));
    let machines = &mut world.observed.machines;
    machines.insert(name("nuc"), Arc::new(machine("nuc")));
    for (machine, key) in [("w-01", "SHA256:w-01"), ("nuc", host_key)] {
        world.change(machine, |it| {
            it.status.get_or_insert_default().ssh_host_key_fingerprints = vec![key.to_owned()];
        });
    }
    world.change("nuc", |nuc| {
        let conditions = &mut nuc.status.get_or_insert_default().conditions;
        let message = "Machine w-01 is the same host";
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
    assert!(!blockers(&listed_as_nuc("SHA256:w-01")).contains(&missing));
    assert!(blockers(&listed_as_nuc("SHA256:another")).contains(&missing));
}
