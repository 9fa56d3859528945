//! `nico approve`: confirms the pending removals or taints of a protected cluster, or a change of critical settings.

use anyhow::ensure;
use clap::Args;
use nico_api::KubernetesCluster;
use nico_api::labels::APPROVED_SETTINGS;
use nico_api::settings::{Approval, SettingChange};
use nico_enrolment::edits;
use nico_terminal::text::printable;
use serde_json::json;

use super::announce;
use crate::connection::{Connection, Management, cluster_name};
use crate::output::Screen;

/// Approve the removal of machines, a taint, or a critical setting.
///
/// With `deletionProtection`, a change waits if it removes a node with local volumes or most machines of a role, or if
/// `NoExecute` taints would empty most Nodes. In any
/// cluster, a commit waits if it changes a setting that cannot be changed node by node. This command lists the
/// consequences, and asks. If the change was a mistake, revert it instead.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Name of the cluster.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: String,
    /// Change critical settings without a backup of etcd.
    #[arg(long)]
    skip_backup: bool,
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
    let cluster = management.cluster(name).await?;
    let status = cluster.status.clone().unwrap_or_default();
    let pending = status.pending_removals;
    if pending.is_empty() && !status.pending_taints.is_empty() {
        return approve_taints(&arguments, &management, &cluster, &status.pending_taints).await;
    }
    if let Some(settings) = status.critical_settings.filter(|_| pending.is_empty()) {
        return approve_settings(&arguments, &management, &cluster, &settings.changes).await;
    }
    ensure!(
        !pending.is_empty(),
        "no removal from cluster {name} waits for approval, and no taint or setting does"
    );
    let mut consequences = vec![format!(
        "These machines will leave cluster {name} at {}, and their Kubernetes data will be erased:",
        management.url
    )];
    for removal in &pending {
        consequences.push(format!("  {}", removal.machine));
        let volumes = removal.volumes.iter();
        consequences.extend(volumes.map(|it| format!("    local volume {}", printable(it))));
    }
    let machines = Vec::from_iter(pending.into_iter().map(|it| it.machine));
    let names = machines.join(", ");
    announce(&consequences, &format!("Remove {names}?"), arguments.yes)?;
    edits::approve_removals(&management.api(), name, &machines).await?;
    let note = format!("approved the removal of {names}");
    management.record(&cluster, "RemovalApproved", note).await;
    Ok(Screen::new().say(&format!(
        "Approved. Follow the removal with `nico status {name} --watch`."
    ))?)
}

async fn approve_taints(
    arguments: &Arguments,
    management: &Management,
    cluster: &KubernetesCluster,
    taints: &[String],
) -> anyhow::Result<()> {
    let name = &arguments.cluster;
    let mut consequences = vec![format!(
        "Most Nodes of cluster {name} at {} will evict every Pod that does not tolerate their taints:",
        management.url
    )];
    consequences.extend(
        taints
            .iter()
            .map(|it| format!("  {}", printable(&it.replacen('/', "  ", 1)))),
    );
    announce(&consequences, "Taint these Nodes?", arguments.yes)?;
    edits::approve_removals(&management.api(), name, taints).await?;
    management
        .record(
            cluster,
            "TaintApproved",
            format!("approved {}", taints.join(", ")),
        )
        .await;
    Ok(Screen::new().say(&format!(
        "Approved. Follow the change with `nico status {name} --watch`."
    ))?)
}

async fn approve_settings(
    arguments: &Arguments,
    management: &Management,
    cluster: &KubernetesCluster,
    changes: &[SettingChange],
) -> anyhow::Result<()> {
    let (name, skip_backup) = (&arguments.cluster, arguments.skip_backup);
    let mut consequences = vec![format!(
        "These settings of cluster {name} at {} cannot be changed node by node:",
        management.url
    )];
    for change in changes {
        consequences.push(format!("  {}", printable(&change.summary)));
        consequences.extend(
            change
                .warnings()
                .iter()
                .map(|it| format!("    {}", printable(it))),
        );
    }
    let backup = if skip_backup {
        "not backed up"
    } else {
        "backed up first"
    };
    consequences.push(format!("etcd is {backup}."));
    announce(
        &consequences,
        "Is the cluster prepared for this?",
        arguments.yes,
    )?;
    let approval = Approval {
        skip_backup,
        ..cluster.approval_of(changes)
    };
    edits::annotate(
        &management.api::<KubernetesCluster>(),
        name,
        APPROVED_SETTINGS,
        &json!(approval).to_string(),
    )
    .await?;
    let note = format!("approved that {}", approval.changes.join(", and "));
    management.record(cluster, "SettingApproved", note).await;
    Ok(Screen::new().say(&format!(
        "Approved. Follow the rollout with `nico status {name} --watch`."
    ))?)
}
