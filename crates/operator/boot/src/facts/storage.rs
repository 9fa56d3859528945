//! Block devices, and how file systems are stacked on them.

use super::Facts;
use crate::declared::FileSystem;

/// Common storage drivers whose module has the name of the driver.
pub const STORAGE_MODULES: &[&str] = &[
    "aacraid",
    "ahci",
    "ata_piix",
    "hpsa",
    "hv_storvsc",
    "megaraid_sas",
    "mpt3sas",
    "mptsas",
    "mptspi",
    "nvme",
    "sdhci_acpi",
    "sdhci_pci",
    "smartpqi",
    "uas",
    "usb_storage",
    "virtio_blk",
    "virtio_pci",
    "virtio_scsi",
    "vmd",
    "vmw_pvscsi",
];

/// A block device.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Device {
    /// The major and minor number, such as `8:1`.
    pub number: String,
    /// What the device does with the devices below it.
    pub layer: Layer,
    /// The token with which the LUKS volume on it unlocks by itself: `clevis` or `tpm`.
    pub(crate) token: Option<String>,
    /// The kernel names of the devices directly below it.
    pub lower: Vec<String>,
    /// The drivers of a disk and of the controllers through which it is attached.
    pub drivers: Vec<Driver>,
}

/// The kind of a block device.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Layer {
    /// A disk or a partition.
    #[default]
    Plain,
    /// An open LUKS volume.
    Luks {
        /// Its name in `/dev/mapper`.
        name: String,
        /// The UUID in its header, without dashes.
        uuid: String,
        /// Whether it passes on TRIM requests.
        allows_discards: bool,
    },
    /// An LVM logical volume.
    Lvm {
        /// The module that a thin, cached, mirrored or snapshotted volume needs.
        module: Option<&'static str>,
    },
    /// An mdadm array.
    Raid {
        /// Whether it can start without one of its members.
        is_redundant: bool,
    },
    /// Another device mapper target, such as multipath, with its name.
    Other(String),
}

/// A kernel driver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Driver {
    /// The name of its module, or of the driver if it is built in, with `_` for `-`.
    pub name: String,
    /// Whether the running kernel loaded it as a module.
    pub is_module: bool,
    /// Whether it drives a clock, regulator or PHY of a controller, which may also work without it.
    pub is_supplier: bool,
}

/// A mounted file system.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mount {
    /// The mount point.
    pub path: String,
    /// The directory or subvolume of the file system that is mounted.
    pub root: String,
    /// The type of the file system.
    pub fs_type: String,
    /// The device path or dataset.
    pub source: String,
    /// The major and minor number. For btrfs and ZFS, no block device has this number.
    pub number: String,
}

/// Returns the rest of `path` if it is `directory` or lies below it.
pub(crate) fn below<'a>(path: &'a str, directory: &str) -> Option<&'a str> {
    let rest = path.strip_prefix(directory.trim_end_matches('/'))?;
    (rest.is_empty() || rest.starts_with('/')).then_some(rest)
}

impl Facts {
    /// Returns the kernel name of the device that a path or a tag such as `UUID=…` refers to.
    pub fn resolve(&self, device: &str) -> Option<&str> {
        self.links.get(&path_of(device)).map(String::as_str)
    }

    /// Returns a link to a device in the directory `/dev/disk/<kind>`.
    pub fn link(&self, name: &str, kind: &str) -> Option<&str> {
        let directory = format!("/dev/disk/{kind}/");
        let mut links = self.links.iter();
        let found = links.find(|(path, to)| *to == name && path.starts_with(&directory));
        found.map(|(path, _)| path.as_str())
    }

    /// Returns a path for a device that stays the same if the kernel numbers the disks differently.
    pub(crate) fn stable_path(&self, name: &str) -> String {
        let kinds = ["by-uuid", "by-partuuid", "by-id"];
        let link = kinds.iter().find_map(|kind| self.link(name, kind));
        link.map_or_else(|| format!("/dev/{name}"), str::to_owned)
    }

    /// Returns the mount that contains `path`.
    pub fn mount_of(&self, path: &str) -> Option<&Mount> {
        let mounts = self.mounts.iter();
        let containing = mounts.filter(|it| below(path, &it.path).is_some());
        containing.max_by_key(|it| it.path.len())
    }

    /// Returns the kernel name of the block device of a mount.
    pub(crate) fn device_of(&self, mount: &Mount) -> Option<&str> {
        let mut devices = self.devices.iter();
        let by_number = devices.find(|(_, it)| it.number == mount.number);
        by_number
            .map(|(name, _)| name.as_str())
            .or_else(|| self.resolve(&mount.source))
    }

    /// Returns all devices of the file system on the device `name`. A btrfs file system can have several.
    pub fn members<'a>(&'a self, name: &'a str) -> Vec<&'a str> {
        match self.btrfs.iter().find(|it| it.iter().any(|it| it == name)) {
            Some(members) => members.iter().map(String::as_str).collect(),
            None => vec![name],
        }
    }

    /// Returns the devices of the pool of a ZFS dataset.
    pub fn pool_members(&self, dataset: &str) -> Vec<&str> {
        let pool = dataset.split('/').next().unwrap_or_default();
        let paths = self.pools.get(pool).into_iter().flatten();
        paths.filter_map(|path| self.resolve(path)).collect()
    }

    /// Returns the names of all devices that a file system is stored on, from the top of the stack to the disks.
    pub fn stack(&self, file_system: &FileSystem) -> Vec<&str> {
        let mut names = match file_system.fs_type.as_str() {
            "zfs" => self.pool_members(&file_system.device),
            _ => {
                let mounted = || {
                    let mount = self.mount_of(&file_system.mount_point)?;
                    self.device_of(mount)
                        .filter(|_| mount.path == file_system.mount_point)
                };
                let top = self.resolve(&file_system.device).or_else(mounted);
                top.map_or_default(|name| self.members(name))
            }
        };
        let mut index = 0;
        while let Some(name) = names.get(index).copied() {
            for lower in self.devices.get(name).iter().flat_map(|it| &it.lower) {
                if !names.contains(&lower.as_str()) {
                    names.push(lower);
                }
            }
            index += 1;
        }
        names
    }

    /// Returns whether a device is certainly absent: udev has created links on this host, but not this one.
    pub(crate) fn lacks(&self, device: &str) -> bool {
        let path = path_of(device);
        // Links in by-id and by-path, and kernel names, can differ with another udev or kernel.
        let kinds = ["uuid", "partuuid", "label", "partlabel"];
        let is_plain = |name: &str| {
            name.chars()
                .all(|it| it.is_ascii_alphanumeric() || "-_.".contains(it))
        };
        let mut names = kinds
            .iter()
            .filter_map(|it| path.strip_prefix(&format!("/dev/disk/by-{it}/")));
        names.any(is_plain)
            && !self.links.contains_key(&path)
            && self
                .links
                .keys()
                .any(|it| it.starts_with("/dev/disk/by-uuid/"))
    }
}

fn path_of(device: &str) -> String {
    match device.split_once('=') {
        Some((tag @ ("UUID" | "PARTUUID" | "LABEL" | "PARTLABEL" | "ID"), value)) => {
            let (kind, value) = (tag.to_lowercase(), value.trim_matches('"'));
            format!("/dev/disk/by-{kind}/{value}")
        }
        _ => device.to_owned(),
    }
}
