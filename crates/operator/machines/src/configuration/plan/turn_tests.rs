//! Tests that a cluster's machine is changed only in its turn.

use nico_api::labels::{ADOPTED, CHANGING_SINCE, NONDISRUPTIVE_GENERATION, RESTORED};
use nico_api::names::StorePath;
use nico_api::nixos_configuration::{AdditionalFile, StagedSystem};

use super::*;
use crate::nix::host::HostState;

const APPLIED: &str = "/nix/store/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa-system";
const NEW: &str = "/nix/store/bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb-system";
const MANUAL: &str = "/nix/store/cccccccccccccccccccccccccccccccc-system";

/// Returns the applied configuration of a cluster's machine, with these annotations.
fn node(annotations: &[(&str, &str)]) -> Observed {
    let mut node = applied();
    let configuration = &mut node.configuration;
    let label = (CLUSTER.to_owned(), "home".to_owned());
    configuration.labels_mut().extend([label]);
    let annotations = annotations.iter();
    let annotations = annotations.map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    configuration.annotations_mut().extend(annotations);
    node
}

fn probe(node: &mut Observed, system: &str, second: i64) {
    let facts = serde_json::json!({"nixos": {"currentSystem": system}});
    node.machine.as_mut().unwrap().status = Some(MachineStatus {
        hardware_facts: facts.as_object().cloned(),
        last_hardware_scan_time: Some(Time(at(second))),
        ..MachineStatus::default()
    });
}

/// Stores the status that the plan reports, and returns the reason of its `Ready` condition.
fn settle(node: &mut Observed, now: i64) -> String {
    let plan = plan(node, &POLICY, at(now));
    let [Action::Report(progress)] = &plan.actions[..] else {
        panic!("{:?}", names(&plan));
    };
    let reason = reported(node, now).0;
    node.configuration.status = Some(progress.status().clone());
    reason
}

fn set_hold(node: &mut Observed, hold: bool, commit: char) {
    node.configuration.spec.hold = hold;
    node.desired = Some(Ok(desired(&node.configuration, Purpose::Install, commit)));
}

fn planned(node: &Observed, now: i64) -> Apply {
    let mut plan = plan(node, &POLICY, at(now));
    match plan.actions.pop() {
        Some(Action::Apply(apply)) => *apply,
        _ => panic!("no attempt is planned"),
    }
}

#[test]
fn drift_is_only_reported_even_during_the_health_check_of_a_turn() {
    for annotations in [&[][..], &[(CHANGING_SINCE, "1970-01-01T00:01:00Z")]] {
        let mut node = node(annotations);
        probe(&mut node, MANUAL, 150);
        for now in [151, 156, 100_000] {
            assert_eq!(settle(&mut node, now), "Drifted");
        }
        probe(&mut node, APPLIED, 100_001);
        assert_eq!(settle(&mut node, 100_002), "Applied");
    }
}

#[test]
fn drift_is_repaired_once_the_cluster_has_staged_the_system_and_started_a_turn() {
    let mut node = node(&[]);
    probe(&mut node, MANUAL, 150);
    settle(&mut node, 151);
    set_hold(&mut node, true, 'a');
    let mut staging = planned(&node, 152).progress;
    staging.start(desired_of(&node), at(152), 0, at(152));
    staging.stage(StagedSystem::default(), at(153));
    node.configuration.status = Some(staging.status().clone());
    assert_eq!(settle(&mut node, 154), "Staged");
    set_hold(&mut node, false, 'a');
    assert_eq!(settle(&mut node, 155), "Drifted");
    let turn = (CHANGING_SINCE.to_owned(), at(156).to_string());
    node.configuration.annotations_mut().extend([turn]);
    assert!(!planned(&node, 156).is_restricted());
}

#[test]
fn an_attempt_switches_a_host_only_from_the_system_that_the_cluster_expects() {
    let retargeted = [(NONDISRUPTIVE_GENERATION, "1")];
    let edited_since = [(NONDISRUPTIVE_GENERATION, "0")];
    let turn = [(CHANGING_SINCE, "1970-01-01T00:01:00Z")];
    // The results are for a host that runs the applied, the new and a manually installed system.
    let table = [
        (&[][..], [false, true, false]),
        (&edited_since, [false, true, false]),
        (&retargeted, [true, true, false]),
        (&turn, [true, true, false]),
    ];
    for (annotations, expected) in table {
        let mut node = node(annotations);
        let reboot = serde_json::json!({"reboot": "IfNeeded"});
        node.configuration.spec.activation = serde_json::from_value(reboot).unwrap();
        set_hold(&mut node, false, 'b');
        let apply = planned(&node, 200);
        let proceeds = [APPLIED, NEW, MANUAL].map(|runs| {
            let runs: Option<StorePath> = runs.parse().ok();
            let host = HostState {
                profile: runs.clone(),
                current: runs,
                ..HostState::default()
            };
            apply.refusal(&host, &NEW.parse().unwrap()).is_none()
        });
        assert_eq!(proceeds, expected, "{annotations:?}");
        assert_eq!(apply.desired.request.may_reboot, annotations == turn);
    }
}

#[test]
fn an_outdated_join_token_is_replaced_only_in_a_turn_and_stays_reported_until_then() {
    let host = HostState {
        profile: APPLIED.parse().ok(),
        current: APPLIED.parse().ok(),
        has_outdated_token: true,
        ..HostState::default()
    };
    let system = APPLIED.parse().unwrap();
    let mut in_turn = node(&[(CHANGING_SINCE, "1970-01-01T00:01:00Z")]);
    set_hold(&mut in_turn, false, 'b');
    assert_eq!(planned(&in_turn, 200).refusal(&host, &system), None);

    let mut node = node(&[(NONDISRUPTIVE_GENERATION, "1")]);
    set_hold(&mut node, false, 'b');
    let apply = planned(&node, 200);
    let refusal = apply.refusal(&host, &system).unwrap();
    let mut progress = apply.progress;
    progress.start(desired_of(&node), at(200), 0, at(200));
    progress.refuse(&refusal, at(201));
    node.configuration.status = Some(progress.status().clone());
    probe(&mut node, APPLIED, 250);
    set_hold(&mut node, true, 'b');
    let staging = planned(&node, 251).progress;
    assert_eq!(drift::reported_at(staging.status()), Some(at(201)));
}

#[test]
fn a_failed_activation_is_staged_again_but_not_retried() {
    for (reason, is_rolled_back) in [
        (ConfigurationReason::RolledBack, true),
        (ConfigurationReason::BootPartitionFull, false),
    ] {
        let mut node = node(&[(CHANGING_SINCE, "1970-01-01T00:01:00Z")]);
        set_hold(&mut node, false, 'b');
        let mut attempt = planned(&node, 200).progress;
        attempt.start(desired_of(&node), at(200), 0, at(200));
        attempt.enter(Step::Activate, at(201));
        let failure = Failure {
            reason,
            is_rolled_back,
            ..failure(Category::Transient)
        };
        attempt.fail(&failure, at(202));
        node.configuration.status = Some(attempt.status().clone());
        assert_eq!(settle(&mut node, 100_000), reason.as_str());
        set_hold(&mut node, true, 'b');
        assert!(planned(&node, 100_001).desired.request.hold);
    }
}

#[test]
fn a_restored_configuration_waits_for_its_cluster_and_then_only_verifies_the_host() {
    let mut node = node(&[]);
    node.configuration.status = None;
    node.configuration.spec.additional_files = vec![AdditionalFile {
        path: "cluster.nix".to_owned(),
        ..AdditionalFile::default()
    }];
    assert_eq!(actions(&node, 200), [""; 0]);
    let probed = node.machine.replace(Machine::default());
    assert_eq!(actions(&node, 200), [""; 0], "before the first probe");
    node.machine = probed;
    let metadata = &mut node.configuration.metadata;
    metadata
        .owner_references
        .get_or_insert_default()
        .resize_with(1, Default::default);
    metadata.annotations = Some([(RESTORED.to_owned(), "true".to_owned())].into());
    let apply = planned(&node, 200);
    assert!(apply.only_verifies());
    for has_failed in [false, true] {
        let host = HostState {
            profile: NEW.parse().ok(),
            current: NEW.parse().ok(),
            has_failed,
            ..HostState::default()
        };
        let refusal = apply.refusal(&host, &NEW.parse().unwrap());
        assert_eq!(refusal.is_some(), has_failed);
    }
}

#[test]
fn another_boot_default_does_not_keep_a_host_from_its_turn() {
    let mut node = node(&[(CHANGING_SINCE, "1970-01-01T00:01:00Z")]);
    set_hold(&mut node, false, 'b');
    let host = HostState {
        profile: MANUAL.parse().ok(),
        current: APPLIED.parse().ok(),
        ..HostState::default()
    };
    let refusal = planned(&node, 200).refusal(&host, &NEW.parse().unwrap());
    assert_eq!(refusal, None);
}

#[test]
fn the_host_of_an_adopted_cluster_is_not_touched_by_a_removal() {
    for (annotations, is_touched) in [(&[(ADOPTED, "true")][..], false), (&[], true)] {
        let node = leaving_as("control-plane", deleted(node(annotations)));
        let actions = actions(&node, 200);
        assert_eq!(actions[0] != "release running", is_touched, "{actions:?}");
    }
}

#[test]
fn a_restored_configuration_of_an_adopted_cluster_waits_for_its_owner() {
    let mut node = node(&[(ADOPTED, "true")]);
    node.configuration.status = None;
    assert_eq!(actions(&node, 200), [""; 0]);
}
