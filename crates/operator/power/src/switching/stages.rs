//! The rule of each stage of a switch.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use nico_api::Machine;
use nico_api::duration::has_elapsed;
use nico_api::power_switch::{Goal, MAX_OFF_TIME, Requester, Stage, Switch};
use nico_api::remediation::{self, Record};

use super::{RETRY_TIME, Refusal, Step, after, entered, refused, store};
use crate::answer::{Answer, Supply, Verdict};

/// The time without power in a cycle, in which a power supply discharges.
const DISCHARGE_TIME: Duration = Duration::from_secs(10);

/// The time in which a host responds after its power has returned.
const BOOT_TIME: Duration = Duration::from_mins(5);

/// The same for a server with a BMC, which may test itself for minutes.
const SERVER_BOOT_TIME: Duration = Duration::from_mins(10);

pub(super) struct Situation<'a> {
    pub(super) switch: &'a Switch,
    pub(super) machine: &'a Machine,
    pub(super) answer: &'a Answer,
    /// The boot ID of the host, if it responds now.
    pub(super) boot_id: Option<&'a str>,
    pub(super) now: Timestamp,
}

impl<'a> Situation<'a> {
    pub(super) fn step(&self) -> Step {
        match self.switch.stage {
            Stage::Check => self.without_cut().unwrap_or_else(|| self.begin_cut()),
            Stage::ShutDown => self.shut_down(),
            Stage::Halting => self.await_shutdown(),
            Stage::SwitchOff => self.switch_off(),
            Stage::Off => self.stay_off(),
            Stage::SwitchOn => self.switch_on(),
            Stage::Booting => self.await_host(),
            Stage::Done => Step::Wait,
        }
    }

    /// The first step towards a goal that needs no cut.
    fn without_cut(&self) -> Option<Step> {
        match (self.switch.goal, self.answer.supply) {
            (Goal::Wake(_), _) if self.responds() && !self.hangs() => Some(self.enter(Stage::Done)),
            (Goal::Wake(halted_at), Some(Supply::On)) => self.wake_with_power(halted_at),
            (Goal::On, Some(Supply::On)) => Some(self.enter(Stage::Done)),
            (Goal::On | Goal::Wake(_), Some(_)) => Some(self.enter(Stage::SwitchOn)),
            (Goal::On | Goal::Wake(_), None) | (Goal::Off | Goal::Cycle, _) => None,
        }
    }

    /// A host that has shut down behind a plug starts only after a cut. That waits while the host may still be shutting down, or
    /// be booting because its power has returned. A BMC that reports power has a running host, unless that hangs.
    fn wake_with_power(&self, halted_at: Timestamp) -> Option<Step> {
        let device = &self.switch.device;
        let is_shutting_down = !has_elapsed(halted_at, device.shutdown_timeout(), self.now);
        let powered_since = self.machine.power().and_then(|it| it.since.as_ref());
        let is_booting = powered_since
            .is_some_and(|since| since.0 > halted_at && !has_elapsed(since.0, BOOT_TIME, self.now));
        if is_shutting_down || is_booting {
            return Some(Step::Wait);
        }
        (device.is_bmc() && !self.hangs()).then(|| self.enter(Stage::Done))
    }

    /// Whether the host has not finished its shutdown, and has neither booted nor been without power since.
    fn hangs(&self) -> bool {
        let (Some(hanging), Goal::Wake(halted_at)) =
            (&self.switch.hanging_boot_id, self.switch.goal)
        else {
            return false;
        };
        let powered_since = self.machine.power().and_then(|it| it.since.as_ref());
        self.boot_id.is_none_or(|current| current == hanging)
            && powered_since.is_none_or(|since| since.0 <= halted_at)
    }

    /// A host that responds is shut down before the cut.
    fn begin_cut(&self) -> Step {
        let refusal = (self.has_returned().then_some(Refusal::HostReturned))
            .or(self.answer.problem.as_deref().map(Refusal::DeviceFailed))
            .or(self.prohibition());
        match (refusal, self.boot_id) {
            (Some(refusal), _) => self.give_up(refusal, Stage::Done),
            (None, Some(boot_id)) => store(Switch {
                boot_id: Some(boot_id.to_owned()),
                ..entered(self.switch, Stage::ShutDown, self.now)
            }),
            (None, None) => self.enter(Stage::SwitchOff),
        }
    }

    /// Whether the host has booted or begun to respond since NICO decided on the cut. It may now recover by itself.
    fn has_returned(&self) -> bool {
        let Some(boot_id) = self.boot_id else {
            return false;
        };
        match self.switch.requester() {
            Requester::User => false,
            Requester::Update => true,
            Requester::Remediation(_) => !Record::of(self.machine).knows_boot(boot_id),
        }
    }

    /// The reason why a shutdown or a cut must not begin.
    fn prohibition(&self) -> Option<Refusal<'a>> {
        if self.machine.power().is_some_and(|it| it.own_host) {
            Some(Refusal::OwnHost)
        } else if !self.has_enough_trust() {
            Some(Refusal::Unverified)
        } else if self.switch.goal == Goal::On {
            Some(Refusal::StaysOn)
        } else {
            (self.now >= self.switch.expires).then_some(Refusal::PermitExpired)
        }
    }

    /// NICO's own decisions need a proven device, and a start one that is not distrusted. A user may switch any device, which
    /// is how it gets verified.
    fn has_enough_trust(&self) -> bool {
        match (self.switch.requester(), self.switch.goal) {
            (Requester::Remediation(_) | Requester::Update, _) => {
                self.machine.power_trust().is_proven()
            }
            (Requester::User, Goal::Wake(_)) => self.distrust().is_none(),
            (Requester::User, _) => true,
        }
    }

    fn shut_down(&self) -> Step {
        let has_shut_down = || store(after(self.switch, Ok(()), self.now));
        if !self.responds() {
            return has_shut_down();
        }
        let refusal = self.prohibition();
        match refusal.or(self.has_rebooted().then_some(Refusal::HostRebooted)) {
            Some(refusal) => self.give_up(refusal, Stage::Done),
            // A host that cannot shut down needs the cut all the more.
            None if self.switch.error.is_some() => has_shut_down(),
            None => Step::ShutDown,
        }
    }

    fn await_shutdown(&self) -> Step {
        let is_late = self.has_lasted(self.switch.device.shutdown_timeout());
        match self.switch.immediate || self.is_off() || is_late {
            true => self.enter(Stage::SwitchOff),
            false => Step::Wait,
        }
    }

    fn switch_off(&self) -> Step {
        if self.is_off() && !self.answer.is_contradicted {
            return store(Switch {
                off_at: Some(self.now),
                ..entered(self.switch, Stage::Off, self.now)
            });
        }
        match (self.reason_not_to_cut(), &self.answer.problem) {
            // An earlier request may still arrive, so the switch goes on to restore the power.
            (Some(refusal), _) => self.give_up(refusal, Stage::Off),
            (None, Some(error)) => self.retry(error),
            (None, None) => Step::Switch(false),
        }
    }

    fn reason_not_to_cut(&self) -> Option<Refusal<'a>> {
        let switch = self.switch;
        let was_shut_down = switch.halted_at.is_some();
        if self.answer.is_contradicted {
            Some(Refusal::Contradicted)
        } else if self.has_rebooted() || (self.responds() && !was_shut_down) {
            Some(Refusal::HostReturned)
        } else if was_shut_down {
            // A host that NICO has shut down starts again only after a cut. So that goes ahead even without a permit, unless NICO
            // has decided on it and the device may belong to another host.
            self.distrust().filter(|_| switch.automatic)
        } else {
            // If the device has failed until the permit expired, its error is the cause.
            let error = switch.error.as_deref().map(Refusal::DeviceFailed);
            self.prohibition().map(|refusal| error.unwrap_or(refusal))
        }
    }

    /// A machine stays off for good if a user wants that, or if it is replaced. Otherwise its power returns: after
    /// [`MAX_OFF_TIME`] if a remediation holds it off with a device that is still trusted, and else at once.
    fn stay_off(&self) -> Step {
        let switch = self.switch;
        let is_held_off = switch.goal == Goal::Off && switch.failure.is_none();
        let is_replaced = || Record::of(self.machine).step() == Some(remediation::Step::Replace);
        if is_held_off && (switch.requester() == Requester::User || is_replaced()) {
            return self.enter(Stage::Done);
        }
        let is_trusted = self.machine.spec.power.is_some() && self.distrust().is_none();
        let is_due = match is_held_off && is_trusted {
            true => self.has_lasted(MAX_OFF_TIME),
            false => has_elapsed(
                switch.off_at.unwrap_or(switch.since),
                DISCHARGE_TIME,
                self.now,
            ),
        };
        match is_due {
            true => self.enter(Stage::SwitchOn),
            false => Step::Wait,
        }
    }

    fn switch_on(&self) -> Step {
        let switch = self.switch;
        // A report of power counts after a confirmed cut, or after a request whose answer was lost. Any other device may report
        // power that it does not supply, and gets the request anyway.
        let is_report_credible = switch.off_at.is_some() || switch.error.is_some();
        let has_netboot_failed =
            switch.netboot && switch.error.is_some() && self.has_lasted(RETRY_TIME);
        match (self.answer.supply, &self.answer.problem) {
            (Some(Supply::On), _) if is_report_credible => store(after(switch, Ok(()), self.now)),
            // The host runs on the device that has replaced this one.
            (None, _) if self.responds() => self.enter(Stage::Done),
            (None, Some(error)) => self.retry(error),
            // An ordinary boot is better than none.
            _ if has_netboot_failed => store(Switch {
                netboot: false,
                failure: switch.error.clone(),
                ..switch.clone()
            }),
            _ => Step::Switch(true),
        }
    }

    /// The host's return shows whether the device is its own.
    fn await_host(&self) -> Step {
        let switch = self.switch;
        let is_late = self.has_lasted(match switch.device.is_bmc() {
            true => SERVER_BOOT_TIME,
            false => BOOT_TIME,
        });
        if !self.responds() && !is_late {
            return Step::Wait;
        }
        // A host that has shut down starts only if all its power goes and returns.
        let proves_device =
            !is_late && switch.halted_at.is_some() && switch.requester() == Requester::User;
        let has_survived_cut = self.responds() && !self.has_rebooted();
        let verdict = match has_survived_cut {
            true => Some(Verdict::Revoked),
            false => proves_device.then_some(Verdict::Verified),
        };
        let done = Switch {
            error: is_late.then(|| "the host has not started".to_owned()),
            ..entered(switch, Stage::Done, self.now)
        };
        Step::Store(done.into(), verdict)
    }

    fn distrust(&self) -> Option<Refusal<'a>> {
        self.machine.power_doubt().map(Refusal::Distrusted)
    }

    fn responds(&self) -> bool {
        self.boot_id.is_some()
    }

    fn is_off(&self) -> bool {
        self.answer.supply == Some(Supply::Off) && self.answer.problem.is_none()
    }

    fn has_rebooted(&self) -> bool {
        self.responds() && self.boot_id != self.switch.boot_id.as_deref()
    }

    /// Whether the current stage has lasted for this time.
    fn has_lasted(&self, time: Duration) -> bool {
        has_elapsed(self.switch.since, time, self.now)
    }

    fn enter(&self, stage: Stage) -> Step {
        store(entered(self.switch, stage, self.now))
    }

    /// Gives up the cut, and goes on with `stage`. That is a failure, unless a request to switch on has taken the cut's place.
    fn give_up(&self, refusal: Refusal<'_>, stage: Stage) -> Step {
        let is_superseded = self.switch.goal == Goal::On && self.switch.stage != Stage::Check;
        if is_superseded {
            return self.enter(stage);
        }
        store(Switch {
            stage,
            ..refused(self.switch, refusal, self.now)
        })
    }

    /// Records a new error of the device. The stage is repeated.
    fn retry(&self, error: &str) -> Step {
        match self.switch.error.as_deref() == Some(error) {
            true => Step::Wait,
            false => store(after(self.switch, Err(error.to_owned()), self.now)),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn a_start_cuts_a_server_only_if_it_hangs_in_its_shutdown() {
        let (before, halted_at, after) = (
            "2027-01-01T00:00:00Z",
            "2027-01-01T01:00:00Z",
            "2027-01-01T01:10:00Z",
        );
        for (hanging, powered_since, boot_id, expected) in [
            (None, before, None, Stage::Done),
            (Some("old"), before, None, Stage::SwitchOff),
            (Some("old"), before, Some("old"), Stage::ShutDown),
            (Some("old"), before, Some("new"), Stage::Done),
            (Some("old"), after, None, Stage::Done),
        ] {
            let now = "2027-01-01T02:00:00Z";
            let switch = json!({
                "operation": "a", "startedAt": now, "since": now, "expires": "2027-01-01T03:00:00Z", "stage": "Check",
                "goal": {"Wake": halted_at}, "automatic": false, "immediate": false, "netboot": false,
                "device": {"ipmi": {"host": "bmc"}}, "hangingBootId": hanging,
            });
            let status = json!({"power": {"state": "PoweredOn", "since": powered_since}});
            let situation = Situation {
                switch: &from_value(switch).unwrap(),
                machine: &Machine {
                    spec: from_value(json!({"power": {"ipmi": {"host": "bmc"}}})).unwrap(),
                    status: from_value(status).unwrap(),
                    ..Machine::default()
                },
                answer: &Answer {
                    supply: Some(Supply::On),
                    ..Answer::default()
                },
                boot_id,
                now: now.parse().unwrap(),
            };
            let step = situation.step();
            assert!(
                matches!(&step, Step::Store(next, None) if next.stage == expected),
                "{hanging:?} {powered_since} {boot_id:?}: {step:?}"
            );
        }
    }
}
