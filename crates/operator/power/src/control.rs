//! Opens the power control of a Machine with its credentials and its pins, and records what it reports.

use std::collections::BTreeMap;

use futures::future::join_all;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt};
use nico_api::Machine;
use nico_api::labels::{POWER_CERTIFICATE, POWER_ID};
use nico_api::machine::{Addresses, BootMode, Plug, Power, PowerStatus};
use nico_clock as clock;
use nico_runtime::context::Context;
use nico_runtime::events::{Event, EventKind};
use nico_ssh::Access;
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::answer::{Answer, BootState, Supply};
use crate::device::{Device, Identification};
use crate::error::Error;
use crate::host;
use crate::identity::check_id;
use crate::web::{Credentials, Web};

/// Access to the power control of all Machines. [`PowerControl::monitor`] has to run.
#[derive(Clone)]
pub struct PowerControl {
    pub(crate) context: Context,
    pub(crate) access: Option<Access>,
    /// The outlets of each Machine by its [`key`], once all have been listed.
    pub(crate) outlets: watch::Sender<Option<BTreeMap<String, Addresses>>>,
}

/// A device that has just been asked.
pub struct Reading {
    /// The outlets that have answered.
    outlets: Vec<Outlet>,
    boot_mode: Option<BootMode>,
    supply: Supply,
    /// Whether any outlet reports power; `None` for Wake-on-LAN.
    pub is_on: Option<bool>,
    /// The reason why the device may only switch on, and why its state is not trusted.
    pub limit: Option<Error>,
}

struct Outlet {
    device: Device,
    is_on: Option<bool>,
    /// Whether it has proven its identity, or else the reason why it may only switch on.
    is_identified: Result<bool, Error>,
}

pub(crate) fn key(machine: &impl ResourceExt) -> String {
    format!(
        "{}/{}",
        machine.namespace().unwrap_or_default(),
        machine.name_any()
    )
}

impl Reading {
    pub(crate) async fn boot_state(&self) -> BootState {
        let mut worst = BootState::NoneUnsafe;
        for outlet in &self.outlets {
            if let Device::Plug(web, plug) = &outlet.device {
                worst = worst.max(crate::boot_state::read(web, plug).await);
            }
        }
        worst
    }

    /// Switches the power, and waits for the new state.
    ///
    /// # Errors
    /// If the device fails, or is told to switch off despite its [`limit`](Self::limit).
    pub async fn switch(&self, on: bool, netboot: bool) -> Result<(), Error> {
        // The outlets that work get their power, even if another one has not answered.
        let limit = self
            .limit
            .clone()
            .filter(|_| !on || self.supply == Supply::Partial);
        let outlets = self.outlets.iter().filter(|_| on || limit.is_none());
        let results = join_all(outlets.map(|it| async move {
            if on && netboot {
                it.device.boot_from_network(self.boot_mode).await?;
            }
            it.device.switch(on).await
        }));
        results.await.into_iter().chain(limit.map(Err)).collect()
    }
}

pub(crate) fn answer(reading: &Result<Reading, Error>) -> Answer {
    match reading {
        Err(error) => Answer::failed(error.to_string()),
        Ok(reading) => Answer {
            supply: Some(reading.supply),
            problem: reading.limit.as_ref().map(ToString::to_string),
            is_identified: reading
                .outlets
                .iter()
                .all(|it| it.is_identified == Ok(true)),
            ..Answer::default()
        },
    }
}

impl PowerControl {
    /// Creates the access.
    pub fn new(context: Context) -> Self {
        Self {
            context,
            access: None,
            outlets: watch::Sender::default(),
        }
    }

    /// Adds the access to the hosts. Without it, none is shut down before a cut, or compared with its device.
    #[must_use]
    pub fn with_hosts(self, access: Access) -> Self {
        Self {
            access: Some(access),
            ..self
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
        self.read_device(machine, power).await
    }

    pub(crate) async fn read_device(
        &self,
        machine: &Machine,
        power: &Power,
    ) -> Result<Reading, Error> {
        self.check_addresses(machine, power).await?;
        let credentials = self.credentials(machine, power).await?;
        let mut plugs = Vec::from_iter(power.plugs().map(Some));
        plugs.extend(plugs.is_empty().then_some(None));
        let (mut outlets, mut failure) = (vec![], None);
        for plug in plugs {
            match Box::pin(self.open(machine, power, plug, &credentials)).await {
                Ok(outlet) => outlets.push(outlet),
                Err(error) => failure = Some(error),
            }
        }
        let are = |state| outlets.iter().all(|it| it.is_on == state);
        let supply = match &failure {
            Some(error) if outlets.is_empty() => return Err(error.clone()),
            None if are(Some(true)) => Supply::On,
            None if are(Some(false)) => Supply::Off,
            None if are(None) => Supply::Unreported,
            _ => Supply::Partial,
        };
        Ok(Reading {
            is_on: outlets.iter().filter_map(|it| it.is_on).max(),
            limit: failure.or(outlets.iter().find_map(|it| it.is_identified.clone().err())),
            boot_mode: power.boot_mode,
            outlets,
            supply,
        })
    }

    async fn open(
        &self,
        machine: &Machine,
        power: &Power,
        plug: Option<&Plug>,
        credentials: &Credentials,
    ) -> Result<Outlet, Error> {
        let url = plug
            .map(|it| &it.state_url)
            .or(power.redfish.as_ref().map(|it| &it.address));
        let url = url.map_or("", String::as_str);
        let address = url.split('/').nth(2).unwrap_or_default();
        let declared = plug
            .and_then(|it| it.certificate_fingerprint.as_deref())
            .or(power.certificate_fingerprint.as_deref());
        let trusted = declared.or(pinned(machine, POWER_CERTIFICATE, address));
        let ask = |fingerprint: &str| {
            let web = Web::new(credentials.clone(), fingerprint, power.request_timeout());
            Box::pin(async move {
                let (device, identification) = Device::open(power, plug, web, machine).await?;
                Ok((device.is_on().await?, device, identification))
            })
        };
        let (is_on, device, identification) = match ask(trusted.unwrap_or_default()).await {
            Err(Error::Certificate(first)) if trusted.is_none() => {
                self.pin(machine, POWER_CERTIFICATE, address, &first)
                    .await?;
                self.publish(
                    machine,
                    EventKind::Normal,
                    "CertificatePinned",
                    format!("pinned the certificate {first} on first use"),
                )
                .await;
                ask(&first).await
            }
            result => result,
        }?;
        let is_identified = match identification {
            Identification::Host(identity) => match identity.check(machine) {
                Err(error @ Error::WrongMachine { .. }) => return Err(error),
                result => result.map(|()| true),
            },
            Identification::Own(_) if is_on.is_none() => {
                Err("Wake-on-LAN can only switch on".into())
            }
            Identification::Own(id) => {
                let expected = plug
                    .and_then(|it| it.id.as_deref())
                    .or(pinned(machine, POWER_ID, url));
                check_id(address, id.as_deref(), expected)?;
                if let Some(first) = id.as_ref().filter(|_| expected.is_none()) {
                    self.pin(machine, POWER_ID, url, first).await?;
                    self.publish(
                        machine,
                        EventKind::Normal,
                        "PlugPinned",
                        format!("pinned the ID {first} of the plug at {address} on first use"),
                    )
                    .await;
                }
                Ok(id.is_some())
            }
        };
        Ok(Outlet {
            device,
            is_on,
            is_identified,
        })
    }

    /// Adds a pin, and drops those of addresses that are no longer in the spec.
    async fn pin(
        &self,
        machine: &Machine,
        annotation: &str,
        address: &str,
        value: &str,
    ) -> kube::Result<()> {
        let machine = self.machines(machine).get(&machine.name_any()).await?;
        let spec = json!(machine.spec.power).to_string();
        let lines = machine
            .annotations()
            .get(annotation)
            .into_iter()
            .flat_map(|it| it.lines());
        let new = format!("{address} {value}");
        let lines = lines
            .filter(|it| {
                it.split_once(' ')
                    .is_some_and(|it| it.0 != address && spec.contains(it.0))
            })
            .chain([&*new]);
        self.annotate(
            &machine,
            json!({annotation: Vec::from_iter(lines).join("\n")}),
        )
        .await
        .map(drop)
    }

    /// Sets annotations, unless the Machine has changed since it was read.
    pub(crate) async fn annotate(
        &self,
        machine: &Machine,
        annotations: Value,
    ) -> kube::Result<Machine> {
        let patch = json!({"metadata": {"resourceVersion": machine.resource_version(), "annotations": annotations}});
        self.machines(machine)
            .patch(&machine.name_any(), &parameters(), &Patch::Merge(patch))
            .await
    }

    pub(crate) async fn record_answer(
        &self,
        machine: &Machine,
        answer: &Answer,
        is_intended: bool,
    ) -> kube::Result<Machine> {
        let before = machine.status.as_ref().and_then(|it| it.power.as_ref());
        let status = answer.status(machine, is_intended, clock::now());
        let after = machine.spec.power.as_ref().map(|_| PowerStatus {
            own_host: host::is_own(machine),
            // A power cut may have taken NICO down too.
            since: status.since.max(host::booted_at()),
            ..status
        });
        if after.as_ref() == before {
            return Ok(machine.clone());
        }
        let mut fields = json!(after);
        for name in json!(before)
            .as_object()
            .into_iter()
            .flat_map(|it| it.keys())
        {
            fields
                .as_object_mut()
                .map(|it| it.entry(name).or_insert(Value::Null));
        }
        let patch = json!({"metadata": {"resourceVersion": machine.resource_version()}, "status": {"power": fields}});
        let stored = self
            .machines(machine)
            .patch_status(&machine.name_any(), &parameters(), &Patch::Merge(patch))
            .await?;
        if let Some(message) = after
            .and_then(|it| it.message)
            .filter(|_| answer.supply != Some(Supply::Unreported))
        {
            self.publish(machine, EventKind::Warning, "PowerControlFailed", message)
                .await;
        }
        Ok(stored)
    }

    async fn check_addresses(&self, machine: &Machine, power: &Power) -> Result<(), Error> {
        if let Some((field, problem)) = power.contradiction() {
            return Err(Error::Other(format!("power.{field} {problem}")));
        }
        let (own, mut outlets) = (power.addresses(), self.outlets.subscribe());
        let outlets = outlets
            .wait_for(Option::is_some)
            .await
            .map_err(|_| "the operator is stopping")?;
        let other = outlets
            .iter()
            .flatten()
            .find(|(name, it)| it.overlap(&own) && **name != key(machine));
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
        let spec = json!(power).to_string();
        let is_needed = |key: &str| {
            spec.contains(&format!("{{{key}}}")) || key != "token" && !spec.contains("{token}")
        };
        let value = |key: &str| match data.get(key) {
            Some(it) => Ok(encoding_rs::UTF_8
                .decode(&it.0)
                .0
                .trim_end_matches(['\r', '\n'])
                .to_owned()),
            None if !is_needed(key) => Ok(String::new()),
            None => Err(Error::Other(format!("Secret {name} has no key {key}"))),
        };
        Ok(Credentials {
            username: value("username")?,
            password: value("password")?,
            token: value("token")?,
        })
    }

    pub(crate) fn machines(&self, machine: &Machine) -> Api<Machine> {
        Api::namespaced(
            self.context.client.clone(),
            &machine.namespace().unwrap_or_default(),
        )
    }

    pub(crate) async fn publish(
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

fn pinned<'a>(machine: &'a Machine, annotation: &str, address: &str) -> Option<&'a str> {
    machine
        .annotations()
        .get(annotation)?
        .lines()
        .find_map(|it| it.strip_prefix(address)?.strip_prefix(' '))
}
