//! Gates before and after the disruption of a node.

use serde_json::json;

use super::*;
use crate::observed::GateResult::{self, Closed, Open, Running};
use crate::plan::known::certificates::Urgency;
use nico_api::node_change::health_check::{self, GateCheck};

fn closed() -> Option<GateResult> {
    Some(Closed("degraded".to_owned()))
}

impl Case {
    /// Adds the gate `ceph` with a timeout of ten minutes, and its result if it has been checked.
    fn gated(mut self, result: Option<GateResult>) -> Self {
        self.strategy.gates = serde_json::from_value(json!([{"name": "ceph"}])).unwrap();
        self.view()
            .gates
            .extend(result.map(|it| ("ceph".to_owned(), it)));
        self
    }

    fn checking(mut self, name: &str, check: GateCheck) -> Self {
        let annotations = &mut self.machine(name).record;
        annotations.changing_since = Some(at(0));
        annotations.health_check.phase = Phase::Passed;
        annotations.health_check.gates = Some(Box::new(check));
        self
    }

    /// The check of the gates that the plan stores; `Some(None)` once it has passed.
    fn recorded(&self) -> Option<Option<Box<GateCheck>>> {
        self.step()
            .moves
            .into_iter()
            .find_map(|(_, step)| match step {
                Move::RecordHealth(check)
                | Move::Activate(check, _)
                | Move::Restart(_, check, _) => Some(check.gates),
                _ => None,
            })
    }
}

fn closed_for(seconds: i64) -> GateCheck {
    let closed = health_check::Closed {
        since: Some(at(NOW - seconds)),
        seconds: 0,
    };
    GateCheck {
        began: Some(at(1)),
        closed: [("ceph".to_owned(), closed)].into(),
        ..GateCheck::default()
    }
}

fn failed() -> GateCheck {
    let failure = Failure {
        attempt: ATTEMPT.to_owned(),
        step: FailedStep::Gate,
        message: "closed".to_owned(),
        ..Failure::default()
    };
    GateCheck {
        failure: Some(failure),
        ..closed_for(600)
    }
}

#[test]
fn an_update_begins_only_while_every_gate_is_open() {
    let case = |result| {
        Case::of(&["cp-1 current ready", "w-1 staged ready"])
            .drained()
            .gated(result)
    };
    for (result, waits_for, state) in [
        (None, "checking the gate ceph", State::Changing),
        (Some(Running), "checking the gate ceph", State::Changing),
        (
            closed(),
            "the gate ceph is closed: degraded",
            State::GateClosed,
        ),
    ] {
        let case = case(result);
        assert_eq!(case.moves(), NOTHING);
        assert_eq!(
            case.waits_for(),
            format!("w-1 cannot be updated yet: {waits_for}")
        );
        assert_eq!(case.step().state, state);
    }
    assert_eq!(case(Some(Open)).moves(), ["drain w-1"]);
}

#[test]
fn a_closed_gate_delays_neither_a_repair_nor_what_has_begun_or_changes_nothing() {
    for (worker, has_gates_afterwards) in [
        ("w-1 staged down", false),
        ("w-1 staged-same ready", false),
        ("w-1 draining ready", true),
    ] {
        let mut case = Case::of(&["cp-1 current ready", worker])
            .drained()
            .gated(closed());
        case.view().draining.insert("w-1".to_owned(), vec![]);
        assert_eq!(case.moves(), ["activate w-1"], "{worker}");
        assert_eq!(
            case.recorded().unwrap().is_some(),
            has_gates_afterwards,
            "{worker}"
        );
    }
    assert_eq!(
        Case::of(&["cp-1 current ready", "w-1 old ready"])
            .gated(closed())
            .moves(),
        ["stage w-1"]
    );
}

#[test]
fn restarts_reboots_and_removals_wait_for_the_gates_unless_certificates_are_about_to_expire() {
    let idle = || Case::of(&["cp-1 current ready", "w-1 current ready"]).gated(closed());
    let mut rebooting = idle();
    rebooting
        .machine("w-1")
        .operations
        .push(Operation::default());
    for case in [
        idle().restarting(&["w-1"], Urgency::None),
        idle().restarting(&["w-1"], Urgency::Due),
        idle().leaving(&["w-2 current ready"]),
        rebooting,
    ] {
        assert_eq!(
            (case.moves(), case.reasons()),
            (vec![], vec![BlockerReason::GateClosed])
        );
    }
    let urgent = idle().restarting(&["w-1"], Urgency::Urgent);
    assert_eq!(
        (urgent.moves(), urgent.recorded()),
        (vec!["restart w-1".to_owned()], Some(None))
    );
}

#[test]
fn a_changed_node_is_uncordoned_and_keeps_its_turn_until_the_gates_have_stayed_open() {
    let case = |check, result| {
        let mut case = Case::of(&[
            "cp-1 current ready",
            "w-1 verified ready",
            "w-2 staged ready",
        ]);
        case.strategy.soak_time = Some("1m".parse().unwrap());
        case.gated(result).checking("w-1", check)
    };
    let cordoned = case(GateCheck::default(), Some(Open)).drained_for_restart("w-1", 100, &[]);
    assert_eq!(cordoned.moves(), ["restore w-1"]);
    assert_eq!(
        case(GateCheck::default(), Some(Open))
            .recorded()
            .unwrap()
            .unwrap()
            .began,
        Some(at(NOW))
    );

    let open_for = |seconds| GateCheck {
        began: Some(at(1)),
        open_since: Some(at(NOW - seconds)),
        ..GateCheck::default()
    };
    let soaking = case(open_for(59), Some(Open));
    assert_eq!(soaking.moves(), NOTHING);
    assert_eq!(
        soaking.waits_for(),
        "verifying w-1: its soak time ends at 1970-01-01T02:46:41Z"
    );
    assert_eq!(case(open_for(60), None).moves(), NOTHING);
    assert_eq!(case(open_for(60), Some(Open)).recorded(), Some(None));
    assert_eq!(
        case(open_for(60), closed())
            .recorded()
            .unwrap()
            .unwrap()
            .open_since,
        None
    );
}

#[test]
fn a_gate_that_stays_closed_rolls_the_node_back_unless_the_cluster_is_unreachable() {
    let case = |check| {
        Case::of(&[
            "cp-1 current ready",
            "w-1 verified ready",
            "w-2 staged ready",
        ])
        .gated(closed())
        .checking("w-1", check)
    };
    assert_eq!(case(closed_for(599)).moves(), NOTHING);
    let failure = case(closed_for(600))
        .recorded()
        .unwrap()
        .unwrap()
        .failure
        .unwrap();
    assert_eq!(
        failure.message,
        "the gate ceph is still closed after 600 s: degraded"
    );
    assert_eq!(
        case(closed_for(600))
            .unreachable()
            .recorded()
            .unwrap()
            .unwrap()
            .failure,
        None
    );
    assert_eq!(case(failed()).moves(), ["roll back w-1"]);
    assert!(matches!(case(failed()).step().state, State::Failed { .. }));
}

#[test]
fn a_node_that_keeps_the_bad_commit_gets_the_fix_first_although_the_gate_is_closed() {
    let mut stopped = Case::of(&["cp-1 current ready", "w-1 verified ready"])
        .gated(closed())
        .checking("w-1", failed());
    stopped.strategy.on_failure = FailurePolicy::Stop;
    assert_eq!(stopped.moves(), ["record failure of w-1"]);
    stopped.machine("w-1").record.failure = failed().failure;
    assert_eq!(stopped.moves(), NOTHING);

    for name in ["w-2", "cp-1"] {
        let fixed = Case::of(&["cp-1 staged ready", "w-1 staged ready", "w-2 staged ready"]);
        assert_eq!(
            fixed.gated(closed()).checking(name, failed()).moves(),
            [format!("activate {name}")]
        );
    }
    let unchanged = Case::of(&["cp-1 current ready", "w-1 staged-same ready"]).gated(closed());
    assert_eq!(
        unchanged.checking("w-1", failed()).recorded(),
        Some(Some(Box::default()))
    );
}

#[test]
fn a_restart_waits_for_the_gates_after_each_node_and_stops_if_they_fail() {
    let case = |check| {
        let case = Case::of(&[
            "cp-1 current ready",
            "w-1 current ready",
            "w-2 current ready",
        ])
        .gated(closed());
        let mut case = case.restarting(&["w-1", "w-2"], Urgency::None).restarted(
            "w-1",
            Some(5000),
            Phase::Passed,
        );
        case.machine("w-1").operations[0].record.health_check.gates = Some(Box::new(check));
        case
    };
    assert_eq!(
        case(GateCheck::default())
            .drained_for_restart("w-1", 6000, &[])
            .moves(),
        ["restore w-1"]
    );
    assert_eq!(
        case(closed_for(1)).waits_for(),
        "verifying w-1: the gate ceph is closed: degraded"
    );
    assert_eq!(
        case(closed_for(600)).moves(),
        ["record health after reboot of w-1"]
    );
    assert_eq!(
        case(failed()).step().restarts,
        [("w-1".parse().unwrap(), Err("closed".to_owned()))]
    );
}
