//! What a running host reports about its disks, boot loader, kernel and network.

mod network;
mod parse;
mod storage;

use std::collections::{BTreeMap, BTreeSet};

pub use network::{Interface, Route};
pub(crate) use storage::below;
pub use storage::{Device, Driver, Layer, Mount, STORAGE_MODULES};

use crate::declared::FileSystem;

/// A POSIX shell script that prints the input of [`Facts::parse`]. It needs root, writes nothing and exits with 0.
pub const SCRIPT: &str = concat!(include_str!("../unlock.sh"), include_str!("facts.sh"));

/// The answer of a host to [`SCRIPT`]. Whatever the host could not report is empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Facts {
    /// Whether the host booted NixOS from its disks. False for installers, containers and other distributions.
    pub is_installed: bool,
    /// The output of `uname -m`.
    pub architecture: String,
    /// The release of the distribution, such as `25.05`.
    pub release: String,
    /// Whether the host booted with UEFI.
    pub is_uefi: Option<bool>,
    /// The running kernel.
    pub kernel: Kernel,
    /// Whether the boot loader appends secrets to the initrd.
    pub has_initrd_secrets: bool,
    /// The content of `/etc/hostid`, in the format of `networking.hostId`.
    pub host_id: Option<String>,
    /// The running D-Bus implementation, as a value of `services.dbus.implementation`.
    pub dbus: Option<&'static str>,
    /// The mounted file systems, in the order of mounting.
    pub mounts: Vec<Mount>,
    /// The entries of `/etc/fstab`, including swap.
    pub fstab: Vec<FileSystem>,
    /// Block devices by kernel name.
    pub devices: BTreeMap<String, Device>,
    /// The kernel name of the block device for each path below `/dev`.
    pub links: BTreeMap<String, String>,
    /// The devices of each mounted btrfs file system.
    pub btrfs: Vec<Vec<String>>,
    /// The default subvolume of the btrfs file system that holds the Nix store. The top level is the empty string.
    pub default_subvolume: Option<String>,
    /// The paths of the devices of each imported ZFS pool.
    pub pools: BTreeMap<String, Vec<String>>,
    /// All ZFS file systems of the imported pools.
    pub datasets: BTreeSet<String>,
    /// ZFS datasets whose encryption key is read from a file or URL.
    pub datasets_with_key_file: Vec<String>,
    /// The lines of `mdadm.conf` that name arrays and the recipient of alerts.
    pub mdadm: Vec<String>,
    /// For each module that drives a disk, the modules that depend on it.
    pub dependents: BTreeMap<String, Vec<String>>,
    /// Modules for disks and network cards that are not part of Linux.
    pub external_modules: BTreeSet<String>,
    /// The traces of boot loaders.
    pub loaders: Loaders,
    /// Network cards that have a global address, and the bonds, bridges and VLANs on top of network cards.
    pub interfaces: Vec<Interface>,
    /// The addresses of the DNS servers.
    pub nameservers: Vec<String>,
    /// The DNS search domains.
    pub search_domains: Vec<String>,
}

/// The running kernel.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Kernel {
    /// The output of `uname -r`.
    pub release: String,
    /// The name of its package without the version, such as `linux` or `linux-zen`.
    pub package: String,
    /// The kernel parameters, except those that NixOS and boot loaders add by themselves.
    pub parameters: Vec<String>,
}

/// The traces of boot loaders. A host that has changed its boot loader has the files of both.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Loaders {
    /// The name of the program with which the running system installs its boot loader.
    pub installer: Option<String>,
    /// The directory in which systemd-boot is installed.
    pub systemd_boot: Option<String>,
    /// The directories that contain `loader/entries`.
    pub entries: Vec<String>,
    /// Whether `extlinux.conf` exists.
    pub has_extlinux: bool,
    /// The installations of GRUB. There are several if they mirror each other.
    pub grub: Vec<Grub>,
    /// Whether GRUB has a directory of its own on the ESP, instead of the path for removable media.
    pub has_grub_entry: bool,
}

/// One installation of GRUB, as NixOS recorded it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grub {
    /// The directory that contains `grub/`.
    pub path: String,
    /// The disks with GRUB's BIOS boot code, or `nodev`.
    pub devices: Vec<String>,
    /// The mount point of the ESP, if GRUB is installed for UEFI.
    pub esp: Option<String>,
}

/// Returns the first two numbers of a version, such as `(6, 12)` for `6.12.3-zen1`.
pub fn series(version: &str) -> Option<(u32, u32)> {
    let mut numbers = version.split(|it: char| !it.is_ascii_digit());
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}
