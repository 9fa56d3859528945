//! Disruptions outside the maintenance windows.

use nico_api::kubernetes_cluster::MaintenanceScope::{self, All, Reboots};
use nico_api::node_change::Kind;

use super::*;
use crate::plan::known::certificates::Urgency;
use crate::plan::permitted::window::Closed;

fn outside(scope: MaintenanceScope, worker: &str) -> Case {
    let mut case = Case::of(&["cp-1 current ready", worker]);
    case.closed_window = Some(Closed {
        scope,
        message: "not now".to_owned(),
    });
    case.view().draining.insert("w-1".to_owned(), vec![]);
    case
}

#[test]
fn only_the_disruption_of_a_healthy_node_waits() {
    for (worker, expected) in [
        ("w-1 old ready", "stage w-1"),
        ("w-1 staged-same ready", "activate w-1"),
        ("w-1 staged down", "activate w-1"),
        ("w-1 draining ready", "activate w-1"),
        ("w-1 not-activated ready", "roll back w-1"),
        ("w-1 none missing", "create w-1"),
    ] {
        assert_eq!(outside(All, worker).moves(), [expected], "{worker}");
    }
    let mut case = outside(All, "w-1 staged ready");
    assert_eq!(
        (case.moves(), case.step().state),
        (vec![], State::OutsideWindow)
    );
    assert_eq!(case.waits_for(), "w-1 cannot be updated yet: not now");
    case.machine("w-1").has_old_token = true;
    assert_eq!(case.moves(), ["activate w-1"]);
}

#[test]
fn the_restart_of_an_unhealthy_node_waits_only_if_it_is_for_certificates_that_have_time() {
    for (urgency, waits) in [
        (Urgency::None, false),
        (Urgency::Due, true),
        (Urgency::Urgent, false),
    ] {
        let case = outside(All, "w-1 current down").restarting(&["w-1"], urgency);
        assert_eq!(case.moves().is_empty(), waits, "{urgency:?}");
    }
}

#[test]
fn the_scope_decides_which_changes_wait() {
    fn request(case: &mut Case, urgency: Urgency, reboots: bool) {
        let need = Need {
            id: "id".to_owned(),
            reboots,
            is_requested: true,
            urgency,
        };
        case.restarts.insert("w-1".parse().unwrap(), need);
    }
    fn operate(case: &mut Case, reboots: bool) {
        case.machine("w-1").operations.push(Operation {
            record: NodeChange {
                kind: if reboots { Kind::Reboot } else { Kind::Restart },
                ..NodeChange::default()
            },
            ..Operation::default()
        });
    }
    type Prepare = fn(&mut Case);
    let cases: [(&str, Prepare, [bool; 2]); 9] = [
        ("staged", |_| {}, [true, false]),
        (
            "staged",
            |it| it.machine("w-1").may_reboot = true,
            [true, true],
        ),
        (
            "current",
            |it| request(it, Urgency::None, false),
            [true, false],
        ),
        (
            "current",
            |it| request(it, Urgency::None, true),
            [true, true],
        ),
        (
            "current",
            |it| request(it, Urgency::Due, false),
            [true, false],
        ),
        (
            "current",
            |it| request(it, Urgency::Urgent, false),
            [false, false],
        ),
        ("current", |it| operate(it, false), [true, false]),
        ("current", |it| operate(it, true), [true, true]),
        (
            "current",
            |it| *it = std::mem::replace(it, Case::of(&[])).leaving(&["w-2 current ready"]),
            [true, false],
        ),
    ];
    for (index, (state, prepare, expected)) in cases.into_iter().enumerate() {
        for (scope, waits) in [All, Reboots].into_iter().zip(expected) {
            let mut case = outside(scope, &format!("w-1 {state} ready"));
            prepare(&mut case);
            let is_blocked = case.reasons() == [BlockerReason::OutsideWindow];
            assert_eq!(
                (is_blocked, case.moves().is_empty()),
                (waits, waits),
                "case {index}, {scope:?}"
            );
        }
    }
}
