//! Tests for staging the desired revision before any update starts.

use super::*;

#[test]
fn the_revision_is_staged_everywhere_before_the_first_update() {
    let table: &[(&[&str], &[&str])] = &[
        (
            &["cp-01 old ready", "w-01 old ready"],
            &["stage cp-01", "stage w-01"],
        ),
        (&["cp-01 staged ready", "w-01 old ready"], &["stage w-01"]),
        (&["cp-01 staged ready", "w-01 staging ready"], &[]),
        (
            &["cp-01 staged ready", "w-01 staged ready"],
            &["activate w-01"],
        ),
    ];
    for (lines, expected) in table {
        assert_eq!(moves(lines), *expected, "{lines:?}");
    }
}

#[test]
fn a_flake_that_does_not_evaluate_for_one_node_changes_none() {
    let case = Case::of(&[
        "cp-01 staged ready",
        "w-01 stalled ready",
        "w-02 staged ready",
    ]);
    assert_eq!(case.moves(), NOTHING);
    let State::Failed { machine, .. } = case.step().state else {
        panic!("{:?}", case.step());
    };
    assert_eq!(machine.as_str(), "w-01");
}

#[test]
fn an_unreachable_machine_that_is_down_does_not_block_staging() {
    let mut case = Case::of(&[
        "cp-01 staged ready",
        "w-01 staging down",
        "w-02 staged ready",
    ]);
    assert_eq!(case.moves(), NOTHING, "w-01 uses up the budget");
    assert_eq!(case.step().state, State::Unhealthy);
    case.strategy.max_unavailable_workers =
        k8s_openapi::apimachinery::pkg::util::intstr::IntOrString::Int(2);
    assert_eq!(case.moves(), ["activate w-02"]);
}
