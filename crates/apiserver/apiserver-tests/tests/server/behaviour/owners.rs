//! Owner references: dependents of deleted and of wrongly named owners.

use serde_json::{Value, json};

use super::{MAPS, map};
use crate::support::eventually;
use crate::support::sender::Sender;

fn reference(kind: &str, owner: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": kind, "name": owner["metadata"]["name"],
        "uid": owner["metadata"]["uid"], "blockOwnerDeletion": true})
}

#[tokio::test]
async fn a_circle_of_owners_goes_as_a_whole() {
    let sender = Sender::new().await;
    let mut made = Vec::new();
    for name in ["a", "b", "c"] {
        made.push(sender.send("POST", MAPS, map(name)).await.value);
    }
    for (name, owner) in [("a", &made[2]), ("b", &made[0]), ("c", &made[1])] {
        let owned = json!({"metadata": {"ownerReferences": [reference("ConfigMap", owner)]}});
        let path = format!("{MAPS}/{name}");
        assert_eq!(sender.send("PATCH:merge", &path, owned).await.code, 200);
    }
    let options = json!({"propagationPolicy": "Foreground"});
    sender.send("DELETE", &format!("{MAPS}/a"), options).await;
    eventually("all of them are gone", async || {
        let mut codes = Vec::new();
        for name in ["a", "b", "c"] {
            codes.push(sender.get(&format!("{MAPS}/{name}")).await.code);
        }
        codes == [404; 3]
    })
    .await;
}

#[tokio::test]
async fn an_owner_in_another_namespace_is_reported() {
    let sender = Sender::new().await;
    let owner = sender.send("POST", MAPS, map("owner")).await.value;
    let namespaces = "/api/v1/namespaces";
    let other = json!({"metadata": {"name": "other"}});
    sender.send("POST", namespaces, other).await;
    let mut stray = map("stray");
    stray["metadata"]["ownerReferences"] = json!([reference("ConfigMap", &owner)]);
    let maps = format!("{namespaces}/other/configmaps");
    assert_eq!(sender.send("POST", &maps, stray).await.code, 201);
    eventually("the stray is gone", async || {
        sender.get(&format!("{maps}/stray")).await.code == 404
    })
    .await;
    let events = sender.get(&format!("{namespaces}/other/events")).await;
    let event = &events.value["items"][0];
    assert_eq!(event["reason"], "OwnerRefInvalidNamespace", "{event}");
    assert_eq!(event["involvedObject"]["name"], "stray");
}

#[tokio::test]
async fn what_is_in_no_namespace_is_not_collected_for_an_owner_that_is_in_one() {
    let sender = Sender::new().await;
    let owner = sender.send("POST", MAPS, map("owner")).await.value;
    let classes = "/apis/scheduling.k8s.io/v1/priorityclasses";
    let class = json!({"metadata": {"name": "one",
        "ownerReferences": [reference("ConfigMap", &owner)]}, "value": 1});
    assert_eq!(sender.send("POST", classes, class).await.code, 201);
    sender
        .send("DELETE", &format!("{MAPS}/owner"), Value::Null)
        .await;
    // What is written later is looked at later.
    let mut last = map("last");
    last["metadata"]["ownerReferences"] = json!([reference("ConfigMap", &owner)]);
    sender.send("POST", MAPS, last).await;
    eventually("the collector was there", async || {
        sender.get(&format!("{MAPS}/last")).await.code == 404
    })
    .await;
    assert_eq!(sender.get(&format!("{classes}/one")).await.code, 200);
}
