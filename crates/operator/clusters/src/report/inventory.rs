//! From a snapshot to the list of `nico machines`: all Machines, in a cluster or not. Pure.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use nico_api::machine::conditions::{REACHABLE, READY};
use nico_api::reason::ConfigurationReason;
use nico_api::{Machine, condition, labels};
use nico_terminal::text::size;
use nico_terminal::tree::Tone;
use serde::Serialize;
use serde_json::Value;

use super::snapshot::Snapshot;
use super::status::{ConfigurationReport, MachineReport, StatusReport, of_configuration};

/// The answer of `nico machines`.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Inventory {
    /// When it was read.
    pub observed_at: Time,
    /// The machines, by namespace and name.
    pub machines: Vec<Entry>,
    /// What could not be read, and why, a sentence each.
    pub unread: Vec<String>,
    /// That no operator works, and what to do about it; absent when one does, or its Lease may not be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operator: Option<String>,
}

/// A Machine.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Entry {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// Its address, or its host name.
    pub address: String,
    /// `Pending`, its state in its cluster, or the reason of the condition that matters most.
    pub state: String,
    /// Whether it does its work, or is free to.
    pub ready: bool,
    /// Whether it waits for a person to accept it.
    pub pending: bool,
    /// Why it is not ready, a sentence each.
    pub reasons: Vec<String>,
    /// The cluster that claimed it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
    /// Processor, memory and disks in one line.
    pub hardware: String,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// How the state is shown.
    #[serde(skip)]
    pub tone: Tone,
}

/// Lists the machines of a snapshot. `status` is the report of the same snapshot.
pub fn report(snapshot: &Snapshot, status: &StatusReport) -> Inventory {
    let mut members = BTreeMap::new();
    for cluster in &status.clusters {
        let at_work = cluster.machines().filter(|it| it.configuration.is_some());
        members.extend(at_work.map(|it| ((&*cluster.namespace, &*it.name), it)));
    }
    let configurations: BTreeMap<_, _> = snapshot
        .configurations
        .iter()
        .map(|it| ((it.namespace(), it.spec.machine_ref.name.clone()), it))
        .collect();
    let machines = snapshot.machines.iter().map(|machine| {
        let (namespace, name) = (machine.namespace().unwrap_or_default(), machine.name_any());
        let member = members.get(&(&*namespace, &*name)).copied();
        let configuration = configurations.get(&(machine.namespace(), name.clone()));
        let (state, tone, reasons) = state(
            machine,
            member,
            configuration.map(|it| of_configuration(it)),
        );
        Entry {
            address: machine.spec.address().unwrap_or_default().to_owned(),
            ready: tone == Tone::Good,
            pending: machine.is_pending(),
            cluster: machine.label(labels::CLUSTER).map(str::to_owned),
            hardware: hardware(machine),
            labels: machine.labels().clone(),
            namespace,
            name,
            state,
            reasons,
            tone,
        }
    });
    Inventory {
        observed_at: status.observed_at.clone(),
        machines: machines.collect(),
        unread: status.unread.clone(),
        operator: status.operator.clone(),
    }
}

fn state(
    machine: &Machine,
    member: Option<&MachineReport>,
    configuration: Option<ConfigurationReport>,
) -> (String, Tone, Vec<String>) {
    let of = |state: &str, tone, reason: &str| (state.to_owned(), tone, vec![reason.to_owned()]);
    let conditions = machine.status.as_ref().map_or(&[][..], |it| &it.conditions);
    if let Some(silent) = condition::find(conditions, REACHABLE).filter(|it| it.status == "False") {
        return of(&silent.reason, Tone::Bad, &silent.message);
    }
    if machine.is_pending() {
        return of("Pending", Tone::Plain, "waits for a person to accept it");
    }
    let ready = match condition::find(conditions, READY) {
        None => return of("Unknown", Tone::Busy, "was not probed yet"),
        Some(ready) if ready.status == "True" => ready,
        Some(ready) if machine.spec.maintenance => {
            return of(&ready.reason, Tone::Plain, &ready.message);
        }
        Some(ready) => return of(&ready.reason, Tone::Bad, &ready.message),
    };
    let Some(configuration) = configuration else {
        return (ready.reason.clone(), Tone::Good, vec![]);
    };
    let tone = tone_of(&configuration);
    let mut reasons = Vec::from_iter(configuration.waits_for);
    match member.filter(|_| tone != Tone::Bad) {
        Some(member) => {
            reasons.extend(member.waits_for.iter().cloned());
            (format!("{:?}", member.state), member.state.tone(), reasons)
        }
        None => (configuration.state, tone, reasons),
    }
}

fn tone_of(configuration: &ConfigurationReport) -> Tone {
    use ConfigurationReason::{Applied, InProgress, Pending, Removing, Staged};
    match ConfigurationReason::parse(&configuration.state) {
        Some(Applied) => Tone::Good,
        Some(InProgress | Pending | Removing | Staged) => Tone::Busy,
        _ => Tone::Bad,
    }
}

/// Processor, memory and disks of a machine: `Intel(R) N100, 15 GiB, 512 GB`.
pub fn hardware(machine: &Machine) -> String {
    let processor = machine
        .fact("cpu.model")
        .and_then(Value::as_str)
        .map(str::to_owned);
    let memory = machine.fact("memory.mb").and_then(Value::as_f64);
    let memory = memory.map(|mib| format!("{:.0} GiB", mib / 1024.0));
    let disks = machine
        .fact("storage.disks")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    let disks: Vec<String> = disks
        .filter_map(|disk| disk["sizeBytes"].as_u64())
        .map(size)
        .collect();
    let disks = (!disks.is_empty()).then(|| disks.join(" + "));
    Vec::from_iter([processor, memory, disks].into_iter().flatten()).join(", ")
}
