//! Server-side apply of custom resources, and writes of their scale.

use serde_json::{Value, json};

use crate::support::eventually;
use crate::support::sender::Sender;

const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const GADGET: &str = "/apis/example.com/v1/namespaces/default/gadgets/one";

/// A server with gadgets in two versions. They are stored in the first, which does not know the field
/// that has a default in the second.
async fn sender() -> Sender {
    let sender = Sender::new().await;
    let version = |name: &str, fields: Value| {
        json!({
            "name": name, "served": true, "storage": name == "v1",
            "schema": {"openAPIV3Schema": {"type": "object", "properties": {
                "spec": {"type": "object", "properties": fields},
                "status": {"type": "object", "x-kubernetes-preserve-unknown-fields": true},
            }}},
            "subresources": {"status": {}, "scale": {
                "specReplicasPath": ".spec.size", "statusReplicasPath": ".status.size"}},
        })
    };
    let size = json!({"type": "integer"});
    let definition = json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "gadgets.example.com"},
        "spec": {
            "group": "example.com", "scope": "Namespaced",
            "names": {"plural": "gadgets", "kind": "Gadget"},
            "versions": [
                version("v1", json!({"size": size})),
                version("v2", json!({"size": size, "n": {"type": "string", "default": "x"}})),
            ],
        },
    });
    let made = sender.send("POST", DEFINITIONS, &definition).await;
    assert_eq!(made.code, 201, "{}", made.value);
    eventually("gadgets are served", async || {
        let list = GADGET.trim_end_matches("/one");
        sender.get(list).await.code == 200
    })
    .await;
    sender
}

fn gadget(version: &str, metadata: &Value) -> Value {
    json!({"apiVersion": format!("example.com/{version}"), "kind": "Gadget", "metadata": metadata,
           "spec": {"size": 1.0}})
}

#[tokio::test]
async fn a_configuration_is_judged_with_the_object_that_it_is_merged_into() {
    let sender = sender().await;
    let name = json!({"name": "one"});
    let made = sender
        .send("POST", GADGET.trim_end_matches("/one"), gadget("v1", &name))
        .await;
    assert_eq!(made.code, 201, "{}", made.value);
    let status = format!("{GADGET}/status");
    for (path, metadata, code) in [
        (GADGET, json!({}), 200),
        (GADGET, json!({"name": ""}), 400),
        (GADGET, json!({"name": "two"}), 400),
        (GADGET, json!({"namespace": "other"}), 400),
        (GADGET, json!("one"), 500),
        (&status, json!({"name": "one"}), 200),
        (&status, json!({"resourceVersion": "1"}), 409),
    ] {
        let by_test = format!("{path}?fieldManager=test");
        let configuration = gadget("v1", &metadata);
        let applied = sender.send("PATCH:apply", &by_test, &configuration).await;
        assert_eq!(applied.code, code, "{configuration}: {}", applied.value);
    }
}

#[tokio::test]
async fn an_apply_that_changes_nothing_sets_no_defaults_either() {
    let sender = sender().await;
    let path = GADGET.replace("v1", "v2") + "?fieldManager=test";
    let configuration = gadget("v2", &json!({"name": "one"}));
    for code in [201, 200, 200] {
        let applied = sender.send("PATCH:apply", &path, &configuration).await;
        let generation = &applied.value["metadata"]["generation"];
        assert_eq!((applied.code, generation), (code, &json!(1)));
    }
}

#[tokio::test]
async fn a_scale_is_at_the_place_of_its_object() {
    let sender = sender().await;
    let path = format!("{GADGET}?fieldManager=test");
    let configuration = gadget("v1", &json!({"name": "one"}));
    let made = sender.send("PATCH:apply", &path, &configuration).await;
    assert_eq!(made.code, 201, "{}", made.value);
    let scale = format!("{GADGET}/scale");
    for (metadata, code) in [
        (json!({"name": "two"}), 400),
        (json!({"namespace": "other"}), 400),
        (json!({"uid": "another"}), 200),
    ] {
        let patch = json!({"metadata": metadata, "spec": {"replicas": 2}});
        let scaled = sender.send("PATCH:merge", &scale, &patch).await;
        assert_eq!(scaled.code, code, "{patch}: {}", scaled.value);
    }
}
