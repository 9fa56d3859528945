//! `nico machines maintenance` and `nico machines remove`.

use clap::Args;
use kube::ResourceExt;
use nico_api::Machine;
use nico_api::machine_operation::OperationType;
use nico_api::names::MachineName;
use nico_enrolment::{Removal, edits};

use crate::clusters::{announce, check_absent_from_git};
use crate::connection::Connection;
use crate::output::Screen;

/// Start or end the maintenance of machines.
///
/// NICO still probes a machine in maintenance, but does not change it or select it for a cluster. Its Node is drained
/// only with `--drain`. This also works for machines that are managed from Git, and the next sync does not undo it.
#[derive(Args)]
pub(super) struct Maintenance {
    /// Name of a Machine.
    #[arg(required = true, value_name = "MACHINE")]
    machines: Vec<MachineName>,
    /// End the maintenance.
    #[arg(long)]
    off: bool,
    /// First pass the disruption check and drain the Node. It is uncordoned when the maintenance has ended and it is Ready.
    #[arg(long, conflicts_with = "off")]
    drain: bool,
    #[command(flatten)]
    connection: Connection,
}

/// Remove machines from their cluster and from NICO.
///
/// A member of a cluster is drained and reset, which deletes its Kubernetes data. The command waits for that, and
/// then deletes the Machine. If you interrupt it, the machine still leaves the cluster; repeat the command to
/// delete the Machine. A host that is in no cluster, or in an adopted one, is not changed.
///
/// If the cluster or the Machine is managed from Git, remove the machine there first.
#[derive(Args)]
pub(super) struct Remove {
    /// Name of a Machine.
    #[arg(required = true, value_name = "MACHINE")]
    machines: Vec<MachineName>,
    /// Delete the Machine immediately, without resetting its host. Use this if the host is permanently lost.
    #[arg(long)]
    force: bool,
    /// Skip the confirmation prompt.
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn maintenance(arguments: &Maintenance) -> anyhow::Result<()> {
    let management = arguments.connection.open_for_changes().await?;
    let names = arguments.machines.iter().map(MachineName::as_str);
    for name in names.clone() {
        management.get::<Machine>(name).await?;
    }
    for name in names {
        let is_on = !arguments.off;
        if arguments.drain {
            management
                .fleet()
                .await?
                .drain(name, OperationType::Maintenance, Screen::remark)
                .await?;
        }
        let machine = edits::set_maintenance(&management.api(), name, is_on).await?;
        let note = format!("set maintenance to {is_on}");
        management
            .record(&machine, "MaintenanceChanged", note)
            .await;
        Screen::new().say(&match is_on {
            true => format!(
                "{name} is in maintenance; end it with `nico machines maintenance {name} --off`"
            ),
            false => format!("{name} is out of maintenance"),
        })?;
    }
    Ok(())
}

pub(super) async fn remove(arguments: &Remove) -> anyhow::Result<()> {
    let management = arguments.connection.open_for_changes().await?;
    let mut names = Vec::from_iter(arguments.machines.iter().map(MachineName::as_str));
    names.sort_unstable();
    names.dedup();
    let mut warnings = vec![];
    // The check syncs the latest commit, which may also take the machines out of their cluster.
    for name in &names {
        let machine: Machine = management.get(name).await?;
        warnings.extend(check_absent_from_git(&management, &machine).await?);
    }
    let fleet = management.fleet().await?;
    let removals = fleet.plan_removals(&names, arguments.force).await?;
    let mut consequences = vec![format!(
        "These Machines at {} will be deleted:",
        management.url
    )];
    consequences.extend(removals.iter().map(describe).chain(warnings));
    announce(
        &consequences,
        &format!("Remove {}?", names.join(", ")),
        arguments.yes,
    )?;
    fleet.deselect(&removals).await?;
    for removal in &removals {
        let name = removal.machine.name_any();
        if let Some(cluster) = removal.cluster.as_ref().filter(|_| !removal.is_forced) {
            let cluster = cluster.name_any();
            Screen::remark(&format!(
                "Waiting for {name} to leave {cluster}; `nico status {cluster}` shows the progress."
            ));
        }
        fleet.remove(removal).await?;
        Screen::new().say(&format!("{name} removed"))?;
    }
    Ok(())
}

fn describe(removal: &Removal) -> String {
    let machine = &removal.machine;
    let effect = match &removal.cluster {
        None => "the host is not changed, and still accepts NICO's SSH key".to_owned(),
        Some(cluster) if cluster.spec.adopted => format!(
            "NICO stops managing it; the host is not changed, and stays a member of the adopted cluster {}",
            cluster.name_any()
        ),
        Some(cluster) if removal.is_forced => format!(
            "its Node is deleted from cluster {}, but the host is not reset; power it off, or it may rejoin",
            cluster.name_any()
        ),
        Some(cluster) => format!(
            "it leaves cluster {}, and its Kubernetes data is erased, including local volumes{}",
            cluster.name_any(),
            match (cluster.is_paused(), machine.is_in_maintenance()) {
                (true, _) => "; this waits until the cluster is resumed",
                (_, true) => "; this waits until its maintenance ends",
                _ => "",
            }
        ),
    };
    let address = machine.address().unwrap_or_default();
    format!("  {} ({address}): {effect}", machine.name_any())
}
