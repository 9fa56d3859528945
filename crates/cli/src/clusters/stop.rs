//! `nico stop` and `nico start`.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use clap::Args;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use kube::api::{ListParams, Patch, PatchParams, PostParams};
use nico_api::kubernetes_cluster::conditions::READY;
use nico_api::kubernetes_cluster::{KubernetesClusterStatus, Phase, Stop, StopPhase};
use nico_api::machine_operation::{OperationPhase, OperationType};
use nico_api::reason::ClusterReason;
use nico_api::{
    KubernetesCluster, Machine, MachineOperation, MachineOperationSpec, condition, labels,
};
use nico_clusters::report::text::sentence;
use nico_enrolment::edits;
use nico_terminal::text::printable;
use serde_json::json;

use super::announce;
use crate::connection::{Connection, Management, cluster_name, moved_server};
use crate::duration::duration;
use crate::output::Screen;

/// The time for which `nico start` waits for the hosts.
const START_TIMEOUT: Duration = Duration::from_mins(10);

/// The time after a limit in which the operator has to have acted.
const OPERATOR_DELAY: Duration = Duration::from_mins(1);

/// The exit code if a backup or a host is missing.
const INCOMPLETE: u8 = 3;

/// Shut down all hosts of a cluster.
///
/// Backs up etcd, ends the Pods without moving them, and powers the hosts off over SSH: the workers first, and NICO's own host
/// last. A stopped cluster gets no rollout, no remediation and no alerts. The stop continues if you interrupt the command.
///
/// Exit codes: 0 stopped, 3 stopped without the backup, a clean unmount or some hosts, 1 failed or canceled.
#[derive(Args)]
pub(crate) struct StopArguments {
    /// Name of the cluster.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: String,
    /// Time by which the hosts should be off, from 1m to 24h. The backup and the grace periods are cut short to meet it.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = duration)]
    deadline: Duration,
    /// Cancel the stop, and start Kubernetes again. That is possible until the first host is told to shut down.
    #[arg(long, conflicts_with = "deadline")]
    cancel: bool,
    /// Skip the confirmation prompt.
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
}

/// Start a cluster that was stopped.
///
/// Switches on the machines that have power control, names the others, and waits for their Nodes. A cluster whose hosts you
/// switch on by hand returns without this command.
///
/// Exit codes: 0 started, 3 some hosts have not returned within ten minutes, 1 failed.
#[derive(Args)]
pub(crate) struct StartArguments {
    /// Name of the cluster.
    #[arg(value_name = "CLUSTER", value_parser = cluster_name)]
    cluster: String,
    #[command(flatten)]
    connection: Connection,
}

pub(crate) async fn stop(arguments: StopArguments) -> anyhow::Result<ExitCode> {
    let StopArguments {
        cluster: name,
        deadline,
        cancel,
        yes,
        connection,
    } = &arguments;
    ensure!(
        (60..=86_400).contains(&deadline.as_secs()),
        "--deadline must be between 1m and 24h"
    );
    let management = connection.open_for_changes().await?;
    let cluster = management.cluster(name).await?;
    if *cancel {
        return cancel_stop(&management, name).await;
    }
    let status = cluster.status.clone().unwrap_or_default();
    ensure!(
        cluster.metadata.deletion_timestamp.is_none() && status.restore.is_none(),
        "cannot stop {name}: it is being deleted or restored"
    );
    ensure!(
        !status.applied_machines.is_empty(),
        "cannot stop {name}: it has no nodes yet"
    );
    let request = match cluster.stop() {
        Some(running) if is_stopping(&running) && running.deadline > Timestamp::now() => {
            Screen::remark(&format!(
                "{name} is already stopping, with the deadline {:.0}",
                running.deadline
            ));
            running
        }
        earlier => {
            announce(
                &[format!(
                    "All hosts of cluster {name} at {} will be shut down.",
                    management.url
                )],
                "Stop the cluster?",
                *yes,
            )?;
            let request = Stop {
                uid: cluster.uid().unwrap_or_default(),
                requested_at: Timestamp::now(),
                deadline: Timestamp::now() + *deadline,
                hosts: earlier.map_or_default(|it| it.hosts),
                ..Stop::default()
            };
            store(
                &management,
                name,
                &request,
                "StopRequested",
                "requested a stop of the cluster",
            )
            .await?;
            request
        }
    };
    let own_host = management.own_host(&cluster).await;
    let stop = await_stop(&management, name, &request).await?;
    for problem in &stop.problems {
        Screen::remark(&printable(problem));
    }
    ensure!(
        !stop.hosts.is_empty(),
        "cannot stop {name}: no host was shut down"
    );
    let start = cluster.command("start");
    // NICO's own host is still shutting down, and may take the server along at any moment.
    let hanging = hanging_hosts(&management).await.unwrap_or_default();
    let hangs = !stop.problems.is_empty() && !hanging.is_empty();
    Screen::new().say(&match hangs {
        true => format!(
            "{name} is stopped, but not all of its hosts are off. Run {start} to bring it back."
        ),
        false if let Some(host) = own_host => format!("{name} is stopped, and NICO with it. Switch {host} on and run {start}, or switch all hosts on."),
        false => format!("{name} is stopped. Run {start}, or switch its hosts on."),
    })?;
    Ok(if stop.problems.is_empty() {
        ExitCode::SUCCESS
    } else {
        INCOMPLETE.into()
    })
}

fn is_stopping(stop: &Stop) -> bool {
    matches!(
        stop.phase(),
        StopPhase::EndingPods | StopPhase::ShuttingDown
    )
}

async fn cancel_stop(management: &Management, name: &str) -> anyhow::Result<ExitCode> {
    let too_late = |cluster: &KubernetesCluster| {
        let start = cluster.command("start");
        anyhow!("cannot cancel the stop of {name}: a host has been told to shut down; run {start}")
    };
    let request = loop {
        let cluster = management.cluster(name).await?;
        ensure_readable(&cluster)?;
        let Some(mut stop) = cluster.stop() else {
            Screen::new().say(&format!("{name} is not stopping"))?;
            return Ok(ExitCode::SUCCESS);
        };
        match stop.phase() {
            StopPhase::EndingPods => stop.canceled_at = Some(Timestamp::now()),
            StopPhase::Canceling | StopPhase::Resuming => break stop,
            _ => return Err(too_late(&cluster)),
        }
        // The operator may be telling the first host to shut down at this moment.
        let metadata = json!({"resourceVersion": cluster.resource_version(),
            "annotations": {labels::STOP: json!(stop).to_string()}});
        let patch = Patch::Merge(json!({"metadata": metadata}));
        let clusters = management.api::<KubernetesCluster>();
        match clusters.patch(name, &PatchParams::default(), &patch).await {
            Err(kube::Error::Api(status)) if status.code == 409 => {}
            written => {
                let note = "canceled the stop of the cluster".to_owned();
                management.record(&written?, "StopCanceled", note).await;
                break stop;
            }
        }
    };
    let limit = request.deadline.max(Timestamp::now()) + OPERATOR_DELAY;
    let cluster = follow(management, name, limit, async |cluster| {
        Ok((cluster.stop()).is_none_or(|it| it.phase() != StopPhase::Canceling))
    })
    .await?;
    let stop = cluster.stop();
    if stop.iter().any(|it| it.phase() != StopPhase::Resuming) {
        return Err(too_late(&cluster));
    }
    let problems = stop.map_or_default(|it| it.problems);
    for problem in &problems {
        Screen::remark(&printable(problem));
    }
    Screen::new().say(&format!(
        "The stop of {name} is canceled, and its Pods start again."
    ))?;
    Ok(match problems.is_empty() {
        true => ExitCode::SUCCESS,
        false => INCOMPLETE.into(),
    })
}

fn ensure_readable(cluster: &KubernetesCluster) -> anyhow::Result<()> {
    ensure!(
        cluster.unreadable_stop().is_none(),
        "the record of the stop of {} is damaged; see {}",
        cluster.name_any(),
        cluster.command("status")
    );
    Ok(())
}

pub(crate) async fn start(arguments: StartArguments) -> anyhow::Result<ExitCode> {
    let (management, name, screen) = (
        await_server(&arguments.connection).await?,
        &arguments.cluster,
        Screen::new(),
    );
    let cluster = management.cluster(name).await?;
    ensure_readable(&cluster)?;
    let Some(request) = cluster
        .stop()
        .filter(|it| it.phase() != StopPhase::Resuming)
    else {
        screen.say(&format!("{name} is not stopped"))?;
        return Ok(ExitCode::SUCCESS);
    };
    let stop = Stop {
        started_at: Some(Timestamp::now()),
        ..await_stop(&management, name, &request).await?
    };
    store(
        &management,
        name,
        &stop,
        "StartRequested",
        "requested a start of the cluster",
    )
    .await?;
    let mut operations = switch_on(&management, &stop).await?;
    let is_back = |cluster: &KubernetesCluster| cluster.status.iter().any(|it| are_back(&stop, it));
    let (limit, mut has_ended) = (Timestamp::now() + START_TIMEOUT, false);
    let cluster = follow(&management, name, limit + OPERATOR_DELAY, async |cluster| {
        report_failures(&management, &mut operations).await?;
        // The operator goes on without a straggler, which may still meet the promise of exit code 0.
        if cluster.stop().is_none() && !is_back(cluster) && !std::mem::replace(&mut has_ended, true)
        {
            Screen::remark(&format!(
                "NICO manages {name} again, although not all nodes are back; {} has advice.",
                cluster.command("status")
            ));
        }
        Ok(is_back(cluster) || (has_ended && Timestamp::now() >= limit))
    })
    .await?;
    if !is_back(&cluster) {
        Screen::remark(&format!(
            "Not all hosts of {name} have returned; see {}.",
            cluster.command("status")
        ));
        return Ok(INCOMPLETE.into());
    }
    screen.say(&format!("{name} has started."))?;
    Ok(ExitCode::SUCCESS)
}

/// Opens the server. One that runs on a node is off after a stop, and cannot switch that node on itself.
async fn await_server(connection: &Connection) -> anyhow::Result<Management> {
    let mut opened = connection.open_for_changes().await;
    if let Some(url) = moved_server().filter(|_| opened.is_err()) {
        Screen::remark(&format!(
            "Waiting for the NICO server at {url}. Switch its node on by hand."
        ));
        let limit = Timestamp::now() + START_TIMEOUT;
        while opened.is_err() && Timestamp::now() < limit {
            tokio::time::sleep(Duration::from_secs(1)).await;
            opened = connection.open_for_changes().await;
        }
    }
    opened
}

/// Whether each stopped host is ready. A commit may have removed one from the cluster since.
fn are_back(stop: &Stop, status: &KubernetesClusterStatus) -> bool {
    let planes = || status.control_plane.iter().chain(&status.data_plane);
    let mut members =
        (stop.hosts.keys()).filter(|name| status.applied_machines.contains_key(*name));
    members.all(|name| planes().any(|plane| plane.ready_machines.contains(name)))
}

/// Requests power for the hosts that were shut down, and returns the names of the operations.
async fn switch_on(management: &Management, stop: &Stop) -> anyhow::Result<Vec<String>> {
    let (mut operations, mut manual, mut stuck) = (vec![], vec![], vec![]);
    let hanging = hanging_hosts(management).await?;
    for (name, boot_id) in &stop.hosts {
        let machine = management.api::<Machine>().get_opt(name).await?;
        if machine.as_ref().is_some_and(Machine::runs_nico) {
            continue;
        }
        let hangs = hanging.contains(name);
        let can_cycle = |it: &Machine| {
            !it.is_in_maintenance() && it.spec.power.iter().any(|it| it.wake_on_lan.is_none())
        };
        if hangs && !machine.as_ref().is_some_and(can_cycle) {
            stuck.push(name.as_str());
            continue;
        }
        // Someone may be working on a machine in maintenance.
        if machine.is_none_or(|it| it.spec.power.is_none() || it.is_in_maintenance()) {
            manual.push(name.as_str());
            continue;
        }
        let spec = MachineOperationSpec {
            halted_at: stop.stopped_at.map(|it| Time(it.min(stop.deadline))),
            hanging_boot_id: hangs.then(|| boot_id.clone()),
            ..MachineOperationSpec::new(name, OperationType::PowerOn)
        };
        let mut operation = MachineOperation {
            spec,
            ..MachineOperation::default()
        };
        operation.metadata.generate_name = Some(format!("power-{name}-"));
        operations.push(
            management
                .api()
                .create(&PostParams::default(), &operation)
                .await?
                .name_any(),
        );
    }
    if !manual.is_empty() {
        Screen::new().say(&format!(
            "Switch on by hand, in any order: {}",
            manual.join(", ")
        ))?;
    }
    if !stuck.is_empty() {
        Screen::new().say(&format!(
            "Switch off and on by hand, because the shutdown hangs: {}",
            stuck.join(", ")
        ))?;
    }
    Ok(operations)
}

/// The machines that were told to power off, and still run.
async fn hanging_hosts(management: &Management) -> anyhow::Result<Vec<String>> {
    let operations = management.api::<MachineOperation>();
    let operations = operations.list(&ListParams::default()).await?.into_iter();
    let halts = operations.filter(MachineOperation::awaits_power_off);
    Ok(halts.map(|it| it.spec.machine_ref.name).collect())
}

/// Forgets the operations that have ended.
async fn report_failures(
    management: &Management,
    operations: &mut Vec<String>,
) -> anyhow::Result<()> {
    for name in std::mem::take(operations) {
        match management.api::<MachineOperation>().get_opt(&name).await? {
            Some(it) if it.phase() == OperationPhase::Failed => {
                let cause = it.status.and_then(|it| it.message).unwrap_or_default();
                Screen::remark(&format!(
                    "Switch on {} by hand: {}",
                    it.spec.machine_ref.name,
                    printable(&cause)
                ));
            }
            Some(it) if !it.is_finished() => operations.push(name),
            _ => {}
        }
    }
    Ok(())
}

async fn store(
    management: &Management,
    name: &str,
    stop: &Stop,
    reason: &'static str,
    note: &str,
) -> anyhow::Result<()> {
    let cluster: KubernetesCluster = edits::annotate(
        &management.api(),
        name,
        labels::STOP,
        &json!(stop).to_string(),
    )
    .await?;
    management.record(&cluster, reason, note.to_owned()).await;
    Ok(())
}

async fn await_stop(management: &Management, name: &str, request: &Stop) -> anyhow::Result<Stop> {
    let limit = request.deadline.max(Timestamp::now()) + Duration::from_secs(15);
    let cluster = follow(management, name, limit, async |cluster| {
        Ok(cluster.stop().is_none_or(|it| !it.phase().has_deadline()))
    })
    .await?;
    let stop = cluster
        .stop()
        .filter(|it| it.phase() != StopPhase::Resuming);
    stop.with_context(|| {
        format!(
            "the stop of {name} was canceled; see {}",
            cluster.command("status")
        )
    })
}

/// Prints the progress until the cluster is in a state.
async fn follow(
    management: &Management,
    name: &str,
    limit: Timestamp,
    mut is_done: impl AsyncFnMut(&KubernetesCluster) -> anyhow::Result<bool>,
) -> anyhow::Result<KubernetesCluster> {
    let mut shown = String::new();
    loop {
        let cluster = management.cluster(name).await?;
        if is_done(&cluster).await? {
            return Ok(cluster);
        }
        ensure!(
            Timestamp::now() < limit,
            "the operator has not acted on {name} in time; see {}",
            cluster.command("status")
        );
        let status = cluster
            .status
            .filter(|it| it.phase == Some(Phase::Stopped))
            .unwrap_or_default();
        if let Some(ready) = condition::find(&status.conditions, READY)
            .filter(|it| it.message != shown && it.reason != ClusterReason::Stopped.as_str())
        {
            shown.clone_from(&ready.message);
            Screen::remark(&sentence(&printable(&shown)));
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_waits_for_no_machine_that_has_left_the_cluster() {
        let stop = serde_json::from_value(json!({"hosts": {"a": "1", "b": "1"}})).unwrap();
        for (members, expected) in [
            (json!({"a": "", "b": ""}), false),
            (json!({"a": "", "c": ""}), true),
        ] {
            let plane = json!({"ready": 1, "total": 2, "updated": 2, "readyMachines": ["a"]});
            let status = json!({"appliedMachines": members, "controlPlane": plane});
            assert_eq!(
                are_back(&stop, &serde_json::from_value(status).unwrap()),
                expected
            );
        }
    }
}
