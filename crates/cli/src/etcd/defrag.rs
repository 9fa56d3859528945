//! `nico etcd defrag`. The operator chooses the order and the time; this command requests and follows the work.

use std::time::Duration;

use anyhow::{Context, ensure};
use clap::Args;
use jiff::Timestamp;
use nico_api::kubernetes_cluster::Change;
use nico_api::machine_operation::OperationPhase;
use nico_api::{MachineOperation, MachineOperationSpec};
use nico_terminal::text::printable;
use tokio::time::timeout;

use super::{follow, indented, submit};
use crate::connection::{Connection, Management, cluster_name};
use crate::output::Screen;

/// The time after which a wait is explained.
const PATIENCE: Duration = Duration::from_secs(5);

/// Free the unused space of a cluster's etcd.
///
/// Compacts the history, defragments one member after another with the leader last, and disarms the alarm NOSPACE. A
/// member answers no requests while it is defragmented. This does not wait for a maintenance window.
#[derive(Args)]
pub(super) struct Defrag {
    /// Name of the cluster.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: String,
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn run(
    Defrag {
        cluster: name,
        connection,
    }: Defrag,
) -> anyhow::Result<()> {
    let (management, screen) = (connection.open_for_changes().await?, Screen::new());
    let etcd = management
        .cluster(&name)
        .await?
        .status
        .and_then(|it| it.etcd);
    let mut etcd =
        etcd.with_context(|| format!("cannot defragment {name}: NICO sees no etcd in it"))?;
    let leader = etcd.leader.with_context(|| {
        format!("cannot defragment {name}: its etcd has no leader; see `nico status {name}`")
    })?;
    etcd.members.retain(|it| !it.learner);
    etcd.members.sort_by_key(|it| it.name == leader);
    let mut requests = vec![];
    for machine in etcd.members.iter().filter_map(|it| it.machine.as_ref()) {
        let request = |time: Timestamp| {
            let name = format!("{machine}-defrag-{}", time.strftime("%Y%m%d-%H%M%S"));
            MachineOperation::new(&name, MachineOperationSpec::defragmentation(machine))
        };
        requests.push((machine, submit(&management, request).await?));
    }
    let mut failures = vec![];
    for (machine, request) in &requests {
        screen.say(&format!("Defragmenting {machine}"))?;
        let status = wait(&management, &name, request)
            .await?
            .status
            .unwrap_or_default();
        if status.phase == Some(OperationPhase::Failed) {
            failures.push(format!("{machine}: {}", status.message.unwrap_or_default()));
        }
    }
    ensure!(failures.is_empty(), "{}", indented(&failures.join("\n")));
    Ok(screen.say(&match etcd.alarms == ["NOSPACE"] {
        true => format!("{name} accepts writes again."),
        false => format!("The etcd of {name} is defragmented."),
    })?)
}

/// Returns the finished operation, and prints what blocks it until then.
async fn wait(
    management: &Management,
    cluster: &str,
    request: &MachineOperation,
) -> anyhow::Result<MachineOperation> {
    let mut shown = vec![];
    loop {
        if let Ok(finished) = timeout(
            PATIENCE,
            follow(management, request, |it| Ok(it.is_finished())),
        )
        .await
        {
            return finished;
        }
        for blocker in management
            .cluster(cluster)
            .await?
            .status
            .unwrap_or_default()
            .blockers
        {
            if blocker.change == Change::Defragment && !shown.contains(&blocker.message) {
                Screen::new().say(&format!("  {}", printable(&blocker.message)))?;
                shown.push(blocker.message);
            }
        }
    }
}
