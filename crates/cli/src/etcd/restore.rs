//! `nico etcd restore` and `nico etcd recover`. The operator does the work; these commands show and approve its plan.

use std::path::PathBuf;

use anyhow::{Context, ensure};
use clap::Args;
use kube::ResourceExt;
use kube::api::{DeleteParams, Patch, PatchParams};
use nico_api::etcd_backup::Trigger;
use nico_api::etcd_restore::RestoreStep;
use nico_api::machine_operation::OperationPhase;
use nico_api::references::LocalReference;
use nico_api::{EtcdRestore, EtcdRestoreSpec, labels};
use nico_clusters::report::text::sentence;
use nico_terminal::text::printable;
use serde_json::json;

use super::{backups, follow, indented, submit};
use crate::clusters::announce;
use crate::connection::{Connection, Management, cluster_name};
use crate::output::Screen;

/// Restore a cluster from an etcd backup.
///
/// Checks the backup, shows the plan, and asks. The cluster continues on the control plane machines in its spec,
/// which may be empty or new, with the CAs of the backup. A working etcd is backed up first. If the restore
/// fails, the nodes return to their old data.
#[derive(Args)]
pub(super) struct Restore {
    #[command(flatten)]
    common: Common,
    /// Name of the backup, from `nico etcd backups`. Defaults to the cluster's last successful one that no restore took.
    #[arg(value_name = "BACKUP")]
    backup: Option<String>,
    /// Do not back up the current data first.
    #[arg(long)]
    skip_backup: bool,
    /// Open the backup with this private SSH key, if the server lacks its age key. The key must have been root on the
    /// control plane. It is not sent anywhere.
    #[arg(long, value_name = "FILE")]
    ssh_key: Option<PathBuf>,
}

/// Recover a cluster whose etcd has lost its quorum.
///
/// Shows the plan, asks, and rebuilds the control plane around the surviving member with the newest data. A lost
/// control plane node that returns is emptied, and joins again.
#[derive(Args)]
pub(super) struct Recover {
    #[command(flatten)]
    common: Common,
}

#[derive(Args)]
struct Common {
    /// Name of the cluster.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: String,
    /// Control plane machine that becomes the first member of etcd. By default, NICO chooses it.
    #[arg(long, value_name = "NAME")]
    machine: Option<String>,
    /// Show the plan, and change nothing.
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,

    /// Switch off the unreachable control plane machines that have power control, without asking.
    #[arg(long, conflicts_with = "dry_run")]
    power_off: bool,
    /// Skip the confirmation prompt.
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn restore(
    Restore {
        common,
        backup,
        skip_backup,
        ssh_key,
    }: Restore,
) -> anyhow::Result<()> {
    let (management, name) = (common.connection.open_for_changes().await?, &common.cluster);
    let backup = match backup {
        Some(backup) => backup,
        None => {
            let all = backups::of(&management, Some(name)).await?;
            let last = all
                .iter()
                .find(|it| it.is_good() && it.spec.trigger != Trigger::Restore);
            last.with_context(|| format!("cannot restore {name}: it has no successful backup"))?
                .name_any()
        }
    };
    if let Some(file) = ssh_key {
        super::ssh_key::unseal(&management, &backup, &file).await?;
    }
    run(&management, &common, Some(backup), skip_backup).await
}

pub(super) async fn recover(Recover { common }: Recover) -> anyhow::Result<()> {
    run(
        &common.connection.open_for_changes().await?,
        &common,
        None,
        false,
    )
    .await
}

async fn run(
    management: &Management,
    common: &Common,
    backup: Option<String>,
    skip_backup: bool,
) -> anyhow::Result<()> {
    let (name, api) = (&common.cluster, management.api::<EtcdRestore>());
    let cluster = management.cluster(name).await?;
    let verb = if backup.is_some() {
        "restore"
    } else {
        "recover"
    };
    let spec = EtcdRestoreSpec {
        cluster_ref: LocalReference { name: name.clone() },
        backup_ref: backup.map(|name| LocalReference { name }),
        machine_ref: common.machine.clone().map(|name| LocalReference { name }),
    };
    let request = |time| {
        let mut request = EtcdRestore::request(spec.clone(), time);
        request
            .annotations_mut()
            .extend(skip_backup.then(|| (labels::SKIP_BACKUP.to_owned(), "true".to_owned())));
        request
    };
    let restore = submit(management, request).await?;
    let id = restore.name_any();
    let has_plan = |it: &EtcdRestore| it.status.iter().any(|it| it.step.is_some());
    let confirmed = async {
        let planned = show_progress(management, &restore, verb, has_plan).await?;
        let plan = planned.status.iter().flat_map(|it| &it.plan);
        let mut lines = vec![format!("Plan for cluster {name} at {}:", management.url)];
        lines.extend(plan.map(|it| format!("  {}", printable(it))));
        announce(
            &lines,
            &format!("{} {name}?", sentence(verb)),
            common.yes || common.dry_run,
        )?;
        super::lost_members::switch_off(
            management,
            &cluster,
            common.power_off,
            !common.yes && !common.dry_run,
        )
        .await
    };
    let confirmed = confirmed.await;
    if confirmed.is_err() || common.dry_run {
        // A request that stays expires unapproved.
        let _ = api.delete(&id, &DeleteParams::default()).await;
        return confirmed;
    }
    let approval = json!({"metadata": {"annotations": {labels::APPROVED: restore.uid()}}});
    api.patch(&id, &PatchParams::default(), &Patch::Merge(approval))
        .await?;
    management
        .record(
            &cluster,
            "RestoreRequested",
            format!("approved EtcdRestore {id}"),
        )
        .await;
    let screen = Screen::new();
    screen.say(&format!(
        "This goes on if you interrupt it. To cancel it: kubectl delete etcdrestore {id}"
    ))?;
    let done = show_progress(management, &restore, verb, |_| false).await?;
    let result = done.status.and_then(|it| it.message).unwrap_or_default();
    Ok(screen.say(&format!(
        "{}. Follow the rest with `nico status {name} --watch`.",
        printable(&result)
    ))?)
}

/// Prints each activity of a restore, until it has ended or `is_done`.
async fn show_progress(
    management: &Management,
    restore: &EtcdRestore,
    verb: &str,
    is_done: impl Fn(&EtcdRestore) -> bool,
) -> anyhow::Result<EtcdRestore> {
    let mut shown = String::new();
    let show = |it: &EtcdRestore| {
        let status = it.status.clone().unwrap_or_default();
        let message = indented(&status.message.unwrap_or_default());
        let cluster = &it.spec.cluster_ref.name;
        ensure!(
            it.phase() != OperationPhase::Failed,
            "cannot {verb} {cluster}: {message}"
        );
        let is_done = it.is_finished() || is_done(it);
        // The cause follows as the error.
        let message = match status.step {
            Some(RestoreStep::Undoing) => "this has failed, and is being undone".to_owned(),
            _ => message,
        };
        if !is_done && message != shown && (it.is_running() || status.step.is_none()) {
            Screen::new().say(&sentence(&message))?;
            shown = message;
        }
        Ok(is_done)
    };
    follow(management, restore, show).await
}
