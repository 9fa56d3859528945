//! Tests for groups, failure domains and taints.

use serde_json::json;

use super::*;

/// Each line has a group, a domain and a worker. The group 0 has a budget of one, and the others of three.
fn case(lines: &str) -> Case {
    let lines = Vec::from_iter(lines.split(", "));
    let mut case = Case::of(&Vec::from_iter(lines.iter().map(|it| &it[3..]))).drained();
    let group =
        json!({"name": "canary", "machineSelector": {}, "maxUnavailable": 1, "soakTime": "1h"});
    case.strategy =
        serde_json::from_value(json!({"maxUnavailableWorkers": 3, "workerGroups": [group]}))
            .unwrap();
    for (machine, line) in case.members.iter_mut().zip(lines) {
        (machine.placement.group, machine.placement.domain) =
            (line[..1].parse().unwrap(), Some(line[1..2].to_owned()));
    }
    case
}

#[test]
fn workers_are_updated_by_group_and_by_domain() {
    for (lines, expected) in [
        (
            "1a w1 staged ready, 0a w2 staged ready, 0a w3 staged ready",
            "drain w2",
        ),
        ("1a w1 staged ready, 0a w2 changing ready", ""),
        ("1a w1 staged ready, 0a w2 staging down", ""),
        ("1a w1 staging down, 0a w2 staged ready", "drain w2"),
        (
            "1a w1 staged ready, 1b w2 staged ready, 1a w3 staged ready",
            "drain w1, drain w3",
        ),
        ("1a w1 staged ready, 1b w2 changing ready", ""),
        ("1a w1 staged down, 0b w2 changing ready", "activate w1"),
    ] {
        assert_eq!(case(lines).moves().join(", "), expected, "{lines}");
    }
}

#[test]
fn a_group_has_its_own_soak_time() {
    let times = case("0a w1 staged ready, 1a w2 staged ready").with_input(
        |_| {},
        |input| {
            Vec::from_iter(
                input
                    .machines
                    .iter()
                    .map(|it| input.soak_time(it).as_secs()),
            )
        },
    );
    assert_eq!(times, [3600, 0]);
}

#[test]
fn only_a_taint_that_evicts_pods_needs_the_disruption_check() {
    let taint = |key, effect| {
        serde_json::from_value(json!({"taints": [{"key": key, "effect": effect}]})).unwrap()
    };
    for (effect, other, is_new, expected) in [
        ("NoSchedule", "down", false, "edit w1, edit w2"),
        ("NoExecute", "ready", false, "drain w1"),
        ("NoExecute", "down", false, ""),
        ("NoExecute", "down", true, "edit w1, edit w2"),
    ] {
        let mut case = case(&format!(
            "0a w1 current ready, 0a w2 current ready, 0a w3 current {other}"
        ));
        for machine in &mut case.members[..2] {
            machine.placement.node = taint("gpu", effect);
            if is_new {
                machine.observed_node.as_mut().unwrap().settings =
                    std::sync::Arc::new(taint(nico_api::labels::UNINITIALIZED, "NoSchedule"));
            }
        }
        assert_eq!(case.moves().join(", "), expected, "{effect} {other}");
    }
}
