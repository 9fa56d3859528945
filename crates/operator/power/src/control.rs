//! Opens the power control of a Machine with its credentials and its pinned certificate, and records what it reports.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Secret;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt};
use nico_api::Machine;
use nico_api::labels::POWER_CERTIFICATE;
use nico_api::machine::{BootMode, Power, PowerState, PowerStatus};
use nico_runtime::context::Context;
use nico_runtime::events::{Event, EventKind};
use serde_json::json;
use tokio::sync::watch;

use crate::device::Device;
use crate::error::Error;
use crate::identity::outlet;
use crate::web::{Credentials, Web};

/// Access to the power control of all Machines. [`PowerControl::monitor`] has to run.
#[derive(Clone)]
pub struct PowerControl {
    pub(crate) context: Context,
    /// The outlet of each Machine by its [`key`], once all have been listed.
    pub(crate) outlets: watch::Sender<Option<BTreeMap<String, String>>>,
}

/// A device that has just been asked.
pub struct Reading {
    device: Device,
    boot_mode: Option<BootMode>,
    /// Whether the device reports power; `None` for Wake-on-LAN.
    pub is_on: Option<bool>,
    /// The reason why the device may only switch on, and why its state is not trusted.
    pub limit: Option<Error>,
}

pub(crate) fn key(machine: &impl ResourceExt) -> String {
    format!(
        "{}/{}",
        machine.namespace().unwrap_or_default(),
        machine.name_any()
    )
}

impl Reading {
    async fn take(machine: &Machine, power: &Power, web: Web) -> Result<Self, Error> {
        let (device, identity) = Device::open(power, web, machine).await?;
        let limit = match identity.and_then(|it| it.check(machine).err()) {
            Some(error @ Error::WrongMachine { .. }) => return Err(error),
            None if matches!(device, Device::Wake(_)) => {
                Some("Wake-on-LAN can only switch on".into())
            }
            limit => limit,
        };
        Ok(Self {
            is_on: device.is_on().await?,
            device,
            boot_mode: power.boot_mode,
            limit,
        })
    }

    /// Switches the power, and waits for the new state.
    ///
    /// # Errors
    /// If the device fails, or is told to switch off despite its [`limit`](Self::limit).
    pub async fn switch(&self, on: bool, netboot: bool) -> Result<(), Error> {
        if let Some(limit) = self.limit.clone().filter(|_| !on) {
            return Err(limit);
        }
        if on && netboot {
            self.device.boot_from_network(self.boot_mode).await?;
        }
        self.device.switch(on).await
    }
}

impl PowerControl {
    /// Creates the access.
    pub fn new(context: Context) -> Self {
        Self {
            context,
            outlets: watch::Sender::default(),
        }
    }

    /// Asks the device of a machine. The first certificate of an address is pinned before any credential is sent.
    ///
    /// # Errors
    /// If the device cannot be used, or belongs to another machine.
    pub async fn read(&self, machine: &Machine) -> Result<Reading, Error> {
        let power = machine
            .spec
            .power
            .as_ref()
            .ok_or("the Machine has no spec.power")?;
        self.check_outlet(machine).await?;
        let credentials = self.credentials(machine, power).await?;
        let url = power
            .redfish
            .as_ref()
            .map(|it| &it.address)
            .or(power.http.as_ref().map(|it| &it.state_url));
        let address = format!(
            "{} ",
            url.and_then(|it| it.split('/').nth(2)).unwrap_or_default()
        );
        let pinned = machine
            .annotations()
            .get(POWER_CERTIFICATE)
            .and_then(|it| it.strip_prefix(&address));
        let trusted = power.certificate_fingerprint.as_deref().or(pinned);
        let take = |fingerprint: &str| {
            Box::pin(Reading::take(
                machine,
                power,
                Web::new(credentials.clone(), fingerprint),
            ))
        };
        match take(trusted.unwrap_or_default()).await {
            Err(Error::Certificate(first)) if trusted.is_none() => {
                let patch = Patch::Merge(
                    json!({"metadata": {"annotations": {POWER_CERTIFICATE: address + &first}}}),
                );
                self.machines(machine)
                    .patch_metadata(&machine.name_any(), &parameters(), &patch)
                    .await?;
                self.publish(
                    machine,
                    EventKind::Normal,
                    "CertificatePinned",
                    format!("pinned the certificate {first} on first use"),
                )
                .await;
                take(&first).await
            }
            result => result,
        }
    }

    /// Writes `status.power`. `is_intended` says that a user wants the machine off.
    ///
    /// # Errors
    /// With a conflict if the Machine has changed since it was read, so that an old reading never replaces a new one.
    pub async fn record(
        &self,
        machine: &Machine,
        reading: &Result<Reading, Error>,
        is_intended: bool,
    ) -> kube::Result<()> {
        let before = machine.power().cloned().unwrap_or_default();
        let (state, message) = match reading {
            Err(error)
            | Ok(Reading {
                limit: Some(error), ..
            }) => (PowerState::Unknown, Some(error.to_string())),
            Ok(Reading {
                is_on: Some(false), ..
            }) => (PowerState::PoweredOff, None),
            Ok(_) => (PowerState::PoweredOn, None),
        };
        let is_off = state == PowerState::PoweredOff;
        let after = PowerStatus {
            state,
            message,
            seen_off_at: is_off.then(|| Time(Timestamp::now())),
            intended: is_off && is_intended || before.intended && state != PowerState::PoweredOn,
        };
        if after == before {
            return Ok(());
        }
        let fields = json!({"state": state, "message": after.message, "seenOffAt": after.seen_off_at, "intended": after.intended.then_some(true)});
        let status = json!({"power": machine.spec.power.as_ref().map(|_| fields)});
        let patch = Patch::Merge(
            json!({"metadata": {"resourceVersion": machine.resource_version()}, "status": status}),
        );
        self.machines(machine)
            .patch_status(&machine.name_any(), &parameters(), &patch)
            .await?;
        if let Some(message) = after.message.filter(|_| {
            machine
                .spec
                .power
                .as_ref()
                .is_some_and(|it| it.wake_on_lan.is_none())
        }) {
            self.publish(machine, EventKind::Warning, "PowerControlFailed", message)
                .await;
        }
        Ok(())
    }

    async fn check_outlet(&self, machine: &Machine) -> Result<(), Error> {
        let (own, mut outlets) = (outlet(machine), self.outlets.subscribe());
        let outlets = outlets
            .wait_for(Option::is_some)
            .await
            .map_err(|_| "the operator is stopping")?;
        let other = outlets
            .iter()
            .flatten()
            .find(|(name, it)| Some(*it) == own.as_ref() && **name != key(machine));
        other.map_or(Ok(()), |(name, _)| Err(Error::Shared(name.clone())))
    }

    async fn credentials(&self, machine: &Machine, power: &Power) -> Result<Credentials, Error> {
        let Some(name) = power.credentials_ref.as_ref().map(|it| &it.name) else {
            return Ok(Credentials::default());
        };
        let secrets: Api<Secret> = Api::namespaced(
            self.context.client.clone(),
            &machine.namespace().unwrap_or_default(),
        );
        let secret = secrets
            .get_opt(name)
            .await?
            .ok_or_else(|| Error::Other(format!("Secret {name} does not exist")))?;
        let data = secret.data.unwrap_or_default();
        let value = |key| match data.get(key) {
            Some(it) => Ok(String::from_utf8_lossy(&it.0)
                .trim_start_matches('\u{feff}')
                .trim_end_matches(['\r', '\n'])
                .to_owned()),
            None => Err(Error::Other(format!("Secret {name} has no key {key}"))),
        };
        Ok(Credentials {
            username: value("username")?,
            password: value("password")?,
        })
    }

    pub(crate) fn machines(&self, machine: &Machine) -> Api<Machine> {
        Api::namespaced(
            self.context.client.clone(),
            &machine.namespace().unwrap_or_default(),
        )
    }

    async fn publish(
        &self,
        machine: &Machine,
        kind: EventKind,
        reason: &'static str,
        note: String,
    ) {
        self.context
            .events
            .publish(
                machine,
                Event {
                    kind,
                    reason,
                    action: "ReadPower",
                    note,
                },
            )
            .await;
    }
}

fn parameters() -> PatchParams {
    PatchParams {
        field_manager: Some("nio-power-controller".to_owned()),
        ..PatchParams::default()
    }
}
