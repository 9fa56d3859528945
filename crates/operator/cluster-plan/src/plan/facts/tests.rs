//! Tables of observations, and the facts that follow from them.

use super::Repair::{FailedApiServer, LastSeenDown, NeverReached, NoAnswer, UnverifiedChange};
use super::*;
use crate::plan::etcd::Peer;
use crate::plan::rollout::tests::member;

fn facts(line: &str, circumstances: &str) -> Facts {
    let (mut machine, mut etcd) = (member(line), None);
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
            "api-fails" => machine.host.api_server = ApiServer::NotReady(String::new()),
            "api-ready" => machine.host.api_server = ApiServer::Ready,
            "just-now" => machine.host.has_just_failed = true,
            "nodeless" => machine.host.is_nodeless = true,
            "no-ssh" => machine.host.error = Some(String::new()),
            "data" => machine.host.etcd = LocalEtcd::Down(String::new()),
            "no-data" => machine.host.etcd = LocalEtcd::NoData,
            "reinstalled" => machine.disk.is_new = true,
            "listed" => etcd = Some(list("cp", true)),
            "unlisted" => etcd = Some(list("other", true)),
            "no-quorum" => etcd = Some(list("other", false)),
            _ => panic!("{word}"),
        }
    }
    Facts::of(&machine, etcd.as_ref(), false)
}

#[test]
fn only_current_and_consistent_evidence_tells_whether_a_machine_serves() {
    for (line, circumstances, serves, repair) in [
        ("cp current ready", "", Yes, None),
        ("cp current down", "", No, None),
        ("cp current ready", "outage", Unknown, None),
        ("cp current ready", "reinstalled", Unknown, None),
        ("cp current down", "outage", Unknown, Some(LastSeenDown)),
        ("cp current down", "outage api-ready", Unknown, None),
        ("cp current ready", "api-fails just-now", Unknown, None),
        (
            "cp current ready",
            "api-fails",
            Unknown,
            Some(FailedApiServer),
        ),
        (
            "cp current down",
            "nodeless no-ssh",
            Unknown,
            Some(NoAnswer),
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
        assert_eq!(
            (facts.serves, facts.repair),
            (serves, repair),
            "{line}: {circumstances}"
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
        ("w none down", "", [No, Unknown, Yes]),
        ("w none down", "reinstalled", [No, Unknown, No]),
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
