//! `nico reconcile`: fetches Git now, and retries what has failed.

use anyhow::ensure;
use clap::Args;
use kube::core::NamespaceResourceScope;
use kube::{Resource, ResourceExt};
use nico_api::git_sync::Severity;
use nico_api::{GitSync, KubernetesCluster, Machine, NixosConfiguration};
use nico_enrolment::edits::{self, Editable};

use super::{Object, sync_now, synced};
use crate::connection::{Connection, Management};
use crate::output::Screen;

/// Fetch the latest commit now, and retry what has failed.
///
/// For a cluster or a NixosConfiguration, checks Git without waiting for the next poll, and retries a failed
/// rollout or activation. For a Machine, probes the host. If the NICO server syncs the object from Git, the
/// command first waits for that sync. It does not wait for the rollout, end a pause, or end a rollback.
///
/// Exit codes: 0 requested, 1 the request failed or the sync rejected the latest commit, 2 invalid arguments.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Name of a cluster, `machine/NAME` or `nixconf/NAME`. Without it, only the NICO server's Git syncs are run.
    #[arg(value_name = "OBJECT")]
    cluster: Option<Object>,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let management = arguments.connection.open_for_changes().await?;
    match &arguments.cluster {
        Some(Object::Cluster(name)) => {
            let cluster: KubernetesCluster = request(&management, name).await?;
            if cluster.is_paused() {
                let note = format!(
                    "{name} is paused; no machine is changed until you run `nico resume {name}`"
                );
                Screen::new().say(&note)?;
            }
            Ok(())
        }
        Some(Object::Machine(name)) => request::<Machine>(&management, name).await.map(drop),
        Some(Object::Configuration(name)) => request::<NixosConfiguration>(&management, name)
            .await
            .map(drop),
        None => {
            let syncs = nico_sync::list(&management.client, Some(&management.namespace)).await?;
            ensure!(
                !syncs.is_empty(),
                "namespace {} has no Git sync; name a cluster: `nico reconcile CLUSTER`",
                management.namespace
            );
            for sync in &syncs {
                report(&sync_now(&management, &sync.name_any()).await?)?;
            }
            Ok(())
        }
    }
}

async fn request<K>(management: &Management, name: &str) -> anyhow::Result<K>
where
    K: Editable + Resource<Scope = NamespaceResourceScope>,
{
    // The sync comes first, so that a commit that has failed is not retried just before its fix arrives.
    let sync = synced(management, &management.get::<K>(name).await?).await;
    let sync = sync.and_then(|sync| sync.as_ref().map_or(Ok(()), report));
    let object: K = edits::reconcile(&management.api(), name).await?;
    let note = "requested a reconcile and a retry".to_owned();
    management.record(&object, "ReconcileRequested", note).await;
    Screen::new().say(&format!("Requested a reconcile of {} {name}", K::kind(&())))?;
    sync.map(|()| object)
}

fn report(sync: &GitSync) -> anyhow::Result<()> {
    let summary = sync.summary();
    let details: String = summary
        .details
        .iter()
        .map(|it| format!("\n  {it}"))
        .collect();
    let text = format!("Git sync {}: {}{details}", summary.name, summary.headline);
    ensure!(summary.severity != Severity::Error, text);
    Ok(Screen::new().say(&text)?)
}
