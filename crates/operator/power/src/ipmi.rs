//! IPMI, through `ipmitool`.

use std::path::Path;
use std::time::Duration;

use nico_api::machine::{BootMode, Ipmi};
use nico_process::{ProgramError, Redactor};

use crate::error::Error;
use crate::identity::Identity;
use crate::web::Credentials;

/// The command Get System GUID. `mc guid` would guess the byte order, differently in each version.
const GET_GUID: &str = "raw 0x06 0x37";

pub(crate) struct Bmc(pub(crate) Ipmi, pub(crate) Credentials, pub(crate) Duration);

impl Bmc {
    pub(crate) async fn identity(&self) -> Result<Identity, Error> {
        match self.run(GET_GUID).await {
            // The command is optional.
            Err(Error::Other(message)) if message.contains("rsp=0x") => Ok(Identity::default()),
            result => Ok(Identity::new(Some(&result?), None)),
        }
    }

    pub(crate) async fn is_on(&self) -> Result<bool, Error> {
        match self
            .run("chassis power status")
            .await?
            .split_whitespace()
            .last()
        {
            Some("on") => Ok(true),
            Some("off") => Ok(false),
            _ => Err("ipmitool reports no state".into()),
        }
    }

    pub(crate) async fn switch(&self, on: bool) -> Result<(), Error> {
        self.run(if on {
            "chassis power on"
        } else {
            "chassis power off"
        })
        .await
        .map(drop)
    }

    pub(crate) async fn boot_from_network(&self, mode: Option<BootMode>) -> Result<(), Error> {
        let options = if mode == Some(BootMode::Uefi) {
            " options=efiboot"
        } else {
            ""
        };
        self.run(&format!("chassis bootdev pxe{options}"))
            .await
            .map(drop)
    }

    async fn run(&self, arguments: &str) -> Result<String, Error> {
        let Self(
            bmc,
            Credentials {
                username, password, ..
            },
            timeout,
        ) = self;
        let (mut command, mut redactor) = (
            nico_process::command("ipmitool", Path::new("/")),
            Redactor::default(),
        );
        redactor.add(password);
        // Only with `-v` does a wrong password differ from a BMC that is down.
        command
            .args([
                "-Ilanplus",
                "-v",
                &format!("-N{}", (timeout.as_secs() / 8).max(1)),
                "-R2",
                "-E",
                "-H",
                &bmc.host,
                "-U",
                username,
            ])
            .env("IPMI_PASSWORD", password);
        command
            .args(bmc.port.map(|it| format!("-p{it}")))
            .args(bmc.cipher_suite.map(|it| format!("-C{it}")))
            .args(bmc.privilege_level.iter().map(|it| format!("-L{it}")))
            .args(arguments.split(' '));
        match nico_process::run(command, *timeout, &redactor).await {
            Ok(output) => Ok(String::from_utf8_lossy(&output).into_owned()),
            Err(error) if error.tail().contains("RAKP") => Err(Error::Rejected),
            Err(ProgramError::TimedOut { .. }) => {
                Err(Error::Unreachable(format!("timed out after {timeout:?}")))
            }
            Err(error) if error.tail().contains("Unable to establish") => Err(Error::Unreachable(
                "check its address and ipmi.cipherSuite".to_owned(),
            )),
            Err(error) => {
                Err(Error::Other(error.tail().lines().last().map_or_else(
                    || error.to_string(),
                    |it| format!("ipmitool: {it}"),
                )))
            }
        }
    }
}
