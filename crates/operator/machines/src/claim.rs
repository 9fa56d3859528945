//! Records in a Machine's status which NixosConfiguration has claimed it.
//!
//! `hasConfiguration` and `appliedConfiguration` are written before the host is changed. The write
//! is conditional on the Machine's `resourceVersion`, so if two configurations claim a Machine at
//! the same time, only one succeeds.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use kube::api::{Api, Patch, PatchParams};
use kube::{Client, Resource, ResourceExt};
use nico_api::condition::{self, ConditionStatus};
use nico_api::labels::{CONFIGURATION_CONTROLLER, FULL_INSTALLATION_APPLIED};
use nico_api::machine::conditions::NEEDS_CLEANUP;
use nico_api::names::CommitId;
use nico_api::reason::MachineReason;
use nico_api::{Machine, MachineStatus};
use nico_runtime::status;
use serde_json::json;

use crate::departure;

/// The configuration that has claimed a Machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Holder {
    /// The Machine is unclaimed.
    Unclaimed,
    /// The configuration that is being reconciled.
    This,
    /// Another configuration, by name.
    Other(String),
}

/// Reads from the status of `machine` whether it is unclaimed, claimed by the configuration `name`, or
/// claimed by another configuration.
pub(crate) fn holder(machine: &Machine, name: &str) -> Holder {
    let applied = machine
        .status
        .as_ref()
        .and_then(|status| status.applied_configuration.as_deref())
        .filter(|applied| !applied.is_empty());
    match applied {
        None => Holder::Unclaimed,
        Some(applied) if applied == name => Holder::This,
        Some(other) => Holder::Other(other.to_owned()),
    }
}

/// Claims a Machine for the configuration `name`.
///
/// # Errors
/// Returns a conflict if the Machine changed since it was read, or any other API error.
pub(crate) async fn claim_machine(
    client: &Client,
    machine: &Machine,
    name: &str,
) -> Result<(), kube::Error> {
    let namespace = machine.namespace().unwrap_or_default();
    let api: Api<Machine> = Api::namespaced(client.clone(), &namespace);
    let desired = MachineStatus {
        has_configuration: Some(true),
        applied_configuration: Some(name.to_owned()),
        conditions: cleanup_condition(machine),
        ..MachineStatus::default()
    };
    apply_unchanged(&api, machine, desired).await
}

/// Records that a machine runs a commit of the configuration `name`, which clears `NeedsCleanup`.
///
/// # Errors
/// Returns any API error.
pub(crate) async fn record(
    client: &Client,
    machine: &Machine,
    name: &str,
    commit: &CommitId,
    now: Timestamp,
) -> Result<(), kube::Error> {
    let desired = MachineStatus {
        has_configuration: Some(true),
        applied_configuration: Some(name.to_owned()),
        applied_commit: Some(commit.to_string()),
        last_applied_time: Some(Time(now)),
        ..MachineStatus::default()
    };
    status::write(client, CONFIGURATION_CONTROLLER, machine, desired).await?;
    Ok(())
}

/// Permanently records that a machine had a full installation. The record is an annotation, so it
/// survives both the deletion of the configuration and a restore from a backup that omits `status`.
///
/// # Errors
/// Returns any API error.
pub(crate) async fn mark_installed(
    client: &Client,
    machine: &Machine,
    name: &str,
) -> Result<(), kube::Error> {
    if machine
        .annotations()
        .contains_key(FULL_INSTALLATION_APPLIED)
    {
        return Ok(());
    }
    let namespace = machine.namespace().unwrap_or_default();
    let api: Api<Machine> = Api::namespaced(client.clone(), &namespace);
    let patch = json!({"metadata": {"annotations": {FULL_INSTALLATION_APPLIED: name}}});
    let parameters = PatchParams {
        field_manager: Some(CONFIGURATION_CONTROLLER.to_owned()),
        ..PatchParams::default()
    };
    api.patch(&machine.name_any(), &parameters, &Patch::Merge(patch))
        .await?;
    Ok(())
}

/// Releases the claim on a Machine. If the host still needs cleanup, `left_behind` is the reason
/// and message for the `NeedsCleanup` condition.
///
/// # Errors
/// Returns any API error.
pub(crate) async fn release(
    client: &Client,
    machine: &Machine,
    left_behind: Option<(MachineReason, &str)>,
    now: Timestamp,
) -> Result<(), kube::Error> {
    let mut conditions = cleanup_condition(machine);
    if let Some((reason, message)) = left_behind {
        condition::set(
            &mut conditions,
            NEEDS_CLEANUP,
            ConditionStatus::True,
            reason,
            message,
            machine.metadata.generation,
            now,
        );
    }
    let desired = MachineStatus {
        has_configuration: Some(false),
        conditions,
        ..MachineStatus::default()
    };
    status::write(client, CONFIGURATION_CONTROLLER, machine, desired).await?;
    Ok(())
}

/// Returns whether the Machine has `NeedsCleanup` with the reason `ClusterRemains`.
pub(crate) fn has_leftovers(machine: &Machine) -> bool {
    leftovers_condition(machine).is_some()
}

fn leftovers_condition(machine: &Machine) -> Option<&Condition> {
    let conditions = &machine.status.as_ref()?.conditions;
    condition::find(conditions, NEEDS_CLEANUP).filter(|condition| {
        condition.status == "True" && condition.reason == MachineReason::ClusterRemains.as_str()
    })
}

/// Updates the `NeedsCleanup` condition with the reason `ClusterRemains` to list what a probe found left
/// over from the machine's former cluster. Removes the condition if nothing is left.
///
/// # Errors
/// Returns a conflict if the Machine is modified concurrently, or any other API error.
pub(crate) async fn update_leftovers(
    client: &Client,
    machine: &Machine,
    leftovers: &[String],
    now: Timestamp,
) -> Result<(), kube::Error> {
    let namespace = machine.namespace().unwrap_or_default();
    let api: Api<Machine> = Api::namespaced(client.clone(), &namespace);
    let Some(current) = api.get_opt(&machine.name_any()).await? else {
        return Ok(());
    };
    let Some(before) = leftovers_condition(&current).filter(|_| !current.has_configuration())
    else {
        return Ok(());
    };
    let mut conditions = cleanup_condition(&current);
    if leftovers.is_empty() {
        conditions.clear();
    } else {
        let message = departure::describe(leftovers);
        if before.message == message {
            return Ok(());
        }
        let reason = MachineReason::ClusterRemains;
        let generation = current.metadata.generation;
        let kind = NEEDS_CLEANUP;
        condition::set(
            &mut conditions,
            kind,
            ConditionStatus::True,
            reason,
            &message,
            generation,
            now,
        );
    }
    let desired = MachineStatus {
        has_configuration: Some(false),
        conditions,
        ..MachineStatus::default()
    };
    apply_unchanged(&api, &current, desired).await
}

/// Applies a status, provided that the Machine has not changed since it was read.
async fn apply_unchanged(
    api: &Api<Machine>,
    machine: &Machine,
    status: MachineStatus,
) -> Result<(), kube::Error> {
    let patch = json!({
        "apiVersion": Machine::api_version(&()),
        "kind": Machine::kind(&()),
        "metadata": {
            "name": machine.name_any(),
            "namespace": machine.namespace(),
            "resourceVersion": machine.resource_version(),
        },
        "status": status,
    });
    let parameters = PatchParams::apply(CONFIGURATION_CONTROLLER).force();
    api.patch_status(&machine.name_any(), &parameters, &Patch::Apply(patch))
        .await?;
    Ok(())
}

/// Returns the current `NeedsCleanup` condition. This controller is its field manager, so every
/// server-side apply must repeat it until a configuration is applied successfully.
fn cleanup_condition(machine: &Machine) -> Vec<Condition> {
    let conditions = machine.status.iter().flat_map(|status| &status.conditions);
    conditions
        .filter(|condition| condition.type_ == NEEDS_CLEANUP)
        .cloned()
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_holder_is_read_from_the_machine_status() {
        let machine = |applied: Option<&str>| {
            let status = MachineStatus {
                applied_configuration: applied.map(str::to_owned),
                ..MachineStatus::default()
            };
            Machine {
                status: Some(status),
                ..Machine::default()
            }
        };
        assert_eq!(holder(&Machine::default(), "web"), Holder::Unclaimed);
        assert_eq!(holder(&machine(None), "web"), Holder::Unclaimed);
        assert_eq!(holder(&machine(Some("")), "web"), Holder::Unclaimed);
        assert_eq!(holder(&machine(Some("web")), "web"), Holder::This);
        let other = Holder::Other("db".to_owned());
        assert_eq!(holder(&machine(Some("db")), "web"), other);
    }
}
