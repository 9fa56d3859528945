//! Builds the list that `nico machines` prints: all Machines, whether or not they are in a cluster.
//! Performs no I/O.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use nico_api::explanation::Explanation;
use nico_api::machine::PowerState;
use nico_api::machine::conditions::{REACHABLE, READY};
use nico_api::reason::ConfigurationReason;
use nico_api::{Machine, condition, labels};
use nico_terminal::text::size;
use nico_terminal::tree::Tone;
use serde::Serialize;
use serde_json::Value;

use super::booted;
use super::members::of_configuration;
use super::snapshot::Snapshot;
use super::status::{ConfigurationReport, MachineReport, StatusReport};
use super::text::short;

/// The output of `nico machines`.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Inventory {
    /// Time at which the state was read.
    pub observed_at: Time,
    /// URL of the API that the report is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub api: Option<String>,
    /// The clusters that are changing, or have notices.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub clusters: Vec<Explanation>,
    /// The machines, by namespace and name.
    pub machines: Vec<Entry>,
    /// One message for each kind or object that could not be read.
    pub unread: Vec<String>,
    /// A warning that no operator is active, with advice. Absent if an operator is active, or if the user
    /// is not allowed to read the operator's Lease.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub operator: Option<String>,
    /// The problems of network boot, with advice.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub netboot: Vec<String>,
}

/// A Machine.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Entry {
    /// Namespace of the Machine.
    pub namespace: String,
    /// Name of the Machine.
    pub name: String,
    /// IP address or host name.
    pub address: String,
    /// `Pending`, the machine's state in its cluster, or the reason of its most important
    /// condition.
    pub state: String,
    /// Whether the machine is healthy, either in use or available.
    pub ready: bool,
    /// Whether the machine is waiting to be accepted.
    pub pending: bool,
    /// The two words on the screen of a pending machine that has booted from the network.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub words: Option<String>,
    /// Explanations of why the machine is not ready, or needs attention.
    pub reasons: Vec<String>,
    /// The cluster that has claimed the machine.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
    /// One-line summary of the CPU, memory and disks.
    pub hardware: String,
    /// Labels of the Machine.
    pub labels: BTreeMap<String, String>,
    /// Whether the machine's cluster counts it as ready, even if a change is waiting for it.
    #[serde(skip)]
    pub serves: bool,
    /// Whether a notice of its cluster gives the cause of its state.
    #[serde(skip)]
    pub is_explained: bool,
    /// Display style of the state.
    #[serde(skip)]
    pub tone: Tone,
}

/// Lists the machines of a snapshot. `status` is the report of the same snapshot.
pub fn report(snapshot: &Snapshot, status: &StatusReport) -> Inventory {
    let (mut members, mut explained, mut serving) =
        (BTreeMap::new(), BTreeSet::new(), BTreeSet::new());
    for cluster in &status.clusters {
        let namespace = &*cluster.namespace;
        let configured = cluster.machines().filter(|it| it.configuration.is_some());
        members.extend(configured.map(|it| ((namespace, &*it.name), it)));
        let named = cluster.explanation.problems().flat_map(|it| &it.machines);
        explained.extend(named.map(|it| (namespace, it.as_str())));
        let object = snapshot.clusters.get(namespace, &cluster.name);
        let stored = object
            .iter()
            .filter(|_| !cluster.silent)
            .flat_map(|it| &it.status);
        let planes = stored.flat_map(|it| it.control_plane.iter().chain(&it.data_plane));
        serving.extend(
            planes
                .flat_map(|it| &it.ready_machines)
                .map(|it| (namespace, it.as_str())),
        );
    }
    let configurations: BTreeMap<_, _> = snapshot
        .configurations
        .iter()
        .map(|it| ((it.namespace(), it.spec.machine_ref.name.clone()), it))
        .collect();
    let boots = Vec::from_iter(snapshot.machines.iter().map(|it| (it, it.boot())));
    let boots = || {
        boots
            .iter()
            .map(|(machine, boot)| (*machine, boot.as_ref()))
    };
    let machines = boots().map(|(machine, boot)| {
        let (namespace, name) = (machine.namespace().unwrap_or_default(), machine.name_any());
        let key = (&*namespace, &*name);
        let (member, serves) = (members.get(&key).copied(), serving.contains(&key));
        let is_explained = explained.contains(&key);
        let configuration = configurations.get(&(machine.namespace(), name.clone()));
        let boot = boot.filter(|_| machine.is_pending());
        let (state, tone, mut reasons) = match boot.filter(|_| machine.is_booting()) {
            Some(boot) => {
                let (state, tone, reason) = booted::booting(machine, boot, status.observed_at.0);
                (state.to_owned(), tone, vec![reason])
            }
            None => state(
                machine,
                member,
                configuration.map(|it| of_configuration(it)),
                serves,
            ),
        };
        if let Some(boot) = boot.filter(|_| !machine.is_booting()) {
            reasons.extend(booted::likenesses(machine, boot, boots()));
        }
        // The log of a cluster's machine is in the notice of that cluster.
        if let Some((configuration, reason)) = configuration.zip(reasons.first_mut())
            && let Some(log) = snapshot
                .log(configuration, reason)
                .filter(|_| member.is_none())
        {
            *reason = format!("{reason}\n{log}");
        }
        let power = machine
            .power()
            .filter(|_| machine.spec.power.iter().all(|it| it.wake_on_lan.is_none()));
        reasons.extend(
            power
                .and_then(|it| {
                    let cause = machine
                        .power_doubt()
                        .or((!it.trust.is_proven() && !it.own_host).then_some("not verified"));
                    it.message
                        .clone()
                        .or(cause
                            .map(|it| format!("{it}; run `nico machines power verify {name}`")))
                })
                .map(|it| format!("power control: {it}")),
        );
        reasons.extend(machine.moved_to().map(|it| {
            format!("it has moved to {it}; set ipAddress in Git, and create a DHCP reservation")
        }));
        Entry {
            address: machine.address().unwrap_or_default().to_owned(),
            ready: tone == Tone::Good,
            serves: tone == Tone::Good
                || serves && tone != Tone::Bad && !machine.is_in_maintenance(),
            is_explained,
            pending: machine.is_pending(),
            words: boot.map(|it| it.words.clone()),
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
        api: status.api.clone(),
        clusters: (status.clusters.iter().map(|it| it.explanation.clone()))
            .filter(|it| it.in_progress || !it.notices.is_empty())
            .collect(),
        machines: machines.collect(),
        unread: status.unread.clone(),
        operator: status.operator.clone().or(status.server_failure.clone()),
        netboot: snapshot
            .netboot_services()
            .flat_map(|it| it.1.problems)
            .collect(),
    }
}

fn state(
    machine: &Machine,
    member: Option<&MachineReport>,
    configuration: Option<ConfigurationReport>,
    serves: bool,
) -> (String, Tone, Vec<String>) {
    let of = |state: &str, tone, reason: &str| (state.to_owned(), tone, vec![reason.to_owned()]);
    let conditions = machine.status.as_ref().map_or(&[][..], |it| &it.conditions);
    if member.is_some_and(|it| it.state == super::machine_state::MachineState::Stopped) {
        return ("Stopped".to_owned(), Tone::Plain, vec![]);
    }
    if machine.power_state() == PowerState::PoweredOff {
        let tone = if member.is_some() {
            Tone::Bad
        } else {
            Tone::Plain
        };
        return of("Off", tone, "it is switched off");
    }
    if let Some(unreachable) =
        condition::find(conditions, REACHABLE).filter(|it| it.status == "False")
    {
        return of(&unreachable.reason, Tone::Bad, &unreachable.message);
    }
    if machine.is_pending() {
        let words = machine
            .boot()
            .map(|it| format!("; its screen shows {}", it.words));
        return of(
            "Pending",
            Tone::Plain,
            &format!("waiting to be accepted{}", words.unwrap_or_default()),
        );
    }
    let ready = match condition::find(conditions, READY) {
        None => return of("Unknown", Tone::Busy, "not probed yet"),
        Some(ready) if ready.status == "True" => ready,
        Some(ready) if machine.is_in_maintenance() => {
            return of(&ready.reason, Tone::Plain, &ready.message);
        }
        Some(ready) => return of(&ready.reason, Tone::Bad, &ready.message),
    };
    let Some(configuration) = configuration else {
        return (ready.reason.clone(), Tone::Good, vec![]);
    };
    let tone = tone_of(&configuration);
    // A commit that cannot be staged has not touched the machine, so it is a problem of the cluster alone.
    if tone == Tone::Bad && configuration.hold && serves {
        let commit = short(&configuration.revision);
        return of(
            "Ready",
            Tone::Good,
            &format!("not changed: {commit} cannot be staged"),
        );
    }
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

/// Summarizes the CPU, memory and disks of a machine: `Intel(R) N100, 15 GiB, 512 GB`.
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
