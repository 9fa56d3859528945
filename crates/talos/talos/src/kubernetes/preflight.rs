//! Checks of the live cluster before an upgrade of Kubernetes.

use std::time::Duration;

use kube::Client;
use nico_health::collect::{Scope, Wanted, collect};
use nico_health::diagnose::diagnose;
use nico_health::issue::Severity;
use nico_health::thresholds::Thresholds;
use nico_runtime::causes::chain;
use nico_runtime::removed_apis;
use nico_talos_config::Version;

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
    removed_apis::with_objects(client, wanted.minor, wanted).await
}

/// The API versions that `wanted` removes, and that clients have asked this API server for since its start.
pub async fn requested_apis(client: &Client, wanted: Version) -> Vec<String> {
    let sentence = |api| {
        format!(
            "A client still requests {api}, which Kubernetes {} removes.",
            wanted.series()
        )
    };
    match removed_apis::requested(client, wanted.minor).await {
        Ok(apis) => apis.into_iter().map(sentence).collect(),
        Err(error) => vec![format!(
            "Cannot check for requests to removed APIs: {}.",
            chain(&error)
        )],
    }
}
