//! Tests for the disruption check that updates and reboots share, and for the state of a rollout.

use super::*;

const THREE: [(&str, EtcdMember); 3] = [("cp-01", Healthy), ("cp-02", Healthy), ("cp-03", Healthy)];

fn request_reboot(case: &mut Case, index: usize) -> &mut Operation {
    case.members[index].operations.push(Operation::default());
    &mut case.members[index].operations[0]
}

#[test]
fn a_control_plane_node_with_a_failed_api_server_blocks_the_others_and_is_repaired_first() {
    let with_failed_second = |second| {
        let lines = ["cp-01 staged ready", second, "cp-03 staged ready"];
        let mut case = Case::of(&lines).observed(Distribution::Kubeadm, &THREE);
        case.host("cp-02").api_server = ApiServer::NotReady("refused".to_owned());
        case
    };
    let case = with_failed_second("cp-02 current ready");
    assert_eq!(case.moves(), NOTHING);
    assert_eq!(case.reasons(), [BlockerReason::ControlPlaneUnhealthy]);
    assert_eq!(case.step().state, State::Unhealthy);
    let mut case = with_failed_second("cp-02 staged ready");
    assert_eq!(case.moves(), ["activate cp-02"]);
    case.host("cp-02").has_just_failed = true;
    assert_eq!(case.moves(), NOTHING, "the API server may only be slow");
}

#[test]
fn an_update_that_caused_an_outage_does_not_reach_a_second_control_plane_node() {
    let lines = ["cp-01 activated ready", "cp-02 staged ready"];
    let mut case = Case::of(&lines)
        .observed(Distribution::K3s, &THREE[..2])
        .unreachable();
    case.host("cp-01").etcd = LocalEtcd::Down("refused".to_owned());
    case.host("cp-02").api_server = ApiServer::NotReady("etcd failed".to_owned());
    assert_eq!(case.moves(), NOTHING);
}

#[test]
fn a_reboot_waits_for_the_same_blockers_as_an_update() {
    let lines = [
        "cp-01 current ready",
        "cp-02 current ready",
        "cp-03 current ready",
    ];
    let mut case = Case::of(&lines).observed(Distribution::K3s, &THREE);
    request_reboot(&mut case, 0);
    request_reboot(&mut case, 1);
    assert_eq!(case.moves(), ["reboot cp-01"]);
    assert_eq!(
        case.waits_for(),
        "cp-02 cannot be restarted yet: cp-01 must finish restarting first"
    );
    case.peers()[2].problem = Some("has the alarm NOSPACE".to_owned());
    assert_eq!(case.moves(), NOTHING);
    assert_eq!(case.reasons(), [BlockerReason::EtcdMemberUnhealthy; 2]);
}

#[test]
fn a_rebooted_worker_uses_the_budget_until_it_has_passed_the_health_check() {
    let mut case = Case::of(&["w-01 current ready", "w-02 staged ready"]);
    request_reboot(&mut case, 0).record.changing_since = Some(at(0));
    assert_eq!(case.moves(), NOTHING);
    assert_eq!(case.reasons(), [BlockerReason::MaxUnavailable]);
    case.members[0].operations[0].finished_at = Some(at(NOW - 1));
    assert_eq!(case.moves(), ["record health after reboot of w-01"]);
    case.members[0].operations[0].record.health_check.phase = Phase::Passed;
    assert_eq!(case.moves(), ["activate w-02"]);
}

#[test]
fn a_rollout_is_not_finished_while_a_node_is_updating_staging_or_joining() {
    let case = Case::of(&["cp-01 changing ready", "w-01 staging ready"]);
    assert_eq!(case.step().state, State::Changing);
    let joining = Case::of(&["cp-01 current ready", "w-01 new down"]);
    assert_eq!(joining.step().state, State::Joining);
}

#[test]
fn a_dead_machine_in_maintenance_blocks_no_update() {
    for state in ["staging", "staged"] {
        let line = format!("w-01 {state} down");
        let mut case = Case::of(&["cp-01 staged ready", &line]);
        case.members[1].host.is_available = false;
        if let ConfigurationState::Staging(progress) = &mut case.members[1].configuration {
            progress.error = ApplyError::None;
        }
        assert_eq!(case.moves(), ["activate cp-01"], "{state}");
    }
}

#[test]
fn a_rollback_waits_while_the_quorum_needs_the_member() {
    for (third, rolls_back) in [(Healthy, true), (Unhealthy, false)] {
        let lines = [
            "cp-01 activated ready",
            "cp-02 staged ready",
            "cp-03 staged ready",
        ];
        let members = [THREE[0], THREE[1], ("cp-03", third)];
        let mut case = Case::of(&lines).observed(Distribution::Kubeadm, &members);
        case.host("cp-01").api_server = ApiServer::NotReady("refused".to_owned());
        case.members[0].record.changing_since = Some(at(NOW - 1000));
        let has_rollback = case.moves().contains(&"roll back cp-01".to_owned());
        assert_eq!(has_rollback, rolls_back);
        assert_eq!(
            case.reasons().contains(&BlockerReason::EtcdQuorumAtRisk),
            !rolls_back
        );
    }
}

#[test]
fn node_readiness_decides_the_quorum_check_if_no_etcd_members_are_visible() {
    for (third, activates) in [("cp-03 current ready", true), ("cp-03 current down", false)] {
        let mut case = Case::of(&["cp-01 staged ready", "cp-02 current ready", third]);
        case.members[0].record.changing_since = Some(at(NOW - 10));
        let has_activation = case.moves().contains(&"activate cp-01".to_owned());
        assert_eq!(has_activation, activates, "{third}");
    }
}

#[test]
fn a_node_that_is_down_blocks_updates_even_if_its_configuration_was_lost() {
    for (staged, lost, reason) in [
        (
            "w-01 staged ready",
            "w-02 new down",
            BlockerReason::MaxUnavailable,
        ),
        (
            "w-01 staged ready",
            "w-02 none down",
            BlockerReason::MaxUnavailable,
        ),
        (
            "cp-02 staged ready",
            "cp-03 none down",
            BlockerReason::ControlPlaneUnhealthy,
        ),
    ] {
        let mut case = Case::of(&["cp-01 current ready", staged, lost]);
        case.members[2].host.is_available = lost.contains("new");
        let moves = case.moves();
        assert!(!moves.iter().any(|it| it.starts_with("activate")), "{lost}");
        case.excluded = case.members.split_off(2);
        assert_eq!(case.reasons(), [reason], "{lost}");
    }
}

#[test]
fn an_etcd_leader_is_not_restarted_while_the_other_members_appear_unhealthy() {
    let lines = [
        "cp-01 staged down",
        "cp-02 current ready",
        "cp-03 current ready",
    ];
    let members = [THREE[0], ("cp-02", Unhealthy), ("cp-03", Unhealthy)];
    let mut case = Case::of(&lines).observed(Distribution::Kubeadm, &members);
    assert_eq!(case.reasons(), [BlockerReason::EtcdQuorumAtRisk]);
    case.peers()[0].is_leader = false;
    assert_eq!(case.moves(), ["activate cp-01"]);
}

#[test]
fn a_voter_that_lost_its_configuration_is_readopted_without_a_restart() {
    for third in [Healthy, Unhealthy] {
        let lines = [
            "cp-01 current ready",
            "cp-02 current ready",
            "cp-03 none down",
        ];
        let members = [THREE[0], THREE[1], ("cp-03", third)];
        let case = Case::of(&lines).observed(Distribution::Kubeadm, &members);
        assert_eq!(case.moves(), ["readopt cp-03"]);
    }
}

#[test]
fn a_worker_that_is_down_and_has_lost_its_configuration_is_not_activated_like_a_new_one() {
    let case = Case::of(&["cp-01 current ready", "w-01 staged ready", "w-02 none down"]);
    assert_eq!(case.moves(), ["readopt w-02"]);
}

#[test]
fn a_control_plane_node_with_a_ready_node_blocks_the_others_until_its_join_is_confirmed() {
    let with_third = |third| Case::of(&["cp-01 staged ready", "cp-02 staged ready", third]);
    assert_eq!(
        with_third("cp-03 current ready").moves(),
        ["activate cp-01"]
    );
    let mut case = with_third("cp-03 new ready");
    for member in &mut case.members {
        member.runs_commit = true;
    }
    assert_eq!(case.moves(), NOTHING);
    assert_eq!(case.reasons(), [BlockerReason::AnotherChangeFirst]);
}

#[test]
fn a_reinstalled_control_plane_node_does_not_rejoin_while_another_one_joins() {
    for (third, expected) in [
        ("cp-03 current ready", &["activate cp-02"][..]),
        ("cp-03 new-staged down", &["join cp-03"]),
        ("cp-03 new down", &[]),
    ] {
        let mut case = Case::of(&["cp-01 current ready", "cp-02 staged down", third])
            .observed(Distribution::K3s, &[("cp-01", Healthy)]);
        case.host("cp-02").etcd = LocalEtcd::NoData;
        assert_eq!(case.moves(), expected, "{third}");
    }
}

#[test]
fn a_worker_that_is_still_an_etcd_voter_restarts_only_if_the_quorum_holds() {
    for (second, expected) in [(Healthy, &["activate w-01"][..]), (Unhealthy, &[])] {
        let lines = [
            "cp-01 current ready",
            "cp-02 current ready",
            "w-01 staged ready",
        ];
        let members = [("cp-01", Healthy), ("cp-02", second), ("w-01", Healthy)];
        let case = Case::of(&lines).observed(Distribution::K3s, &members);
        assert_eq!(case.moves(), expected, "{second:?}");
    }
}
