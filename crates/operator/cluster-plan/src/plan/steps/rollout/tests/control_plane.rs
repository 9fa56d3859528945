//! Tests for the rules that protect the control plane during updates.

use super::*;

#[test]
fn a_control_plane_node_goes_down_only_while_all_others_are_healthy() {
    let others_down = Case::of(&[
        "cp-01 staged ready",
        "cp-02 current down",
        "cp-03 current ready",
    ]);
    assert_eq!(others_down.moves(), NOTHING);
    assert_eq!(others_down.step().state, State::Unhealthy);
    let three = [
        "cp-01 staged ready",
        "cp-02 current ready",
        "cp-03 current ready",
    ];
    let unhealthy =
        Case::of(&three).etcd(&[("cp-01", Healthy), ("cp-02", Unhealthy), ("cp-03", Healthy)]);
    assert_eq!(unhealthy.moves(), NOTHING);
    assert!(unhealthy.waits_for().contains("etcd member of cp-02"));
    let healthy =
        Case::of(&three).etcd(&[("cp-01", Healthy), ("cp-02", Healthy), ("cp-03", Healthy)]);
    assert_eq!(healthy.moves(), ["activate cp-01"]);
    let mut unready = Case::of(&three);
    unready.view().not_ready = Some("etcd failed".to_owned());
    assert_eq!(unready.moves(), NOTHING);
    let joining = Case::of(&["cp-01 staged ready", "cp-02 new down"]);
    assert_eq!(joining.moves(), NOTHING);
}

#[test]
fn a_control_plane_node_that_is_down_is_not_restarted_while_the_quorum_needs_it() {
    let lines = [
        "cp-01 staged down",
        "cp-02 staged ready",
        "cp-03 staged ready",
    ];
    let counts =
        Case::of(&lines).etcd(&[("cp-01", Healthy), ("cp-02", Healthy), ("cp-03", Unhealthy)]);
    assert_eq!(counts.moves(), NOTHING);
    let does_not =
        Case::of(&lines).etcd(&[("cp-01", Unhealthy), ("cp-02", Healthy), ("cp-03", Healthy)]);
    assert_eq!(does_not.moves(), ["activate cp-01"]);
}

#[test]
fn one_or_two_control_plane_nodes_are_updated_with_a_warning() {
    for (lines, word) in [
        (&["cp-01 staged ready"][..], "only control plane"),
        (&["cp-01 staged ready", "cp-02 staged ready"], "no quorum"),
    ] {
        let step = Case::of(lines).step();
        assert_eq!(step.moves.len(), 1);
        assert!(
            step.remarks.iter().any(|remark| remark.contains(word)),
            "{step:?}"
        );
        assert!(
            step.remarks
                .iter()
                .any(|remark| remark.contains("no etcd members"))
        );
    }
}
