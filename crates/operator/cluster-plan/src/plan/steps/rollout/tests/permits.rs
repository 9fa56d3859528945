//! Tests for changes that outlast their permits, and for a user's removal of an etcd member.

use super::*;

const LINES: [&str; 3] = [
    "cp-01 current ready",
    "cp-02 current ready",
    "cp-03 current ready",
];

/// Three control plane nodes, of which the last may have an unhealthy member.
fn cluster(first: &str, third: EtcdMember) -> Case {
    let members = [("cp-01", Healthy), ("cp-02", Healthy), ("cp-03", third)];
    Case::of(&[first, LINES[1], LINES[2]]).observed(Distribution::Kubeadm, &members)
}

fn suspend(machine: &mut MachineState) {
    let progress = Progress {
        error: ApplyError::NotPermitted,
        ..Progress::default()
    };
    machine.configuration = match machine.configuration {
        ConfigurationState::New(_) => ConfigurationState::New(progress),
        _ => ConfigurationState::Behind(progress),
    };
}

#[test]
fn a_suspended_update_rollback_reconfiguration_or_join_is_checked_again() {
    for line in [
        "cp-01 changing ready",
        "cp-01 failed down",
        LINES[0],
        "cp-01 new missing",
    ] {
        let step = match line.contains("new") {
            true => "join cp-01",
            false => "renew permit of cp-01",
        };
        for (third, expected) in [(Healthy, &[step][..]), (Unhealthy, &[])] {
            let mut case = cluster(line, third);
            suspend(&mut case.members[0]);
            assert_eq!(case.moves(), expected, "{line}");
            assert_eq!(
                case.waits_for().contains("etcd"),
                expected.is_empty(),
                "{line}"
            );
        }
    }
}

#[test]
fn a_worker_that_returns_late_counts_the_workers_that_have_failed_since() {
    let mut case = Case::of(&["w-01 changing ready", "w-02 staging down"]);
    suspend(&mut case.members[0]);
    assert_eq!(case.moves(), NOTHING);
    assert!(case.reasons().contains(&BlockerReason::MaxUnavailable));
}

#[test]
fn the_permit_of_a_long_build_is_renewed_before_it_expires() {
    for (seconds, expected) in [(60, &[][..]), (59, &["renew permit of w-01"])] {
        let mut case = Case::of(&[LINES[0], "w-01 new missing"]);
        case.members[1].record.permit = Some(at(NOW + seconds));
        assert_eq!(case.moves(), expected);
    }
}

#[test]
fn a_rollback_that_would_cost_the_quorum_gets_no_permit() {
    let mut case = cluster("cp-01 changing down", Unhealthy);
    case.members[0].record.changing_since = Some(at(0));
    assert_eq!(case.moves(), ["defer rollback of cp-01"]);
}

#[test]
fn an_expired_approval_is_renewed_or_withdrawn() {
    for (expires, third, has_started, expected) in [
        (Some(NOW), Healthy, false, &["reboot cp-01"][..]),
        (Some(NOW), Unhealthy, false, &["withdraw approval of cp-01"]),
        (Some(NOW), Unhealthy, true, &[]),
        (Some(NOW + 1), Unhealthy, false, &[]),
        (None, Unhealthy, false, &[]),
    ] {
        let mut case = cluster(LINES[0], third);
        case.members[0].operations.push(Operation {
            record: NodeChange {
                changing_since: Some(at(0)),
                permit: expires.map(at),
                ..NodeChange::default()
            },
            has_started,
            ..Operation::default()
        });
        assert_eq!(case.moves(), expected, "{expires:?} {third:?}");
    }
}

#[test]
fn a_user_removes_only_a_member_that_neither_a_machine_nor_the_quorum_needs() {
    use BlockerReason::{EtcdMemberInUse, EtcdQuorumAtRisk};
    for (id, has_machine, expected) in [
        (2, true, &[EtcdMemberInUse][..]),
        (3, true, &[EtcdMemberInUse]),
        (2, false, &[EtcdQuorumAtRisk]),
        (3, false, &[]),
    ] {
        let mut case = cluster(LINES[0], Unhealthy);
        case.peers()[id - 1].machine.take_if(|_| !has_machine);
        let etcd_member = case.peers()[id - 1].id;
        case.members[0].operations.push(Operation {
            etcd_member,
            ..Operation::default()
        });
        assert_eq!(case.reasons(), expected, "{id} {has_machine}");
        assert_eq!(
            case.moves() == ["approve removal by cp-01"],
            expected.is_empty()
        );
    }
}

#[test]
fn a_suspended_update_does_not_wait_for_a_join_that_waits_for_it() {
    let mut case = Case::of(&["cp-01 changing ready", "cp-02 new-staged missing"]);
    case.members[0].runs_commit = true;
    suspend(&mut case.members[0]);
    assert_eq!(case.moves(), ["renew permit of cp-01"]);
}
