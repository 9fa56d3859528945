//! Faults as a real `kube` client sees them.

#![allow(
    clippy::unwrap_used,
    reason = "helpers of tests fail tests by panicking"
)]

mod connections;
mod reflector;
mod requests;
mod restarts;
mod stale;
mod watches;

use std::time::Duration;

use k8s_openapi::api::core::v1::ConfigMap;
use kube::api::{Api, ListParams, PostParams};
use kube::{Client, ResourceExt};
use serde_json::json;

use crate::support::{config, server};

/// Longer than anything takes.
const SOON: Duration = Duration::from_secs(20);
/// Longer than any test takes.
const NEVER: Duration = Duration::from_secs(3600);

fn maps(client: &Client) -> Api<ConfigMap> {
    Api::namespaced(client.clone(), "default")
}

fn map(name: &str, value: &str) -> ConfigMap {
    let map = json!({"metadata": {"name": name}, "data": {"key": value}});
    serde_json::from_value(map).unwrap()
}

fn value(map: &ConfigMap) -> &str {
    &map.data.as_ref().unwrap()["key"]
}

async fn create(maps: &Api<ConfigMap>, name: &str) -> ConfigMap {
    let map = map(name, "1");
    maps.create(&PostParams::default(), &map).await.unwrap()
}

async fn names(maps: &Api<ConfigMap>) -> Vec<String> {
    let list = maps.list(&ListParams::default()).await.unwrap();
    list.iter().map(ResourceExt::name_any).collect()
}
