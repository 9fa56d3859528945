//! `nico release`: stops managing an adopted cluster.

use anyhow::{Context, ensure};
use clap::Args;
use kube::ResourceExt;
use kube::api::{ListParams, Patch, PatchParams};
use nico_api::{KubernetesCluster, MachineOperation};

use super::delete::{delete_exactly, record_confirmation, wait_until_deleted};
use super::{announce, check_absent_from_git};
use crate::connection::{Connection, Management, cluster_name};
use crate::output::Screen;

/// Stop managing an adopted cluster, and leave it running.
///
/// Deletes the KubernetesCluster, with NICO's copies of its kubeconfig and join token. No host is contacted, no Node
/// is drained or deleted, and etcd keeps its members. The Machines stay until you run `nico machines remove`.
///
/// A cluster that the NICO server syncs must be removed from Git first. This command then confirms the removal.
///
/// For a cluster that was deleted without `nico delete`, this command stops the resets of its hosts.
#[derive(Args)]
pub(crate) struct Arguments {
    /// Name of the cluster.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: String,
    /// Release the cluster even while a machine is being updated or rebooted. Its Node may stay cordoned.
    #[arg(long)]
    force: bool,
    /// Skip the confirmation prompt.
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let management = arguments.connection.open_for_changes().await?;
    let name = &arguments.cluster;
    let cluster = management.cluster(name).await?;
    if cluster.metadata.deletion_timestamp.is_some()
        && !cluster.spec.adopted
        && !cluster.is_deletion_confirmed()
    {
        return stop_deletion(&management, &cluster).await;
    }
    ensure!(
        cluster.spec.adopted,
        "cannot release cluster {name}: NICO has created it, and its flake needs NICO's cluster.nix; `nico pause \
         {name}` stops all changes, and `nico delete {name}` resets its machines"
    );
    release(&management, &cluster, arguments.force, arguments.yes).await
}

/// Kubernetes cannot undo a deletion, so it is completed as that of a protected cluster.
async fn stop_deletion(management: &Management, cluster: &KubernetesCluster) -> anyhow::Result<()> {
    let (api, name) = (management.api::<KubernetesCluster>(), cluster.name_any());
    let protection = Patch::Merge(serde_json::json!({"spec": {"deletionProtection": true}}));
    api.patch(&name, &PatchParams::default(), &protection)
        .await?;
    wait_until_deleted(management, cluster).await?;
    Ok(Screen::new().say(&format!(
        "{name} released, and no further host is reset. Apply its manifest again to take the hosts back."
    ))?)
}

/// Asks for confirmation, and releases an adopted cluster. An interrupted release can be repeated.
pub(super) async fn release(
    management: &Management,
    cluster: &KubernetesCluster,
    is_forced: bool,
    yes: bool,
) -> anyhow::Result<()> {
    let name = cluster.name_any();
    if cluster.metadata.deletion_timestamp.is_none() {
        let mut consequences = vec![
            format!(
                "NICO at {} will stop managing cluster {name}.",
                management.url
            ),
            "Its machines keep running as they are, with their Nodes, etcd members and data."
                .to_owned(),
            "NICO's copies of the kubeconfig and the join token are deleted.".to_owned(),
        ];
        consequences.extend(check_absent_from_git(management, cluster).await?);
        announce(&consequences, &format!("Release cluster {name}?"), yes)?;
        let busy = busy_machines(management, &name).await?;
        ensure!(
            is_forced || busy.is_empty(),
            "cannot release cluster {name} during the update or reboot of {}; run `nico pause {name}` and wait for \
             it, or run `nico release {name} --force`",
            busy.join(", ")
        );
    }
    record_confirmation(management, cluster).await?;
    delete_exactly(management, cluster).await?;
    Screen::remark(&format!("Waiting for the operator to release {name}."));
    wait_until_deleted(management, cluster).await?;
    Ok(Screen::new().say(&format!(
        "{name} released. `nico machines remove` deletes its Machines without changing the hosts."
    ))?)
}

/// The machines with an update in progress, or with an operation that would no longer wait for the cluster.
async fn busy_machines(management: &Management, cluster: &str) -> anyhow::Result<Vec<String>> {
    let status = management
        .cluster(cluster)
        .await?
        .status
        .unwrap_or_default();
    let (api, all) = (management.api::<MachineOperation>(), ListParams::default());
    let operations = api.list(&all).await;
    let operations = operations.context("cannot read the MachineOperations")?;
    let is_open = |it: &MachineOperation| it.status.iter().all(|it| it.finished_at.is_none());
    let operated = operations.into_iter().filter(is_open);
    let operated = operated.map(|it| it.spec.machine_ref.name);
    let operated = operated.filter(|machine| status.applied_machines.contains_key(machine));
    let updated = status.rollout.iter().flat_map(|it| it.current.clone());
    Ok(updated.chain(operated).collect())
}
