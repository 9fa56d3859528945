//! Tests for failed updates and their rollback.

use super::*;
use nico_api::nixos_configuration::{Reboot, RebootPolicy};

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
    case.members[0].record.changing_since = Some(at(NOW - 601));
    assert_eq!(case.moves(), ["roll back w-01"]);
    case.members[0].record.previous = None;
    assert_eq!(case.moves(), ["record failure of w-01"]);
}

#[test]
fn a_failure_of_another_rollout_does_not_count() {
    let mut case = Case::of(&["cp-01 current ready", "w-01 failed ready"]);
    case.members[1].record.failure.as_mut().unwrap().attempt = "another".to_owned();
    assert_eq!(case.moves(), ["stage w-01"]);
}

#[test]
fn a_failure_is_forgotten_by_a_rollback_that_leaves_its_machine_unchanged() {
    let mut case = Case::of(&["cp-01 current ready", "w-01 current ready"]);
    case.members[1].record.failure = Some(Failure::default());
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

#[test]
fn only_a_reboot_extends_the_timeout_and_only_by_its_duration() {
    for (state, reboot, fails) in [
        ("activated", None, true),
        ("changing", Some(None), false),
        ("activated", Some(Some(599)), false),
        ("activated", Some(Some(601)), true),
    ] {
        let mut case = Case::of(&[&format!("w-01 {state} down")]);
        case.strategy.reboot = RebootPolicy::IfNeeded;
        case.members[0].record.changing_since = Some(at(NOW - 800));
        case.members[0].host.reboot =
            reboot.map(|ago| (Reboot::Requested, ago.map(|it| at(NOW - it))));
        assert_eq!(
            case.moves().contains(&"roll back w-01".to_owned()),
            fails,
            "{state} {reboot:?}"
        );
    }
}

#[test]
fn a_power_cut_is_told_from_a_bad_commit() {
    for (line, is_unreachable, reboot, expected) in [
        ("w-01 activated down", false, None, false),
        ("w-01 activated down", true, None, true),
        (
            "w-01 not-activated ready",
            false,
            Some(Reboot::Unexpected),
            true,
        ),
        (
            "w-01 not-activated down",
            true,
            Some(Reboot::Requested),
            false,
        ),
    ] {
        let mut case = Case::of(&[line]);
        let machine = &mut case.members[0];
        machine.record.changing_since = Some(at(0));
        (machine.host.is_unreachable, machine.host.reboot) =
            (is_unreachable, reboot.map(|it| (it, None)));
        let State::Failed { failure, .. } = case.step().state else {
            panic!("{line}")
        };
        assert_eq!(failure.interrupted, expected, "{line} {reboot:?}");
    }
}

#[test]
fn after_a_restore_an_empty_host_gets_a_system_although_the_rollout_is_stopped() {
    for (state, expected) in [("drifted", "stage cp-02"), ("staged", "activate cp-02")] {
        for worker in ["w-01 failed ready", "w-01 staged ready"] {
            let mut case = Case::of(&[
                "cp-01 staged ready",
                &format!("cp-02 {state} missing"),
                worker,
            ]);
            case.paused = worker.contains("staged");
            case.members[1].has_drifted = true;
            assert_eq!(case.moves(), NOTHING);
            case.members[1].host.is_emptied = true;
            assert_eq!(case.moves(), [expected], "{worker}");
        }
    }
}
