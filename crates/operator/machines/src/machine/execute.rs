//! Executes a plan: pins host keys, writes the status and publishes Events.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use nico_api::Machine;
use nico_api::labels::{MACHINE_CONTROLLER, RESET_HOST_KEY};
use nico_clock as clock;
use nico_runtime::category::{Categorized, Category};
use nico_runtime::context::Context;
use nico_runtime::events::{Event, EventKind};
use nico_runtime::status;
use nico_ssh::{Access, AccessError, Pinning, PublicKey, fingerprint};
use serde_json::json;
use thiserror::Error;

use super::plan::{Action, Plan};
use crate::claim;

/// The field manager of `status.hardwareFacts` and `status.lastHardwareScanTime`. Server-side apply
/// removes the fields that their manager omits. With a separate manager, other status writes can
/// omit the facts, so the watch cache does not need to hold them.
const FACTS_MANAGER: &str = "nio-machine-controller-facts";

/// The field manager of `status.nixFacterResult`, separate for the same reason.
const FACTER_MANAGER: &str = "nio-machine-controller-facter";

/// An error that aborts a plan.
#[derive(Debug, Error)]
pub(super) enum ExecuteError {
    /// The host key could not be pinned.
    #[error("cannot pin the host key")]
    Pin(#[source] AccessError),
    /// The status could not be written.
    #[error("cannot write the status")]
    Status(#[source] kube::Error),
}

impl Categorized for ExecuteError {
    fn category(&self) -> Category {
        match self {
            Self::Pin(error) => error.category(),
            Self::Status(error) => error.category(),
        }
    }
}

/// Executes `plan`. Every action is idempotent, so a restart between two actions is safe.
pub(super) async fn execute(
    context: &Context,
    access: &Access,
    machine: &Machine,
    plan: Plan,
) -> Result<(), ExecuteError> {
    for action in plan.actions {
        match action {
            Action::PinHostKey(key) => pin(context, access, machine, &key).await?,
            Action::PinJumpHostKeys(keys) => {
                let pinned = access.pin_jump_hosts(machine, &keys).await;
                pinned.map_err(ExecuteError::Pin)?;
            }
            Action::ApplyFacts(facts, certificate, time) => {
                let mut status =
                    json!({"hardwareFacts": facts, "lastHardwareScanTime": Time(time)});
                if let Some(certificate) = certificate {
                    status["certificate"] = json!(certificate);
                }
                apply(context, FACTS_MANAGER, machine, status).await?;
            }
            Action::ApplyStatus(status) => {
                apply(context, MACHINE_CONTROLLER, machine, json!(status)).await?;
            }
            Action::ApplyFacterReport(report) => {
                let status = json!({"nixFacterResult": report});
                apply(context, FACTER_MANAGER, machine, status).await?;
            }
            Action::UpdateLeftovers(leftovers) => {
                claim::update_leftovers(&context.client, machine, &leftovers, clock::now())
                    .await
                    .map_err(ExecuteError::Status)?;
            }
            Action::Publish(event) => context.events.publish(machine, event).await,
        }
    }
    Ok(())
}

async fn pin(
    context: &Context,
    access: &Access,
    machine: &Machine,
    key: &PublicKey,
) -> Result<(), ExecuteError> {
    let (reason, note) = match access.pin(machine, key).await.map_err(ExecuteError::Pin)? {
        Pinning::Unchanged => return Ok(()),
        Pinning::FirstUse => (
            "HostKeyPinned",
            format!("pinned the host key {} on first use", fingerprint(key)),
        ),
        Pinning::Replaced => (
            "HostKeyReplaced",
            format!(
                "replaced the pinned host key with {}, as requested by the annotation \
                 {RESET_HOST_KEY}",
                fingerprint(key)
            ),
        ),
    };
    let event = Event {
        kind: EventKind::Normal,
        reason,
        action: "PinHostKey",
        note,
    };
    context.events.publish(machine, event).await;
    Ok(())
}

async fn apply(
    context: &Context,
    manager: &str,
    machine: &Machine,
    status: serde_json::Value,
) -> Result<(), ExecuteError> {
    match status::write(&context.client, manager, machine, status).await {
        // The Machine was deleted during the probe.
        Err(kube::Error::Api(response)) if response.code == 404 => Ok(()),
        result => result.map_err(ExecuteError::Status),
    }
}
