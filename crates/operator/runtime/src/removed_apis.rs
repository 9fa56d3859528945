//! Asks a cluster whether it uses the APIs that a version of Kubernetes removes.

use std::fmt::Display;

use kube::Client;
use nico_objects::removals;
use serde_json::Value;

use crate::causes::chain;

/// Describes each resource that has objects, and that `version` (1.`minor`) removes with them.
pub async fn with_objects(client: &Client, minor: u32, version: impl Display) -> Vec<String> {
    let mut found = Vec::new();
    for resource in removals::resources(minor) {
        match client
            .request::<Value>(get(&format!("/apis/{resource}?limit=1")))
            .await
        {
            Ok(list) if list["items"][0].is_null() => {}
            Ok(_) => found.push(format!(
                "Kubernetes {version} removes {resource}, but the cluster still has such objects"
            )),
            Err(kube::Error::Api(status)) if status.code == 404 => {}
            Err(error) => found.push(format!("cannot list {resource}: {}", chain(&error))),
        }
    }
    found
}

/// Lists the APIs that Kubernetes 1.`minor` removes, and that clients have requested from this API server since its start.
pub async fn requested(client: &Client, minor: u32) -> kube::Result<Vec<String>> {
    Ok(removals::requested(
        &client.request_text(get("/metrics")).await?,
        minor,
    ))
}

fn get(path: &str) -> http::Request<Vec<u8>> {
    let request = http::Request::get(path).body(Vec::new());
    request.expect("the paths are written in this program")
}
