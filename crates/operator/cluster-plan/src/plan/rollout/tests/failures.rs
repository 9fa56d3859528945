//! Tests for failed updates and their rollback.

use super::*;

#[test]
fn a_failed_node_is_rolled_back_and_stops_the_rollout() {
    let case = Case::of(&[
        "cp-01 staged ready",
        "w-01 not-activated ready",
        "w-02 staged ready",
    ]);
    assert_eq!(case.moves(), ["roll back w-01"]);
    let failed = Case::of(&[
        "cp-01 staged ready",
        "w-01 failed ready",
        "w-02 staged ready",
    ]);
    assert_eq!(failed.moves(), NOTHING);
    assert!(matches!(failed.step().state, State::Failed { .. }));
    let mut stop = Case::of(&[
        "cp-01 staged ready",
        "w-01 not-activated down",
        "w-02 staged ready",
    ]);
    stop.strategy.on_failure = FailurePolicy::Stop;
    assert_eq!(stop.moves(), ["record failure of w-01"]);
    assert!(matches!(stop.step().state, State::Failed { .. }));
}

#[test]
fn a_node_that_is_not_ready_in_time_fails_its_update() {
    let mut case = Case::of(&["w-01 changing down"]);
    assert_eq!(case.moves(), NOTHING);
    case.members[0].annotations.changing_since = Some(at(NOW - 601));
    assert_eq!(case.moves(), ["roll back w-01"]);
    case.members[0].annotations.previous = None;
    assert_eq!(case.moves(), ["record failure of w-01"]);
}

#[test]
fn a_failure_of_another_rollout_does_not_count() {
    let mut case = Case::of(&["cp-01 current ready", "w-01 failed ready"]);
    case.members[1]
        .annotations
        .failure
        .as_mut()
        .unwrap()
        .attempt = "another".to_owned();
    assert_eq!(case.moves(), ["stage w-01"]);
}

#[test]
fn a_failure_is_forgotten_by_a_rollback_that_leaves_its_machine_unchanged() {
    let mut case = Case::of(&["cp-01 current ready", "w-01 current ready"]);
    case.members[1].annotations.failure = Some(Failure::default());
    assert_eq!(case.moves(), ["forget previous spec of w-01"]);
}

#[test]
fn drift_is_staged_like_an_update_unless_the_rollout_is_paused_or_has_failed() {
    let lines = ["cp-01 drifted ready", "w-01 current ready"];
    assert_eq!(moves(&lines), ["stage cp-01"]);
    let mut paused = Case::of(&lines);
    paused.paused = true;
    assert_eq!(paused.moves(), NOTHING);
    assert_eq!(
        moves(&["cp-01 drifted ready", "w-01 failed ready"]),
        NOTHING
    );
}

#[test]
fn a_rollback_counts_the_restart_of_a_worker_only_if_it_still_votes() {
    let lines = [
        "cp-01 not-activated ready",
        "cp-02 current ready",
        "w-01 changing ready",
    ];
    for (third, expected) in [
        ("cp-03", "roll back cp-01"),
        ("w-01", "defer rollback of cp-01"),
    ] {
        let members = [("cp-01", Healthy), ("cp-02", Healthy), (third, Healthy)];
        let case = Case::of(&lines).observed(Distribution::K3s, &members);
        assert_eq!(case.moves(), [expected]);
    }
}
