//! Unknown and duplicate fields.

use serde_json::{Value, json};

use super::MAPS;
use crate::support::sender::Sender;

#[tokio::test]
async fn scales_are_decoded_as_strictly_as_their_objects() {
    let sender = Sender::new().await;
    let deployments = "/apis/apps/v1/namespaces/default/deployments";
    let labels = json!({"app": "a"});
    let deployment = json!({"metadata": {"name": "one"}, "spec": {
        "selector": {"matchLabels": labels}, "replicas": 0,
        "template": {"metadata": {"labels": labels},
            "spec": {"containers": [{"name": "c", "image": "i"}]}}}});
    sender.send("POST", deployments, deployment).await;
    let scale = format!("{deployments}/one/scale");
    let misspelt = json!({"spec": {"replicaz": 1}});
    let warned = sender.send("PATCH:merge", &scale, &misspelt).await;
    assert_eq!(warned.code, 200);
    let warning = warned.warning.unwrap_or_default();
    assert!(warning.contains("spec.replicaz"), "{warning}");
    let strict = format!("{scale}?fieldValidation=Strict");
    for (path, patch) in [
        (&strict, misspelt),
        (&scale, json!({"spec": {"replicas": "x"}})),
    ] {
        let refused = sender.send("PATCH:merge", path, patch).await;
        assert_eq!(refused.code, 422);
        assert_eq!(refused.causes(), ["patch FieldValueInvalid"]);
    }
    let whole = json!({"metadata": {"name": "one"}, "spec": {"replicas": 2}, "more": 1});
    assert_eq!(sender.send("PUT", &strict, &whole).await.code, 400);
    let scaled = sender.send("PUT", &scale, whole).await;
    assert_eq!(
        (scaled.code, &scaled.value["spec"]["replicas"]),
        (200, &json!(2))
    );
}

#[tokio::test]
async fn an_apply_names_the_lines_of_repeated_keys() {
    let sender = Sender::new().await;
    let body = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata:\n  a: '1'\n  a: '2'\n";
    let apply = async |query: &str| {
        let request = http::Request::patch(format!("{MAPS}/a?fieldManager=me&{query}"))
            .header("content-type", "application/apply-patch+yaml")
            .body(body.as_bytes().to_vec().into())
            .unwrap();
        sender.client.send(request).await.unwrap()
    };
    assert_eq!(apply("fieldValidation=Strict").await.status(), 400);
    let applied = apply("").await;
    assert_eq!(applied.status(), 201);
    let warning = applied.headers()["warning"].to_str().unwrap();
    assert!(warning.contains("line 6: key"), "{warning}");
    let map: Value = sender.get(&format!("{MAPS}/a")).await.value;
    assert_eq!(map["data"], json!({"a": "2"}));
}
