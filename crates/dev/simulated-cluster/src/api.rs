//! Requests to Kubernetes in plain JSON, for the stand-ins.

use std::sync::Arc;
use std::time::Duration;

use futures::AsyncReadExt;
use http::Method;
use http::header::CONTENT_TYPE;
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use serde_json::{Value, json};
use tokio::sync::Notify;

/// The time until a watch that has ended, or whose kind is not served, is tried again.
const REWATCH: Duration = Duration::from_millis(500);

/// A client of an API server on this machine.
#[derive(Clone)]
pub(crate) struct Api(pub Client);

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(crate) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

pub(crate) fn name(object: &Value) -> &str {
    text(&object["metadata"]["name"])
}

pub(crate) fn namespace(object: &Value) -> &str {
    text(&object["metadata"]["namespace"])
}

/// The condition of a type; null if there is none.
pub(crate) fn condition<'a>(object: &'a Value, kind: &str) -> &'a Value {
    let mut conditions = items(&object["status"]["conditions"]).iter();
    conditions
        .find(|it| it["type"] == kind)
        .unwrap_or(&Value::Null)
}

pub(crate) fn now() -> String {
    jiff::Timestamp::now().strftime("%FT%TZ").to_string()
}

/// A condition for an object, which keeps its time while its status stays.
pub(crate) fn new_condition(object: &Value, [kind, status, reason, message]: [&str; 4]) -> Value {
    let old = condition(object, kind);
    let since = old["lastTransitionTime"].as_str();
    let since = since.filter(|_| old["status"] == status);
    json!({"type": kind, "status": status, "reason": reason, "message": message,
        "lastTransitionTime": since.map_or_else(now, str::to_owned)})
}

/// The path of a collection; `prefix` is as `apis/apps/v1`, and `namespace` may be empty.
pub(crate) fn collection(prefix: &str, namespace: &str, resource: &str) -> String {
    match namespace {
        "" => format!("/{prefix}/{resource}"),
        _ => format!("/{prefix}/namespaces/{namespace}/{resource}"),
    }
}

/// None for these statuses, which are no failure to the caller.
pub(crate) fn unless(codes: &[u16], result: kube::Result<Value>) -> kube::Result<Option<Value>> {
    match result {
        Err(kube::Error::Api(status)) if codes.contains(&status.code) => Ok(None),
        result => result.map(Some),
    }
}

impl Api {
    pub(crate) async fn connect(
        kubeconfig: &str,
    ) -> Result<Self, Box<dyn std::error::Error + Send + Sync>> {
        let kubeconfig = Kubeconfig::from_yaml(kubeconfig)?;
        let options = KubeConfigOptions::default();
        let mut config = Config::from_custom_kubeconfig(kubeconfig, &options).await?;
        // A budget refuses with 429, and the server is on this machine.
        (config.default_retry, config.proxy_url) = (false, None);
        Ok(Self(Client::try_from(config)?))
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        media: &str,
        body: &Value,
    ) -> kube::Result<Value> {
        let request = http::Request::builder().method(method).uri(path);
        let body = if body.is_null() {
            String::new()
        } else {
            body.to_string()
        };
        let request = request.header(CONTENT_TYPE, format!("application/{media}"));
        let request = request.body(body.into_bytes());
        self.0
            .request(request.map_err(kube::Error::HttpError)?)
            .await
    }

    pub(crate) async fn get(&self, path: &str) -> kube::Result<Option<Value>> {
        unless(
            &[404],
            self.send(Method::GET, path, "json", &Value::Null).await,
        )
    }

    /// Empty for a kind that is not served.
    pub(crate) async fn list(&self, path: &str) -> kube::Result<Vec<Value>> {
        match self.get(path).await?.unwrap_or_default()["items"].take() {
            Value::Array(items) => Ok(items),
            _ => Ok(Vec::new()),
        }
    }

    pub(crate) async fn create(&self, path: &str, object: &Value) -> kube::Result<Value> {
        self.send(Method::POST, path, "json", object).await
    }

    pub(crate) async fn patch(&self, path: &str, patch: &Value) -> kube::Result<Value> {
        self.send(Method::PATCH, path, "merge-patch+json", patch)
            .await
    }

    /// On the server; `path` has the manager in its query.
    pub(crate) async fn apply(&self, path: &str, object: &Value) -> kube::Result<Value> {
        self.send(Method::PATCH, path, "apply-patch+yaml", object)
            .await
    }

    /// At once, if it is there.
    pub(crate) async fn delete(&self, path: &str) -> kube::Result<()> {
        let options = json!({"gracePeriodSeconds": 0});
        unless(
            &[404],
            self.send(Method::DELETE, path, "json", &options).await,
        )
        .map(drop)
    }

    /// Starts a task that notifies `wake` of all changes in a collection.
    pub(crate) fn watch(&self, path: &str, wake: &Arc<Notify>) {
        let (client, path, wake) = (self.0.clone(), format!("{path}?watch=1"), wake.clone());
        tokio::spawn(async move {
            let mut buffer = vec![0; 64 << 10];
            while let Ok(request) = http::Request::get(&path).body(Vec::new()) {
                if let Ok(events) = client.request_stream(request).await {
                    let mut events = std::pin::pin!(events);
                    while let Ok(1..) = events.read(&mut buffer).await {
                        wake.notify_one();
                    }
                }
                tokio::time::sleep(REWATCH).await;
            }
        });
    }
}
