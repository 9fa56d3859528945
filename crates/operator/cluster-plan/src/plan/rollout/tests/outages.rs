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
    case.members[0].annotations.changing_since = Some(at(NOW - 100));
    assert_eq!(case.moves(), ["activate cp-01"]);
}
