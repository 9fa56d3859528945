//! The notices about power controls that NICO cannot rely on, and about replaced machines that are running.

use kube::ResourceExt;
use nico_api::Machine;
use nico_api::explanation::{Level, Notice};
use nico_api::power_switch::Switch;
use nico_api::remediation::Record;
use nico_terminal::text::printable;

use super::{Subject, listed};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fault {
    Revoked,
    Failed,
    Unverified,
}

pub(super) fn notices(subject: &Subject<'_>) -> Vec<Notice> {
    let (report, machines) = (subject.report, &subject.snapshot.machines);
    let mut faults = Vec::from_iter(report.members().filter_map(|it| {
        Some((
            fault(subject, machines.get(&report.namespace, &it.name)?)?,
            &it.name,
        ))
    }));
    faults.sort();
    let groups = faults.chunk_by(|one, other| one.0 == other.0).map(|group| {
        let (((fault, cause), first), machines) = (
            &group[0],
            Vec::from_iter(group.iter().map(|it| it.1.clone())),
        );
        let (reason, state) = match fault {
            Fault::Revoked => ("PowerControlRevoked", "is no longer trusted"),
            Fault::Failed => ("PowerControlFailed", "has failed"),
            Fault::Unverified => ("PowerControlUnverified", "is not verified"),
        };
        Notice {
            level: Level::Warning,
            reason: reason.to_owned(),
            what: format!("the power control of {} {state}", listed(&machines)),
            cause: printable(cause),
            next_step: advice(subject, first).unwrap_or_default(),
            machines,
            ..Notice::default()
        }
    });
    let returned = machines.iter().filter(|it| {
        it.namespace().as_ref() == Some(&report.namespace)
            && Record::returned_to(it).as_ref() == Some(&report.name)
    });
    let unsafe_plugs = report.members().filter_map(|member| {
        let machine = machines.get(&report.namespace, &member.name)?;
        Some((
            machine.power()?.unsafe_boot_state.as_ref()?,
            member.name.clone(),
        ))
    });
    let mut unsafe_plugs = Vec::from_iter(unsafe_plugs);
    unsafe_plugs.sort();
    groups
        .chain(
            unsafe_plugs
                .chunk_by(|one, other| one.0 == other.0)
                .map(unsafe_boot_state),
        )
        .chain(returned.map(|it| replaced(subject, &it.name_any())))
        .collect()
}

fn unsafe_boot_state(plugs: &[(&String, String)]) -> Notice {
    let machines = Vec::from_iter(plugs.iter().map(|it| it.1.clone()));
    Notice {
        level: Level::Warning,
        reason: "PlugBootStateUnsafe".to_owned(),
        what: format!("the plug of {} may stay off after its own restart", listed(&machines)),
        cause: printable(plugs[0].0),
        next_step: "Change that setting on the plug. Otherwise the machine does not return after an outage.".to_owned(),
        machines,
        ..Notice::default()
    }
}

/// A device that only a user switches may be unverified or out of order, until its host is down.
fn fault(subject: &Subject<'_>, machine: &Machine) -> Option<(Fault, String)> {
    if let Some(error) = Switch::of(machine)
        .filter(|it| it.is_running() && it.stage != nico_api::power_switch::Stage::ShutDown)
        .and_then(|it| it.error)
    {
        return Some((Fault::Failed, error));
    }
    if let Some(doubt) = machine.power_doubt() {
        return Some((Fault::Revoked, doubt.to_owned()));
    }
    let is_needed = subject.cluster.spec.remediation.is_some() || !machine.responds();
    let can_cut = machine.spec.power.iter().all(|it| it.wake_on_lan.is_none());
    let status = machine
        .power()
        .filter(|it| is_needed && can_cut && !it.own_host && !machine.is_in_maintenance())?;
    match &status.message {
        Some(error) => Some((Fault::Failed, error.clone())),
        None => (!status.trust.is_proven()).then(|| {
            (
                Fault::Unverified,
                "NICO neither cuts power nor moves Pods on its word".to_owned(),
            )
        }),
    }
}

/// The next step for a machine whose power control has a fault.
pub(super) fn advice(subject: &Subject<'_>, name: &str) -> Option<String> {
    let machine = subject
        .snapshot
        .machines
        .get(&subject.report.namespace, name)?;
    let verify = subject.command("machines power verify", name);
    Some(match fault(subject, machine)?.0 {
        Fault::Failed => {
            "Repair the device, or correct `spec.power`. NICO keeps trying.".to_owned()
        }
        Fault::Revoked => format!(
            "Check which outlets the machine is plugged into. While its host runs, test them with {verify}."
        ),
        Fault::Unverified => format!("While the host runs, test the device with {verify}."),
    })
}

fn replaced(subject: &Subject<'_>, name: &str) -> Notice {
    Notice {
        level: Level::Warning,
        reason: "ReplacedMachineRunning".to_owned(),
        what: format!("{name} was replaced, but is running"),
        cause: "it still has the cluster's credentials, and may rejoin etcd".to_owned(),
        next_step: format!(
            "Switch it off, and delete its Node if it has one. To clean it up, first run {}.",
            subject.command("machines maintenance", name)
        ),
        machines: vec![name.to_owned()],
        ..Notice::default()
    }
}
