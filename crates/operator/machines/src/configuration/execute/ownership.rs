//! Keeps the removal of a configuration away from a host that runs another configuration.
//!
//! A reset deletes data, so the decision does not rely on the status of any Machine. Each successful
//! attempt records its Machine on the host, and each step of a removal reads that record first.

use std::time::Duration;

use kube::{Api, ResourceExt};
use nico_api::nixos_configuration::ActivationAction;
use nico_api::{Machine, NixosConfiguration};
use nico_runtime::causes::chain;
use nico_ssh::{Deadlines, Session, fingerprint};

use super::super::controller::Reconciler;
use super::super::desired::Purpose;
use super::super::plan::Apply;
use super::super::step_error::StepError;
use crate::departure::{self, DepartureError};
use crate::facts::identity::{Identity, Owner};

/// Timeout for reading the host's identity.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Describes the other configuration whose system the host runs, or returns `None` if
/// `configuration` may be removed from the host.
///
/// # Errors
/// [`DepartureError`] if the host cannot be asked.
pub(super) async fn other_owner(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    machine: &Machine,
    session: &Session,
) -> Result<Option<String>, DepartureError> {
    let output = Identity::query(session, TIMEOUT).await;
    let output = departure::checked("find out which configuration runs", output)?;
    let host = Identity::parse(&output.stdout);
    Ok(match &host.owner {
        Some(owner) => is_foreign(owner, &host, configuration, machine)
            .then(|| describe(&owner.namespace, &owner.configuration, &owner.machine)),
        None if runs_system_of(&host, configuration) => None,
        None => unrecorded_owner(reconciler, configuration, &host, session).await,
    })
}

/// Interrupts a removal that is about to activate the reset configuration on a host that runs
/// another configuration, or whose cluster has withdrawn its approval during the build.
///
/// # Errors
/// [`StepError::Interrupted`], or [`StepError::Departure`] if the host cannot be asked.
pub(in super::super) async fn verify_owner(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    machine: &Machine,
    session: &Session,
) -> Result<(), StepError> {
    if configuration.is_removal_approved() {
        let namespace = configuration.namespace().unwrap_or_default();
        let api: Api<NixosConfiguration> =
            Api::namespaced(reconciler.context.client.clone(), &namespace);
        if !api
            .get(&configuration.name_any())
            .await?
            .is_removal_approved()
        {
            return Err(StepError::Interrupted("the cluster has stopped the reset"));
        }
    }
    match other_owner(reconciler, configuration, machine, session).await? {
        Some(_) => Err(StepError::Interrupted(
            "the host runs another configuration",
        )),
        None => Ok(()),
    }
}

/// Updates the host's record after a successful attempt. A failure is only logged: the host runs
/// the system either way, and [`is_foreign`] tolerates an outdated record.
pub(super) async fn record(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    attempt: &Apply,
) {
    let (request, known) = (&attempt.desired.request, &attempt.machine);
    let recorded = async {
        // The new system may have given the host another address.
        let namespace = known.namespace().unwrap_or_default();
        let api: Api<Machine> = Api::namespaced(reconciler.context.client.clone(), &namespace);
        let current = api.get(&known.name_any()).await;
        let machine = current.as_ref().unwrap_or(known);
        let deadlines = Deadlines::default();
        let session = reconciler.access.resume(machine, &deadlines).await;
        let session = session.map_err(|error| chain(&error))?;
        let link = match request.action {
            ActivationAction::Test => "/run/current-system",
            ActivationAction::Switch | ActivationAction::Boot => "/nix/var/nix/profiles/system",
        };
        let output = match request.purpose {
            Purpose::Install => {
                Owner::write(&session, machine, &configuration.name_any(), link).await
            }
            Purpose::Remove => Owner::remove(&session).await,
        };
        session.close().await;
        departure::checked("record the configuration", output).map_err(|error| error.to_string())
    };
    if let Err(error) = recorded.await {
        let machine = known.name_any();
        tracing::warn!(machine, error, "cannot record the owner of the host");
    }
}

/// Returns whether the record shows that the host belongs to another Machine's configuration.
fn is_foreign(
    owner: &Owner,
    host: &Identity,
    configuration: &NixosConfiguration,
    machine: &Machine,
) -> bool {
    if machine.metadata.uid.as_ref() == Some(&owner.machine_uid) {
        return false;
    }
    let runs_recorded = host.has_system(&owner.system);
    let runs_own = runs_system_of(host, configuration);
    if owner.is_named_like(machine) {
        // Either the Machine was restored from a backup, or another management cluster has taken the
        // host over under the same name.
        runs_recorded && !runs_own
    } else {
        runs_recorded || !runs_own
    }
}

fn runs_system_of(host: &Identity, configuration: &NixosConfiguration) -> bool {
    let status = configuration.status.as_ref();
    let system = status.and_then(|status| status.system_path.as_deref());
    system.is_some_and(|system| host.has_system(system))
}

/// Finds the owner of a host without a record: a configuration that has applied the host's system
/// to a Machine with the host's boot ID or SSH host key.
async fn unrecorded_owner(
    reconciler: &Reconciler,
    configuration: &NixosConfiguration,
    host: &Identity,
    session: &Session,
) -> Option<String> {
    let key = fingerprint(session.host_key());
    let is_this_host = |machine: &Machine| {
        let mut keys = machine.status.iter();
        keys.any(|status| status.ssh_host_key_fingerprints.contains(&key))
            || host.boot_id.is_some() && machine.facts().boot_id() == host.boot_id.as_deref()
    };
    for other in reconciler.store.state() {
        let Ok(other) = &other.0 else { continue };
        if other.uid() == configuration.uid() || !runs_system_of(host, other) {
            continue;
        }
        let namespace = other.namespace().unwrap_or_default();
        let api: Api<Machine> = Api::namespaced(reconciler.context.client.clone(), &namespace);
        let name = &other.spec.machine_ref.name;
        let is_owner = match api.get_opt(name).await {
            Ok(machine) => machine.as_ref().is_some_and(is_this_host),
            // A reset that is skipped by mistake loses no data.
            Err(_) => true,
        };
        if is_owner {
            return Some(describe(&namespace, &other.name_any(), name));
        }
    }
    None
}

fn describe(namespace: &str, configuration: &str, machine: &str) -> String {
    format!("NixosConfiguration {namespace}/{configuration} of Machine {machine}")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_host_is_foreign_if_another_machine_configured_it_last() {
        let machine = json!({"metadata": {"namespace": "a", "name": "m", "uid": "1"}, "spec": {}});
        let machine: Machine = serde_json::from_value(machine).unwrap();
        let configuration = NixosConfiguration {
            status: serde_json::from_value(json!({"systemPath": "/own"})).unwrap(),
            ..NixosConfiguration::default()
        };
        for (case, owner, current, profile, expected) in [
            ("own system", "a m 1 c /own", "/own", "/own", false),
            ("drift", "a m 1 c /own", "/manual", "/manual", false),
            ("predecessor", "a m 1 old /old", "/old", "/old", false),
            ("restored", "a m 2 c /own", "/own", "/own", false),
            ("restored, drift", "a m 2 c /own", "/x", "/x", false),
            ("taken over", "a m 2 c /new", "/new", "/new", true),
            ("renamed", "a n 2 d /new", "/new", "/new", true),
            ("same system", "a n 2 d /own", "/own", "/own", true),
            ("after a reboot", "a n 2 d /new", "/own", "/new", true),
            ("foreign, drift", "a n 2 d /new", "/x", "/x", true),
            ("other namespace", "b m 2 c /own", "/own", "/own", true),
            ("outdated record", "a n 2 d /old", "/own", "/own", false),
        ] {
            let output = format!("motd\n{current}\nprofile {profile}\nowner {owner}\n");
            let host = Identity::parse(output.as_bytes());
            let owner = host.owner.as_ref().unwrap();
            let found = is_foreign(owner, &host, &configuration, &machine);
            assert_eq!(found, expected, "{case}");
        }
    }
}
