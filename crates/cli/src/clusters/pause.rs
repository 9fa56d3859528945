//! `nico pause` and `nico resume`.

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
    let was_paused = management.cluster(&name).await?.is_paused();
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
    let rollout = cluster.status.and_then(|status| status.rollout);
    if let Some(rollout) = rollout.filter(|it| is_paused && !it.current.is_empty()) {
        let machines = rollout.current.join(", ");
        screen.say(&format!(
            "The update of {machines} has started, and will be completed."
        ))?;
    }
    Ok(())
}
