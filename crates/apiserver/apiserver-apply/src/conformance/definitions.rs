//! Objects whose definition has changed since, or serves another version.

use serde_json::{Value, json};

use super::{Store, conflict, schema};
use crate::TypeInfo;

fn list(list_type: &str) -> Value {
    json!({"type": "object", "properties": {
        "l": {"type": "array", "items": {"type": "string"}, "x-kubernetes-list-type": list_type},
        "s": {"type": "string"},
    }})
}

#[test]
fn who_owned_items_of_a_list_that_has_become_one_value_owns_the_list() {
    let mut store = Store::custom(list("set"));
    let applied = json!({"spec": {"l": ["a"]}});
    store.apply("alpha", applied).unwrap();
    store.types = TypeInfo::for_custom_resource(&schema(list("atomic")));
    let (_, fields) = conflict(store.apply("beta", json!({"spec": {"l": ["b"]}})));
    assert_eq!(fields, [".spec.l"]);
    store.patch("editor", json!({"spec": {"s": "1"}}));
    assert_eq!(
        store.owners(),
        [
            r#"alpha Apply {"f:spec":{"f:l":{}}}"#,
            r#"editor Update {"f:spec":{"f:s":{}}}"#
        ]
    );
}

#[test]
fn owners_see_changes_as_the_version_does_in_which_they_wrote() {
    let mut store = Store::custom(list("set"));
    store
        .apply("alpha", json!({"spec": {"l": ["a", "b"]}}))
        .unwrap();
    store.api_version = "example.com/v2";
    store.types = TypeInfo::for_custom_resource(&schema(list("atomic")));
    let old = schema(list("set"));
    store.types.add_version("example.com/v1".into(), &old);
    store
        .apply("beta", json!({"spec": {"l": ["a", "c"]}}))
        .unwrap();
    assert_eq!(
        store.owners(),
        [
            r#"alpha Apply {"f:spec":{"f:l":{"v:\"a\"":{}}}}"#,
            r#"beta Apply {"f:spec":{"f:l":{}}}"#
        ]
    );
}

#[test]
fn nobody_owns_an_object_that_does_not_fit_its_schema_any_more() {
    let spec = |of: &str| json!({"type": "object", "properties": {"s": {"type": of}}});
    let mut store = Store::custom(spec("string"));
    store.apply("alpha", json!({"spec": {"s": "1"}})).unwrap();
    store.types = TypeInfo::for_custom_resource(&schema(spec("integer")));
    let live = "(/one; example.com/v1, Kind=Thing)";
    let why = ".spec.s: expected numeric (int or float), got string";
    let refused = |store: &mut Store| {
        let refused = store.apply("alpha", json!({"spec": {"s": 1}}));
        refused.unwrap_err().to_string()
    };
    let expected = format!("failed to create typed live object {live}: {why}");
    assert_eq!(refused(&mut store), expected);
    store.patch("editor", json!({"metadata": {"labels": {"a": "b"}}}));
    assert_eq!(store.owners(), [""; 0]);
    let expected = format!(
        "failed to create manager for existing fields: failed to convert new object {live} to \
         smd typed: {why}"
    );
    assert_eq!(refused(&mut store), expected);
}

#[test]
fn nobody_owns_an_object_that_somebody_wrote_in_a_lost_version() {
    let mut store = Store::custom(list("set"));
    store.apply("alpha", json!({"spec": {"s": "1"}})).unwrap();
    store.api_version = "example.com/v2";
    let refused = store.apply("beta", json!({"spec": {"s": "1"}}));
    assert_eq!(
        refused.unwrap_err().to_string(),
        "request to convert CR to an invalid group/version: example.com/v1"
    );
    store.patch("editor", json!({"spec": {"s": "2"}}));
    assert_eq!(store.owners(), [""; 0]);
    store.apply("beta", json!({"spec": {"s": "2"}})).unwrap();
}
