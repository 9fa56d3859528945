//! Performs the steps of an operation that switches the power.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::machine_operation::{OperationPhase, OperationType};
use nico_api::{Machine, MachineOperation, labels};
use nico_power::PowerControl;
use nico_ssh::Access;

use super::observe::inspect_host;
use super::plan::power::{PowerStep, failed, next};
use super::plan::{INTERVAL, Step, finished, lacks_approval};

/// A host that takes longer to answer is not shut down.
const SSH_TIMEOUT: Duration = Duration::from_secs(10);

/// Performs the part of the next step that concerns the device or the host, and returns the rest.
pub(super) async fn advance(
    power: &PowerControl,
    access: &Access,
    operation: &MachineOperation,
    machine: &Machine,
) -> kube::Result<Step> {
    let (reading, type_) = (power.read(machine).await, operation.spec.type_);
    let is_intended =
        type_ == OperationType::PowerOff && !operation.labels().contains_key(labels::CLUSTER);
    power.record(machine, &reading, is_intended).await?;
    let fail = |error: &nico_power::Error| {
        Step::Report(failed(operation, &error.to_string(), Timestamp::now()))
    };
    let reading = match &reading {
        Ok(reading)
            if let Some(limit) = &reading.limit
                && type_ != OperationType::PowerOn =>
        {
            return Ok(fail(limit));
        }
        Ok(reading) => reading,
        Err(error) => return Ok(fail(error)),
    };
    if lacks_approval(operation, machine) && operation.phase() == OperationPhase::Pending {
        return Ok(Step::Wait(INTERVAL));
    }
    let host = async {
        tokio::time::timeout(SSH_TIMEOUT, inspect_host(access, machine))
            .await
            .ok()?
            .ok()
    };
    let end = |phase, message| Step::Report(finished(operation, phase, message, Timestamp::now()));
    Ok(match next(operation, reading.is_on, Timestamp::now()) {
        PowerStep::Report(status) => Step::Report(status),
        PowerStep::StartGracefully(mut status) => {
            if let Some((session, host)) = host.await {
                session.close().await;
                if reading.is_on == Some(false) {
                    return Ok(end(
                        OperationPhase::Failed,
                        "The host runs although the device is off, so it is the wrong one",
                    ));
                }
                status.boot_id = Some(host.boot_id);
                status.message = Some("Shutting down for up to a minute".to_owned());
            }
            Step::Report(status)
        }
        PowerStep::ShutDown => {
            if let Some((session, _)) = host.await {
                // The connection may end before the command does.
                session
                    .run_as_root("systemctl --no-block poweroff", b"", SSH_TIMEOUT)
                    .await
                    .ok();
            }
            Step::Wait(INTERVAL)
        }
        PowerStep::Switch { on } => match reading.switch(on, operation.spec.netboot).await {
            Ok(()) if reading.is_on.is_none() => {
                end(OperationPhase::Succeeded, "The Wake-on-LAN packet was sent")
            }
            Ok(()) => Step::Wait(Duration::ZERO),
            Err(error) => fail(&error),
        },
    })
}
