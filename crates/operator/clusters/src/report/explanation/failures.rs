//! The notices about machines: one for each cause, however many machines share it.

use nico_api::explanation::{Level, Notice, REBOOTED};
use nico_api::kubernetes_cluster::Phase;
use nico_api::kubernetes_cluster::conditions::NODES_HEALTHY;
use nico_api::reason::{BlockerClass, ClusterReason, ConfigurationReason, MachineReason};

use super::{Subject, listed};
use crate::report::cause::Cause;
use crate::report::lane::{Failure, Lane, Stage};
use crate::report::machine_state::{MachineState, unreachable};
use crate::report::text::short;

/// The machines that share a cause, each with its own details.
struct Group<'a, T> {
    /// The cause on the first machine.
    cause: Cause,
    /// Its headline without the name and the address of that machine.
    shape: String,
    members: Vec<(&'a Lane<'a>, T)>,
}

impl<T> Group<'_, T> {
    fn names(&self) -> Vec<String> {
        let lanes = self.members.iter();
        lanes.map(|(lane, _)| lane.machine.name.clone()).collect()
    }
}

/// Groups machines whose causes differ at most in the machine's name and address, and whose details `match_up`.
fn group<'a, T>(
    subject: &Subject<'_>,
    all: impl Iterator<Item = (&'a Lane<'a>, Cause, T)>,
    match_up: impl Fn(&T, &T) -> bool,
) -> Vec<Group<'a, T>> {
    let mut groups: Vec<Group<'a, T>> = vec![];
    for (lane, cause, details) in all {
        let name = &lane.machine.name;
        let machine = subject
            .snapshot
            .machines
            .get(&subject.report.namespace, name);
        let address = machine.and_then(|it| it.address()).unwrap_or(name);
        let shape = cause.headline.replace(address, "").replace(name, "");
        let known = groups.iter_mut().find(|it| {
            (it.shape == shape || it.cause.headline == cause.headline)
                && it.cause.location == cause.location
                && match_up(&it.members[0].1, &details)
        });
        match known {
            Some(known) => known.members.push((lane, details)),
            None => groups.push(Group {
                cause,
                shape,
                members: vec![(lane, details)],
            }),
        }
    }
    groups
}

/// The changes that have failed.
pub(super) fn of_changes(subject: &Subject<'_>) -> Vec<Notice> {
    let failures = subject.lanes.iter().flat_map(|lane| {
        let failures = lane.failures.iter();
        failures.map(move |it| (lane, Cause::of(&it.message), it))
    });
    let is_same =
        |one: &&Failure, other: &&Failure| (one.stage, &one.commit) == (other.stage, &other.commit);
    let groups = group(subject, failures, is_same).into_iter();
    groups.map(|it| of_change(subject, it)).collect()
}

fn of_change(subject: &Subject<'_>, mut group: Group<'_, &Failure>) -> Notice {
    let (machines, (first, failure)) = (group.names(), group.members[0]);
    let snapshot = subject.snapshot;
    let log = (first.configuration).and_then(|it| snapshot.log(it, &failure.message));
    let log = log.map(|it| group.cause.quote(it, failure.stage <= Stage::Build));
    let verb = match (failure.stage, ConfigurationReason::parse(&failure.reason)) {
        _ if first.machine.state == MachineState::Leaving => "failed to reset",
        (_, Some(ConfigurationReason::EvaluationFailed)) => "failed to evaluate for",
        (Stage::Evaluate, _) => "cannot be prepared for",
        (Stage::Build, _) => "failed to build for",
        (Stage::Copy, _) => "cannot be installed on",
        (Stage::Drain, _) => "has stopped at the drain of",
        (Stage::Activate, _) => "failed to activate on",
        (Stage::Verify, _) => "failed the health check on",
    };
    let is_back = |(lane, _): &(&Lane<'_>, _)| {
        failure.stage >= Stage::Activate
            && lane.is_applied
            && lane.machine.revision.as_ref() != Some(&failure.commit)
    };
    let outcome = match (group.members.iter().all(is_back), machines.len()) {
        (false, _) => "",
        (true, 1) => ", which was rolled back",
        (true, _) => ", which were rolled back",
    };
    let has_stopped = subject.report.phase == Some(Phase::Failed);
    let [retry, undo] =
        ["reconcile", "rollback"].map(|it| subject.command(it, &subject.report.name));
    let can_roll_back = subject.report.running().is_some() && subject.report.rollback.is_none();
    let next_step = match failure.stage {
        _ if !has_stopped => {
            "NICO retries by itself. If the cause is in the flake, push a fix.".to_owned()
        }
        Stage::Activate if failure.message.contains(REBOOTED) => {
            format!("Retry with {retry}. If the host goes down again, the commit may be the cause.")
        }
        Stage::Drain => format!(
            "Let the Pods be evicted, and then retry with {retry}. To wait for them instead, set `rollout.drain.onTimeout: Wait`."
        ),
        Stage::Activate | Stage::Verify if can_roll_back => {
            format!(
                "Push a fix, return to the last good commit with {undo}, or retry with {retry}."
            )
        }
        _ => format!("Push a fix, or retry with {retry} if the cause was temporary."),
    };
    let commit = short(&failure.commit);
    Notice {
        level: if has_stopped {
            Level::Error
        } else {
            Level::Warning
        },
        reason: failure.reason.clone(),
        what: format!("commit {commit} {verb} {}{outcome}", listed(&machines)),
        cause: group.cause.headline,
        location: group.cause.location,
        details: group.cause.details,
        log: log.unwrap_or_default(),
        commit: Some(failure.commit.clone()),
        since: failure.since.clone(),
        sync: None,
        machines,
        next_step,
    }
}

/// The machines that are down although no change is in progress on them.
pub(super) fn of_nodes(subject: &Subject<'_>) -> Vec<Notice> {
    let report = subject.report;
    let has_quorum = subject.concern(ClusterReason::EtcdQuorumLost).is_none();
    let is_down = |lane: &&Lane<'_>| {
        let is_known = report.running().is_some() && !report.silent && has_quorum;
        let is_restarting = report.blockers.iter().any(|it| {
            it.machine.as_ref() == Some(&lane.machine.name)
                && BlockerClass::of(&it.reason) == BlockerClass::Restarting
        });
        is_known
            && !is_restarting
            && lane.failures.is_empty()
            && lane.machine.state == MachineState::NotReady
    };
    let down = subject.lanes.iter().filter(is_down).map(|lane| {
        let name = &lane.machine.name;
        let machine = subject.snapshot.machines.get(&report.namespace, name);
        let (cause, reason) = match machine.and_then(unreachable) {
            // The next step replaces the advice that ends the message.
            Some(ssh) => match (advice(&ssh.reason), ssh.message.split_once("; ")) {
                (Some(_), Some((cause, _))) => (cause, Some(&*ssh.reason)),
                _ => (&*ssh.message, Some(&*ssh.reason)),
            },
            None => (why_not_ready(subject, name), None),
        };
        (lane, Cause::of(cause.trim_end_matches('.')), reason)
    });
    let notice = |group: Group<'_, Option<&str>>| {
        let (machines, (first, ssh)) = (group.names(), group.members[0]);
        let journal = subject.command("machines logs", &first.machine.name);
        let is = if machines.len() == 1 { "is" } else { "are" };
        Notice {
            level: Level::Warning,
            reason: ClusterReason::NodesNotReady.to_string(),
            what: format!("{} {is} not ready", listed(&machines)),
            cause: group.cause.headline,
            since: first.machine.since.clone(),
            next_step: match ssh.and_then(advice) {
                Some(advice) => advice.to_owned(),
                None => format!("Look for the cause in the journal with {journal}."),
            },
            machines,
            ..Notice::default()
        }
    };
    let groups = group(subject, down, PartialEq::eq);
    groups.into_iter().map(notice).collect()
}

/// Returns what the control plane or the Node of a machine reports.
fn why_not_ready<'a>(subject: &Subject<'a>, name: &str) -> &'a str {
    let status = subject.cluster.status.iter();
    let mut servers = status.clone().flat_map(|it| &it.api_servers);
    let server = servers.find(|it| it.machine == name);
    let server = server.and_then(|it| it.message.as_deref().or(it.component_problem.as_deref()));
    let conditions = status.flat_map(|it| &it.conditions);
    let mut nodes =
        (conditions.filter(|it| it.type_ == NODES_HEALTHY)).flat_map(|it| it.message.split("; "));
    let node = nodes.find_map(|it| match it.strip_prefix(name)? {
        " has no Node" => Some("there is no Node for it"),
        rest => rest.strip_prefix(": "),
    });
    server.or(node).unwrap_or_default()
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
        Unreachable | TimedOut | DnsFailure => {
            Some("Check that the host is on, and that NICO can reach its address.")
        }
        _ => None,
    }
}
