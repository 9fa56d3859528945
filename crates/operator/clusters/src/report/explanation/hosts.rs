//! The notices about machines that are down, at whatever stage of a rollout.

use nico_api::explanation::{Level, Notice};
use nico_api::kubernetes_cluster::{Change, NodeProblem};
use nico_api::machine::PowerState;
use nico_api::nixos_configuration::Reboot;
use nico_api::reason::{BlockerClass, ClusterReason, MachineReason};

use super::grouping::{Group, group};
use super::{Subject, etcd, listed, remediation};
use crate::report::cause::Cause;
use crate::report::lane::{Lane, Stage};
use crate::report::machine_state::{MachineState, unreachable};

const CHECK_HOST: &str = "Check that the host is on, and that NICO can reach its address.";

/// The way in which a machine is down.
#[derive(Clone, Copy, PartialEq)]
enum Fault<'a> {
    /// SSH fails, for this reason.
    Unreachable(&'a str),
    Off,
    ControlPlane,
    Node(NodeProblem),
}

pub(super) fn notices(subject: &Subject<'_>) -> Vec<Notice> {
    let report = subject.report;
    let has_quorum = subject.concern(ClusterReason::EtcdQuorumLost).is_none();
    if report.running().is_none() || report.silent || !has_quorum {
        return vec![];
    }
    let down = subject.lanes.iter().filter_map(|lane| {
        let (fault, message) = fault(subject, lane)?;
        Some((lane, Cause::of(message.trim_end_matches('.')), fault))
    });
    let mut groups = group(subject, down, PartialEq::eq);
    // The others may only fail for lack of these.
    groups.sort_by_key(|it| !matches!(it.members[0].1, Fault::Unreachable(_)));
    let outage = etcd::no_leader(subject);
    groups.retain(|it| {
        outage.is_none() || matches!(it.members[0].1, Fault::Unreachable(_) | Fault::Off)
    });
    groups
        .into_iter()
        .map(|it| notice(subject, it))
        .chain(outage)
        .collect()
}

fn fault<'a>(subject: &Subject<'a>, lane: &Lane<'_>) -> Option<(Fault<'a>, &'a str)> {
    use MachineState::{Joining, Leaving, Missing, NotReady, Waiting};
    let (name, status) = (&lane.machine.name, subject.cluster.status.as_ref()?);
    let machine = subject
        .snapshot
        .machines
        .get(&subject.report.namespace, name);
    let node = status.unhealthy_nodes.iter().find(|it| it.machine == *name);
    let server = status
        .api_servers
        .iter()
        .find(|it| it.machine == *name && (!it.ready || it.component_problem.is_some()));
    // etcd notices the loss of a host before its Node does.
    let mut members = status.etcd.iter().flat_map(|it| &it.members);
    let has_lost_member = members.any(|it| it.machine.as_ref() == Some(name) && !it.healthy);
    let ssh = machine.and_then(unreachable);
    let is_down = node.is_some()
        || server.is_some()
        || lane.machine.state == NotReady
        || ssh.is_some() && has_lost_member;
    if !is_down
        || matches!(lane.machine.state, Joining | Leaving | Missing | Waiting)
        || is_expected(subject, lane, ssh.is_some())
    {
        return None;
    }
    Some(match (ssh, server, node) {
        _ if machine.is_some_and(|it| it.power_state() == PowerState::PoweredOff) => {
            (Fault::Off, "the power is off")
        }
        (Some(ssh), ..) => (Fault::Unreachable(&ssh.reason), &ssh.message),
        (_, Some(it), _) => (
            Fault::ControlPlane,
            it.message
                .as_deref()
                .or(it.component_problem.as_deref())
                .unwrap_or_default(),
        ),
        (.., Some(it)) => (
            Fault::Node(it.cause),
            it.message.as_deref().unwrap_or("there is no Node for it"),
        ),
        _ => (Fault::Node(NodeProblem::NotReady), ""),
    })
}

/// Whether a change accounts for the fault. Only a reboot accounts for a host that does not respond.
fn is_expected(subject: &Subject<'_>, lane: &Lane<'_>, is_unreachable: bool) -> bool {
    let running = subject.report.blockers.iter().find(|it| {
        it.machine.as_ref() == Some(&lane.machine.name)
            && BlockerClass::of(&it.reason) == BlockerClass::Restarting
    });
    let attempt = lane
        .configuration
        .and_then(|it| it.status.as_ref()?.last_attempt.as_ref());
    match is_unreachable {
        true => running.is_some_and(|it| {
            it.change == Change::Reboot
                || attempt.is_some_and(|it| it.reboot == Some(Reboot::Requested))
        }),
        false => {
            running.is_some()
                || lane.machine.state == MachineState::Changing
                || lane.failures.iter().any(|it| it.stage >= Stage::Activate)
        }
    }
}

fn notice(subject: &Subject<'_>, group: Group<'_, Fault<'_>>) -> Notice {
    let (machines, (first, fault)) = (group.names(), group.members[0]);
    let journal = subject.command("machines logs", &first.machine.name);
    let power = |action| subject.command(&format!("machines power {action}"), &first.machine.name);
    let is = if machines.len() == 1 { "is" } else { "are" };
    let machine = subject
        .snapshot
        .machines
        .get(&subject.report.namespace, &first.machine.name);
    Notice {
        level: Level::Warning,
        reason: ClusterReason::NodesNotReady.to_string(),
        what: format!("{} {is} not ready", listed(&machines)),
        cause: group.cause.headline,
        details: group.cause.details,
        since: machine
            .and_then(unreachable)
            .map(|it| it.last_transition_time.clone()),
        next_step: match fault {
            Fault::Off if remediation::step(subject, &first.machine.name).is_some() => {
                remediation::advice(subject, &first.machine.name)
            }
            Fault::Off => format!("Switch it on with {}.", power("on")),
            Fault::Unreachable("Unreachable" | "TimedOut") => {
                match machine.map(nico_api::Machine::power_state) {
                    Some(PowerState::PoweredOn)
                        if machine.is_some_and(|it| it.power_doubt().is_some()) =>
                    {
                        format!(
                            "{CHECK_HOST} If you are sure that its power control feeds only this machine, run {}.",
                            power("cycle")
                        )
                    }
                    Some(PowerState::PoweredOn) => format!(
                        "The host has power. Check its network, or run {}.",
                        power("cycle")
                    ),
                    _ => format!(
                        "{CHECK_HOST} If it is off, {} moves its Pods.",
                        power("confirm-off")
                    ),
                }
            }
            Fault::Unreachable(reason) if let Some(advice) = advice(reason) => advice.to_owned(),
            Fault::Node(NodeProblem::NewMachineId) => format!(
                "The host has a new /etc/machine-id. If {journal} shows that its kubelet is rejected, delete the Node."
            ),
            _ => format!("Look for the cause in the journal with {journal}."),
        },
        machines,
        ..Notice::default()
    }
}

/// Returns the next step for a machine that is unreachable over SSH for a reason.
pub fn advice(reason: &str) -> Option<&'static str> {
    use MachineReason::{
        AuthenticationFailed, ConnectionRefused, DnsFailure, HostKeyChanged, TimedOut, Unreachable,
    };
    match MachineReason::parse(reason)? {
        HostKeyChanged => {
            Some("Find out why the host key changed. If that was intended, trust the new key.")
        }
        AuthenticationFailed => {
            Some("Authorize the key that `nico machines key` prints on the host.")
        }
        ConnectionRefused => Some("Start sshd on the host, or correct `spec.sshPort`."),
        Unreachable | TimedOut | DnsFailure => Some(CHECK_HOST),
        _ => None,
    }
}
