//! `inventory`: the disks and network cards of machines, also of those in maintenance mode.

use nico_talos_api::{Address, Client, Dialer, Dialled, Error, ErrorKind, resources};
use nico_terminal::text::{printable, size};
use serde::Serialize;

/// The hardware of one machine.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Inventory {
    /// The address that was dialled.
    pub address: String,
    /// Why it cannot be read.
    pub error: Option<String>,
    /// Its host name.
    pub hostname: String,
    /// Manufacturer and product.
    pub hardware: String,
    /// In maintenance mode, the fingerprint of its key, which its console shows too.
    pub fingerprint: Option<String>,
    /// The disks that Talos can be installed on.
    pub disks: Vec<Disk>,
    /// Its network cards.
    pub links: Vec<Link>,
}

/// A disk.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Disk {
    /// Such as `/dev/nvme0n1`.
    pub path: String,
    /// In bytes.
    pub size: u64,
    /// Its model.
    pub model: String,
    /// Its serial number; empty if it tells none.
    pub serial: String,
    /// Such as `nvme` or `usb`.
    pub transport: String,
    /// Whether Talos is installed on it.
    pub is_system: bool,
}

/// A network card.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Link {
    /// Such as `enp1s0`.
    pub name: String,
    /// Its own MAC address.
    pub mac: String,
    /// The kernel's driver.
    pub driver: String,
    /// Whether it has a carrier.
    pub is_up: bool,
    /// In Mbit/s.
    pub speed: Option<u32>,
}

impl Inventory {
    /// Reads the machine at an address.
    pub async fn read(dialer: &Dialer, address: &Address) -> Self {
        let dialled = dialer.dial(address).await;
        let read = match dialled.client() {
            Some(client) => Self::of(client).await.map_err(|error| error.to_string()),
            None => Err(dialled.reason().to_owned()),
        };
        Self {
            address: address.to_string(),
            fingerprint: match dialled {
                Dialled::Maintenance { fingerprint, .. } => Some(fingerprint.to_string()),
                _ => None,
            },
            ..read.unwrap_or_else(|error| Self {
                error: Some(error),
                ..Self::default()
            })
        }
    }

    async fn of(client: &Client) -> Result<Self, Error> {
        let (disks, links, system_disk, system) = tokio::try_join!(
            client.disks(),
            client.links(),
            client.system_disk(),
            client.system_information()
        )?;
        let hostname = match client.hostname().await {
            Err(error) if error.kind == ErrorKind::NotFound => String::new(),
            hostname => hostname?.hostname,
        };
        let is_usable =
            |it: &resources::Disk| !it.readonly && !it.cdrom && !it.name.starts_with("loop");
        let disks = disks.into_iter().filter(is_usable).map(|disk| Disk {
            is_system: system_disk.as_ref() == Some(&disk.dev_path),
            path: disk.dev_path,
            size: disk.size,
            model: disk.model,
            serial: disk.serial,
            transport: disk.transport,
        });
        let links = links
            .into_iter()
            .filter(resources::Link::is_physical)
            .map(|link| Link {
                mac: match link.permanent_address.is_empty() {
                    true => link.hardware_address,
                    false => link.permanent_address,
                },
                name: link.name,
                driver: link.driver,
                is_up: link.operational_state == "up",
                speed: link.speed_mbit,
            });
        let hardware = system.map(|it| format!("{} {}", it.manufacturer, it.product_name));
        Ok(Self {
            hostname,
            hardware: hardware.unwrap_or_default(),
            disks: disks.collect(),
            links: links.collect(),
            ..Self::default()
        })
    }

    /// An entry of `nodes` in `talconfig.yaml`. The likeliest disk and card are chosen; the others are comments.
    pub fn entry(&self) -> Vec<String> {
        if let Some(error) = &self.error {
            return vec![printable(&format!("  # {}: {error}", self.address))];
        }
        let quoted = |text: &str| serde_json::Value::from(text).to_string();
        let choice = |is_chosen| if is_chosen { "" } else { "# " };
        let mut lines = vec![
            format!(
                "  - hostname: {} # {}",
                quoted(&self.hostname),
                self.hardware
            ),
            format!("    ipAddress: {}", quoted(&self.address)),
        ];
        if let Some(fingerprint) = &self.fingerprint {
            lines.push(format!(
                "    # In maintenance mode; key fingerprint {fingerprint}"
            ));
        }
        let likeliest = self
            .disks
            .iter()
            .min_by_key(|it| (!it.is_system, it.transport == "usb", it.size));
        for disk in &self.disks {
            let mark = choice(likeliest.is_some_and(|it| it.path == disk.path));
            let field = match disk.serial.as_str() {
                "" => format!("installDisk: {}", quoted(&disk.path)),
                serial => format!("installDiskSelector: {{serial: {}}}", quoted(serial)),
            };
            let system = if disk.is_system {
                ", Talos is installed here"
            } else {
                ""
            };
            let about = format!(
                "{}, {}, {} {}",
                disk.path,
                size(disk.size),
                disk.transport,
                disk.model
            );
            lines.push(format!("    {mark}{field} # {about}{system}"));
        }
        lines.push("    networkInterfaces:".to_owned());
        let likeliest = self.links.iter().min_by_key(|it| !it.is_up);
        for link in &self.links {
            let mark = choice(likeliest.is_some_and(|it| it.name == link.name));
            let state = match (link.is_up, link.speed) {
                (true, Some(speed)) => format!("{speed} Mbit/s"),
                (true, None) => "up".to_owned(),
                (false, _) => "down".to_owned(),
            };
            let selector = format!("deviceSelector: {{hardwareAddr: {}}}", quoted(&link.mac));
            lines.push(format!(
                "      {mark}- {selector} # {}, {}, {state}",
                link.name, link.driver
            ));
        }
        lines
            .iter()
            .map(|line| printable(line.trim_end()))
            .collect()
    }
}
