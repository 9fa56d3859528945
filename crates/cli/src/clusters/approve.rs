//! `nico approve`: confirms the pending removals of a protected cluster.

use anyhow::ensure;
use clap::Args;
use nico_enrolment::edits;
use nico_terminal::text::printable;

use super::announce;
use crate::connection::{Connection, cluster_name};
use crate::output::Screen;

/// Approve the removal of machines from a protected cluster.
///
/// With `deletionProtection`, a change waits if it removes a node with local volumes, or most machines of a role. This
/// command lists the machines and their volumes, and asks. If the change was a mistake, revert it instead.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Name of the cluster.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: String,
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
    let pending = cluster.status.clone().unwrap_or_default().pending_removals;
    ensure!(
        !pending.is_empty(),
        "no removal from cluster {name} waits for approval"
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
