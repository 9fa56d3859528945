//! Schedules probes.
//!
//! A probe is due immediately if the machine is new to this process or if one of the probe's inputs
//! changed. Otherwise it is due once per interval, at an offset derived from the Machine's UID.
//! Thousands of probes are therefore spread evenly, even across restarts.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use nico_api::machine::conditions::NEEDS_CLEANUP;
use nico_api::{Machine, condition, labels};
use nico_clock as clock;

/// The probe schedule of all machines, by UID. Kept in memory only.
#[derive(Default)]
pub(super) struct Schedule {
    probes: Mutex<HashMap<String, Probe>>,
}

/// The schedule of one machine.
#[derive(Default)]
struct Probe {
    /// `None` until the first probe is recorded.
    last: Option<Recorded>,
    /// Forces a new probe. Set if a referenced Secret changed since the last probe started, or if
    /// the result of the last probe could not be written.
    expired: bool,
    last_success: Option<Timestamp>,
    failures: u32,
}

struct Recorded {
    cause: Cause,
    next: Instant,
}

/// The inputs whose change triggers a probe. Status fields that the probe writes are excluded.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Cause {
    generation: Option<i64>,
    reconcile_at: Option<String>,
    reset_host_key: Option<String>,
    maintenance: Option<String>,
    moved: Option<String>,
    needs_cleanup: bool,
}

/// The time at which a probe is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Due {
    /// Immediately, because the machine is new or an input changed.
    Changed,
    /// Immediately, because the interval has elapsed.
    Periodic,
    /// After this delay.
    In(Duration),
}

impl Schedule {
    /// Returns when `machine` is due. If it is due now, the caller must start a probe.
    pub(super) fn due(&self, machine: &Machine) -> Due {
        let mut probes = self.lock();
        let probe = probes.entry(key(machine)).or_default();
        let recorded = match &probe.last {
            Some(recorded) if !probe.expired && recorded.cause == Cause::of(machine) => recorded,
            _ => {
                probe.expired = false;
                return Due::Changed;
            }
        };
        match recorded.next.saturating_duration_since(clock::instant()) {
            Duration::ZERO => Due::Periodic,
            wait => Due::In(wait),
        }
    }

    /// Returns the time of the last successful probe by this process.
    pub(super) fn last_success(&self, machine: &Machine) -> Option<Timestamp> {
        self.lock().get(&key(machine))?.last_success
    }

    /// Records a completed probe. `machine` is the object as it was when the probe started.
    pub(super) fn probed(&self, machine: &Machine, success: Option<Timestamp>, next: Duration) {
        let mut probes = self.lock();
        let probe = probes.entry(key(machine)).or_default();
        probe.last = Some(Recorded {
            cause: Cause::of(machine),
            next: clock::instant() + next,
        });
        probe.last_success = success.or(probe.last_success);
        probe.failures = 0;
    }

    /// Records that the result of a probe could not be written, so the probe must be repeated.
    /// Returns the number of consecutive failures, which is at least 1.
    pub(super) fn failed(&self, machine: &Machine) -> u32 {
        let mut probes = self.lock();
        let probe = probes.entry(key(machine)).or_default();
        probe.expired = true;
        probe.failures = probe.failures.saturating_add(1);
        probe.failures
    }

    /// Makes a probe due immediately because a referenced Secret changed. If a probe is in
    /// progress, another one follows it.
    pub(super) fn expire(&self, machine: &Machine) {
        self.lock().entry(key(machine)).or_default().expired = true;
    }

    /// Removes a deleted machine from the schedule.
    pub(super) fn forget(&self, machine: &Machine) {
        self.lock().remove(&key(machine));
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<String, Probe>> {
        self.probes.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Cause {
    fn of(machine: &Machine) -> Self {
        let annotation = |name| machine.annotations().get(name).cloned();
        let conditions = machine
            .status
            .as_ref()
            .map(|status| status.conditions.as_slice());
        Self {
            generation: machine.metadata.generation,
            reconcile_at: annotation(labels::RECONCILE_AT),
            reset_host_key: annotation(labels::RESET_HOST_KEY),
            maintenance: annotation(labels::MAINTENANCE),
            moved: annotation(labels::MOVED),
            needs_cleanup: condition::is_true(conditions.unwrap_or_default(), NEEDS_CLEANUP),
        }
    }
}

/// Returns the delay from `now` until the machine's next periodic probe. The delay is between 0.25
/// and 1.25 intervals, so that two probes never run in quick succession.
///
/// `phase` is the offset of the machine's probes within the interval, from 0 to 1.
pub(super) fn until_next(now: Timestamp, interval: Duration, phase: f64) -> Duration {
    let period = interval.as_secs_f64();
    if period <= 0.0 {
        return Duration::ZERO;
    }
    let position = now.as_duration().as_secs_f64().rem_euclid(period);
    let wait = (phase.clamp(0.0, 1.0) * period - position).rem_euclid(period);
    let wait = if wait < period / 4.0 {
        wait + period
    } else {
        wait
    };
    Duration::from_secs_f64(wait)
}

/// Whether the next probe may use a session that has this age now. Only a login finds a lock-out, so there is one in each fifth
/// probe, and at least every five minutes.
pub(super) fn may_skip_login(age: Duration, interval: Duration) -> bool {
    let jitter = interval / 20;
    age + interval * 2 <= (interval * 5).min(Duration::from_mins(5)) + jitter
}

/// Returns a machine's offset within each interval, from 0 to 1. Offsets are stable and evenly
/// distributed.
pub(super) fn phase(machine: &Machine) -> f64 {
    let mut hasher = DefaultHasher::new();
    key(machine).hash(&mut hasher);
    f64::from(u32::try_from(hasher.finish() >> 32).unwrap_or_default()) / f64::from(u32::MAX)
}

/// Returns the UID, or the name for an object that was never stored.
fn key(machine: &Machine) -> String {
    machine.uid().unwrap_or_else(|| machine.name_any())
}

#[cfg(test)]
mod tests {
    use nico_api::MachineSpec;
    use proptest::prelude::*;

    use super::*;

    const INTERVAL: Duration = Duration::from_secs(60);

    fn machine(name: &str) -> Machine {
        let mut machine = Machine::new(name, MachineSpec::default());
        machine.metadata.generation = Some(1);
        machine
    }

    #[test]
    fn a_login_is_due_after_five_probes_or_five_minutes() {
        for (seconds, probes) in [(1, 5), (60, 5), (120, 2), (300, 1), (600, 1)] {
            let interval = Duration::from_secs(seconds);
            assert_eq!(
                (1..9).find(|it| !may_skip_login(interval * (it - 1), interval)),
                Some(probes)
            );
        }
    }

    #[test]
    fn a_new_machine_is_probed_immediately_and_then_on_schedule() {
        let (schedule, machine) = (Schedule::default(), machine("w-01"));
        assert_eq!(schedule.due(&machine), Due::Changed);
        schedule.probed(&machine, None, INTERVAL);
        assert!(matches!(schedule.due(&machine), Due::In(wait) if wait <= INTERVAL));
        schedule.probed(&machine, None, Duration::ZERO);
        assert_eq!(schedule.due(&machine), Due::Periodic);
    }

    #[test]
    fn a_new_spec_or_annotation_starts_a_probe_and_a_new_status_does_not() {
        let (schedule, mut machine) = (Schedule::default(), machine("w-01"));
        schedule.probed(&machine, None, INTERVAL);
        machine.status = Some(nico_api::MachineStatus {
            discoverable: Some(true),
            ..Default::default()
        });
        machine.metadata.resource_version = Some("2".to_owned());
        assert!(matches!(schedule.due(&machine), Due::In(_)));

        machine
            .annotations_mut()
            .insert(labels::RECONCILE_AT.to_owned(), "now".to_owned());
        assert_eq!(schedule.due(&machine), Due::Changed);
        schedule.probed(&machine, None, INTERVAL);
        machine.metadata.generation = Some(2);
        assert_eq!(schedule.due(&machine), Due::Changed);
    }

    #[test]
    fn a_secret_that_changes_during_a_probe_triggers_another_probe() {
        let (schedule, machine) = (Schedule::default(), machine("w-01"));
        schedule.probed(&machine, None, INTERVAL);
        schedule.expire(&machine);
        assert_eq!(schedule.due(&machine), Due::Changed);
        schedule.expire(&machine);
        schedule.probed(&machine, None, INTERVAL);
        assert_eq!(schedule.due(&machine), Due::Changed);
        schedule.probed(&machine, None, INTERVAL);
        assert!(matches!(schedule.due(&machine), Due::In(_)));
    }

    #[test]
    fn the_last_success_outlives_failed_probes() {
        let (schedule, machine) = (Schedule::default(), machine("w-01"));
        let success = Timestamp::from_second(1000).ok();
        schedule.probed(&machine, success, INTERVAL);
        schedule.probed(&machine, None, INTERVAL);
        assert_eq!(schedule.last_success(&machine), success);
    }

    #[test]
    fn failures_to_record_a_probe_are_counted_until_one_is_recorded() {
        let (schedule, machine) = (Schedule::default(), machine("w-01"));
        assert_eq!(schedule.failed(&machine), 1);
        assert_eq!(schedule.failed(&machine), 2);
        assert_eq!(schedule.due(&machine), Due::Changed);
        schedule.probed(&machine, None, INTERVAL);
        assert_eq!(schedule.failed(&machine), 1);
    }

    #[test]
    fn many_machines_spread_over_the_interval() {
        let mut tenths = [0; 10];
        for number in 0..1000 {
            let tenth = (phase(&machine(&format!("w-{number}"))) * 10.0).floor();
            tenths[(tenth as usize).min(9)] += 1;
        }
        assert!(
            tenths.iter().all(|count| (50..200).contains(count)),
            "{tenths:?}"
        );
    }

    proptest! {
        #[test]
        fn probes_keep_their_offset_and_a_minimum_distance(
            second in 0_i64..4_000_000_000, seconds in 1_u64..100_000, phase in 0.0_f64..1.0,
        ) {
            let now = Timestamp::from_second(second).expect("a second of this century");
            let interval = Duration::from_secs(seconds);
            let wait = until_next(now, interval, phase);
            prop_assert!(wait >= interval.mul_f64(0.249) && wait <= interval.mul_f64(1.251));
            let moment = (second as f64 + wait.as_secs_f64()).rem_euclid(seconds as f64) / seconds as f64;
            let distance = (moment - phase).abs();
            prop_assert!(!(0.01..0.99).contains(&distance), "{moment} is not {phase}");
        }
    }
}
