//! The resources about disks, network cards and the board.

use serde_json::json;

use super::item::{Item, item};
use crate::talos::model::{DISKS, World, mac_address, serial, system_uuid};

pub(super) fn links(world: &World, index: usize) -> Vec<Item> {
    let address = world.machines[index].address;
    let card = |number: u8| {
        let (mac, up) = (mac_address(address, number), number == 1);
        let spec = json!({"index": number + 2, "type": "ether", "kind": "", "mtu": 1500,
            "hardwareAddr": mac, "permanentAddr": mac, "busPath": format!("0000:0{number}:00.0"),
            "driver": "igc", "operationalState": if up { "up" } else { "down" }, "linkState": up,
            "speedMbit": if up { 2500 } else { u32::MAX }});
        item(format!("enp{number}s0"), &spec)
    };
    let lo = json!({"index": 1, "type": "loopback", "kind": "", "mtu": 65536,
        "hardwareAddr": "00:00:00:00:00:00", "operationalState": "unknown", "linkState": true});
    let bond = json!({"index": 2, "type": "ether", "kind": "bond", "mtu": 1500, "driver": "bonding",
        "hardwareAddr": mac_address(address, 0xb0), "operationalState": "down", "linkState": false});
    vec![item("lo", &lo), item("bond0", &bond), card(1), card(2)]
}

pub(super) fn disks(world: &World, index: usize) -> Vec<Item> {
    let address = world.machines[index].address;
    let disks = DISKS.iter().map(|disk| {
        let size = match disk.size / 1_000_000_000 {
            0 => format!("{} MB", disk.size / 1_000_000),
            size => format!("{size} GB"),
        };
        let mut spec = json!({"dev_path": format!("/dev/{}", disk.name), "size": disk.size,
            "pretty_size": size, "readonly": disk.readonly, "cdrom": false, "bus_path": disk.bus_path});
        if !disk.readonly {
            let (serial, transport) = (serial(address, disk), disk.transport);
            spec["symlinks"] = json!([format!("/dev/disk/by-id/{transport}-{serial}")]);
            spec["wwid"] = format!("t10.{serial}").into();
            (spec["model"], spec["transport"]) = (disk.model.into(), transport.into());
            spec["serial"] = serial.into();
        }
        item(disk.name, &spec)
    });
    disks.collect()
}

/// The disks, and the partitions of an installation (`block/discovered_volume.go`).
pub(super) fn volumes(world: &World, index: usize) -> Vec<Item> {
    let installed = world.machines[index].disk.device;
    let disks = DISKS.iter().map(|disk| {
        let format = match installed == Some(disk.name) {
            _ if disk.readonly => "squashfs",
            true => "gpt",
            false => "",
        };
        item(disk.name, &json!({"type": "disk", "name": format}))
    });
    let layout = [
        ("vfat", "EFI"),
        ("talosmeta", ""),
        ("xfs", "STATE"),
        ("xfs", "EPHEMERAL"),
    ];
    let partitions = installed.into_iter().flat_map(|disk| {
        let separator = if disk.starts_with("nvme") { "p" } else { "" };
        (1..).zip(layout).map(move |(number, (format, label))| {
            let spec = json!({"type": "partition", "parent": disk, "name": format, "label": label});
            item(format!("{disk}{separator}{number}"), &spec)
        })
    });
    disks.chain(partitions).collect()
}

pub(super) fn system_disk(world: &World, index: usize) -> Vec<Item> {
    let spec = |name| json!({"diskID": name, "devPath": format!("/dev/{name}")});
    let device = world.machines[index].disk.device.into_iter();
    device
        .map(|name| item("system-disk", &spec(name)))
        .collect()
}

pub(super) fn system(world: &World, index: usize) -> Vec<Item> {
    let address = world.machines[index].address;
    let spec = json!({"manufacturer": "NICO", "productName": "Sandbox",
        "serialnumber": format!("SB-{:04}", address.octets()[3]), "uuid": system_uuid(address)});
    vec![item("systeminformation", &spec)]
}

pub(super) fn processors(_: &World, _: usize) -> Vec<Item> {
    let spec =
        json!({"socket": "CPU0", "productName": "Sandbox CPU", "coreCount": 4, "threadCount": 8});
    vec![item("CPU0", &spec)]
}

pub(super) fn memory(_: &World, _: usize) -> Vec<Item> {
    let module = |slot| item(slot, &json!({"sizeMiB": 8192, "deviceLocator": slot}));
    ["DIMM-0", "DIMM-1"].map(module).into()
}
