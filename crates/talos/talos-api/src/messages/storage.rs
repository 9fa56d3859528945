//! Messages of `StorageService`, after Talos' `api/storage/storage.proto`.

use prost::{Enumeration, Message};

use super::common::Metadata;

/// The answer to `Disks`.
#[derive(Clone, PartialEq, Message)]
pub struct Disks {
    /// Its origin, if it was passed on.
    #[prost(message, optional, tag = "1")]
    pub metadata: Option<Metadata>,
    /// The disks.
    #[prost(message, repeated, tag = "2")]
    pub disks: Vec<Disk>,
}

/// A disk.
#[derive(Clone, PartialEq, Message)]
pub struct Disk {
    /// In bytes.
    #[prost(uint64, tag = "1")]
    pub size: u64,
    /// Its model.
    #[prost(string, tag = "2")]
    pub model: String,
    /// Such as `/dev/sda`.
    #[prost(string, tag = "3")]
    pub device_name: String,
    /// The name in sysfs.
    #[prost(string, tag = "4")]
    pub name: String,
    /// Its serial number.
    #[prost(string, tag = "5")]
    pub serial: String,
    /// The alias of its driver.
    #[prost(string, tag = "6")]
    pub modalias: String,
    /// Its UUID.
    #[prost(string, tag = "7")]
    pub uuid: String,
    /// Its worldwide id.
    #[prost(string, tag = "8")]
    pub wwid: String,
    /// Its kind.
    #[prost(enumeration = "DiskType", tag = "9")]
    pub r#type: i32,
    /// Where it is plugged in.
    #[prost(string, tag = "10")]
    pub bus_path: String,
    /// Talos is installed on it.
    #[prost(bool, tag = "11")]
    pub system_disk: bool,
    /// The subsystem in sysfs.
    #[prost(string, tag = "12")]
    pub subsystem: String,
    /// It cannot be written.
    #[prost(bool, tag = "13")]
    pub readonly: bool,
}

/// The kinds of disks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Enumeration)]
#[repr(i32)]
pub enum DiskType {
    /// Not known.
    Unknown = 0,
    /// Solid state.
    Ssd = 1,
    /// Rotating.
    Hdd = 2,
    /// NVMe.
    Nvme = 3,
    /// A memory card.
    Sd = 4,
    /// An optical drive.
    Cd = 5,
}
