//! `nico restart`: requests a rolling restart.

use anyhow::ensure;
use clap::Args;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::kubernetes_cluster::{MaintenanceScope, RestartRequest};
use nico_api::{KubernetesCluster, labels};
use nico_cluster_plan::plan::{restart, window};
use nico_enrolment::edits;
use serde_json::json;

use super::announce;
use crate::connection::{Connection, cluster_name};
use crate::output::Screen;

/// Restart or reboot one node after another.
///
/// A restart renews the certificates of kubeadm and k0s, and those of k3s and RKE2 that expire within 120 days.
/// Each node is drained and checked as in a rollout, control plane nodes first.
/// The restart stops at the first node that fails. Run the command again to continue with the remaining nodes.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Name of the cluster.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: String,
    /// Reboot the hosts.
    #[arg(long)]
    reboot: bool,
    /// End the restart. A node that is already restarting is completed.
    #[arg(long, conflicts_with = "reboot")]
    cancel: bool,
    /// Skip the confirmation prompt.
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let (management, name) = (
        arguments.connection.open_for_changes().await?,
        &arguments.cluster,
    );
    let (api, screen) = (management.api::<KubernetesCluster>(), Screen::new());
    let cluster = management.cluster(name).await?;
    let status = cluster.status.clone().unwrap_or_default();
    let request = restart::requested(&cluster);
    let progress = status
        .restart
        .filter(|it| Some(&it.request) == request.as_ref());
    let open = request.filter(|_| {
        progress
            .as_ref()
            .is_none_or(|it| !it.pending.is_empty() || it.failure.is_some())
    });
    if arguments.cancel {
        if open.is_none() {
            return Ok(screen.say(&format!("{name} is not being restarted"))?);
        }
        let cluster = edits::remove_annotation(&api, name, labels::RESTART).await?;
        management
            .record(
                &cluster,
                "RestartCanceled",
                "canceled the restart".to_owned(),
            )
            .await;
        return Ok(screen.say(&format!("Canceled the restart of {name}"))?);
    }
    ensure!(
        cluster.metadata.deletion_timestamp.is_none(),
        "cannot restart {name}: it is being deleted"
    );
    let nodes = status.applied_machines.len();
    ensure!(nodes > 0, "cannot restart {name}: it has no nodes yet");
    let (noun, verb) = if arguments.reboot {
        ("reboot", "rebooted")
    } else {
        ("restart", "restarted")
    };
    let follow = format!("Follow it with `nico status {name} --watch`.");
    let (request, nodes) = match (open.filter(|it| it.reboot == arguments.reboot), progress) {
        (Some(open), Some(progress)) if progress.failure.is_some() => (
            RestartRequest {
                retries: open.retries + 1,
                ..open
            },
            progress.pending.len(),
        ),
        (Some(_), _) => {
            return Ok(screen.say(&format!("{name} is already being {verb}. {follow}"))?);
        }
        (None, _) => {
            let request = RestartRequest {
                uid: cluster.uid().unwrap_or_default(),
                requested_at: Timestamp::now().to_string(),
                reboot: arguments.reboot,
                retries: 0,
            };
            (request, nodes)
        }
    };
    let subject = if nodes == 1 {
        "1 node".to_owned()
    } else {
        format!("{nodes} nodes")
    };
    let mut consequences = vec![format!(
        "{subject} of cluster {name} at {} will be drained and {verb} in turn.",
        management.url
    )];
    if status.selected_control_plane_machines.len() < 3 {
        consequences
            .push("The cluster's API is down while a control plane node restarts.".to_owned());
    }
    if cluster.is_paused() {
        consequences.push(format!(
            "The cluster is paused, so the {noun} waits for `nico resume {name}`."
        ));
    }
    if let Some(closed) = window::closed(&cluster, Timestamp::now())
        && (arguments.reboot || closed.scope == MaintenanceScope::All)
    {
        consequences.push(format!(
            "The {noun} has to wait: {}. `nico override {name}` lets it begin now.",
            closed.message
        ));
    }
    announce(&consequences, &format!("Start the {noun}?"), arguments.yes)?;
    let cluster = edits::annotate(&api, name, labels::RESTART, &json!(request).to_string()).await?;
    management
        .record(
            &cluster,
            "RestartRequested",
            format!("requested a {noun} of the cluster"),
        )
        .await;
    Ok(screen.say(&format!("Requested the {noun}. {follow}"))?)
}
