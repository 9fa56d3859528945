//! One interface for all kinds of power control.

use std::time::Duration;

use nico_api::Machine;
use nico_api::machine::{BootMode, Plug, Power, WakeOnLan};

use crate::error::Error;
use crate::identity::Identity;
use crate::web::Web;
use crate::{ipmi, plug, redfish, wake};

/// The number of seconds in which a device has to carry out what it has accepted.
const POLLS: usize = 30;

pub(crate) enum Device {
    Redfish(redfish::System),
    Ipmi(ipmi::Bmc),
    Plug(Web, Plug),
    Wake(WakeOnLan),
}

impl Device {
    /// Returns the device, with its identity if it is a BMC.
    pub(crate) async fn open(
        power: &Power,
        web: Web,
        machine: &Machine,
    ) -> Result<(Self, Option<Identity>), Error> {
        if let Some(redfish) = &power.redfish {
            let (system, identity) = redfish::System::find(web, &redfish.address, machine).await?;
            return Ok((Self::Redfish(system), Some(identity)));
        }
        if let Some(ipmi) = power.ipmi.clone() {
            let bmc = ipmi::Bmc(ipmi, web.credentials);
            let identity = bmc.identity().await?;
            return Ok((Self::Ipmi(bmc), Some(identity)));
        }
        let device = power
            .http
            .clone()
            .map(|it| Self::Plug(web, it))
            .or(power.wake_on_lan.clone().map(Self::Wake));
        Ok((device.ok_or("spec.power names no device")?, None))
    }

    /// `None` for Wake-on-LAN.
    pub(crate) async fn is_on(&self) -> Result<Option<bool>, Error> {
        Ok(Some(match self {
            Self::Redfish(it) => it.is_on().await?,
            Self::Ipmi(it) => it.is_on().await?,
            Self::Plug(web, it) => plug::is_on(web, it).await?,
            Self::Wake(_) => return Ok(None),
        }))
    }

    /// Switches the power, and waits until the device reports the new state.
    pub(crate) async fn switch(&self, on: bool) -> Result<(), Error> {
        match self {
            Self::Redfish(it) => it.switch(on).await?,
            Self::Ipmi(it) => it.switch(on).await?,
            Self::Plug(web, it) => plug::switch(web, it, on).await?,
            Self::Wake(it) => {
                return wake::send(it)
                    .await
                    .map_err(|it| Error::Other(format!("cannot send the packet: {it}")));
            }
        }
        for _ in 0..POLLS {
            if self.is_on().await? == Some(on) {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        Err("the device has accepted the request, but has not switched".into())
    }

    pub(crate) async fn boot_from_network(&self, mode: Option<BootMode>) -> Result<(), Error> {
        match self {
            Self::Redfish(it) => it.boot_from_network(mode).await,
            Self::Ipmi(it) => it.boot_from_network(mode).await,
            Self::Plug(..) | Self::Wake(_) => Err("only a BMC can choose the boot device".into()),
        }
    }
}
