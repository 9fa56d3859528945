//! `nico notify`: sends a test to the providers of a cluster.

use std::time::{Duration, Instant};

use anyhow::ensure;
use clap::Args;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Patch, PatchParams};
use nico_api::KubernetesCluster;
use nico_api::labels::TEST_NOTIFICATION;
use nico_terminal::text::printable;
use serde_json::json;

use crate::connection::{Connection, cluster_name};
use crate::output::Screen;

/// A request that hangs may have to wait for an earlier one.
const TIMEOUT: Duration = Duration::from_secs(45);

/// Send a test notification.
///
/// The operator sends the test to each provider in the cluster's `spec.notifications`, and this command prints the
/// results. A Git forge receives a commit status of its own, `nico/CLUSTER/test`.
///
/// Exit codes: 0 all providers have accepted the test, 1 at least one has not.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Name of the cluster.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: String,

    #[command(flatten)]
    connection: Connection,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let (management, name) = (
        arguments.connection.open_for_changes().await?,
        &arguments.cluster,
    );
    let cluster = management.cluster(name).await?;
    let providers = &cluster.spec.notifications;
    ensure!(
        !providers.is_empty(),
        "cluster {name} has no spec.notifications"
    );
    let annotate = async |id: Option<&str>| {
        let patch = Patch::Merge(json!({"metadata": {"annotations": {TEST_NOTIFICATION: id}}}));
        management
            .api::<KubernetesCluster>()
            .patch(name, &PatchParams::default(), &patch)
            .await
    };
    let (id, started) = (Timestamp::now().to_string(), Instant::now());
    annotate(Some(&id)).await?;
    let results = loop {
        tokio::time::sleep(Duration::from_millis(250)).await;
        let results = nico_notifications::test_results(&management.api(), &cluster, &id).await?;
        if results.len() >= providers.len() || started.elapsed() > TIMEOUT {
            break results;
        }
    };
    annotate(None).await?;
    for (provider, error) in &results {
        Screen::new().say(&printable(&format!(
            "{provider}: {}",
            error.as_deref().unwrap_or("sent")
        )))?;
    }
    ensure!(
        results.len() >= providers.len(),
        "the operator has not sent the test; check `nico status`"
    );
    let failed = results.values().flatten().count();
    ensure!(
        failed == 0,
        "the test has not reached {failed} of {} providers",
        providers.len()
    );
    Ok(())
}
