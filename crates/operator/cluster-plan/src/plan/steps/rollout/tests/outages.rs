//! Tests for rollouts during and after an outage of the workload cluster.

use super::*;

#[test]
fn no_healthy_node_is_disrupted_right_after_an_outage() {
    let back = |mut case: Case, seconds: i64| {
        case.view().recovered_at = Some(at(NOW - seconds));
        case
    };
    for lines in [
        &["cp-01 staged ready"][..],
        &["cp-01 current ready", "w-01 staged ready"],
        &["cp-01 current ready", "w-01 draining ready"],
    ] {
        let drained = || {
            let mut case = Case::of(lines);
            case.view().draining.insert("w-01".to_owned(), vec![]);
            case
        };
        let case = back(drained(), 89);
        assert_eq!(case.moves(), NOTHING, "{lines:?}");
        let waits_for = case.waits_for();
        assert!(
            waits_for.contains("became reachable again at"),
            "{waits_for}"
        );
        assert_eq!(back(drained(), 90).moves().len(), 1, "{lines:?}");
    }
    let leaves = || Case::of(&["cp-01 current ready"]).leaving(&["w-01 current ready"]);
    assert_eq!(back(leaves(), 89).moves(), NOTHING);
    assert_eq!(back(leaves(), 90).moves(), ["remove w-01"]);
    let down = back(Case::of(&["cp-01 current ready", "w-01 staged down"]), 1);
    assert_eq!(down.moves(), ["activate w-01"], "the update may repair it");
}

#[test]
fn no_healthy_node_is_disrupted_while_the_cluster_is_unreachable() {
    let unreachable = |lines: &[&str]| Case::of(lines).unreachable().moves();
    assert_eq!(
        unreachable(&["cp-01 staged ready", "w-01 staged ready"]),
        NOTHING
    );
    assert_eq!(
        unreachable(&["cp-01 staged down", "w-01 staged ready"]),
        ["activate cp-01"]
    );
    // An earlier rollout left the machine in an unknown state, which only an update can repair.
    let mut case = Case::of(&["cp-01 staged ready"]).unreachable();
    case.members[0].record.changing_since = Some(at(NOW - 100));
    assert_eq!(case.moves(), ["activate cp-01"]);
}

#[test]
fn a_drain_that_an_outage_interrupts_does_not_hold_up_the_repair_of_its_node() {
    let unreachable = |line| Case::of(&[line]).unreachable().moves();
    assert_eq!(unreachable("cp-01 draining down"), ["activate cp-01"]);
    assert_eq!(unreachable("cp-01 draining ready"), NOTHING);
}

#[test]
fn a_fix_reaches_the_next_control_plane_node_while_the_first_waits_for_a_quorum() {
    let case = |local: LocalEtcd, unreachable: usize| {
        let members = [
            ("cp-01", Unhealthy),
            ("cp-02", Unhealthy),
            ("cp-03", Unhealthy),
        ];
        let lines = [
            "cp-01 changing down",
            "cp-02 staged down",
            "cp-03 staged down",
        ];
        let mut case = Case::of(&lines)
            .observed(Distribution::K3s, &members)
            .unreachable();
        if let Workload::Unreachable { since, .. } = &mut case.workload {
            *since = at(NOW - 60);
        }
        case.peers()[0].is_leader = false;
        case.etcd.as_mut().unwrap().is_leaderless = true;
        case.host("cp-01").etcd = local;
        case.members[0].configuration = ConfigurationState::Behind(Progress {
            step: Some(nico_api::nixos_configuration::Step::Activate),
            ..Progress::default()
        });
        for name in &["cp-03", "cp-02"][..unreachable] {
            case.host(name).inspection = Some(Err("no route to host".to_owned()));
        }
        case
    };
    let moves = |local, unreachable| case(local, unreachable).moves();
    let running = || LocalEtcd::Running(nico_etcd::Report::default());
    assert_eq!(moves(running(), 0), ["activate cp-02"]);
    assert_eq!(moves(running(), 2), NOTHING, "no quorum is possible");
    assert_eq!(moves(LocalEtcd::Down(String::new()), 0), NOTHING);

    let mut with_deleted_machine = case(running(), 1);
    with_deleted_machine.peers().push(Peer::default());
    assert_eq!(
        with_deleted_machine.moves(),
        NOTHING,
        "two of four are no quorum"
    );
}

/// Three control plane nodes with a staged fix, and no working API server. `cp-01` failed before the others.
fn stopped_control_plane(first: EtcdMember, data: LocalEtcd) -> Case {
    let members = [("cp-01", first), ("cp-02", Unhealthy), ("cp-03", Unhealthy)];
    let lines = [
        "cp-01 staged down",
        "cp-02 staged ready",
        "cp-03 staged ready",
    ];
    let mut case = Case::of(&lines)
        .observed(Distribution::K3s, &members)
        .unreachable();
    case.peers()[0].is_leader = false;
    for (name, _) in members {
        case.host(name).api_server = ApiServer::NotReady("connection refused".to_owned());
        case.host(name).etcd = LocalEtcd::Down("connection refused".to_owned());
    }
    case.host("cp-01").etcd = data;
    case
}

#[test]
fn a_fix_goes_first_to_the_nodes_that_can_restore_the_quorum() {
    let stopped = || LocalEtcd::Down(String::new());
    for (member, data, expected) in [
        (Unhealthy, stopped(), "activate cp-01"),
        (Unhealthy, LocalEtcd::NoData, "activate cp-02"),
        (Joining, stopped(), "activate cp-02"),
    ] {
        let case = stopped_control_plane(member, data.clone());
        assert_eq!(case.moves(), [expected], "{member:?} {data:?}");
    }
}

#[test]
fn a_node_without_data_waits_for_a_cluster_to_join_unless_all_data_is_lost() {
    for (others, expected) in [
        (LocalEtcd::Down(String::new()), &[][..]),
        (LocalEtcd::Unknown, &[]),
        (LocalEtcd::NoData, &["activate cp-01"]),
    ] {
        let mut case = stopped_control_plane(Unhealthy, LocalEtcd::NoData);
        for name in ["cp-02", "cp-03"] {
            case.machine(name).host.is_available = false;
            case.host(name).etcd = others.clone();
        }
        assert_eq!(case.moves(), expected, "{others:?}");
        let is_explained = case.waits_for().contains("it has no etcd data");
        assert_eq!(is_explained, expected.is_empty(), "{}", case.waits_for());
    }
}

#[test]
fn the_last_member_gets_a_commit_only_if_no_lost_node_awaits_its_health_check() {
    for (is_same_commit, is_unverified, expected) in [
        (true, true, &[][..]),
        (false, true, &[]),
        (false, false, &["activate cp-03"]),
    ] {
        let mut case = stopped_control_plane(Unhealthy, LocalEtcd::Unknown);
        case.etcd.as_mut().unwrap().is_leaderless = true;
        for lost in ["cp-01", "cp-02"] {
            case.machine(lost).host.is_available = false;
            *case.host(lost) = Evidence {
                inspection: Some(Err("no route to host".to_owned())),
                ..Evidence::default()
            };
        }
        case.members[0].runs_commit = is_same_commit;
        case.members[0].record.changing_since = is_unverified.then(|| at(NOW - 100));
        case.host("cp-03").etcd = LocalEtcd::Running(nico_etcd::Report::default());
        assert_eq!(case.moves(), expected);
    }
}

#[test]
fn a_worker_of_which_nothing_is_known_is_not_rebooted_during_an_outage() {
    let mut case = Case::of(&["cp-01 current ready", "w-01 current down"]).unreachable();
    case.members[1].operations.push(Operation::default());
    assert_eq!(case.moves(), ["reboot w-01"]);
    case.members[1].node = NodeState::Unknown { was_ready: false };
    assert_eq!(case.moves(), NOTHING);
}

#[test]
fn a_second_node_gets_an_unverified_commit_only_if_the_quorum_may_need_it() {
    for (third, expected) in [
        ("cp-03 staged ready", &[][..]),
        ("cp-03 staged down", &["activate cp-02"]),
    ] {
        let lines = [
            "cp-01 activated down",
            "cp-02 staged down",
            third,
            "cp-04 staged ready",
            "cp-05 staged ready",
        ];
        let case = Case::of(&lines).unreachable();
        assert_eq!(case.moves(), expected, "{third}");
    }
}

#[test]
fn an_unverified_commit_reaches_another_running_member_only_if_enough_members_run() {
    let running = || LocalEtcd::Running(nico_etcd::Report::default());
    let stopped = LocalEtcd::Down(String::new());
    for (third, expected) in [(running(), &["activate cp-02"][..]), (stopped, &[])] {
        let lines = [
            "cp-01 activated ready",
            "cp-02 staged ready",
            "cp-03 current ready",
        ];
        let members = ["cp-01", "cp-02", "cp-03", "cp-04"].map(|it| (it, Unhealthy));
        let mut case = Case::of(&lines)
            .observed(Distribution::K3s, &members)
            .unreachable();
        if let Workload::Unreachable { since, .. } = &mut case.workload {
            *since = at(NOW - 60);
        }
        case.peers()[0].is_leader = false;
        case.etcd.as_mut().unwrap().is_leaderless = true;
        for (name, etcd) in [("cp-01", running()), ("cp-02", running()), ("cp-03", third)] {
            case.host(name).api_server = ApiServer::NotReady("etcd failed".to_owned());
            case.host(name).etcd = etcd;
        }
        assert_eq!(case.moves(), expected);
    }
}
