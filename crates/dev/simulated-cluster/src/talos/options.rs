//! The shape of a simulated cluster.

use std::time::Duration;

/// The id of the schematic without extensions.
pub const PLAIN_SCHEMATIC: &str =
    "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba";

/// The id of the schematic with `iscsi-tools` and `util-linux-tools`.
pub const STORAGE_SCHEMATIC: &str =
    "613e1592b2da41ae5e265e8789429f22e121aab91cb4deb6bc3c0b6262961245";

/// A cluster to start. It is named `sandbox`, its nodes `cp-1`, `cp-2`, … and `worker-1`, ….
#[derive(Clone, Debug)]
pub struct Options {
    /// The version of Talos, 1.10 to 1.14. A minor version alone means 1.10.9, 1.11.6, 1.12.7,
    /// 1.13.9 or 1.14.1.
    pub version: String,
    /// The version of Kubernetes. Without one, the last but one minor that this Talos supports:
    /// 1.32.4, 1.33.4, 1.34.4, 1.35.4 or 1.36.4.
    pub kubernetes: Option<String>,
    /// The number of control planes, 1 to 9.
    pub control_planes: usize,
    /// The number of workers, 0 to 200.
    pub workers: usize,
    /// The id of the schematic that the nodes run.
    pub schematic: String,
    /// The platform of the nodes, such as `metal` or `nocloud`.
    pub platform: String,
    /// The firmware of the nodes boots only images that are signed for SecureBoot.
    pub secure_boot: bool,
    /// The nodes boot with GRUB, and not from a unified kernel image.
    pub grub: bool,
    /// Further schematics that the image factory knows: ids with the names of their extensions.
    pub schematics: Vec<(String, Vec<String>)>,
    /// Further patches for all nodes, as YAML. They become `talos/patches/extra-1.yaml`, ….
    pub patches: Vec<String>,
    /// The nodes begin in maintenance mode with empty disks, instead of as a running cluster.
    pub maintenance: bool,
    /// A repository and secrets are written. Without them, nothing is written, the nodes begin in
    /// maintenance mode, and workloads have no Pods but a status that follows the CNI and their Secrets.
    pub repository: bool,
    /// The time from the call to reboot until the node runs again.
    pub reboot_time: Duration,
    /// The time for which Talos' own drain evicts, which is five minutes on a real node.
    pub drain_time: Duration,
}

impl Default for Options {
    /// Three control planes and two workers with Talos 1.13, which reboot in 80 ms.
    fn default() -> Self {
        Self {
            version: "1.13".to_owned(),
            kubernetes: None,
            control_planes: 3,
            workers: 2,
            schematic: PLAIN_SCHEMATIC.to_owned(),
            platform: "metal".to_owned(),
            secure_boot: false,
            grub: false,
            schematics: Vec::new(),
            patches: Vec::new(),
            maintenance: false,
            repository: true,
            reboot_time: Duration::from_millis(80),
            drain_time: Duration::from_secs(2),
        }
    }
}

impl Options {
    /// The default, with this version of Talos and these numbers of nodes.
    pub fn new(version: &str, control_planes: usize, workers: usize) -> Self {
        Self {
            version: version.to_owned(),
            control_planes,
            workers,
            ..Self::default()
        }
    }

    /// As [`Self::new`], for empty machines of which no repository knows yet.
    pub fn empty(version: &str, control_planes: usize, workers: usize) -> Self {
        Self {
            maintenance: true,
            repository: false,
            ..Self::new(version, control_planes, workers)
        }
    }
}
