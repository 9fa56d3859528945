//! Takes the hosts down. Each wave has its share of the time, and nothing that fails or hangs holds up the next one.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use nico_api::duration::has_elapsed;
use nico_api::etcd_backup::Trigger;
use nico_api::kubernetes_cluster::Stop;
use nico_api::machine_operation::OperationPhase;
use nico_api::machine_operation::ShutdownStep::{
    Cancel, Halt, ReleaseDisks, ReleaseShares, Schedule, StopPods,
};

use super::hosts::{Host, Requests, deletion};
use super::timetable::{
    self, OWN_HOST_END, POWER_OFF_END, PREPARATION_END, WAVES, WORKER_TIMER, Wave,
};
use crate::observed::Observed;
use crate::plan::steps::backups;

/// The time after the deadline for which the state of a host that is shutting down is current.
const CHECK_DELAY: Duration = Duration::from_secs(15);

/// Plans the next steps, and returns what the stop is doing.
pub(super) fn advance(requests: &mut Requests<'_>) -> String {
    let activity = prepare(requests)
        .or_else(|| WAVES.into_iter().find_map(|wave| run(requests, wave)))
        .unwrap_or_else(|| finish(requests));
    activity.to_owned()
}

/// Whether a stop still waits for its backup. From then on, it needs no state from the hosts or the workload cluster.
pub fn stop_awaits_backup(observed: &Observed, stop: &Stop, now: Timestamp) -> bool {
    let failed_at = backups::last_failure(observed).map(|it| it.time().as_second());
    let has_failed = failed_at >= Some(stop.requested_at.as_second());
    now < PREPARATION_END.of(stop) && lacks_backup(observed, stop) && !has_failed
}

fn lacks_backup(observed: &Observed, stop: &Stop) -> bool {
    backups::missing(observed, Trigger::Stop, stop.requested_at).is_some()
}

/// Starts the timers and the backup. Returns the activity while the waves have to wait for them.
fn prepare(requests: &mut Requests<'_>) -> Option<&'static str> {
    let (observed, stop, now) = (requests.observed, requests.stop, requests.now);
    let awaits_timers = start_timers(requests);
    let awaits_backup =
        stop_awaits_backup(observed, stop, now) && observed.workload.view().is_some();
    if awaits_backup {
        let backup = backups::request(observed, Trigger::Stop, now);
        requests.actions.extend(backup);
    }
    // A start recognizes by these IDs that a host has booted, so they are stored before it shuts down.
    let mut boot_ids = stop.hosts.clone();
    let hosts = requests.hosts.iter();
    boot_ids.extend(hosts.filter_map(|it| Some((it.name.to_string(), it.boot_id()?.clone()))));
    let has_new_boot_ids = boot_ids != stop.hosts;
    if has_new_boot_ids {
        requests.record(|stop| stop.hosts = boot_ids);
    }
    if awaits_backup {
        return Some("backing up etcd");
    }
    (has_new_boot_ids || awaits_timers).then_some("preparing the hosts")
}

/// Gives each host the timer with which it shuts down without NICO. Returns whether the waves wait for one.
fn start_timers(requests: &mut Requests<'_>) -> bool {
    if !requests.is_before(WORKER_TIMER) {
        return false;
    }
    let mut is_one_missing = false;
    for host in requests.hosts.clone() {
        // The cancellation of an earlier stop would remove the new timer.
        let cancellations = host.operations(Cancel);
        let pending = cancellations.filter(|it| it.phase() == OperationPhase::Pending);
        (requests.actions).extend(pending.map(|it| deletion(host.name, it)));
        // A probe may be out of date, so a silent host is asked too.
        let has_answered = requests.request(host, Schedule, timetable::timer(host.role()));
        is_one_missing |= !has_answered && host.responds();
    }
    // An operator that has seen the request late waits for the first timer, because only hosts with one are shut down.
    let has_no_timer = !requests.hosts.iter().any(|it| it.has_timer());
    is_one_missing && (requests.is_before(PREPARATION_END) || has_no_timer)
}

/// Requests the step of a wave. Returns its activity while the next wave has to wait.
fn run(requests: &mut Requests<'_>, wave: Wave) -> Option<&'static str> {
    let has_time = requests.is_before(wave.end);
    let takes_part = |host: &Host<'_>| match wave.step {
        // A host is told to power off however late it is. NICO's own follows in `finish`.
        Halt => !host.runs_nico(),
        _ => has_time,
    };
    let mut hosts = requests.hosts.clone();
    hosts.retain(|host| wave.roles.contains(&host.role()) && host.has_timer() && takes_part(host));
    // This record ends the time in which a user can cancel the stop.
    let is_first_halt =
        wave.step == Halt && !hosts.is_empty() && requests.stop.halting_since.is_none();
    if is_first_halt {
        let now = requests.now;
        requests.record(|stop| stop.halting_since = Some(now));
    }
    hosts.retain(|host| !requests.request(*host, wave.step, wave.kill_time()));
    let is_awaited = has_time && hosts.iter().any(|it| !it.is_lost_before(wave.step));
    (is_first_halt || is_awaited).then_some(wave.activity)
}

/// Shuts down NICO's own host, and records the result.
fn finish(requests: &mut Requests<'_>) -> &'static str {
    const ACTIVITY: &str = "the hosts are powering off";
    let (stop, now) = (requests.stop, requests.now);
    let own_host = requests.hosts.iter().copied().find(|it| it.runs_nico());
    if let Some(host) = own_host {
        if stop.halting_since.is_none() {
            requests.record(|stop| stop.halting_since = Some(now));
            return ACTIVITY;
        }
        requests.request(host, Halt, OWN_HOST_END);
    } else if requests.is_before(POWER_OFF_END) && requests.hosts.iter().any(|it| it.is_not_off()) {
        return ACTIVITY;
    }
    let (mut problems, mut boot_ids) = (vec![], stop.hosts.clone());
    if lacks_backup(requests.observed, stop) {
        problems.push("etcd was not backed up".to_owned());
    }
    for host in requests.hosts.clone() {
        // A timer that started late could stop the host after the next start.
        requests.withdraw(host, Schedule);
        let (name, cause) = (host.name, host.report(Schedule));
        if boot_ids.contains_key(name.as_str()) {
            continue;
        }
        // A start has to switch on a host that may be off.
        if let Some(boot_id) = host.unconfirmed_boot_id() {
            boot_ids.insert(name.to_string(), boot_id.clone());
            problems.push(format!("{name} has not confirmed its shutdown"));
        } else {
            problems.push(format!("{name} was not shut down: {cause}"));
        }
    }
    problems.extend(
        requests
            .hosts
            .iter()
            .flat_map(|it| problems_of(*it, stop, now)),
    );
    requests.record(|stop| {
        (stop.stopped_at, stop.problems, stop.hosts) = (Some(now), problems, boot_ids);
    });
    ACTIVITY
}

fn problems_of(host: Host<'_>, stop: &Stop, now: Timestamp) -> Vec<String> {
    let name = host.name;
    let has_failed =
        |step: &_| (host.operation(*step)).is_some_and(|it| it.phase() == OperationPhase::Failed);
    let failed_step = [ReleaseShares, ReleaseDisks, StopPods]
        .into_iter()
        .find(has_failed);
    let unclean =
        failed_step.map(|step| format!("{name} has not stopped cleanly: {}", host.report(step)));
    // An operator that returns after the stop has not checked the host yet.
    let hangs = host.is_not_off() && !has_elapsed(stop.deadline, CHECK_DELAY, now);
    let hanging =
        hangs.then(|| format!("{name} has not powered off, and may hang in its shutdown"));
    unclean.into_iter().chain(hanging).collect()
}
