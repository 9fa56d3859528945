//! Tables of observations, and the facts that follow from them.

use nico_distribution::{ApiServer, LocalEtcd, Service};

use super::Repair::{ApiServerWorks, Reinstalled, WaitsToJoin};
use super::*;
use crate::plan::known::etcd::{Membership, Peer};
use crate::plan::known::evidence::Evidence;
use crate::plan::known::readiness::NodeState;
use crate::plan::steps::rollout::tests::{member, reinstalled};

fn facts(line: &str, circumstances: &str) -> Facts {
    let (mut machine, mut host, mut etcd) = (member(line), Evidence::default(), None);
    let list = |name: &str, is_up| Membership {
        peers: vec![Peer {
            id: Some(nico_etcd::MemberId(1)),
            machine: name.parse().ok(),
            is_up,
            ..Peer::default()
        }],
        ..Membership::default()
    };
    for word in circumstances.split_whitespace() {
        match word {
            "outage" => machine.is_fresh = false,
            "never-reached" => machine.node = NodeState::NotQueried,
            "api-fails" => host.api_server = ApiServer::NotReady(String::new()),
            "api-ready" => host.api_server = ApiServer::Ready,
            "scheduler-fails" => host.component_problem = Some(String::new()),
            "just-now" => host.has_just_failed = true,
            "nodeless" => machine.host.is_nodeless = true,
            "inspected" => host.inspection = Some(Ok(())),
            "stopped" => host.service = Service::Stopped,
            "running" => host.etcd = LocalEtcd::Running(nico_etcd::Report::default()),
            "no-ssh" => host.inspection = Some(Err(String::new())),
            "data" => host.etcd = LocalEtcd::Down(String::new()),
            "no-data" => host.etcd = LocalEtcd::NoData,
            "reinstalled" => host = reinstalled(),
            "new-id" => host.has_new_machine_id = true,
            "listed" => etcd = Some(list(machine.machine.as_str(), true)),
            "unlisted" => etcd = Some(list("other", true)),
            "no-quorum" => etcd = Some(list("other", false)),
            _ => panic!("{word}"),
        }
    }
    Facts::of(&machine, &host, etcd.as_ref())
}

#[test]
fn only_current_and_consistent_evidence_tells_whether_a_machine_serves() {
    for (line, circumstances, serves, repair) in [
        ("cp current ready", "", Yes, None),
        ("cp current down", "", No, None),
        ("cp current ready", "outage", Unknown, None),
        ("cp current ready", "reinstalled", Unknown, None),
        ("cp current down", "outage", Unknown, Some(LastSeenDown)),
        ("w current down", "outage", Unknown, Some(LastSeenDown)),
        ("w current down", "outage stopped", No, None),
        ("cp current down", "outage api-ready", Unknown, None),
        ("cp current ready", "api-fails just-now", Unknown, None),
        (
            "cp current ready",
            "api-fails",
            Unknown,
            Some(FailedControlPlane),
        ),
        (
            "cp current down",
            "nodeless no-ssh",
            Unknown,
            Some(NoAnswer),
        ),
        (
            "cp current ready",
            "api-ready scheduler-fails just-now",
            Unknown,
            None,
        ),
        (
            "cp current ready",
            "api-ready scheduler-fails",
            Unknown,
            Some(FailedControlPlane),
        ),
        ("cp activated ready", "", Unknown, Some(UnverifiedChange)),
        (
            "cp current ready",
            "never-reached",
            Unknown,
            Some(NeverReached),
        ),
    ] {
        let facts = facts(line, circumstances);
        let rules = [
            NeverReached,
            LastSeenDown,
            NoAnswer,
            FailedControlPlane,
            UnverifiedChange,
        ];
        let applied = Vec::from_iter(rules.into_iter().filter(|it| facts.has(*it)));
        assert_eq!(
            (facts.serves, applied),
            (serves, Vec::from_iter(repair)),
            "{line}: {circumstances}"
        );
    }
}

#[test]
fn a_repair_rule_applies_only_in_its_own_situation() {
    for (rule, line, circumstances, applies) in [
        (ApiServerWorks, "cp current ready", "outage api-ready", true),
        (ApiServerWorks, "cp current ready", "outage", false),
        (
            FailedControlPlane,
            "cp current down",
            "outage api-fails",
            true,
        ),
        (EtcdRuns, "cp current down", "running", true),
        (EtcdRuns, "cp current down", "data", false),
        (NodeOnly, "cp current ready", "inspected", true),
        (NodeOnly, "cp current ready", "no-ssh", false),
        (NodeOnly, "w current ready", "", true),
        (NodeOnly, "w drifted down", "new-id", false),
        (WaitsToJoin, "cp new-staged missing", "", true),
        (WaitsToJoin, "cp new-staged missing", "listed", false),
        (WaitsToJoin, "cp current missing", "unlisted", false),
        (Reinstalled, "w drifted down", "reinstalled", true),
        (Reinstalled, "w drifted down", "new-id", false),
    ] {
        let facts = facts(line, circumstances);
        assert_eq!(
            facts.has(rule),
            applies,
            "{rule:?}, {line}: {circumstances}"
        );
    }
}

#[test]
fn missing_records_do_not_make_a_machine_new_or_end_its_membership() {
    for (line, circumstances, expected) in [
        ("cp none missing", "unlisted no-data", [No, No, No]),
        ("cp none missing", "listed data", [Yes, Yes, Yes]),
        ("cp none missing", "listed no-data", [Yes, No, No]),
        (
            "cp none missing",
            "no-quorum data outage",
            [Unknown, Yes, Unknown],
        ),
        ("cp new-failed down", "listed data", [Yes, Yes, Yes]),
        ("w new-failed ready", "listed data", [Yes, Yes, Yes]),
        ("w none down", "", [No, Unknown, Yes]),
        ("w none down", "reinstalled", [No, No, No]),
        ("w new down", "", [No, Unknown, Unknown]),
    ] {
        let facts = facts(line, circumstances);
        assert_eq!(
            [facts.is_member, facts.has_data, facts.has_joined],
            expected,
            "{line}: {circumstances}"
        );
    }
}

#[test]
fn a_host_that_shows_nothing_of_etcd_may_still_run_a_member() {
    for (circumstances, has_stopped_etcd, may_hide_member, may_restore_member) in [
        ("inspected running", false, false, true),
        ("inspected data", true, false, true),
        ("inspected no-data", false, false, false),
        ("inspected", false, true, true),
        ("inspected unlisted", false, false, true),
        ("no-ssh", false, true, false),
        ("", false, true, true),
    ] {
        let facts = facts("cp new missing", circumstances);
        assert_eq!(
            facts.has_stopped_etcd(),
            has_stopped_etcd,
            "{circumstances}"
        );
        assert_eq!(facts.may_hide_member(), may_hide_member, "{circumstances}");
        assert_eq!(
            facts.may_restore_member(),
            may_restore_member,
            "{circumstances}"
        );
    }
}
