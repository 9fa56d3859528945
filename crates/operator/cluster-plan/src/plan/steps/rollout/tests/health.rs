//! Tests the health check: a node counts as updated only if it is seen healthy after its activation.

use super::*;
use crate::observed::components::{self, Component, Examination, Kind};

/// A cluster whose first control plane node has renewed its Lease since the activation.
fn with_renewed_lease() -> Case {
    let lines = [
        "cp-01 activated ready",
        "cp-02 staged ready",
        "cp-03 staged ready",
    ];
    let members = [("cp-03", Healthy), ("cp-02", Healthy), ("cp-01", Healthy)];
    let mut case = Case::of(&lines).observed(Distribution::Kubeadm, &members);
    let first = &mut case.members[0];
    first.record.health_check = HealthCheck {
        kubelet_version: Some("1.34.3".to_owned()),
        phase: Phase::AwaitingLease {
            since: at(NOW - 8),
            lease: Some(at(NOW - 11)),
        },
        ..HealthCheck::default()
    };
    let node = first.observed_node.as_mut().unwrap();
    node.lease = Some(at(NOW - 1));
    node.kubelet_version = Some("v1.34.3".to_owned());
    case
}

fn kube_proxy(state: components::State) -> Option<Examination> {
    Some(Ok(vec![Component {
        kind: Kind::DaemonSet,
        name: "kube-system/kube-proxy".to_owned(),
        state,
        restarted: None,
    }]))
}

fn stored_check(case: &Case) -> HealthCheck {
    match case.step().moves.remove(0).1 {
        // The operator may restart at any time, so the check has to survive its annotation.
        Move::Activate(check, _) | Move::RecordHealth(check) => {
            HealthCheck::parse(Some(&check.to_json()))
        }
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_node_is_compared_with_its_state_before_the_activation() {
    let up = |run: &str| kube_proxy(components::State::Up(run.to_owned()));
    let mut before = Case::of(&["w-01 staged ready"]);
    before.members[0].host.components = Some(Err("no answer".to_owned()));
    assert_eq!(before.reasons(), [BlockerReason::StateUnknown]);
    before.members[0].host.components = up("1");

    let mut case = with_renewed_lease();
    case.members[0].record.health_check.before = stored_check(&before).before;
    case.members[0].host.components = kube_proxy(components::State::Down("is down".to_owned()));
    assert_eq!(case.moves(), NOTHING);
    assert!(
        case.waits_for()
            .ends_with("DaemonSet kube-system/kube-proxy is down")
    );

    case.members[0].host.components = up("2");
    case.members[0].record.health_check = stored_check(&case);
    assert_eq!(case.reasons(), [BlockerReason::HealthCheck]);
    case.members[0].host.components = up("3");
    assert!(matches!(
        stored_check(&case).phase,
        Phase::AwaitingLease { .. }
    ));
}

#[test]
fn a_ready_status_from_before_the_update_does_not_advance_the_rollout() {
    let mut case = Case::of(&["w-01 activated ready", "w-02 staged ready"]);
    assert_eq!(case.moves(), ["record health of w-01"]);
    case.members[0].record.health_check.phase = Phase::AwaitingLease {
        since: at(NOW - 40),
        lease: None,
    };
    assert_eq!(case.moves(), NOTHING);
    assert_eq!(case.reasons(), [BlockerReason::HealthCheck]);
}

#[test]
fn a_control_plane_node_is_rolled_back_if_its_api_server_etcd_or_kubelet_version_check_fails() {
    assert_eq!(with_renewed_lease().moves(), ["record health of cp-01"]);
    type Fault = fn(&mut Case);
    let faults: [(Fault, &str); 4] = [
        (
            |case| case.host("cp-01").api_server = ApiServer::NotReady("refused".to_owned()),
            "its API server is not ready: refused",
        ),
        (
            |case| case.host("cp-01").inspection = Some(Err("timed out".to_owned())),
            "its API server cannot be checked",
        ),
        (
            |case| case.peers()[2].problem = Some("does not respond".to_owned()),
            "the etcd member of cp-01 does not respond",
        ),
        (
            |case| {
                case.members[0].record.health_check.kubelet_version = Some("1.35.0".to_owned());
            },
            "reports version 1.34.3, but the system has 1.35.0",
        ),
    ];
    for (fault, message) in faults {
        let mut case = with_renewed_lease();
        fault(&mut case);
        assert_eq!(case.moves(), NOTHING, "{message}");
        assert!(case.waits_for().contains(message), "{}", case.waits_for());
        case.members[0].record.changing_since = Some(at(NOW - 600));
        assert_eq!(case.moves(), ["roll back cp-01"], "{message}");
    }
}

#[test]
fn a_healthy_node_is_rolled_back_after_the_timeout_only_if_its_lease_renewal_is_overdue() {
    let mut case = Case::of(&["w-01 activated ready"]);
    case.members[0].record.changing_since = Some(at(NOW - 5_000));
    assert_eq!(case.moves(), ["record health of w-01"]);
    case.members[0].record.health_check.phase = Phase::AwaitingLease {
        since: at(NOW - 60),
        lease: None,
    };
    assert_eq!(case.moves(), ["roll back w-01"]);
}

#[test]
fn a_machine_that_keeps_its_system_needs_no_health_check() {
    for (line, has_passed) in [
        ("w-01 staged-same ready", true),
        ("w-01 staged ready", false),
    ] {
        let moves = Case::of(&[line]).step().moves;
        let [(_, Move::Activate(check, _))] = &moves[..] else {
            panic!("{moves:?}");
        };
        assert_eq!(check.has_passed(), has_passed, "{line}");
    }
}

#[test]
fn a_worker_with_an_unfinished_update_gets_the_next_revision_first_and_is_drained_if_it_has_pods() {
    let mut case = Case::of(&["w-01 staged ready", "w-02 staged ready"]).drained();
    case.members[1].record.changing_since = Some(at(NOW - 20));
    assert_eq!(case.moves(), ["record health of w-02", "drain w-02"]);
}

#[test]
fn a_skipped_test_is_named_while_the_check_runs() {
    let mut case = Case::of(&["w-01 activated ready"]);
    let before = serde_json::from_str(r#"{"skipped": ["pod-start"]}"#).unwrap();
    case.machine("w-01").record.health_check.before = before;
    assert_eq!(
        case.step().remarks,
        ["the health check of w-01 skips pod-start, which failed before its update"]
    );
}
