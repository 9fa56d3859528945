//! Tests for machines that get their first configuration.

use super::*;

/// A cluster whose init node is `cp-01`.
fn with_init_node(lines: &[&str]) -> Case {
    let mut case = Case::of(lines);
    case.members[0].disk.initializes = true;
    case
}

#[test]
fn the_init_node_starts_while_the_other_control_plane_nodes_are_staged() {
    let mut case = with_init_node(&[
        "cp-01 none missing",
        "cp-02 none missing",
        "cp-03 new-old down",
        "w-01 none missing",
    ]);
    case.workload = Workload::NotQueried;
    let all = [
        "create cp-01",
        "stage join of cp-02",
        "stage join of cp-03",
        "create w-01",
    ];
    assert_eq!(case.moves(), all);
    let waits = case.step().blocked;
    assert_eq!(
        waits[0].to_string(),
        "cp-02 cannot join yet: waiting for the API server on cp-01"
    );
}

#[test]
fn nothing_is_staged_on_an_installer() {
    let mut case = with_init_node(&["cp-01 new down", "cp-02 none missing"]);
    case.workload = Workload::NotQueried;
    case.members[1].disk.is_wiped = true;
    assert_eq!(case.moves(), NOTHING);
}

#[test]
fn a_control_plane_node_joins_once_the_previous_one_is_a_voter() {
    let etcd = |second| [("cp-01", Healthy), ("cp-02", second)];
    let table: &[(&[&str], EtcdMember, &[&str])] = &[
        (
            &["cp-02 new-staged down", "cp-03 new-staged down"],
            Healthy,
            &["join cp-02"],
        ),
        (&["cp-02 new down", "cp-03 new-staged down"], Joining, &[]),
        (
            &["cp-02 current ready", "cp-03 new-staged down"],
            Joining,
            &[],
        ),
        (
            &["cp-02 current ready", "cp-03 new-staged down"],
            Healthy,
            &["join cp-03"],
        ),
        // A node whose own activation failed does not block the others.
        (
            &["cp-02 new-failed down", "cp-03 new-staged down"],
            Healthy,
            &["join cp-03"],
        ),
    ];
    for (others, second, expected) in table {
        let lines = [&["cp-01 current ready"], *others].concat();
        let mut moves = Case::of(&lines).etcd(&etcd(*second)).moves();
        moves.truncate(1);
        assert_eq!(moves, *expected, "{lines:?}");
    }
}

#[test]
fn no_node_joins_etcd_for_five_seconds_after_a_promotion() {
    let lines = [
        "cp-01 current ready",
        "cp-02 current ready",
        "cp-03 new-staged down",
    ];
    let members = [("cp-01", Healthy), ("cp-02", Healthy)];
    for (seconds, expected) in [
        (0, &[][..]),
        (4, &[]),
        (5, &["join cp-03"]),
        (-3, &["join cp-03"]),
    ] {
        let mut case = Case::of(&lines).etcd(&members);
        case.view().promoted_at = Some(at(NOW - seconds));
        assert_eq!(case.moves(), expected, "{seconds} s");
    }
    let mut alone = Case::of(&["cp-01 current ready", "cp-02 new-staged down"]).etcd(&members[..1]);
    alone.view().promoted_at = Some(at(NOW));
    assert_eq!(alone.moves(), ["join cp-02"]);
}

#[test]
fn a_control_plane_node_that_failed_to_join_during_an_outage_is_staged_again() {
    let lines = [
        "cp-01 current down",
        "cp-02 new-failed down",
        "w-01 new-failed down",
    ];
    assert_eq!(
        Case::of(&lines).unreachable().moves(),
        ["stage join of cp-02"]
    );
}

#[test]
fn the_init_node_gets_a_new_join_target_while_the_next_node_joins() {
    let mut case = Case::of(&[
        "cp-01 current ready",
        "cp-02 new-staged down",
        "cp-03 new-staged down",
    ]);
    case.members[0].disk.has_old_join_target = true;
    assert_eq!(case.moves(), ["retarget cp-01", "join cp-02"]);
}

#[test]
fn a_new_join_target_passes_the_disruption_check() {
    let (ready, down) = ("current ready", "current down");
    for (states, stale, expected) in [
        ([ready; 5], &[0][..], &["retarget cp-01"][..]),
        ([ready, down, ready, ready, ready], &[0], &[]),
        ([ready; 5], &[0, 1], &["retarget cp-01"]),
        (
            [ready, down, ready, ready, ready],
            &[0, 1],
            &["retarget cp-02"],
        ),
        (
            [ready, ready, ready, down, down],
            &[3, 4],
            &["retarget w-01"],
        ),
    ] {
        let names = ["cp-01", "cp-02", "cp-03", "w-01", "w-02"];
        let lines = names.iter().zip(states);
        let lines = Vec::from_iter(lines.map(|(name, state)| format!("{name} {state}")));
        let mut case = Case::of(&Vec::from_iter(lines.iter().map(String::as_str)));
        for &index in stale {
            case.members[index].disk.has_old_join_target = true;
        }
        assert_eq!(case.moves(), expected, "{states:?} {stale:?}");
    }
}

#[test]
fn the_node_of_an_earlier_installation_is_removed_once_it_is_down() {
    for (state, expected) in [("ready", &[][..]), ("down", &["delete node of cp-02"])] {
        let line = format!("cp-02 changing {state}");
        let mut case = Case::of(&["cp-01 current ready", &line]);
        *case.host("cp-02") = reinstalled();
        assert_eq!(case.moves(), expected, "{state}");
    }
}

#[test]
fn a_join_waits_until_the_last_control_plane_runs_the_desired_commit() {
    for (second, joins) in [
        ("cp-02 changing ready", false),
        ("cp-02 current ready", true),
    ] {
        let moves = moves(&["cp-01 current ready", second, "w-01 none missing"]);
        assert_eq!(moves.contains(&"create w-01".to_owned()), joins, "{second}");
    }
}

#[test]
fn no_control_plane_joins_while_another_one_activates_an_update() {
    let lines = [
        "cp-01 current ready",
        "cp-02 changing ready",
        "cp-03 new-staged down",
    ];
    let case = Case::of(&lines).etcd(&[("cp-01", Healthy), ("cp-02", Healthy)]);
    assert_eq!(case.moves(), NOTHING);
}

#[test]
fn a_failed_join_keeps_its_node_while_the_host_cannot_be_inspected() {
    for (error, deletes) in [(None, true), (Some("no route to host"), false)] {
        let mut case = Case::of(&["cp-01 current ready", "cp-02 new-failed down"]);
        case.host("cp-02").inspection = error.map(|it| Err(it.to_owned()));
        let has_deletion = case.moves().contains(&"delete node of cp-02".to_owned());
        assert_eq!(has_deletion, deletes, "{error:?}");
    }
}

#[test]
fn a_join_waits_for_a_running_control_plane_that_has_no_configuration_yet() {
    let mut case = Case::of(&["cp-01 current ready", "w-01 none missing"]);
    case.excluded.push(member("cp-02 none ready"));
    assert_eq!(case.reasons(), [BlockerReason::VersionSkew]);
}

#[test]
fn no_machine_joins_with_a_newer_kubernetes_than_the_control_plane() {
    let with_versions = |runs: Option<&str>, desired: Option<&str>| {
        let mut case = Case::of(&[
            "cp-01 staged ready",
            "cp-02 none missing",
            "w-01 none missing",
        ]);
        case.members[0].configuration = ConfigurationState::Staged(StagedRevision {
            kubernetes_version: desired.map(ToOwned::to_owned),
            is_running: false,
            ..StagedRevision::default()
        });
        let node = case.members[0].observed_node.as_mut().unwrap();
        node.kubelet_version = runs.map(ToOwned::to_owned);
        case.moves()
    };
    let all_join = ["create cp-02", "create w-01"];
    let first = with_versions(Some("v1.31.4+k3s1"), Some("1.32.0"));
    assert_eq!(
        first,
        ["activate cp-01"],
        "existing nodes are updated first"
    );
    let same = with_versions(Some("v1.31.4+k3s1"), Some("1.31.9"));
    assert_eq!(same[..2], all_join);
    assert_eq!(with_versions(None, Some("1.32.0")), ["activate cp-01"]);
    assert_eq!(with_versions(Some("v1.31.4"), None), ["activate cp-01"]);
    let current = [
        "cp-01 current ready",
        "cp-02 none missing",
        "w-01 none missing",
    ];
    assert_eq!(moves(&current), all_join);
}

#[test]
fn the_node_of_a_reinstalled_machine_stays_while_paused_or_without_a_quorum() {
    for (paused, third, expected) in [
        (
            false,
            Healthy,
            &["delete node of cp-02", "remove a member from cp-01"][..],
        ),
        (true, Healthy, &[]),
        (false, Unhealthy, &[]),
    ] {
        let lines = [
            "cp-01 current ready",
            "cp-02 current down",
            "cp-03 current ready",
        ];
        let members = [("cp-01", Healthy), ("cp-02", Unhealthy), ("cp-03", third)];
        let mut case = Case::of(&lines).observed(Distribution::K3s, &members);
        *case.host("cp-02") = reinstalled();
        case.peers()[0].is_leader = third == Healthy;
        case.paused = paused;
        assert_eq!(case.moves(), expected, "{paused} {third:?}");
    }
}
