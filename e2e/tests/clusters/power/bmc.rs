//! Real BMC software, wired to a sandbox host.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::pin::pin;
use std::time::Duration;

use anyhow::Result;
use nico_e2e::{Process, eventually};
use serde_json::{Value, json};
use tokio::task::block_in_place;

use crate::clusters::recovery::cluster::Cluster;
use crate::clusters::services::Services;

pub(crate) const PROGRAMS: [(&str, &str); 3] = [
    ("ipmi_sim", "openipmi"),
    ("ipmitool", "ipmitool"),
    ("sushy-emulator", "sushy-tools from PyPI"),
];
pub(crate) const UUID: &str = "00112233-4455-6677-8899-aabbccddeeff";
pub(crate) const PASSWORD: &str = "open-sesame";
const SUSHY: &str = "https://127.0.0.1:8000";
const PASSWORD_HASH: &str = "$2b$04$HXFU8E4gSha/CeLN6vfAh.L8fY4XAl8KbaunCgL78vZ3Vk8MXIKBe";

/// The program to which `ipmi_sim` passes `get power`, `set power 1` or `set boot pxe`.
const CHASSIS: &str = r#"#!/bin/sh
if [ "$1" = get ]; then echo "$2:$(cat "$2")"; else printf %s "$3" >new && mv new "$2"; fi
"#;

pub(crate) struct Bmc {
    pub process: Process,
    /// The Machine's `spec.power`.
    pub spec: Value,
    services: Services,
    has_power: bool,
    /// The number of times that the host has lost its power.
    pub cuts: usize,
}

impl Bmc {
    pub(crate) fn ipmi(cluster: &Cluster<'_>) -> Result<Self> {
        let services = Services::new(cluster.lab)?;
        let (path, guid) = (services.path(), UUID.replace('-', ""));
        let settings = [
            "name \"test\"\nset_working_mc 0x20\nstartlan 1",
            &format!("addr 127.0.0.1 623\npriv_limit admin\nallowed_auths_admin md5\nguid {guid}"),
            "endlan\nchassis_control \"./chassis\"",
            &format!("user 2 true \"admin\" \"{PASSWORD}\" admin 10 md5\n"),
        ];
        fs::write(path.join("lan.conf"), settings.join("\n"))?;
        fs::write(
            path.join("commands"),
            "mc_setbmc 0x20\nmc_add 0x20 0 no-device-sdrs 1 1 1 0x9f 1 1\nmc_enable 0x20\n",
        )?;
        fs::write(path.join("chassis"), CHASSIS)?;
        fs::set_permissions(path.join("chassis"), fs::Permissions::from_mode(0o755))?;
        let process = services.start("ipmi", "ipmi_sim -n -c lan.conf -f commands -s .")?;
        Self::new(
            services,
            process,
            json!({"ipmi": {"host": "127.0.0.1",  "cipherSuite": 3}}),
        )
    }

    pub(crate) async fn redfish(cluster: &Cluster<'_>) -> Result<Self> {
        let services = Services::new(cluster.lab)?;
        let system = json!({"uuid": UUID, "name": "host", "power_state": "On", "nics": []});
        let files = "SUSHY_EMULATOR_AUTH_FILE='users'\nSUSHY_EMULATOR_STATE_DIR='state'";
        fs::write(
            services.path().join("settings"),
            format!("{files}\nSUSHY_EMULATOR_FAKE_SYSTEMS=[{system}]"),
        )?;
        fs::write(
            services.path().join("users"),
            format!("admin:{PASSWORD_HASH}\n"),
        )?;
        let process = start_sushy(&services).await?;
        Self::new(services, process, json!({"redfish": {"address": SUSHY}}))
    }

    fn new(services: Services, process: Process, mut spec: Value) -> Result<Self> {
        fs::write(services.path().join("power"), "1")?;
        // Sandbox hosts have no firmware that would report it.
        (spec["identity"], spec["credentialsRef"]) = (json!(UUID), json!({"name": "bmc"}));
        spec["requestTimeout"] = json!("8s");
        Ok(Self {
            process,
            spec,
            services,
            has_power: true,
            cuts: 0,
        })
    }

    /// Restarts the Redfish server with another certificate.
    pub(crate) async fn renew_certificate(self) -> Result<Self> {
        drop(self.process);
        Ok(Self {
            process: start_sushy(&self.services).await?,
            ..self
        })
    }

    /// Returns whether the BMC has switched the power on, and its boot device.
    pub(crate) fn state(&self) -> Result<(bool, String)> {
        if self.spec["redfish"].is_null() {
            let read =
                |name| fs::read_to_string(self.services.path().join(name)).unwrap_or_default();
            return Ok((read("power") == "1", read("boot")));
        }
        let system: Value = self
            .services
            .run(&format!(
                "curl -sSfk -u admin:{PASSWORD} {SUSHY}/redfish/v1/Systems/{UUID}"
            ))?
            .parse()?;
        let device = system["Boot"]["BootSourceOverrideTarget"]
            .as_str()
            .unwrap_or_default();
        Ok((system["PowerState"] == "On", device.to_lowercase()))
    }

    /// Declares this BMC for a machine, and waits until NICO has reached it.
    pub(crate) async fn attach(&self, cluster: &Cluster<'_>, name: &str) -> Result<()> {
        set_password(cluster, PASSWORD).await?;
        cluster
            .patch_machine(name, json!({"spec": {"power": self.spec}}))
            .await?;
        eventually("the power state", async || {
            let machine = cluster.lab.machines().get(name).await?;
            anyhow::ensure!(
                machine.power().is_some_and(|it| it.message.is_none()),
                "{:?}",
                machine.power()
            );
            Ok(Some(()))
        })
        .await
    }

    /// Gives the host the power that the BMC has set.
    fn apply(&mut self, cluster: &mut Cluster<'_>, name: &str) -> Result<()> {
        let host = cluster.host(name)?;
        match (self.state()?.0, self.has_power) {
            (false, true) => {
                block_in_place(|| host.power_off());
                (self.has_power, self.cuts) = (false, self.cuts + 1);
            }
            (true, false) => {
                block_in_place(|| host.power_on())?;
                self.has_power = true;
            }
            _ => {}
        }
        Ok(())
    }

    /// Runs `nico` while the BMC controls the host. Like a real one, it notices a shutdown.
    pub(crate) async fn run(
        &mut self,
        cluster: &mut Cluster<'_>,
        name: &str,
        line: &str,
    ) -> Result<String> {
        let mut command = pin!(cluster.nico(&Vec::from_iter(line.split(' '))));
        loop {
            let result = tokio::time::timeout(Duration::from_millis(100), &mut command).await;
            if self.has_power && !cluster.host(name)?.is_on() {
                fs::write(self.services.path().join("power"), "0")?;
            }
            self.apply(cluster, name)?;
            if let Ok(result) = result {
                return result;
            }
        }
    }

    /// Waits until NICO has switched the host on or off.
    pub(crate) async fn wait_for_power(
        &mut self,
        cluster: &mut Cluster<'_>,
        name: &str,
        on: bool,
    ) -> Result<()> {
        eventually("the power is switched", async || {
            self.apply(cluster, name)?;
            Ok((self.has_power == on).then_some(()))
        })
        .await?;
        cluster.say(&format!("{name} has power: {on}"));
        Ok(())
    }
}

pub(crate) async fn set_password(cluster: &Cluster<'_>, password: &str) -> Result<()> {
    let data = json!({"username": "admin", "password": format!("{password}\n")});
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "bmc"}, "stringData": data});
    cluster.lab.apply(&secret.to_string()).await.map(drop)
}

async fn start_sushy(services: &Services) -> Result<Process> {
    services.run("openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=bmc -keyout key -out crt")?;
    let line = "sushy-emulator --fake -i 127.0.0.1 --config ~/settings --ssl-certificate crt --ssl-key key";
    let process = services.start("sushy", line)?;
    process.says("Running on").await?;
    Ok(process)
}
