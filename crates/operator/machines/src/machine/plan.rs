//! Derives a Machine's status from the result of a probe. Performs no I/O and does not read the
//! clock.

use std::time::Duration;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use k8s_openapi::jiff::Timestamp;
use nico_api::condition::{self, ConditionStatus};
use nico_api::machine::conditions::{
    DUPLICATE, HARDWARE_INSPECTED, NEEDS_CLEANUP, REACHABLE, READY, RUNS_NICO,
};
use nico_api::reason::MachineReason;
use nico_api::{Machine, MachineStatus};
use nico_runtime::events::{Event, EventKind};
use nico_ssh::PublicKey;
use serde_json::{Map, Value};

use super::duplicates::Duplicate;
use super::observe::{Failure, Observed, ProbeOptions, Scan};
use crate::claim;

/// The conditions that this controller writes; others belong to other controllers.
const OWNED_CONDITIONS: [&str; 5] = [REACHABLE, HARDWARE_INSPECTED, DUPLICATE, RUNS_NICO, READY];

/// The number of probe intervals after the last successful probe during which a machine stays
/// discoverable despite failed probes (the grace period).
const GRACE_INTERVALS: u32 = 2;

/// The intervals that planning depends on.
#[derive(Clone, Copy, Debug)]
pub(super) struct Intervals {
    /// Interval between probes.
    pub(super) discovery: Duration,
    /// Interval between hardware scans.
    pub(super) scan: Duration,
}

/// The actions that follow a probe.
#[derive(Debug, PartialEq)]
pub(super) struct Plan {
    /// The actions, in order. Execution stops at the first failure.
    pub(super) actions: Vec<Action>,
}

/// One action of a plan.
#[derive(Debug, PartialEq)]
pub(super) enum Action {
    /// Pin this host key, if no key is pinned yet or the user requested a reset.
    PinHostKey(PublicKey),
    /// Pin the host keys of the jump hosts, in the order of the spec.
    PinJumpHostKeys(Vec<PublicKey>),
    /// Write the facts and the time at which they were gathered.
    ApplyFacts(
        Map<String, Value>,
        Option<nico_api::machine::Certificate>,
        Timestamp,
    ),
    /// Write the remaining status fields that this controller owns. Omitted fields are removed.
    ApplyStatus(Box<MachineStatus>),
    /// Write the `nixos-facter` report, which is too large to include in every status write.
    ApplyFacterReport(Map<String, Value>),
    /// Update the `NeedsCleanup` condition (reason `ClusterRemains`) with what a former cluster
    /// left behind on the machine.
    UpdateLeftovers(Vec<String>),
    /// Publish an Event.
    Publish(Event),
}

/// Selects the optional parts of a probe. Facts are gathered if they are stale or missing, if the
/// last inspection failed, or if the user changed the Machine or requested a reconcile.
pub(super) fn options(
    machine: &Machine,
    changed: bool,
    now: Timestamp,
    intervals: Intervals,
) -> ProbeOptions {
    let status = machine.status.as_ref();
    let scanned = status.and_then(|status| status.last_hardware_scan_time.as_ref());
    let fresh = scanned.is_some_and(|time| age(time.0, now) < intervals.scan);
    let inspected =
        status.is_some_and(|status| condition::is_true(&status.conditions, HARDWARE_INSPECTED));
    let reported = status.is_some_and(|status| status.nix_facter_result.is_some());
    ProbeOptions {
        login: changed,
        facts: changed || !fresh || !inspected,
        facter: changed || !reported,
        leftovers: claim::has_leftovers(machine),
    }
}

/// Plans the actions after a probe of `machine` that finished at `now`.
///
/// `last_success` is the time of the last successful probe known to this process.
pub(super) fn plan(
    machine: &Machine,
    observed: &Observed,
    last_success: Option<Timestamp>,
    now: Timestamp,
    intervals: Intervals,
) -> Plan {
    let before = owned(machine.status.clone().unwrap_or_default());
    let seen = [
        before.last_seen_time.as_ref().map(|time| time.0),
        last_success,
    ]
    .into_iter()
    .flatten()
    .max();
    let mut draft = Draft {
        machine,
        status: before.clone(),
        now,
    };
    let mut actions = Vec::new();
    let mut seen_time = seen;
    match &observed.contact {
        Ok(contact) => {
            if machine.spec.ssh_host_keys.is_empty() {
                actions.push(Action::PinHostKey(contact.host_key.clone()));
            }
            if !contact.jump_host_keys.is_empty() {
                let keys = contact.jump_host_keys.clone();
                actions.push(Action::PinJumpHostKeys(keys));
            }
            draft
                .status
                .ssh_host_key_fingerprints
                .clone_from(&contact.trusted);
            let route = contact.jump_host_keys.iter().chain([&contact.host_key]);
            draft.status.verified_host_keys = route.map(nico_ssh::encode).collect();
            if let Some(scan) = &contact.scan
                && let Ok(facts) = &scan.facts
            {
                actions.push(Action::ApplyFacts(
                    facts.clone(),
                    scan.certificate.clone(),
                    now,
                ));
            }
            let owner = contact.identity.owner.as_ref();
            draft.status.recorded_configuration = owner.map(|it| it.configuration.clone());
            draft.succeeded(contact.scan.as_ref());
            draft.set_duplicate(contact.duplicate.as_ref());
            seen_time = Some(now);
        }
        // A takeover holds until the host says otherwise, also if the other server has replaced the SSH key.
        Err(failure)
            if machine.other_server().is_some()
                && failure.reason != MachineReason::ManagedByAnotherServer => {}
        Err(failure) => draft.failed(failure, seen, intervals),
    }
    draft.set_runs_nico(observed.runs_nico);
    draft.set_ready();
    let after = draft.status;

    let written = before.last_seen_time.as_ref().map(|time| time.0);
    let stale = written.is_none_or(|written| age(written, now) >= intervals.scan);
    if after != before || (observed.contact.is_ok() && stale) {
        let events = [REACHABLE, DUPLICATE]
            .map(|kind| transition(kind, &before.conditions, &after.conditions));
        let after = MachineStatus {
            last_seen_time: seen_time.map(Time),
            ..after
        };
        actions.push(Action::ApplyStatus(Box::new(after)));
        actions.extend(events.into_iter().flatten().map(Action::Publish));
    }
    let contact = observed.contact.as_ref().ok();
    let facter = contact.and_then(|contact| contact.scan.as_ref()?.facter.clone());
    actions.extend(facter.map(Action::ApplyFacterReport));
    let leftovers = contact.and_then(|contact| contact.leftovers.clone());
    actions.extend(leftovers.map(Action::UpdateLeftovers));
    Plan { actions }
}

/// Returns the status fields that this controller's main field manager owns. The facts are not
/// included: they have a separate manager, so that the watch cache does not need to hold them.
fn owned(mut status: MachineStatus) -> MachineStatus {
    status
        .conditions
        .retain(|condition| OWNED_CONDITIONS.contains(&condition.type_.as_str()));
    MachineStatus {
        observed_generation: status.observed_generation,
        discoverable: status.discoverable,
        last_seen_time: status.last_seen_time,
        recorded_configuration: status.recorded_configuration,
        ssh_host_key_fingerprints: status.ssh_host_key_fingerprints,
        verified_host_keys: status.verified_host_keys,
        conditions: status.conditions,
        ..MachineStatus::default()
    }
}

/// A Machine's status while it is being updated.
struct Draft<'a> {
    machine: &'a Machine,
    status: MachineStatus,
    now: Timestamp,
}

impl Draft<'_> {
    fn succeeded(&mut self, scan: Option<&Scan>) {
        self.status.discoverable = Some(true);
        self.set(
            REACHABLE,
            ConditionStatus::True,
            MachineReason::Connected,
            "the machine is reachable over SSH",
        );
        match scan.map(|scan| &scan.facts) {
            Some(Ok(_)) => {
                self.set(
                    HARDWARE_INSPECTED,
                    ConditionStatus::True,
                    MachineReason::Inspected,
                    "facts were gathered",
                );
            }
            Some(Err(message)) => {
                self.set(
                    HARDWARE_INSPECTED,
                    ConditionStatus::False,
                    MachineReason::InspectionFailed,
                    message,
                );
            }
            None => {}
        }
    }

    fn set_duplicate(&mut self, duplicate: Option<&Duplicate>) {
        match duplicate {
            Some(duplicate) => self.set(
                DUPLICATE,
                ConditionStatus::True,
                MachineReason::DuplicateHost,
                &duplicate.message(),
            ),
            None => condition::remove(&mut self.status.conditions, DUPLICATE),
        }
    }

    fn set_runs_nico(&mut self, runs_nico: bool) {
        match runs_nico {
            true => self.set(
                RUNS_NICO,
                ConditionStatus::True,
                MachineReason::OwnHost,
                "NICO runs on this host",
            ),
            false => condition::remove(&mut self.status.conditions, RUNS_NICO),
        }
    }

    fn failed(&mut self, failure: &Failure, seen: Option<Timestamp>, intervals: Intervals) {
        let grace = intervals.discovery * GRACE_INTERVALS;
        let in_grace_period = seen.is_some_and(|seen| age(seen, self.now) < grace);
        let was_discoverable = self.status.discoverable == Some(true);
        self.status.discoverable =
            Some(was_discoverable && in_grace_period && is_transient(failure.reason));
        self.set(
            REACHABLE,
            ConditionStatus::False,
            failure.reason,
            &failure.message,
        );
        if condition::find(&self.status.conditions, HARDWARE_INSPECTED).is_none() {
            let message = "the machine has not been reached yet";
            self.set(
                HARDWARE_INSPECTED,
                ConditionStatus::Unknown,
                MachineReason::NotReachable,
                message,
            );
        }
    }

    /// Sets the `Ready` condition. A failed probe within the grace period does not change it.
    fn set_ready(&mut self) {
        self.status.observed_generation = self.machine.metadata.generation;
        let status = self.machine.status.as_ref();
        let elsewhere = status.map_or_default(|status| status.conditions.as_slice());
        let (condition_status, reason, message) = if self.status.discoverable != Some(true) {
            let reachable = condition::find(&self.status.conditions, REACHABLE);
            let message = reachable.map_or_default(|reachable| reachable.message.clone());
            (ConditionStatus::False, MachineReason::NotReachable, message)
        } else if let Some(duplicate) = condition::find(&self.status.conditions, DUPLICATE) {
            let message = duplicate.message.clone();
            (
                ConditionStatus::False,
                MachineReason::DuplicateHost,
                message,
            )
        } else if claim::has_leftovers(self.machine) {
            let cleanup = condition::find(elsewhere, NEEDS_CLEANUP);
            let message = cleanup.map_or_default(|it| it.message.clone());
            (
                ConditionStatus::False,
                MachineReason::ClusterRemains,
                message,
            )
        } else if let Some(released) = condition::find(elsewhere, NEEDS_CLEANUP)
            .filter(|it| it.status == "True" && it.reason == MachineReason::Released.as_str())
        {
            let message = released.message.clone();
            (ConditionStatus::False, MachineReason::Released, message)
        } else if condition::is_true(elsewhere, NEEDS_CLEANUP) {
            let name = self.machine.metadata.name.as_deref().unwrap_or_default();
            let message = format!(
                "a configuration was removed by force and its system is still on the machine; \
                 apply another configuration, or clean up the machine manually and then clear \
                 the condition: kubectl patch machine {name} --subresource=status --type=merge \
                 -p '{{\"status\":{{\"conditions\":[]}}}}'"
            );
            (
                ConditionStatus::False,
                MachineReason::RemovalForced,
                message,
            )
        } else if self.machine.is_in_maintenance() {
            let message = "the machine is in maintenance: NICO does not select or change it";
            (
                ConditionStatus::False,
                MachineReason::Maintenance,
                message.to_owned(),
            )
        } else if !condition::is_true(&self.status.conditions, HARDWARE_INSPECTED) {
            let inspected = condition::find(&self.status.conditions, HARDWARE_INSPECTED);
            let message = inspected.map_or_default(|inspected| inspected.message.clone());
            (
                ConditionStatus::False,
                MachineReason::InspectionFailed,
                message,
            )
        } else {
            let message = "the machine is reachable and inspected".to_owned();
            (ConditionStatus::True, MachineReason::Available, message)
        };
        self.set(READY, condition_status, reason, &message);
    }

    fn set(
        &mut self,
        kind: &str,
        condition_status: ConditionStatus,
        reason: MachineReason,
        message: &str,
    ) {
        let generation = self.machine.metadata.generation;
        condition::set(
            &mut self.status.conditions,
            kind,
            condition_status,
            reason,
            message,
            generation,
            self.now,
        );
    }
}

/// Returns whether a failure may be transient. A changed host key, rejected credentials and an
/// invalid spec are not, so they get no grace period.
fn is_transient(reason: MachineReason) -> bool {
    matches!(
        reason,
        MachineReason::DnsFailure
            | MachineReason::ConnectionRefused
            | MachineReason::Unreachable
            | MachineReason::TimedOut
            | MachineReason::ConnectionFailed
            | MachineReason::CommandFailed
    )
}

/// Returns an Event if the status or reason of a condition changed.
fn transition(kind: &str, before: &[Condition], after: &[Condition]) -> Option<Event> {
    let now = condition::find(after, kind)?;
    let earlier = condition::find(before, kind);
    if earlier.is_some_and(|earlier| earlier.status == now.status && earlier.reason == now.reason) {
        return None;
    }
    let reason = MachineReason::parse(&now.reason)?;
    let kind = if reason == MachineReason::Connected {
        EventKind::Normal
    } else {
        EventKind::Warning
    };
    Some(Event {
        kind,
        reason: reason.as_str(),
        action: "Probe",
        note: now.message.clone(),
    })
}

/// Returns the time elapsed since `then`. A future timestamp comes from a wrong clock and is
/// treated as very old.
fn age(then: Timestamp, now: Timestamp) -> Duration {
    Duration::try_from(now.duration_since(then)).unwrap_or(Duration::MAX)
}

#[cfg(test)]
mod tests;
