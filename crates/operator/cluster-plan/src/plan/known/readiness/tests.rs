//! Tests for the readiness of a machine.

use super::*;
use crate::fixtures::{self, World, at, reachable};

fn node(name: &str, addresses: &[&str], ready: bool) -> Node {
    Node {
        name: name.to_owned(),
        addresses: addresses.iter().map(|text| (*text).to_owned()).collect(),
        ready,
        message: "kubelet stopped posting status".to_owned(),
        ..Node::default()
    }
}

fn member(workload: Workload) -> MachineState {
    let mut observed = World::of_one_control_plane().applied().observed;
    observed.workload = workload;
    machine_state(
        &Inventory::of(&observed),
        &fixtures::name("cp-01"),
        Role::ControlPlane,
        None,
    )
}

#[test]
fn an_applied_machine_counts_as_ready_until_a_kubeconfig_exists() {
    assert!(member(Workload::NotQueried).is_ready());
}

#[test]
fn the_message_for_a_missing_node_lists_the_searched_names_and_unmatched_nodes() {
    let member = member(reachable(vec![node("cp", &["10.0.0.2"], true)]));
    assert!(!member.is_ready());
    assert_eq!(
        member.waits_for().unwrap(),
        "has no Node in the workload cluster yet (looked for cp-01, cp-01.lan, 10.0.0.1; \
         Nodes not named after a Machine: cp)"
    );
}

#[test]
fn a_node_that_is_not_ready_makes_its_machine_not_ready() {
    let member = member(reachable(vec![node("cp-01", &[], false)]));
    assert!(!member.is_ready());
    assert!(member.waits_for().unwrap().contains("kubelet stopped"));
}

#[test]
fn the_last_known_nodes_count_while_the_cluster_is_unreachable() {
    let unreachable = |last_nodes| Workload::Unreachable {
        is_rejected: false,
        since: at(1000),
        last_nodes,
        message: "refused".to_owned(),
    };
    assert!(member(unreachable(Some(vec![node("cp-01", &[], true)]))).is_ready());
    assert!(!member(unreachable(Some(vec![node("cp-01", &[], false)]))).is_ready());
    assert!(
        member(unreachable(None)).is_ready(),
        "the last status lists it as ready"
    );
}

#[test]
fn a_status_of_an_older_spec_does_not_count() {
    let mut world = World::of_one_control_plane().applied();
    for configuration in world.observed.configurations.values_mut() {
        configuration.metadata.generation = Some(2);
    }
    let member = machine_state(
        &Inventory::of(&world.observed),
        &fixtures::name("cp-01"),
        Role::ControlPlane,
        None,
    );
    assert!(
        matches!(member.configuration, ConfigurationState::Behind(_)),
        "{member:?}"
    );
}
