//! Tests for Pods that cannot start on a node that has passed its health check.

use super::*;
use crate::observed::StartingPod;

/// Adds a Pod that has been waiting on a Node for some seconds.
fn with_pod(mut case: Case, node: &str, seconds: i64, problem: Option<&str>) -> Case {
    case.view().starting.push(StartingPod {
        workload: "default/db".to_owned(),
        name: "default/db-0".to_owned(),
        node: node.to_owned(),
        since: at(NOW - seconds),
        problem: problem.map(str::to_owned),
    });
    case
}

fn after_w01(next: &str, seconds: i64, problem: Option<&str>) -> Case {
    let case = Case::of(&["w-01 updated ready", next]);
    with_pod(case, "w-01", seconds, problem)
}

const NFS: Option<&str> = Some("mount failed");

#[test]
fn the_next_node_waits_for_moved_pods_and_the_updated_one_is_blamed() {
    for (next, seconds, problem, expected) in [
        ("w-02 staged ready", 9, None, &[][..]),
        ("w-02 staged ready", 10, None, &["activate w-02"]),
        ("w-02 staged ready", 299, NFS, &[]),
        ("w-02 staged ready", 300, NFS, &["defer rollback of w-01"]),
        ("cp-01 staged ready", 299, NFS, &[]),
        ("w-02 staged down", 299, NFS, &["activate w-02"]),
        ("w-02 changing ready", 300, NFS, &[]),
        ("w-02 failed ready", 300, NFS, &[]),
        ("w-02 current ready", 300, NFS, &["defer rollback of w-01"]),
    ] {
        let moves = after_w01(next, seconds, problem).moves();
        assert_eq!(moves, expected, "{next}, {seconds} s, {problem:?}");
    }
}

#[test]
fn a_drain_neither_evicts_nor_fails_while_an_updated_node_is_the_cause() {
    let mut case = after_w01("w-02 draining ready", 100, NFS).drained();
    case.view().draining = [("w-02".to_owned(), vec![pod("web")])].into();
    let node = case.machine("w-02").observed_node.as_mut().unwrap();
    node.drain.as_mut().unwrap().since = at(NOW - 400);
    assert_eq!(case.moves(), NOTHING);
    assert_eq!(
        case.waits_for(),
        "w-02 cannot be updated yet: Pods have not started on w-01 since its update; \
         updating w-01: it cannot start the Pod default/db-0: mount failed"
    );
}

#[test]
fn a_workload_that_is_exempt_or_fails_on_an_old_system_too_blames_no_node() {
    let case = || after_w01("w-02 staged ready", 300, NFS);
    assert_eq!(with_pod(case(), "w-02", 1, NFS).moves(), ["activate w-02"]);
    let mut exempt = case();
    exempt.strategy.exempt_from_health_check = vec!["default/db".to_owned()];
    assert_eq!(exempt.moves(), ["activate w-02"]);
}

#[test]
fn no_node_is_rolled_back_late_while_the_cluster_is_paused() {
    let mut case = after_w01("w-02 staged ready", 300, NFS);
    case.paused = true;
    assert_eq!(case.moves(), NOTHING);
}

#[test]
fn the_previous_spec_is_kept_until_the_rollout_ends() {
    assert_eq!(
        moves(&["w-01 updated ready", "w-02 changing ready"]),
        NOTHING
    );
    let ended = ["w-01 updated ready", "w-02 current ready"];
    assert_eq!(moves(&ended), ["forget previous spec of w-01"]);
    let failing = after_w01(ended[1], 1, NFS);
    assert_eq!(failing.moves(), NOTHING);
    assert_eq!(failing.step().state, State::Changing);
}

#[test]
fn a_late_rollback_respects_the_budget_of_workers() {
    for (other, expected) in [
        ("w-02 staged ready", &["renew permit of w-01"][..]),
        ("w-02 staged down", &[]),
    ] {
        let mut case = Case::of(&["w-01 failed ready", other]);
        let blamed = case.machine("w-01");
        blamed.record.failure.as_mut().unwrap().step = FailedStep::PodStart;
        blamed.configuration = ConfigurationState::Behind(Progress {
            error: ApplyError::NotPermitted,
            ..Progress::default()
        });
        assert_eq!(case.moves(), expected, "{other}");
    }
}
