//! `nico pause` and `nico resume`.

use anyhow::ensure;
use clap::Args;
use nico_enrolment::edits;

use crate::connection::{Connection, cluster_name};
use crate::output::Screen;

#[derive(Args)]
pub(crate) struct Arguments {
    /// Name of the cluster.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: String,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) async fn run(arguments: Arguments, is_paused: bool) -> anyhow::Result<()> {
    let (management, name) = (
        arguments.connection.open_for_changes().await?,
        arguments.cluster,
    );
    let cluster = management.cluster(&name).await?;
    let advice = format!(
        "run {} to keep its hosts running, or {} to erase them",
        cluster.command("release"),
        cluster.command("delete")
    );
    let is_deleted = cluster.metadata.deletion_timestamp.is_some();
    ensure!(
        !(is_paused && is_deleted && cluster.is_deletion_confirmed()),
        "cannot pause cluster {name}: its deletion is confirmed, and continues"
    );
    ensure!(
        is_paused || !cluster.is_deletion_paused(),
        "cannot resume cluster {name}: it was deleted; {advice}"
    );
    let was_paused = cluster.is_paused();
    if !is_paused && !was_paused {
        return Ok(Screen::new().say(&format!("{name} is not paused"))?);
    }
    let cluster = edits::set_paused(&management.api(), &name, is_paused).await?;
    let (reason, verb) = match is_paused {
        true => ("Paused", "paused"),
        false => ("Resumed", "resumed"),
    };
    let note = format!("{verb} the cluster");
    management.record(&cluster, reason, note).await;
    let screen = Screen::new();
    screen.say(&format!("{name} {verb}"))?;
    if cluster.is_deletion_paused() {
        return Ok(screen.say(&format!(
            "The cluster was deleted, and no further host is reset; {advice}."
        ))?);
    }
    let rollout = cluster.status.and_then(|status| status.rollout);
    if let Some(rollout) = rollout.filter(|it| is_paused && !it.current.is_empty()) {
        let machines = rollout.current.join(", ");
        screen.say(&format!(
            "The update of {machines} has started, and will be completed."
        ))?;
    }
    Ok(())
}
