//! Shows that an unknown fact never permits more than either of its values, unless a repair rule applies.

use std::collections::BTreeSet;

use super::*;
use crate::plan::known::facts::Truth;
use crate::plan::known::facts::Truth::{No, Unknown, Yes};

const FACTS: [&str; 4] = ["serves", "is_member", "has_data", "has_joined"];

/// The states of a machine, with the disruptions that the planner may request in each.
const STATES: [(&str, &[&str]); 17] = [
    ("current ready", &["reboot", "reconfigure", "remove member"]),
    ("current down", &["reboot", "reconfigure", "remove member"]),
    ("staged ready", &["update"]),
    ("staged down", &["update"]),
    ("draining ready", &["update"]),
    ("drifted down", &["update", "delete node"]),
    ("changing ready", &["resume", "roll back"]),
    ("activated down", &["resume", "roll back"]),
    ("none missing", &["join"]),
    ("none down", &["join", "delete node"]),
    ("new ready", &["join", "delete node"]),
    ("new down", &["join", "delete node"]),
    ("new-staged missing", &["join"]),
    ("new-staged down", &["join", "delete node"]),
    ("leaving ready", &["remove", "delete node"]),
    ("leaving down", &["remove", "delete node"]),
    ("leaving missing", &["remove"]),
];

/// The clusters of two given machines beside healthy ones: with and without a member list, and in an outage.
fn clusters(lines: &[String]) -> Vec<(&'static str, Case)> {
    let build = || {
        let all = lines.iter().map(String::as_str);
        let (leaving, staying): (Vec<_>, Vec<_>) = all.partition(|it| it.contains("leaving"));
        let leaving = Vec::from_iter(leaving.iter().map(|it| it.replace("leaving", "current")));
        let mut case =
            Case::of(&staying).leaving(&Vec::from_iter(leaving.iter().map(String::as_str)));
        for line in lines.iter().filter(|it| it.starts_with("cp")) {
            case.host(&line[..5]).etcd = match line.rsplit(' ').next() {
                Some("ready") => LocalEtcd::Running(nico_etcd::Report::default()),
                Some("down") => LocalEtcd::Down(String::new()),
                _ => LocalEtcd::NoData,
            };
        }
        case
    };
    let members = lines
        .iter()
        .rev()
        .filter(|it| it.starts_with("cp") && !it.ends_with("missing"));
    let health = |line: &str| {
        if line.ends_with("ready") {
            Healthy
        } else {
            Unhealthy
        }
    };
    let members = Vec::from_iter(members.map(|it| (&it[..5], health(it))));
    let listed = || build().observed(Distribution::K3s, &members);
    vec![
        ("no member list", build()),
        ("a member list", listed()),
        ("an outage", build().unreachable()),
        ("an outage with a member list", listed().unreachable()),
    ]
}

/// The four facts with one of them replaced, and no repair rule.
fn replace(old: Facts, fact: usize, value: Truth) -> Facts {
    let mut values = [old.serves, old.is_member, old.has_data, old.has_joined];
    values[fact] = value;
    let mut new = Facts::default();
    [new.serves, new.is_member, new.has_data, new.has_joined] = values;
    new
}

/// Whether the check permits a disruption of the first machine.
fn is_permitted(input: &RolloutInput<'_>, disruption: &str) -> bool {
    let mut machines = input.machines.iter().chain(input.leaving);
    let machine = machines
        .find(|it| it.machine.as_str().ends_with("01"))
        .unwrap();
    let reboot = Operation::default();
    let disruption = match (disruption, input.peer_of(machine)) {
        ("join", _) => Disruption::Join(machine),
        ("update", _) => Disruption::Update(machine),
        ("resume", _) => Disruption::Resume(machine),
        ("reconfigure", _) => Disruption::Reconfigure(machine),
        ("roll back", _) => Disruption::RollBack(machine),
        ("reboot", _) => Disruption::Operation(machine, &reboot),
        ("remove", _) => Disruption::Remove(machine),
        ("delete node", _) => Disruption::DeleteNode(machine),
        ("remove member", Some(peer)) => Disruption::RemoveMember(peer),
        ("remove member", None) => return false,
        _ => panic!("{disruption}"),
    };
    let blockers = disruption::check(&ClusterState::new(input), disruption).err();
    // Staging finds a bad build early, but protects no node. Nothing is staged on a machine that may never have joined.
    (blockers.iter().flatten()).all(|it| matches!(it, Blocker::OthersNotStaged(_)))
}

#[test]
fn what_an_unknown_fact_permits_is_permitted_whatever_its_value() {
    let mut machines = vec![];
    for role in ["cp", "w"] {
        machines.extend(STATES.map(|(state, disruptions)| (role, state, disruptions)));
    }
    let (mut violations, mut blocked_by_unknown) = (vec![], BTreeSet::new());
    for &(role, state, disruptions) in &machines {
        for (other_role, other_state, _) in &machines {
            let lines = [
                format!("{role}-01 {state}"),
                format!("{other_role}-02 {other_state}"),
                "cp-03 current ready".to_owned(),
                "cp-04 current ready".to_owned(),
            ];
            for (setting, case) in clusters(&lines).into_iter().chain(clusters(&lines[..3])) {
                for (number, fact) in (0..FACTS.len()).flat_map(|it| [("01", it), ("02", it)]) {
                    // While the API responds, the Node shows whether a machine without a configuration has joined.
                    let is_absent = lines
                        .iter()
                        .any(|it| it.contains(&format!("{number} none")));
                    if FACTS[fact] == "has_joined" && is_absent && case.workload.view().is_some() {
                        continue;
                    }
                    for disruption in disruptions {
                        let [unknown, yes, no] = [Unknown, Yes, No].map(|value| {
                            let edit = |it: &mut MachineState| {
                                if it.machine.as_str().ends_with(number) {
                                    it.facts = replace(it.facts, fact, value);
                                }
                            };
                            case.with_input(edit, |input| is_permitted(input, disruption))
                        });
                        let (fact, size) = (FACTS[fact], case.members.len() + case.leaving.len());
                        if unknown && !(yes && no) {
                            violations.push(format!(
                                "{disruption}: {fact} of {number} in {:?}, {setting} {yes} {no}",
                                &lines[..size]
                            ));
                        } else if !unknown && (yes || no) {
                            blocked_by_unknown.insert(fact);
                        }
                    }
                }
            }
        }
    }
    assert!(violations.is_empty(), "{}", violations.join("\n"));
    assert_eq!(blocked_by_unknown, BTreeSet::from(FACTS));
}
