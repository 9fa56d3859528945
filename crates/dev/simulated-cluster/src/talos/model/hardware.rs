//! The hardware, which is the same in all machines but for its serial numbers.

use std::net::Ipv4Addr;

/// A block device.
pub(crate) struct Disk {
    /// Without `/dev/`.
    pub name: &'static str,
    /// In bytes.
    pub size: u64,
    pub model: &'static str,
    pub transport: &'static str,
    pub bus_path: &'static str,
    pub readonly: bool,
}

/// Talos lists the loop device of its own root file system, too.
pub(crate) const DISKS: [Disk; 3] = [
    Disk {
        name: "loop0",
        size: 75_120_640,
        model: "",
        transport: "",
        bus_path: "/virtual",
        readonly: true,
    },
    Disk {
        name: "nvme0n1",
        size: 1_000_204_886_016,
        model: "Sandbox NVMe 1TB",
        transport: "nvme",
        bus_path: "/pci0000:00/0000:00:1d.0/0000:03:00.0/nvme",
        readonly: false,
    },
    Disk {
        name: "sda",
        size: 240_057_409_536,
        model: "Sandbox SSD 240GB",
        transport: "sata",
        bus_path: "/pci0000:00/0000:00:17.0/ata1/host0/target0:0:0/0:0:0:0",
        readonly: false,
    },
];

/// As `SATA-0011`; empty for the loop device.
pub(crate) fn serial(address: Ipv4Addr, disk: &Disk) -> String {
    match disk.transport {
        "" => String::new(),
        transport => format!("{}-{:04}", transport.to_uppercase(), address.octets()[3]),
    }
}

/// Of the network card with this number, from 1.
pub(crate) fn mac_address(address: Ipv4Addr, card: u8) -> String {
    format!("52:54:00:5a:{card:02x}:{:02x}", address.octets()[3])
}

pub(crate) fn system_uuid(address: Ipv4Addr) -> String {
    format!("5a4db0c5-0000-4000-8000-{:012x}", address.to_bits())
}
