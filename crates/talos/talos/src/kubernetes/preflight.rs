//! Checks of the live cluster before an upgrade of Kubernetes.

use std::time::Duration;

use kube::Client;
use nico_health::collect::{Scope, Wanted, collect};
use nico_health::diagnose::diagnose;
use nico_health::issue::Severity;
use nico_health::thresholds::Thresholds;
use nico_runtime::causes::chain;
use nico_talos_config::Version;
use nico_talos_plan::removals;
use serde_json::Value;

/// The critical issues of `nico health` that no other issue explains, a sentence each.
pub async fn critical_issues(client: &Client, thresholds: &Thresholds) -> Vec<String> {
    let scope = Scope {
        namespace: None,
        wanted: Wanted::Layers(Vec::new()),
        is_closer: false,
        timeout: Duration::from_secs(15),
    };
    let world = collect(client, &scope).await.world;
    let report = diagnose(&world, &[], thresholds, jiff::Timestamp::now());
    let issues = report
        .issues
        .iter()
        .filter(|it| it.severity == Severity::Critical);
    issues
        .map(|it| format!("{} {}", it.object, it.message))
        .collect()
}

/// The resources that have objects, and that `wanted` removes with them; a sentence each.
pub async fn lost_objects(client: &Client, wanted: Version) -> Vec<String> {
    let mut found = Vec::new();
    for resource in removals::resources(wanted.minor) {
        let list = client
            .request::<Value>(get(&format!("/apis/{resource}?limit=1")))
            .await;
        match list {
            Ok(list) if list["items"][0].is_null() => {}
            Ok(_) => found.push(format!(
                "Kubernetes {wanted} removes {resource}, but the cluster still has such objects"
            )),
            Err(kube::Error::Api(status)) if status.code == 404 => {}
            Err(error) => found.push(format!("cannot list {resource}: {}", chain(&error))),
        }
    }
    found
}

/// The API versions that `wanted` removes, and that clients have asked this API server for since its start.
pub async fn requested_apis(client: &Client, wanted: Version) -> Vec<String> {
    match client.request_text(get("/metrics")).await {
        Ok(metrics) => deprecated(&metrics, wanted),
        Err(error) => vec![format!(
            "Cannot check for requests to removed APIs: {}.",
            chain(&error)
        )],
    }
}

fn deprecated(metrics: &str, wanted: Version) -> Vec<String> {
    let sentence = |line: &str| {
        let labels = line.strip_prefix("apiserver_requested_deprecated_apis{")?;
        let label = |name: &str| {
            let mut pairs = labels
                .split([',', '}'])
                .filter_map(|pair| pair.split_once('='));
            pairs
                .find(|(key, _)| *key == name)
                .map(|(_, value)| value.trim_matches('"'))
        };
        let release = label("removed_release").filter(|it| *it == wanted.series().to_string())?;
        let (group, version, resource) = (label("group")?, label("version")?, label("resource")?);
        Some(format!(
            "A client still requests {group}/{version} {resource}, which Kubernetes {release} \
             removes."
        ))
    };
    metrics.lines().filter_map(sentence).collect()
}

fn get(path: &str) -> http::Request<Vec<u8>> {
    let request = http::Request::get(path).body(Vec::new());
    request.expect("the paths are written in this program")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_apis_that_the_new_version_removes_are_named() {
        let line = |release| {
            format!(
                "apiserver_requested_deprecated_apis{{group=\"a.io\",removed_release=\"{release}\",\
             resource=\"bs\",subresource=\"\",version=\"v1beta3\"}} 1\n"
            )
        };
        let found = deprecated(
            &["1.32", "", "1.33"].map(line).concat(),
            Version::new(1, 32, 4),
        );
        assert_eq!(
            found,
            ["A client still requests a.io/v1beta3 bs, which Kubernetes 1.32 removes."]
        );
    }
}
