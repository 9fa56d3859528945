//! Plugs that lose requests, lie and exchange their addresses, driven by the operator's own decisions.

use kube::ResourceExt;
use nico_api::MachineOperation;
use nico_api::labels::{FORCE_REMOVE, POWER_SWITCH, REMEDIATION};
use nico_api::machine::Power;
use nico_api::machine_operation::OperationPhase;
use nico_api::names::MachineName;
use nico_api::power_switch::{Goal, Stage, Switch};
use nico_api::remediation::{self, Record};
use nico_power::answer::{Answer, Supply, Verdict};
use nico_power::switching::{self, Progress, Step};
use serde_json::{from_value, json};

use super::{World, at};
use crate::coverage::Situation;

/// The plug of a host.
#[derive(Clone, Debug, Default)]
pub(crate) struct Plug {
    pub(crate) is_off: bool,
    /// The number of the host whose plug answers at this one's address, if that is another.
    swapped_with: Option<usize>,
    /// The number of requests to switch that are still to be lost. Of every second one, only the answer is.
    losses: u8,
    is_silent: bool,
    /// The host has a second supply, so the plug neither stops nor starts it.
    is_bypassed: bool,
    /// Whether NICO has taken the host down, and has all that it needs to start it again.
    pub(crate) is_owed: bool,
    /// Whether NICO has been shown that the device at this address is not the host's only supply.
    pub(crate) is_doubtful: bool,
    /// The number of times that NICO has switched it off.
    pub(crate) cuts: usize,
    /// The time at which NICO has first told the device at this address to switch off, in the last switch.
    pub(crate) cut_at: Option<i64>,
    operation: Option<Box<MachineOperation>>,
}

/// Something that happens to the plug of a host.
#[derive(Clone, Copy, Debug)]
pub(crate) enum PlugEvent {
    LoseRequests,
    ToggleSilence,
    /// The host gets a second supply, and someone switches the plug off if this is set.
    Bypass(bool),
    /// The plug exchanges its address with that of another host.
    Swap(usize),
    /// A user removes `spec.power`, or puts it back.
    ToggleSpec,
}

/// The plugs of the hosts 4 and 5, 10 and 11 and so on have no ID.
fn has_id(number: usize) -> bool {
    number % 6 < 4
}

impl World {
    pub(super) fn use_remediation(&mut self) {
        let settings = json!({"unhealthyTimeout": "1m", "stepTimeout": "2m"});
        for cluster in &mut self.clusters {
            cluster.object.spec.remediation = from_value(settings.clone()).unwrap();
        }
        for number in 0..self.hosts.len() {
            let name = self.host_name(number);
            self.change(&name, |it| it.spec.power = Some(Box::default()));
            self.judge(&name, Verdict::Verified);
        }
    }

    pub(super) fn affect_plug(&mut self, name: &MachineName, event: PlugEvent) {
        match event {
            PlugEvent::LoseRequests => self.plug(name).losses = 4,
            PlugEvent::ToggleSilence => self.plug(name).is_silent ^= true,
            PlugEvent::Bypass(is_off) if self.hosts[name].has_power => {
                (self.plug(name).is_bypassed, self.plug(name).is_off) = (true, is_off);
            }
            PlugEvent::Swap(other)
                if self.hosts.values().all(|it| it.plug.swapped_with.is_none()) =>
            {
                let other = self.host_name(other);
                for (one, other) in [(name, &other), (&other, name)]
                    .into_iter()
                    .filter(|it| it.0 != it.1)
                {
                    self.plug(one).swapped_with = Some(self.hosts[other].number);
                }
            }
            PlugEvent::ToggleSpec => self.change(name, |it| {
                it.spec.power = it.spec.power.is_none().then(Box::default);
            }),
            PlugEvent::Bypass(_) | PlugEvent::Swap(_) => {}
        }
    }

    /// Repairs the plugs, and switches on the hosts that NICO does not owe their power.
    pub(super) fn recover_power(&mut self) {
        for (name, host) in &mut self.hosts {
            let machine = self.machines.get(name);
            let is_replaced =
                machine.is_some_and(|it| Record::of(it).step() == Some(remediation::Step::Replace));
            // NICO starts no host with a cut through a device that it doubts, and a deleted Machine takes the record along.
            let is_excused = machine.is_none_or(|it| {
                Switch::of(it).is_none_or(|it| it.is_intended_off())
                    || it.power_doubt().is_some() && !host.plug.is_off
            });
            if !host.plug.is_owed || is_replaced || is_excused {
                host.plug.is_off = false;
                host.power(true, self.now);
            }
            let plug = &mut host.plug;
            (
                plug.swapped_with,
                plug.losses,
                plug.is_silent,
                plug.is_bypassed,
            ) = Default::default();
        }
    }

    fn plug(&mut self, name: &MachineName) -> &mut Plug {
        &mut self.hosts.get_mut(name).unwrap().plug
    }

    /// The host whose plug answers at the address in a Machine.
    fn behind(&self, name: &MachineName) -> MachineName {
        self.hosts[name]
            .plug
            .swapped_with
            .map_or(name.clone(), |it| self.host_name(it))
    }

    /// Runs the task of each Machine until it has to wait.
    pub(super) fn drive_power(&mut self) -> Result<(), String> {
        let controlled = self.machines.iter().filter(|(name, it)| {
            (it.spec.power.is_some() || it.annotations().contains_key(POWER_SWITCH))
                && self.hosts.contains_key(*name)
        });
        for name in Vec::from_iter(controlled.map(|it| it.0.clone())) {
            while self.power_round(&name)? {}
        }
        Ok(())
    }

    fn ask(&mut self, name: &MachineName) -> Answer {
        let (host, plug) = (&self.hosts[name], &self.hosts[&self.behind(name)].plug);
        let is_swapped = host.plug.swapped_with.is_some();
        if plug.is_silent || is_swapped && has_id(host.number) {
            return Answer::failed("no answer, or another ID".to_owned());
        }
        let mut answer = Answer {
            supply: Some(if plug.is_off { Supply::Off } else { Supply::On }),
            is_identified: has_id(host.number),
            ..Answer::default()
        };
        if plug.is_off && host.can_be_reached(self.now) && self.machines[name].spec.power.is_some()
        {
            answer.contradict();
            self.judge(name, Verdict::Revoked);
        }
        // Nothing tells NICO that this is the answer of another plug.
        self.plug(name).is_owed &= !is_swapped;
        answer
    }

    /// Returns whether the next round is due at once.
    fn power_round(&mut self, name: &MachineName) -> Result<bool, String> {
        let (answer, now) = (self.ask(name), at(self.now));
        let switch = Switch::of(&self.machines[name]).filter(|it| it.stage != Stage::Done);
        let mut status = answer.status(
            &self.machines[name],
            switch.iter().any(Switch::is_intended_off),
            now,
        );
        status.own_host = self.own_host == Some(self.hosts[name].number);
        let status = self.machines[name].spec.power.as_ref().map(|_| status);
        self.change(name, |it| it.status.get_or_insert_default().power = status);
        let Some(switch) = switch else {
            return Ok(false);
        };
        let (host, machine) = (&self.hosts[name], &self.machines[name]);
        let boot_id = (host.can_be_reached(self.now) && switching::needs_host(&switch, machine))
            .then(|| host.boots.to_string());
        let next = match switching::next(&switch, machine, &answer, boot_id.as_deref(), now) {
            Step::Wait => return Ok(false),
            Step::Store(next, verdict) => {
                if let Some(verdict) = verdict {
                    self.judge(name, verdict);
                }
                *next
            }
            Step::ShutDown => {
                self.take_down(name, &switch)?;
                switching::after(&switch, Ok(()), now)
            }
            Step::Switch(on) => switching::after(
                &switch,
                self.request_power(name, &switch, on)?
                    .then_some(())
                    .ok_or("lost".to_owned()),
                now,
            ),
        };
        self.log(&format!(
            "power of {name}: {:?} {:?} {:?}",
            next.stage, next.error, next.failure
        ));
        self.store_switch(name, &next);
        Ok(next.error.is_none())
    }

    /// Returns whether the plug has answered.
    fn request_power(
        &mut self,
        name: &MachineName,
        switch: &Switch,
        on: bool,
    ) -> Result<bool, String> {
        let (target, now) = (self.behind(name), self.now);
        if !on && self.hosts[name].can_be_reached(now) && switch.halted_at.is_none() {
            return Err(format!("{name} responds, and is cut without a shutdown"));
        }
        if !on
            && (self.own_host == Some(self.hosts[name].number)
                || switch.automatic && self.hosts[name].plug.is_doubtful)
        {
            return Err(format!(
                "{name} is cut, although NICO runs on it or doubts its plug"
            ));
        }
        if !on {
            self.plug(name).cut_at.get_or_insert(now);
        }
        let plug = self.plug(&target);
        let losses = plug.losses;
        plug.losses = losses.saturating_sub(1);
        if plug.is_off == on && (losses == 0 || losses % 2 == 1) {
            plug.is_off = !on;
            plug.cuts += usize::from(!on);
            let is_bypassed = plug.is_bypassed;
            if !on && !is_bypassed && target == *name && switch.halted_at.is_none() {
                self.take_down(name, switch)?;
            } else if !is_bypassed && self.hosts[&target].has_power != on {
                self.hosts.get_mut(&target).unwrap().power(on, now);
            }
        }
        if losses > 0 {
            self.coverage.record(Situation::PowerRequestLost);
        }
        Ok(losses == 0)
    }

    fn take_down(&mut self, name: &MachineName, switch: &Switch) -> Result<(), String> {
        crate::invariants::power::of_cut(self, name, switch)?;
        let plug = self.plug(name);
        plug.is_owed = !plug.is_bypassed;
        let operation = plug.operation.clone().unwrap();
        if self.hosts[name].has_power && !matches!(switch.goal, Goal::Wake(_)) {
            self.restart(&operation, name)?;
        }
        self.hosts.get_mut(name).unwrap().has_power = false;
        Ok(())
    }

    fn judge(&mut self, name: &MachineName, verdict: Verdict) {
        self.plug(name).is_doubtful = verdict == Verdict::Revoked;
        if verdict == Verdict::Revoked {
            self.coverage.record(Situation::PlugDistrusted);
        }
        self.change(name, |machine| {
            for (key, value) in verdict.annotations(&Power::default()) {
                machine.annotations_mut().remove(key);
                machine
                    .annotations_mut()
                    .extend(value.map(|it| (key.to_owned(), it)));
            }
        });
    }

    pub(crate) fn distrust(&mut self, name: &MachineName) {
        self.judge(name, Verdict::Revoked);
    }

    fn store_switch(&mut self, name: &MachineName, switch: &Switch) {
        self.change(name, |it| {
            it.annotations_mut()
                .extend([(POWER_SWITCH.to_owned(), json!(switch).to_string())]);
        });
    }

    /// The next phase of an operation that switches the power.
    pub(super) fn switch(
        &mut self,
        operation: &MachineOperation,
        name: &MachineName,
    ) -> Result<Option<OperationPhase>, String> {
        let Some(machine) = self.machines.get(name) else {
            return Ok(Some(OperationPhase::Failed));
        };
        if operation.phase() == OperationPhase::Pending {
            let may_start = operation.is_approved() || !operation.spec.type_.is_disruptive();
            let is_hopeless = machine
                .power()
                .is_none_or(|it| it.message.is_some() || it.own_host)
                || machine.label(nico_api::labels::CLUSTER).is_none();
            return Ok(may_start
                .then_some(OperationPhase::Running)
                .or(is_hopeless.then_some(OperationPhase::Failed)));
        }
        Ok(
            match switching::progress(operation, machine, at(self.now)) {
                Progress::Report(phase, _) => (phase != OperationPhase::Running).then_some(phase),
                Progress::Begin(switch) => {
                    self.plug(name).operation = Some(operation.clone().into());
                    self.plug(name)
                        .cut_at
                        .take_if(|_| switch.stage == Stage::Check);
                    self.store_switch(name, &switch);
                    self.drive_power()?;
                    None
                }
            },
        )
    }

    pub(crate) fn record_remediation(
        &mut self,
        number: usize,
        machine: &MachineName,
        record: &Record,
        abandoned: Option<&String>,
    ) {
        if let Some(configuration) =
            abandoned.and_then(|it| self.clusters[number].configurations.get_mut(it))
        {
            configuration
                .annotations_mut()
                .insert(FORCE_REMOVE.to_owned(), "true".to_owned());
        }
        // As in the operator's merge patch, an empty record removes the annotation.
        self.change(machine, |it| {
            let annotations = it.annotations_mut();
            annotations.remove(REMEDIATION);
            annotations.extend(record.to_json().map(|it| (REMEDIATION.to_owned(), it)));
        });
    }
}
