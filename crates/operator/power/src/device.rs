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
    Plug(Web, Box<Plug>),
    Wake(WakeOnLan),
}

/// The answer of a device to the question which one it is.
pub(crate) enum Identification {
    /// A BMC names its host.
    Host(Identity),
    /// A plug may have an ID.
    Own(Option<String>),
}

impl Device {
    /// Opens one of the plugs, or else the only device.
    pub(crate) async fn open(
        power: &Power,
        plug: Option<&Plug>,
        web: Web,
        machine: &Machine,
    ) -> Result<(Self, Identification), Error> {
        if let Some(plug) = plug {
            let id = plug::id(&web, plug).await?;
            return Ok((
                Self::Plug(web, plug.clone().into()),
                Identification::Own(id),
            ));
        }
        if let Some(redfish) = &power.redfish {
            let (system, identity) = redfish::System::find(web, &redfish.address, machine).await?;
            return Ok((Self::Redfish(system), Identification::Host(identity)));
        }
        if let Some(ipmi) = power.ipmi.clone() {
            let bmc = ipmi::Bmc(ipmi, web.credentials, power.request_timeout());
            let identity = bmc.identity().await?;
            return Ok((Self::Ipmi(bmc), Identification::Host(identity)));
        }
        let wake = power
            .wake_on_lan
            .clone()
            .ok_or("spec.power names no device")?;
        Ok((Self::Wake(wake), Identification::Own(None)))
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
