//! One round for one Machine: reads its device, compares that with the host, and takes the next step of its switch.

use std::collections::BTreeMap;
use std::time::Duration;

use kube::ResourceExt;
use nico_api::Machine;
use nico_api::labels::{POWER_SWITCH, RECONCILE_AT};
use nico_api::machine::{Power, PowerState};
use nico_api::power_switch::{Stage, Switch};
use nico_clock as clock;
use nico_runtime::events::EventKind;
use serde_json::json;

use crate::answer::{Answer, CONTRADICTION, Supply, Verdict};
use crate::control::{PowerControl, Reading, answer};
use crate::error::Error;
use crate::host::is_own_boot;
use crate::switching::{self, Refusal, Step};

const INTERVAL: Duration = Duration::from_secs(30);
pub(crate) const WHILE_SWITCHING: Duration = Duration::from_secs(3);

/// A BMC locks an account after a few failed logins.
const AFTER_REJECTION: Duration = Duration::from_mins(10);

/// The time by which a device may report a cut early.
const LAG: Duration = Duration::from_secs(3);

impl PowerControl {
    /// Stores a switch, which [`PowerControl::monitor`] then carries out.
    ///
    /// # Errors
    /// With a conflict if the Machine has changed since it was read.
    pub async fn begin(&self, machine: &Machine, switch: &Switch) -> kube::Result<()> {
        self.annotate(machine, json!({POWER_SWITCH: json!(switch).to_string()}))
            .await
            .map(drop)
    }

    /// Returns the delay before the next round.
    pub(crate) async fn round(
        &self,
        machine: Machine,
        reads_settings: bool,
    ) -> kube::Result<Duration> {
        let switch = Switch::of(&machine).filter(|it| it.stage != Stage::Done);
        // The host comes first, so that the device's ID is fresh when it is switched.
        let boot_id = match &switch {
            Some(it) if switching::needs_host(it, &machine) => self.boot_id(&machine).await,
            _ => None,
        };
        let reading = self.read(&machine).await;
        let mut current = answer(&reading);
        // A warning ends soon after its setting is corrected.
        let has_warning = machine
            .power()
            .is_some_and(|it| it.unsafe_boot_state.is_some());
        if let (Ok(reading), None, true) = (&reading, &switch, reads_settings || has_warning) {
            current.boot_state = Box::pin(reading.boot_state()).await;
        }
        let was_off = machine.power_state() == PowerState::PoweredOff;
        let is_off = current.supply == Some(Supply::Off) && current.problem.is_none();
        if is_off && (!was_off || machine.responds()) && self.runs_while_off(&machine).await {
            current.contradict();
        }
        let Some(mut machine) = self.unchanged(&machine).await? else {
            return Ok(Duration::ZERO);
        };
        if let Some(device) = machine
            .spec
            .power
            .clone()
            .filter(|_| current.is_contradicted && machine.power_doubt().is_none())
        {
            machine = self.judge(&machine, &device, Verdict::Revoked).await?;
        }
        let machine = self
            .record_answer(
                &machine,
                &current,
                switch.iter().any(Switch::is_intended_off),
            )
            .await?;
        let delay = match switch {
            None => INTERVAL,
            Some(switch) if machine.spec.power.as_deref() == Some(&switch.device) => {
                self.advance(&machine, &switch, (&reading, &current), boot_id)
                    .await?
            }
            Some(switch) => {
                // The spec has changed since the cut, and either address may be the right one.
                if switch.stage == Stage::SwitchOn
                    && let Ok(reading) = &reading
                    && current.supply != Some(Supply::On)
                {
                    reading.switch(true, false).await.ok();
                }
                let reading = self.read_device(&machine, &switch.device).await;
                self.advance(&machine, &switch, (&reading, &answer(&reading)), boot_id)
                    .await?
            }
        };
        // The Pods of the machine move only once a probe has failed.
        if !was_off && machine.power_state() == PowerState::PoweredOff && machine.responds() {
            self.probe(&machine).await?;
        }
        Ok(
            if matches!(reading, Err(Error::Rejected)) && !delay.is_zero() {
                AFTER_REJECTION
            } else {
                delay
            },
        )
    }

    async fn runs_while_off(&self, machine: &Machine) -> bool {
        if self.boot_id(machine).await.is_none() {
            return false;
        }
        tokio::time::sleep(LAG).await;
        self.boot_id(machine).await.is_some()
            && self
                .read(machine)
                .await
                .is_ok_and(|it| it.is_on == Some(false))
    }

    async fn advance(
        &self,
        machine: &Machine,
        switch: &Switch,
        (reading, answer): (&Result<Reading, Error>, &Answer),
        boot_id: Option<String>,
    ) -> kube::Result<Duration> {
        let after = |result| switching::after(switch, result, clock::now());
        let (next, verdict) =
            match switching::next(switch, machine, answer, boot_id.as_deref(), clock::now()) {
                Step::Wait => return Ok(WHILE_SWITCHING),
                Step::Store(next, verdict) => (*next, verdict),
                Step::ShutDown | Step::Switch(false)
                    if boot_id.as_deref().is_some_and(is_own_boot) =>
                {
                    (
                        switching::refused(switch, Refusal::OwnHost, clock::now()),
                        None,
                    )
                }
                Step::ShutDown => (
                    after(
                        self.shut_down(machine)
                            .await
                            .then_some(())
                            .ok_or("the host has not confirmed its shutdown".to_owned()),
                    ),
                    None,
                ),
                Step::Switch(on) => {
                    let result = async {
                        reading
                            .as_ref()
                            .map_err(Clone::clone)?
                            .switch(on, switch.netboot)
                            .await
                    };
                    (after(result.await.map_err(|it| it.to_string())), None)
                }
            };
        if let Some(mut machine) = self.unchanged(machine).await?.filter(|_| next != *switch) {
            if let Some(verdict) = verdict {
                machine = self.judge(&machine, &switch.device, verdict).await?;
                machine = self.record_answer(&machine, answer, false).await?;
            }
            self.begin(&machine, &next).await?;
            if switch.stage == Stage::Booting {
                self.probe(&machine).await?;
            }
        }
        Ok(if next.error.is_some() {
            WHILE_SWITCHING
        } else {
            Duration::ZERO
        })
    }

    /// Reads a Machine again after a slow request. `None` if its spec or its switch has changed.
    async fn unchanged(&self, machine: &Machine) -> kube::Result<Option<Machine>> {
        let current = self.machines(machine).get(&machine.name_any()).await?;
        Ok(
            (current.spec == machine.spec && Switch::of(&current) == Switch::of(machine))
                .then_some(current),
        )
    }

    async fn judge(
        &self,
        machine: &Machine,
        device: &Power,
        verdict: Verdict,
    ) -> kube::Result<Machine> {
        let machine = self
            .annotate(machine, json!(BTreeMap::from(verdict.annotations(device))))
            .await?;
        let (kind, reason, note) = match verdict {
            Verdict::Verified => (
                EventKind::Normal,
                "PowerControlVerified",
                "the host has followed a power cycle",
            ),
            Verdict::Revoked => (EventKind::Warning, "PowerControlRevoked", CONTRADICTION),
        };
        self.publish(&machine, kind, reason, note.to_owned()).await;
        Ok(machine)
    }

    /// Has the Machine controller probe the host now.
    async fn probe(&self, machine: &Machine) -> kube::Result<()> {
        let current = self.machines(machine).get(&machine.name_any()).await?;
        self.annotate(&current, json!({RECONCILE_AT: clock::now()}))
            .await
            .map(drop)
    }
}
