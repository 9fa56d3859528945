//! Reads an operation, its machine, and the state of the host.

use kube::api::ListParams;
use kube::{Api, Client, ResourceExt};
use nico_api::machine::{PowerState, TrialState};
use nico_api::machine_operation::OperationPhase;
use nico_api::{Machine, MachineOperation};
use nico_power::PowerControl;
use nico_runtime::causes::chain;
use nico_ssh::{Access, ConnectError, Deadlines, Session};

use super::Guarded;
use super::plan::halt::Sign;
use super::plan::{Conflict, Host, Observed, lacks_approval};
use crate::host_lock::{HostLock, HostLocks, Work};
use crate::nix::host;

/// Reads an operation from the API server rather than a cache, since a stale phase would repeat a
/// step. Locks the host if a disruptive operation is ready to start. Returns `None` if the
/// operation no longer exists.
pub(super) async fn observe(
    client: &Client,
    locks: &HostLocks,
    namespace: &str,
    name: &str,
) -> Result<Option<(Observed, Option<HostLock>)>, kube::Error> {
    let operations: Api<MachineOperation> = Api::namespaced(client.clone(), namespace);
    let Some(operation) = operations.get_opt(name).await? else {
        return Ok(None);
    };
    let machines: Api<Machine> = Api::namespaced(client.clone(), namespace);
    let machine = machines.get_opt(&operation.spec.machine_ref.name).await?;
    let through = match &operation.spec.join {
        Some(join) => machines.get_opt(&join.through.name).await?,
        None => None,
    };
    let (mut lock, mut conflict) = (None, None);
    if let Some(machine) = &machine
        && operation.spec.type_.is_disruptive()
        && operation.phase() == OperationPhase::Pending
        && !lacks_approval(&operation, machine)
    {
        match locks.try_lock(machine, Work::Operation) {
            Ok(locked) => {
                lock = Some(locked);
                let running = running_disruption(client, machine).await?;
                conflict = running.map(Conflict::Operation);
            }
            Err(Work::Activation) => conflict = Some(Conflict::Activation),
            Err(Work::Operation) => conflict = Some(Conflict::Starting),
        }
    }
    let observed = Observed {
        operation,
        machine,
        through,
        conflict,
    };
    Ok(Some((observed, lock)))
}

/// Returns the name of the disruptive operation that is running on `machine`, if any.
///
/// # Errors
/// Returns API errors. Without its CRD, no operation exists.
pub(crate) async fn running_disruption(
    client: &Client,
    machine: &Machine,
) -> Result<Option<String>, kube::Error> {
    let namespace = machine.namespace().unwrap_or_default();
    let operations: Api<Guarded> = Api::namespaced(client.clone(), &namespace);
    let operations = match operations.list(&ListParams::default()).await {
        Err(kube::Error::Api(status)) if status.code == 404 => return Ok(None),
        listed => listed?,
    };
    let mut operations = operations.into_iter().filter_map(|object| object.0.ok());
    let running = operations.find(|operation| {
        operation.spec.machine_ref.name == machine.name_any()
            && operation.spec.type_.is_disruptive()
            && operation.phase() == OperationPhase::Running
    });
    Ok(running.map(|operation| operation.name_any()))
}

/// Connects to a host and reads its state.
///
/// # Errors
/// Returns the cause as a status message.
pub(super) async fn inspect_host(
    access: &Access,
    machine: &Machine,
) -> Result<(Session, Host), String> {
    let connected = access.connect(machine, &Deadlines::default()).await;
    let session = connected.map_err(|error| chain(&error))?;
    let state = host::inspect(&session).await;
    let state = state.map_err(|error| chain(&error))?;
    let host = Host {
        is_own: state.boot.as_deref().is_some_and(nico_power::is_own_boot),
        boot_id: state.boot.ok_or("the host reports no boot ID")?,
        is_activating: state.is_guarded,
        has_fallen_back: state.is_trial_requested && state.trial == Some(TrialState::Failed),
    };
    Ok((session, host))
}

/// Finds out whether a host that was told to power off still runs.
pub(super) async fn sign_of_life(access: &Access, power: &PowerControl, machine: &Machine) -> Sign {
    // A BMC that fails is not asked again, because it may lock the account.
    let has_bmc = machine.spec.power.iter().any(|it| it.is_bmc())
        && machine.power_state() != PowerState::Unknown
        && machine.power_doubt().is_none();
    let mut has_power = None;
    if has_bmc {
        has_power = (power.read(machine).await.ok()).and_then(|it| it.is_on);
    }
    if has_power == Some(false) {
        return Sign::Off;
    }
    match access.connect(machine, &Deadlines::default()).await {
        Ok(session) => {
            let boot_id = host::inspect(&session).await.ok().and_then(|it| it.boot);
            session.close().await;
            boot_id.map_or(Sign::Network, Sign::Session)
        }
        // On loopback, the refusal comes from the near end of a tunnel.
        Err(ConnectError::ConnectionRefused { endpoint }) if !is_loopback(&endpoint) => {
            Sign::Network
        }
        Err(_) if has_power == Some(true) => Sign::Power,
        Err(_) => Sign::Off,
    }
}

fn is_loopback(endpoint: &str) -> bool {
    ["127.", "[::1]:", "localhost:"]
        .iter()
        .any(|start| endpoint.starts_with(start))
}
