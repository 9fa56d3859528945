use kube::ResourceExt;

use super::*;
use crate::{NixosConfiguration, labels};

fn full() -> NodeChange {
    let time = Timestamp::from_second(1000).ok();
    let record = NodeChange {
        superseded: Some(Arc::default()),
        permit: time,
        changing_since: time,
        activation_timeout: Some(Duration::from_secs(300)),
        nondisruptive_generation: Some(7),
        failure: Some(Failure {
            commit: Some("b".repeat(40)),
            interrupted: true,
            ..Failure::default()
        }),
        durations: Durations {
            drain: Some(3),
            verify: None,
        },
        ..NodeChange::default()
    };
    record.with_previous(&NixosConfigurationSpec::default())
}

fn stored() -> NixosConfiguration {
    let mut configuration = NixosConfiguration::default();
    full().write_to(&mut configuration);
    configuration
}

#[test]
fn a_record_survives_a_round_trip_and_an_empty_one_leaves_nothing() {
    let mut configuration = stored();
    assert_eq!(configuration.annotations().len(), 9);
    assert_eq!(NodeChange::of(&configuration), full());
    NodeChange::default().write_to(&mut configuration);
    assert_eq!(configuration.metadata.annotations, None);
}

#[test]
fn every_malformed_annotation_that_decides_something_is_named() {
    for key in stored().annotations().keys() {
        let mut configuration = stored();
        configuration
            .annotations_mut()
            .insert(key.clone(), "{".to_owned());
        let named = NodeChange::of(&configuration)
            .unreadable
            .map(|it| it.annotation);
        let is_safe = [labels::UPDATE_SECONDS, labels::SUPERSEDED_UPDATE].contains(&key.as_str());
        assert_eq!(named, (!is_safe).then_some(key.as_str()));
    }
}

#[test]
fn a_failure_of_42ea0160_keeps_its_reason() {
    let old = r#"{"attempt":"a","step":"Activate","message":"RolledBack: k3s: failed"}"#;
    let annotations = [(labels::FAILED_ROLLOUT.to_owned(), old.to_owned())].into();
    let failure = NodeChange::in_annotations(&annotations).failure.unwrap();
    assert_eq!(failure.reason.as_deref(), Some("RolledBack"));
    assert_eq!(failure.to_string(), "Activate: RolledBack: k3s: failed");
}

#[test]
fn the_phase_follows_the_record_and_the_node() {
    let drain = Drain {
        since: Timestamp::UNIX_EPOCH,
        attempt: String::new(),
        cordoned: true,
    };
    let mut record = NodeChange::default();
    assert_eq!(record.phase(None, false), Phase::Permit);
    assert_eq!(record.phase(Some(&drain), false), Phase::Drain);
    record.changing_since = Some(drain.since);
    assert_eq!(record.phase(Some(&drain), false), Phase::Act);
    assert_eq!(record.phase(Some(&drain), true), Phase::Verify);
    record.health_check.phase = health_check::Phase::Passed;
    assert_eq!(record.phase(None, true), Phase::Finish);
    record.health_check.gates = Some(Box::default());
    assert_eq!(record.phase(None, true), Phase::Verify);
    assert_eq!(full().phase(None, true), Phase::Undo);
}

#[test]
fn a_drain_is_dated_by_the_write_of_its_annotation() {
    let at = |second| Timestamp::from_second(second).unwrap();
    let key = format!("f:{}", labels::DRAINING_SINCE);
    let fields = serde_json::json!({"f:metadata": {"f:annotations": {key: {}}}});
    let node = serde_json::json!({
        "annotations": {labels::DRAINING_SINCE: at(900)},
        "managedFields": [{"time": at(500), "fieldsV1": {}}, {"time": at(100), "fieldsV1": fields}],
    });
    let node = serde_json::from_value(node).unwrap();
    assert_eq!(Drain::stored_at(&node), Some(at(100)));
}
