//! ServiceAccounts: their tokens, and reviews of those.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use serde_json::{Value, json};

use crate::support::eventually;
use crate::support::sender::{Answer, Sender};

const ACCOUNTS: &str = "/api/v1/namespaces/default/serviceaccounts";
const PODS: &str = "/api/v1/namespaces/default/pods";

/// A server with the ServiceAccount `robot`, and its uid.
async fn with_robot() -> (Sender, Value) {
    let sender = Sender::new().await;
    let robot = json!({"metadata": {"name": "robot"}});
    let uid = sender.send("POST", ACCOUNTS, robot).await.value["metadata"]["uid"].clone();
    (sender, uid)
}

async fn token(sender: &Sender, request: Value) -> Answer {
    let path = format!("{ACCOUNTS}/robot/token");
    sender.send("POST", &path, request).await
}

#[tokio::test]
async fn a_token_says_whose_it_is_and_to_what_it_is_bound() {
    let (sender, uid) = with_robot().await;
    let given = token(&sender, json!({"spec": {}})).await.value;
    assert_eq!(given["metadata"]["uid"], uid);
    assert_eq!(given["spec"].get("boundObjectRef"), Some(&Value::Null));
    for (request, code) in [
        (json!({"metadata": {"name": "other"}}), 422),
        (json!({"metadata": {"uid": "other"}}), 409),
        (json!({"kind": "ConfigMap", "apiVersion": "v1"}), 400),
    ] {
        assert_eq!(
            token(&sender, request.clone()).await.code,
            code,
            "{request}"
        );
    }
    let short = token(&sender, json!({"spec": {"expirationSeconds": 60}})).await;
    assert_eq!(short.causes(), ["spec.expirationSeconds FieldValueInvalid"]);
    assert!(short.value["details"].get("name").is_none());
}

#[tokio::test]
async fn a_token_is_bound_to_pods_of_its_account_and_to_nodes() {
    let (sender, _) = with_robot().await;
    let other = json!({"metadata": {"name": "other"}});
    sender.send("POST", ACCOUNTS, other).await;
    for (name, account) in [("a", "robot"), ("b", "other")] {
        let pod = json!({"metadata": {"name": name}, "spec": {
            "serviceAccountName": account, "containers": [{"name": "c", "image": "i"}]}});
        assert_eq!(sender.send("POST", PODS, pod).await.code, 201);
    }
    let node = json!({"metadata": {"name": "n"}});
    sender.send("POST", "/api/v1/nodes", node).await;
    let bound = async |kind: &str, name: &str, uid: &str| {
        let to = json!({"kind": kind, "apiVersion": "v1", "name": name, "uid": uid});
        token(&sender, json!({"spec": {"boundObjectRef": to}})).await
    };
    assert_eq!(bound("Node", "n", "").await.code, 201);
    assert_eq!(bound("Pod", "b", "").await.code, 400);
    assert_eq!(bound("Pod", "c", "").await.code, 404);
    let another = bound("Pod", "a", "other").await;
    assert_eq!(
        (another.code, &another.value["details"]["kind"]),
        (409, &"Pod".into())
    );

    let given = bound("Pod", "a", "").await.value["status"]["token"].clone();
    let review = async |audiences: Value| {
        let spec = json!({"token": given, "audiences": audiences});
        let reviews = "/apis/authentication.k8s.io/v1/tokenreviews";
        let answer = sender.send("POST", reviews, json!({"spec": spec})).await;
        answer.value["status"].clone()
    };
    let own = "https://kubernetes.default.svc.cluster.local";
    assert_eq!(review(json!(["a", own])).await["audiences"], json!([own]));
    sender
        .send("DELETE", &format!("{PODS}/a"), Value::Null)
        .await;
    assert_eq!(
        review(Value::Null).await["error"],
        "[invalid bearer token, service account token has been invalidated]"
    );
}

#[tokio::test]
async fn others_can_verify_the_tokens_of_accounts() {
    let sender = Sender::new().await;
    let path = "/api/v1/namespaces/default/serviceaccounts/default/token";
    eventually("there is an account", async || {
        sender.send("POST", path, json!({})).await.code == 201
    })
    .await;
    let made = sender.send("POST", path, json!({})).await.value;
    let token = made["status"]["token"].as_str().unwrap().to_owned();
    let issuer = sender.get("/.well-known/openid-configuration").await.value;
    let keys = issuer["jwks_uri"].as_str().unwrap();
    assert!(keys.ends_with("/openid/v1/jwks"), "{keys}");
    let key = sender.get("/openid/v1/jwks").await.value["keys"][0].clone();
    let part = |index: usize| {
        let part = token.split('.').nth(index).unwrap();
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(part).unwrap();
        serde_json::from_slice::<Value>(&bytes).unwrap()
    };
    assert_eq!(part(0)["kid"], key["kid"]);
    assert_eq!(part(1)["iss"], issuer["issuer"]);
    for coordinate in ["x", "y"] {
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(key[coordinate].as_str().unwrap());
        assert_eq!(bytes.unwrap().len(), 32);
    }
}
