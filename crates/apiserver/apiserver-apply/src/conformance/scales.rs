//! Owners of the replicas that a scale sets.

use serde_json::json;

use super::Store;
use crate::{UpdateRequest, track_scale};

#[test]
fn who_scales_takes_the_replicas_from_their_owners() {
    let owned_before = json!({"replicas": 2, "s": "1"});
    let rest = r#"alpha Apply {"f:spec":{"f:s":{}}}"#;
    let scaler = r#"scaler Update/scale {"f:spec":{"f:replicas":{}}}"#;
    for (applied, replicas, expected) in [
        (owned_before.clone(), 3, vec![rest, scaler]),
        // Scales leave out a zero, so that nobody owns it …
        (owned_before, 0, vec![rest]),
        // … nor does anybody what nobody owned before.
        (json!({"s": "1"}), 3, vec![rest]),
    ] {
        let mut store = Store::custom(json!({"type": "object", "properties": {
            "replicas": {"type": "integer"}, "s": {"type": "string"},
        }}));
        store.apply("alpha", json!({"spec": applied})).unwrap();
        let before = store.object.take().unwrap();
        let mut after = before.clone();
        after["spec"]["replicas"] = replicas.into();
        let request = UpdateRequest {
            manager: "scaler".into(),
            subresource: Some("scale".into()),
            api_version: "example.com/v1".into(),
            now: None,
            reset_fields: vec![],
        };
        track_scale(
            &before,
            &mut after,
            ".spec.replicas",
            &request,
            &store.types,
        );
        store.object = Some(after);
        assert_eq!(store.owners(), expected, "{applied} scaled to {replicas}");
    }
}
