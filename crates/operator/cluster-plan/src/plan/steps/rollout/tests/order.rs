//! Tests for the order in which machines are updated, and for pausing a rollout.

use super::*;

#[test]
fn workers_are_updated_one_at_a_time_before_control_plane_nodes() {
    let table: &[(&[&str], &[&str])] = &[
        (
            &[
                "cp-01 staged ready",
                "w-01 staged ready",
                "w-02 staged ready",
            ],
            &["activate w-01"],
        ),
        (
            &[
                "cp-01 staged ready",
                "w-01 changing down",
                "w-02 staged ready",
            ],
            &[],
        ),
        (
            &[
                "cp-01 staged ready",
                "w-01 verified ready",
                "w-02 staged ready",
            ],
            &["complete w-01"],
        ),
        (
            &[
                "cp-01 staged ready",
                "w-01 current ready",
                "w-02 staged ready",
            ],
            &["activate w-02"],
        ),
        (
            &[
                "cp-01 staged ready",
                "cp-02 staged ready",
                "w-01 current ready",
            ],
            &["activate cp-01"],
        ),
        (
            &[
                "cp-01 current ready",
                "cp-02 staged ready",
                "w-01 current ready",
            ],
            &["activate cp-02"],
        ),
        (&["cp-01 current ready", "w-01 current ready"], &[]),
    ];
    for (lines, expected) in table {
        assert_eq!(moves(lines), *expected, "{lines:?}");
    }
}

#[test]
fn an_explicit_order_is_respected() {
    let mut case = Case::of(&["cp-01 staged ready", "w-01 staged ready"]);
    case.strategy.order = RolloutOrder::ControlPlaneFirst;
    assert_eq!(case.moves(), ["activate cp-01"]);
    let mut case = Case::of(&["cp-01 changing ready", "w-01 staged ready"]);
    case.strategy.order = RolloutOrder::ControlPlaneFirst;
    assert_eq!(case.moves(), NOTHING);
}

#[test]
fn a_machine_that_is_down_is_updated_first() {
    assert_eq!(
        moves(&[
            "cp-01 staged ready",
            "w-01 staged ready",
            "w-02 staged down"
        ]),
        ["activate w-02"]
    );
    assert_eq!(
        moves(&[
            "cp-01 staged ready",
            "cp-02 staged down",
            "w-01 staged ready"
        ]),
        ["activate cp-02", "activate w-01"]
    );
}

#[test]
fn a_paused_rollout_completes_updates_in_progress_and_starts_no_others() {
    let paused = |lines: &[&str]| {
        let mut case = Case::of(lines);
        case.paused = true;
        case
    };
    assert_eq!(paused(&["w-01 old ready"]).moves(), NOTHING);
    assert_eq!(paused(&["w-01 staged ready"]).step().state, State::Paused);
    let mut draining = paused(&["w-01 draining ready", "w-02 staged ready"]);
    draining.view().draining.insert("w-01".to_owned(), vec![]);
    assert_eq!(draining.moves(), ["activate w-01"]);
    assert_eq!(
        paused(&["w-01 verified ready", "w-02 staged ready"]).moves(),
        ["complete w-01"]
    );
}
