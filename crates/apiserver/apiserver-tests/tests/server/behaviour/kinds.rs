//! The valid objects that `nico gitops check` is tested with: the server shares its rules.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::support::sender::Sender;

const OBJECTS: &str = include_str!("../../../../../gitops/gitops/tests/kinds/objects.yaml");

/// The server has no aggregation layer, and no IPv6 addresses for Services.
const UNSUPPORTED: [&str; 3] = ["APIService", "dual-preferred", "dual-required"];

fn text(value: &Value) -> &str {
    value.as_str().expect("a text")
}

fn items(value: &Value) -> &[Value] {
    value.as_array().expect("a list")
}

/// The paths of the kinds that can be applied, by `apiVersion Kind`; in the namespace `default` if they have one.
async fn stored_kinds(sender: &Sender) -> BTreeMap<String, String> {
    let groups = sender.get("/apis").await.value;
    let versions = (items(&groups["groups"]).iter())
        .flat_map(|group| items(&group["versions"]))
        .map(|version| ("apis", text(&version["groupVersion"])));
    let mut kinds = BTreeMap::new();
    for (root, version) in versions.chain([("api", "v1")]) {
        let list = sender.get(&format!("/{root}/{version}")).await.value;
        for resource in items(&list["resources"]) {
            let name = text(&resource["name"]);
            if !name.contains('/') && items(&resource["verbs"]).contains(&json!("patch")) {
                let is_namespaced = resource["namespaced"] == true;
                let scope = if is_namespaced {
                    "namespaces/default/"
                } else {
                    ""
                };
                let kind = format!("{version} {}", text(&resource["kind"]));
                kinds.insert(kind, format!("/{root}/{version}/{scope}{name}"));
            }
        }
    }
    kinds
}

#[tokio::test]
async fn there_is_a_valid_object_of_every_kind_and_each_is_accepted() {
    let sender = Sender::new().await;
    let kinds = stored_kinds(&sender).await;
    for name in ["default", "runner"] {
        let account = json!({"metadata": {"name": name}});
        sender
            .send("POST", &kinds["v1 ServiceAccount"], account)
            .await;
    }
    let mut without_object: BTreeSet<_> = kinds.keys().collect();
    let mut refused = Vec::new();
    for yaml in OBJECTS.split("\n---\n") {
        let object: Value = serde_saphyr::from_str(yaml).unwrap();
        let (kind, name) = (text(&object["kind"]), text(&object["metadata"]["name"]));
        if UNSUPPORTED.contains(&kind) || UNSUPPORTED.contains(&name) {
            continue;
        }
        let kind = format!("{} {kind}", text(&object["apiVersion"]));
        without_object.remove(&kind);
        let namespace = object["metadata"]["namespace"]
            .as_str()
            .unwrap_or("default");
        let path = kinds[&kind].replace("/default/", &format!("/{namespace}/"));
        let path = format!("{path}?dryRun=All&fieldValidation=Strict");
        let request = http::Request::post(path).header("content-type", "application/yaml");
        let request = request.body(yaml.as_bytes().to_vec()).unwrap();
        if let Err(error) = sender.client.request_text(request).await {
            refused.push(format!("{kind} {name}: {error}"));
        }
    }
    assert!(refused.is_empty(), "{refused:#?}");
    assert!(without_object.is_empty(), "{without_object:#?}");
}
