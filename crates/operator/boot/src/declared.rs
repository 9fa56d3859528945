//! What a NixOS system declares about booting.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A Nix function from the `config` of a NixOS system to the JSON form of [`Declared`]. It has comments, so put line
/// breaks around it.
pub const DECLARED: &str = include_str!("declared.nix");

/// The mount points that NixOS mounts in the initrd, even without `neededForBoot`.
const MOUNTED_EARLY: &[&str] = &[
    "/",
    "/etc",
    "/nix",
    "/nix/store",
    "/usr",
    "/var",
    "/var/lib",
    "/var/lib/nixos",
    "/var/log",
];

/// The result of [`DECLARED`]. `None` means that the system has no such option.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Declared {
    /// The options that fail to evaluate. If there are any, the other fields are empty.
    pub(crate) unreadable: Vec<String>,
    pub(crate) has_initrd: Option<bool>,
    pub(crate) file_systems: Option<Vec<FileSystem>>,
    /// The modules that the initrd lists.
    pub(crate) modules: Option<Vec<String>>,
    /// The encrypted device of each LUKS volume that the initrd opens.
    pub(crate) luks: Option<BTreeMap<String, String>>,
    pub(crate) has_clevis: Option<bool>,
    /// Whether a command of the initrd mentions Clevis.
    pub(crate) runs_clevis: Option<bool>,
    /// Whether the initrd can use a TPM token of systemd.
    pub(crate) has_tpm: Option<bool>,
    pub(crate) lvm: Option<bool>,
    pub(crate) raid: Option<bool>,
    pub(crate) host_id: Option<String>,
    pub(crate) forces_import: Option<bool>,
    /// Whether the initrd may open or assemble devices in ways that the other fields do not show.
    pub(crate) opens_devices: Option<bool>,
    /// Whether the initrd may create partitions or file systems.
    pub(crate) creates_devices: Option<bool>,
    /// Whether the initrd may mount the Nix store without an entry in `fileSystems`.
    pub(crate) mounts_store: Option<bool>,
    pub(crate) kernel_version: Option<String>,
    /// Whether the kernel has the configuration of nixpkgs, which determines the drivers that are built in.
    pub(crate) has_standard_kernel: Option<bool>,
    pub(crate) kernel_parameters: Option<Vec<String>>,
    pub(crate) systemd_boot: Option<bool>,
    pub(crate) grub: Option<Grub>,
    pub(crate) esp: Option<String>,
    kernels: Option<Kernels>,
    /// Static addresses. An entry can hold several, with prefix lengths, separated by spaces.
    pub(crate) addresses: Option<Vec<String>>,
    pub(crate) dbus: Option<String>,
}

impl Declared {
    /// Reads the result of [`DECLARED`]. If a value has an unexpected type, the whole of `boot` counts as unreadable.
    pub fn read(value: &serde_json::Value) -> Self {
        Self::deserialize(value).unwrap_or_else(|_| Self {
            unreadable: vec!["boot".to_owned()],
            ..Self::default()
        })
    }

    /// Returns where the boot loader keeps kernels, or `None` if it is neither systemd-boot nor GRUB.
    pub fn kernels(&self) -> Option<Kernels> {
        self.kernels.clone()
    }
}

/// Where a boot loader keeps the kernels and initrds of its entries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Kernels {
    /// The boot loader.
    pub loader: Loader,
    /// The directory that holds them, such as `/boot`.
    pub mount_point: String,
    /// The maximum number of boot entries.
    pub limit: Option<usize>,
}

/// A boot loader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Loader {
    /// systemd-boot.
    SystemdBoot,
    /// GRUB.
    Grub,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Grub {
    pub(crate) efi: bool,
    pub(crate) devices: Vec<String>,
    pub(crate) is_mirrored: bool,
}

/// An entry of `fileSystems` or of `/etc/fstab`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct FileSystem {
    /// The mount point.
    pub mount_point: String,
    /// A device path, a tag such as `LABEL=nixos`, or a dataset.
    pub device: String,
    /// The type of the file system.
    pub fs_type: String,
    /// The mount options.
    pub options: Vec<String>,
    /// Whether the entry itself asks to be mounted in the initrd.
    pub needed_for_boot: bool,
}

impl FileSystem {
    /// Returns whether the initrd mounts this file system.
    pub fn is_mounted_early(&self) -> bool {
        self.needed_for_boot || self.is_always_mounted_early()
    }

    pub(crate) fn is_always_mounted_early(&self) -> bool {
        MOUNTED_EARLY.contains(&self.mount_point.as_str())
    }

    /// Returns the value of a mount option, which is empty for a flag. The last occurrence counts.
    pub fn option(&self, name: &str) -> Option<&str> {
        let options = self.options.iter().flat_map(|it| it.split(','));
        options.rev().find_map(|it| {
            let (key, value) = it.split_once('=').unwrap_or((it, ""));
            (key == name).then_some(value)
        })
    }
}
