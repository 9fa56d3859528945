//! Tests for the order and the time of defragmentations.

use kube::ResourceExt;
use nico_api::{MachineOperationSpec, labels};

use super::*;

const NAMES: [&str; 3] = ["cp-01", "cp-02", "cp-03"];

/// A cluster in which all members are to be defragmented, and cp-01 leads.
fn requested(last: &str) -> Case {
    let case = Case::of(&["cp-01 current ready", "cp-02 current ready", last]);
    let mut case = case.observed(Distribution::Kubeadm, &NAMES.map(|it| (it, Healthy)));
    for (index, peer) in case.peers().iter_mut().enumerate() {
        peer.is_leader = index == 0;
    }
    case.requested.extend(
        NAMES.map(|it| MachineOperation::new(it, MachineOperationSpec::defragmentation(it))),
    );
    case
}

fn approved(case: &Case) -> String {
    let moves = case.step().moves.into_iter();
    moves
        .filter(|it| matches!(it.1, Move::Approve(..)))
        .map(|it| it.0.to_string())
        .collect()
}

#[test]
fn one_member_is_defragmented_after_another_and_the_leader_last() {
    let mut case = requested("cp-03 current ready");
    for (expected, index) in [("cp-02", 1), ("cp-03", 1), ("cp-01", 0)] {
        assert_eq!(approved(&case), expected);
        case.requested[index]
            .annotations_mut()
            .insert(labels::APPROVED.to_owned(), "true".to_owned());
        assert_eq!(approved(&case), "");
        case.requested.remove(index);
    }
}

#[test]
fn only_a_full_etcd_is_defragmented_while_another_member_is_away() {
    let mut down = requested("cp-03 current down");
    down.peers()[2].problem = Some("does not respond".to_owned());
    for mut case in [down, requested("cp-03 changing ready")] {
        assert_eq!(approved(&case), "");
        case.etcd
            .as_mut()
            .unwrap()
            .alarms
            .push("NOSPACE".to_owned());
        assert_eq!(approved(&case), "cp-02");
    }
}

#[test]
fn a_full_etcd_is_named_as_the_blocker_of_an_update() {
    let mut case =
        Case::of(&["cp-01 staged ready"]).observed(Distribution::Kubeadm, &[("cp-01", Healthy)]);
    case.peers()[0].is_leader = true;
    case.etcd
        .as_mut()
        .unwrap()
        .alarms
        .push("NOSPACE".to_owned());
    assert!(
        case.waits_for().contains("refuses writes"),
        "{}",
        case.waits_for()
    );
}
