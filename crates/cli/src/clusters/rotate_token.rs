//! `nico rotate-token`: replaces the join token of a k3s or RKE2 cluster.

use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;

use anyhow::{Context, bail};
use clap::Args;
use futures::future::join_all;
use nico_enrolment::Fleet;
use nico_machines::replace_join_token;

use super::announce;
use crate::connection::{Connection, cluster_name};
use crate::output::Screen;

/// Replace the join token of a k3s or RKE2 cluster.
///
/// The cluster generates a new token. The command stores it in the cluster's Secret, from where it is rolled out to the
/// control plane nodes, and then to the workers. Run the command again to continue after an interruption.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Name of the cluster.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: String,
    /// Write the token to this new file instead of the Secret. Use this if the Secret is applied from a manifest.
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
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
    let (cluster, fleet) = (management.cluster(name).await?, management.fleet().await?);
    let rotation = fleet.plan_token_rotation(&cluster).await?;
    if let (Some(tool), None) = (rotation.applied_by(), &arguments.token_file) {
        bail!(
            "cannot rotate the join token of {name}: {tool} applies its Secret, and would restore the old token; add \
             --token-file FILE, and put that token into the manifest"
        );
    }
    let consequences = [
        match rotation.is_resumed() {
            true => format!(
                "Cluster {name} at {} already has a new join token, which is not in its Secret.",
                management.url
            ),
            false => format!(
                "Cluster {name} at {} gets a new join token.",
                management.url
            ),
        },
        "Kubernetes is then restarted on each node.".to_owned(),
    ];
    announce(&consequences, "Rotate the token?", arguments.yes)?;
    // The file is created first, so that a wrong path does not leave a rotation half done.
    let create = |path: &PathBuf| {
        let file = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(path);
        file.with_context(|| format!("cannot create {}", path.display()))
    };
    let file = arguments.token_file.as_ref().map(create).transpose()?;
    let token = fleet.rotate_token(&rotation).await?;
    let mut outdated = cluster
        .status
        .clone()
        .unwrap_or_default()
        .selected_control_plane_machines;
    let next = match file {
        Some(mut file) => {
            file.write_all(token.as_bytes())
                .context("cannot write the token; run the command again")?;
            "Put it into the key `token` of the Secret's manifest, and push it now.".to_owned()
        }
        None => {
            fleet
                .store_token(rotation, &token)
                .await
                .context("cannot store the token; run the command again")?;
            outdated = deliver(&fleet, outdated, &token).await;
            format!("Follow its rollout with `nico status {name} --watch`.")
        }
    };
    management
        .record(
            &cluster,
            "JoinTokenRotated",
            "rotated the join token".to_owned(),
        )
        .await;
    let mut text = format!("Rotated the join token. {next}");
    if !outdated.is_empty() {
        text += &format!(
            " Until it is rolled out, Kubernetes cannot restart on {}.",
            outdated.join(", ")
        );
    }
    Ok(Screen::new().say(&text)?)
}

/// A server cannot start with the old token, so a power cut during the rollout would cost the quorum. Returns the servers
/// that get the token only from the rollout.
///
/// The Secret must have the token, or the operator would repair the hosts' files.
pub(crate) async fn deliver(fleet: &Fleet, servers: Vec<String>, token: &str) -> Vec<String> {
    let results = join_all(servers.into_iter().map(async |name| {
        let is_delivered = match fleet.session(&name).await {
            Ok(session) => matches!(replace_join_token(&session, token).await, Ok(true)),
            Err(_) => false,
        };
        (!is_delivered).then_some(name)
    }));
    results.await.into_iter().flatten().collect()
}
