//! Parses the facts that are lists: disks, file systems, DNS servers and network interfaces.

use serde::Serialize;
use serde_json::{Map, Value};

use super::{insert, number, text};

/// Maximum length of each list, regardless of the size of the output.
const MAX_ENTRIES: usize = 64;

/// The unit in which the kernel reports block device sizes, regardless of the real sector size.
const SECTOR_BYTES: u64 = 512;

const KIB: u64 = 1024;

#[derive(Default)]
pub(super) struct Lists {
    filesystems: Vec<Filesystem>,
    disks: Vec<Disk>,
    dns_servers: Vec<String>,
    interfaces: Vec<Interface>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Filesystem {
    source: String,
    mount_point: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    size_bytes: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    used_bytes: Option<u64>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Disk {
    name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    size_bytes: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    rotational: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    model: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    serial: Option<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Interface {
    name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    mac: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    mtu: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    speed_mbps: Option<u64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    addresses: Vec<String>,
}

impl Lists {
    /// Parses one line of the script's output. Unknown lines are ignored.
    pub(super) fn add(&mut self, fields: &[&str]) {
        match fields {
            ["filesystem", source, mount_point, size, used] => {
                if let (Some(source), Some(mount_point)) = (text(source), text(mount_point)) {
                    // Otherwise each line in the host's log would change the Machine.
                    let step = (scaled(size, KIB).unwrap_or_default() / 2000).next_power_of_two();
                    let filesystem = Filesystem {
                        source,
                        mount_point,
                        size_bytes: scaled(size, KIB),
                        used_bytes: scaled(used, KIB).map(|it| it - it % step),
                    };
                    push(&mut self.filesystems, filesystem);
                }
            }
            ["disk", name, sectors, rotational, model, serial] => {
                if let Some(name) = text(name) {
                    let disk = Disk {
                        name,
                        size_bytes: scaled(sectors, SECTOR_BYTES),
                        rotational: number(rotational).map(|flag| flag != 0),
                        model: text(model),
                        serial: text(serial),
                    };
                    push(&mut self.disks, disk);
                }
            }
            ["dns", address] => {
                if let Some(address) = text(address) {
                    push(&mut self.dns_servers, address);
                }
            }
            ["interface", name, mac, mtu, speed] => {
                if let Some(name) = text(name) {
                    let interface = Interface {
                        name,
                        mac: text(mac).filter(|mac| mac != "00:00:00:00:00:00"),
                        mtu: number(mtu),
                        // A link that is down reports speed -1, which does not parse as unsigned.
                        speed_mbps: number(speed).filter(|speed| *speed > 0),
                        addresses: Vec::new(),
                    };
                    push(&mut self.interfaces, interface);
                }
            }
            ["address", interface, address] => self.add_address(interface, address),
            _ => {}
        }
    }

    /// Adds an address. `ip` prints one end of a veth pair as `eth0@if5`, which means `eth0`.
    fn add_address(&mut self, interface: &str, address: &str) {
        let name = interface.split('@').next().unwrap_or_default();
        let found = self
            .interfaces
            .iter_mut()
            .find(|interface| interface.name == name);
        if let (Some(interface), Some(address)) = (found, text(address)) {
            push(&mut interface.addresses, address);
        }
    }

    /// Inserts the non-empty lists into `facts`.
    pub(super) fn insert_into(self, facts: &mut Map<String, Value>) {
        let lists = [
            ("storage.filesystems", list(&self.filesystems)),
            ("storage.disks", list(&self.disks)),
            ("network.dnsServers", list(&self.dns_servers)),
            ("network.interfaces", list(&self.interfaces)),
        ];
        for (name, list) in lists {
            if let Some(list) = list {
                insert(facts, name, list);
            }
        }
    }
}

fn push<T>(list: &mut Vec<T>, entry: T) {
    if list.len() < MAX_ENTRIES {
        list.push(entry);
    }
}

fn scaled(value: &str, unit: u64) -> Option<u64> {
    number(value)?.checked_mul(unit)
}

fn list(entries: &[impl Serialize]) -> Option<Value> {
    let value = serde_json::to_value(entries).expect("strings and numbers serialize to JSON");
    (!entries.is_empty()).then_some(value)
}
