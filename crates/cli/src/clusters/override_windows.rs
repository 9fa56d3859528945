//! `nico override`: lets changes begin outside the maintenance windows, or without their soak on another cluster.

use std::time::Duration;

use anyhow::ensure;
use clap::Args;
use k8s_openapi::jiff::Timestamp;
use nico_api::kubernetes_cluster::Override;
use nico_api::{KubernetesCluster, labels};
use nico_enrolment::edits;
use serde_json::json;

use crate::connection::{Connection, cluster_name};
use crate::duration::duration;
use crate::output::Screen;

/// A longer exception belongs in the cluster's manifest.
const MAX_DURATION: Duration = Duration::from_hours(7 * 24);

/// Let changes begin now, outside the maintenance windows.
///
/// The override ends by itself. A node whose drain has begun by then is finished. All other checks still apply.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Name of the cluster.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: String,
    /// Duration of the override, at most 168h.
    #[arg(long = "for", value_name = "DURATION", default_value = "4h", value_parser = duration)]
    duration: Duration,
    /// Also skip the gates and the soak time, for example for a fix that opens a closed gate.
    #[arg(long)]
    gates: bool,
    /// For a cluster with `spec.promotion`, skip the soak on the other cluster instead. COMMIT is one from the history of that
    /// cluster, and defaults to the latest of the branch.
    #[arg(long, value_name = "COMMIT", num_args = 0..=1, default_missing_value = "", conflicts_with_all = ["gates", "duration", "cancel"])]
    promote: Option<String>,
    /// End the override.
    #[arg(long, conflicts_with_all = ["gates", "duration"])]
    cancel: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let name = &arguments.cluster;
    ensure!(
        arguments.duration <= MAX_DURATION,
        "an override lasts at most 168h; change the cluster's manifest instead"
    );
    let management = arguments.connection.open_for_changes().await?;
    let (api, screen) = (management.api::<KubernetesCluster>(), Screen::new());
    let (cluster, now) = (management.cluster(name).await?, Timestamp::now());
    if let Some(commit) = &arguments.promote {
        return super::promote::run(&management, &cluster, commit).await;
    }
    if arguments.cancel {
        if cluster.active_override(now).is_none() {
            return Ok(screen.say(&format!("{name} has no override"))?);
        }
        let cluster = edits::remove_annotation(&api, name, labels::OVERRIDE).await?;
        management
            .record(
                &cluster,
                "OverrideCanceled",
                "ended the override".to_owned(),
            )
            .await;
        return Ok(screen.say(&format!("Ended the override of {name}"))?);
    }
    ensure!(
        arguments.gates || cluster.spec.rollout().schedule().is_some(),
        "{name} has no maintenance windows; to skip its gates, add --gates"
    );
    let request = Override {
        until: now + arguments.duration,
        gates: arguments.gates,
    };
    let skipped = request.skipped();
    let until = request.until.strftime("%F %H:%M UTC").to_string();
    let cluster =
        edits::annotate(&api, name, labels::OVERRIDE, &json!(request).to_string()).await?;
    management
        .record(
            &cluster,
            "Overridden",
            format!("overrode the {skipped} until {until}"),
        )
        .await;
    Ok(screen.say(&format!("{name} ignores its {skipped} until {until}"))?)
}
