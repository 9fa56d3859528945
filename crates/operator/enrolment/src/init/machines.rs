//! Finds the machines for which `nico init` writes files, and enrolls those that are named with an address.

use std::str::FromStr;
use std::time::Duration;

use kube::ResourceExt;
use kube::api::ListParams;
use nico_api::machine::conditions::HARDWARE_INSPECTED;
use nico_api::names::MachineName;
use nico_api::{Machine, condition, labels};
use tokio::time::{Instant, sleep};

use crate::edits::LabelChanges;
use crate::error::Error;
use crate::fleet::{Destination, Fleet};

/// How long the operator may take for the first probe of a machine that was just accepted.
const PROBE_TIMEOUT: Duration = Duration::from_secs(30);

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A host to enroll: `[NAME=]ADDRESS`.
#[derive(Clone, Debug)]
pub struct NewMachine {
    name: Option<MachineName>,
    destination: Destination,
}

impl FromStr for NewMachine {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (name, address) = text.split_once('=').unzip();
        let name = name.map(str::parse::<MachineName>).transpose();
        Ok(Self {
            name: name.map_err(|error| error.to_string())?,
            destination: address.unwrap_or(text).parse()?,
        })
    }
}

/// Adds and accepts a host unless that is done already, and returns the name of its Machine.
pub(super) async fn enroll(fleet: &Fleet, new: &NewMachine) -> Result<String, Error> {
    let name = new.name.as_ref();
    let machine = fleet.add(&new.destination, name, &[]).await?;
    let current = machine.name_any();
    if machine.is_pending() {
        let accepted = fleet.accept(&current, name, &LabelChanges::new()).await?;
        return Ok(accepted.name_any());
    }
    match name.filter(|it| it.as_str() != current) {
        Some(name) => Err(Error::Refused(format!(
            "cannot add {name}: {} is already enrolled as Machine {current}; use that name, or `nico machines rename`",
            new.destination.host
        ))),
        None => Ok(current),
    }
}

/// Returns the machines that the cluster has claimed or could claim, among those for which `is_considered` is true.
/// Adds a note for each other one.
pub(super) async fn candidates(
    fleet: &Fleet,
    cluster: &str,
    is_considered: impl Fn(&str) -> bool,
    notes: &mut Vec<String>,
) -> Result<Vec<Machine>, Error> {
    let deadline = Instant::now() + PROBE_TIMEOUT;
    let mut machines = loop {
        let mut machines = fleet.machines().list(&ListParams::default()).await?.items;
        machines.retain(|it| is_considered(&it.name_any()));
        if !machines.iter().any(awaits_first_probe) || Instant::now() >= deadline {
            break machines;
        }
        sleep(POLL_INTERVAL).await;
    };
    machines.retain(|machine| {
        let reason = match machine.label(labels::CLUSTER) {
            Some(label) if label == nico_cluster_plan::naming::label_value(cluster) => return true,
            Some(_) => "belongs to another cluster",
            None if machine.is_pending() => "has not been accepted yet",
            None if machine.is_in_maintenance() => "is in maintenance",
            None if machine.has_configuration() => "already has a NixosConfiguration",
            None if !machine.is_discoverable() => "is unreachable; run `nico machines` for details",
            None if machine.facts().architecture().is_none() => "has not been inspected yet",
            None => return true,
        };
        notes.push(format!("skipped {}: it {reason}", machine.name_any()));
        false
    });
    if machines.is_empty() {
        let advice = "no machine is available for a cluster; run `nico machines add`, then `nico machines accept`";
        notes.insert(0, advice.to_owned());
        return Err(Error::Refused(notes.join("\n")));
    }
    Ok(machines)
}

/// Skipping such a machine would make the roles depend on how fast the user types.
fn awaits_first_probe(machine: &Machine) -> bool {
    let status = machine.status.clone().unwrap_or_default();
    let inspection = condition::find(&status.conditions, HARDWARE_INSPECTED);
    // The facts and the rest of the status are written separately.
    let is_probed = match status.discoverable {
        None => false,
        Some(false) => true,
        Some(true) => {
            machine.facts().architecture().is_some()
                || inspection.is_some_and(|it| it.status == "False")
        }
    };
    !machine.is_pending() && !is_probed
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_machine_is_awaited_until_both_its_facts_and_the_result_of_its_probe_are_written() {
        let facts = json!({"architecture": "x86_64"});
        for (status, is_awaited) in [
            (json!({}), true),
            (json!({"hardwareFacts": facts}), true),
            (json!({"discoverable": true}), true),
            (json!({"discoverable": false}), false),
            (json!({"discoverable": true, "hardwareFacts": facts}), false),
        ] {
            let machine = json!({"metadata": {"name": "a"}, "spec": {}, "status": status});
            let machine: Machine = serde_json::from_value(machine).unwrap();
            assert_eq!(awaits_first_probe(&machine), is_awaited, "{status}");
        }
    }
}
