//! Accepts several pending machines at once, with default names and roles.

use std::net::IpAddr;

use kube::ResourceExt;
use nico_api::Machine;
use nico_api::names::MachineName;

use super::adding::name_from_address;
use crate::edits::LabelChanges;
use crate::error::Error;

/// The label from which `nico init` reads a machine's role.
pub const ROLE: &str = "role";

/// The value of [`ROLE`] for a control plane node.
pub const CONTROL_PLANE: &str = "control-plane";

/// The value of [`ROLE`] for a worker.
pub const WORKER: &str = "worker";

/// A pending machine, and the name and labels that it gets.
#[derive(Clone, Debug)]
pub struct Acceptance {
    /// The pending Machine.
    pub machine: Machine,
    /// Its new name, or `None` if it keeps its name.
    pub name: Option<MachineName>,
    /// The changes to its labels.
    pub labels: LabelChanges,
}

impl Acceptance {
    /// Accepts a machine as it is.
    pub fn of(machine: &Machine) -> Self {
        Self {
            machine: machine.clone(),
            name: None,
            labels: LabelChanges::new(),
        }
    }

    /// Returns the name of the accepted Machine.
    pub fn final_name(&self) -> String {
        let name = self.name.as_ref().map(ToString::to_string);
        name.unwrap_or_else(|| self.machine.name_any())
    }

    /// Returns the role of the accepted Machine.
    pub fn role(&self) -> Option<&str> {
        let changed = self.labels.get(ROLE).map(Option::as_deref);
        changed.unwrap_or(self.machine.label(ROLE))
    }

    /// Sets the role.
    pub fn set_role(&mut self, role: &str) {
        self.labels.insert(ROLE.to_owned(), Some(role.to_owned()));
    }

    /// Whether the machine is named after its IP or MAC address, because its host name identified nothing.
    pub fn needs_name(&self) -> bool {
        let spec = &self.machine.spec;
        let generated = name_from_address(spec.address().unwrap_or_default(), spec.port());
        let name = self.machine.name_any();
        let is_provisional = self
            .machine
            .boot()
            .is_some_and(|it| name.starts_with(&it.provisional_name()));
        self.name.is_none() && (name == generated || is_provisional)
    }
}

/// Returns the pending ones of `machines` that are not still booting, ordered by address.
pub fn pending<'a>(machines: impl IntoIterator<Item = &'a Machine>) -> Vec<Acceptance> {
    let mut pending = Vec::from_iter(
        machines
            .into_iter()
            .filter(|it| it.is_pending() && !it.is_booting()),
    );
    pending.sort_by_key(|it| {
        let address = it.spec.address().unwrap_or_default();
        (address.parse::<IpAddr>().ok(), address, it.spec.port())
    });
    pending.into_iter().map(Acceptance::of).collect()
}

/// Gives a role to each machine that has none. This is meant for the first cluster: later, a role label could
/// match a selector, and a cluster would take the machine unasked. `machines` are all Machines of the namespace.
///
/// The control plane nodes are the machines that are named like one. If there are none, and none were chosen
/// already, they are the first three. Of two machines only one is chosen, because two etcd members tolerate no more failures than one.
pub fn assign_roles(acceptances: &mut [Acceptance], machines: &[Machine]) {
    let is_named = |it: &Acceptance, prefixes: &[&str]| {
        let name = it.final_name();
        let word = name.split(|letter: char| !letter.is_ascii_alphabetic());
        prefixes.contains(&word.take(1).collect::<String>().as_str())
    };
    let mut accepted = machines.iter().filter(|it| !it.is_pending());
    let is_chosen = accepted.any(|it| it.label(ROLE) != Some(WORKER))
        || (acceptances.iter()).any(|it| it.role() == Some(CONTROL_PLANE));
    let is_new = |it: &Acceptance| {
        !machines
            .iter()
            .any(|earlier| is_earlier_boot(earlier, &it.machine))
    };
    let mut open = Vec::from_iter(
        acceptances
            .iter_mut()
            .filter(|it| it.role().is_none() && is_new(it)),
    );
    let control_plane = ["cp", "control", "controlplane", "master"];
    let is_worker = |it: &Acceptance| is_named(it, &["w", "worker", "agent"]);
    open.sort_by_key(|it| (!is_named(it, &control_plane), is_worker(it)));
    let named = open.iter().filter(|it| is_named(it, &control_plane));
    let count = match named.count() {
        named if is_chosen => named,
        0 if open.iter().filter(|it| !is_worker(it)).count() >= 3 => 3,
        named => named.max(1),
    };
    for (index, acceptance) in open.into_iter().enumerate() {
        acceptance.set_role(if index < count { CONTROL_PLANE } else { WORKER });
    }
}

/// Gives each machine that needs a name the first free one for its role: `cp-01`, `w-01` or `node-01`.
pub fn assign_names(acceptances: &mut [Acceptance], machines: &[Machine]) {
    let mut taken = Vec::from_iter(machines.iter().map(ResourceExt::name_any));
    taken.extend(acceptances.iter().map(Acceptance::final_name));
    for acceptance in acceptances.iter_mut().filter(|it| it.needs_name()) {
        let prefix = match acceptance.role() {
            Some(CONTROL_PLANE) => "cp",
            Some(WORKER) => "w",
            _ => "node",
        };
        let copy = machines.iter().find(|it| is_copy(it, &acceptance.machine));
        let names = (1..=taken.len() + 1).map(|number| format!("{prefix}-{number:02}"));
        let mut free = names.filter(|name| !taken.contains(name));
        let name = copy.map(ResourceExt::name_any).or_else(|| free.next());
        acceptance.name = name.as_ref().and_then(|name| name.parse().ok());
        taken.extend(name);
    }
}

/// Checks the new names, so that a mistake is reported before any machine is accepted.
///
/// # Errors
/// If a name is given twice, or belongs to another of `machines`.
pub fn check_names(acceptances: &[Acceptance], machines: &[Machine]) -> Result<(), Error> {
    for (index, acceptance) in acceptances.iter().enumerate() {
        let (old, name) = (acceptance.machine.name_any(), acceptance.final_name());
        let holder = machines.iter().find(|it| it.name_any() == name);
        let is_taken = name != old && holder.is_some_and(|it| !is_copy(it, &acceptance.machine));
        if is_taken || (acceptances[..index].iter()).any(|it| it.final_name() == name) {
            return Err(Error::Refused(format!(
                "cannot accept {old} as {name}: a Machine named {name} already exists; choose another name"
            )));
        }
    }
    Ok(())
}

/// Whether `machine` was accepted but not installed, and has booted from the network again as `pending`.
pub(super) fn is_earlier_boot(machine: &Machine, pending: &Machine) -> bool {
    let mac = |it: &Machine| it.boot().map(|it| it.mac);
    !machine.is_pending()
        && !machine.is_installed()
        && mac(pending).is_some()
        && mac(machine) == mac(pending)
}

/// Whether `machine` is the same host as `pending`: its earlier boot, or the result of an acceptance under a new name
/// that was interrupted.
fn is_copy(machine: &Machine, pending: &Machine) -> bool {
    let mut spec = pending.spec.clone();
    spec.maintenance = false;
    !machine.is_pending() && !spec.ssh_host_keys.is_empty() && machine.spec == spec
        || is_earlier_boot(machine, pending)
}

#[cfg(test)]
mod tests {
    use nico_api::labels::{ENROLMENT, PENDING};
    use serde_json::json;

    use super::*;

    /// Parses `NUMBER[:NAME[:ROLE]]`, with a leading `+` for a machine that is already accepted.
    fn machine(text: &str) -> Machine {
        let mut parts = text.trim_start_matches('+').split(':');
        let address = format!("10.0.0.{}", parts.next().unwrap());
        let name = parts.next().filter(|name| !name.is_empty());
        let name = name.map_or_else(|| name_from_address(&address, 22), str::to_owned);
        let mut labels = json!({});
        if let Some(role) = parts.next() {
            labels[ROLE] = json!(role);
        }
        if !text.starts_with('+') {
            labels[ENROLMENT] = json!(PENDING);
        }
        let spec = json!({"ipAddress": address, "sshHostKeys": [address]});
        serde_json::from_value(json!({"metadata": {"name": name, "labels": labels}, "spec": spec}))
            .unwrap()
    }

    #[test]
    fn default_names_and_roles_follow_addresses_host_names_and_earlier_choices() {
        for (given, expected) in [
            ("1", "cp-01*"),
            ("10 9", "cp-01* w-01"),
            ("1 2 3 4 5", "cp-01* cp-02* cp-03* w-01 w-02"),
            ("1:nuc 2:pi 3 4:box", "nuc* pi* cp-01* box"),
            ("1:worker1 2:master1 3:cpu 4", "worker1 master1* cpu w-01"),
            ("1:w-01 2 3", "w-01 cp-01* w-02"),
            ("1 2::control-plane 3", "w-01 cp-01* w-02"),
            ("+1:old 2 3 4", "w-01 w-02 w-03"),
            ("+1:w-01:worker 2", "cp-01*"),
            (
                "+1:cp-01:control-plane 2:cp-02 3:cp-03 4",
                "cp-02* cp-03* w-01",
            ),
            ("+1:cp-01:control-plane 1 2", "cp-01 w-01"),
        ] {
            let machines = Vec::from_iter(given.split(' ').map(machine));
            let mut acceptances = pending(&machines);
            assign_roles(&mut acceptances, &machines);
            assign_names(&mut acceptances, &machines);
            check_names(&acceptances, &machines).unwrap();
            let found = acceptances.iter().map(|it| match it.role() {
                Some(CONTROL_PLANE) => it.final_name() + "*",
                _ => it.final_name(),
            });
            assert_eq!(Vec::from_iter(found).join(" "), expected, "{given}");
        }
    }

    #[test]
    fn a_name_that_is_taken_or_given_twice_is_refused() {
        let machines = ["+1:old", "2:a", "3:b"].map(machine);
        for names in [["old", "b"], ["new", "new"], ["b", "c"]] {
            let mut acceptances = pending(&machines);
            for (acceptance, name) in acceptances.iter_mut().zip(names) {
                acceptance.name = name.parse().ok();
            }
            assert!(check_names(&acceptances, &machines).is_err(), "{names:?}");
        }
    }
}
