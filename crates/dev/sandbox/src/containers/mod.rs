//! Prepares the hosts of a sandbox for a container runtime and a kubelet, of any distribution.
//!
//! After [`Sandbox::enable_containers`](crate::Sandbox::enable_containers), each new host has:
//!
//! - `/opt/nico/bin/with-cgroups PROGRAM…`, which runs a program with the host's own control groups
//!   under `/sys/fs/cgroup`, in v1 or v2. The runtime and the kubelet need it, and the driver `cgroupfs`.
//! - `/opt/images/base.tar` with [`PAUSE_IMAGE`] and [`BUSYBOX_IMAGE`]
//! - shared mounts, `/dev/kmsg`, `/lib/modules`, and a writable `/proc/sys/net`
//! - the files given to [`Containers::mount`]
//!
//! No setting of the machine changes.

pub(crate) mod image;

use std::fs;
use std::path::{Path, PathBuf};

use crate::command::{self, CommandError};
use crate::control_group::{self, V1Hierarchy};
use crate::state::{StateError, file_error};
use image::Image;

/// The image for Pod sandboxes.
pub(crate) const PAUSE_IMAGE: &str = "localhost/sandbox/pause:3.10";

/// An image for workloads, with all commands of BusyBox.
pub(crate) const BUSYBOX_IMAGE: &str = "localhost/sandbox/busybox:1";

/// The controllers without which runc cannot start a Pod.
const V1_CONTROLLERS: [&str; 6] = ["cpu", "cpuacct", "cpuset", "devices", "memory", "pids"];
const V2_CONTROLLERS: [&str; 3] = ["cpu", "memory", "pids"];

/// Mounts an overlay on a tmpfs, as the runtime does on the disk of a host.
const OVERLAY_PROBE: &str = "mount -t tmpfs probe /run && cd /run && mkdir lower upper work root && \
    mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work probe root";

/// Why hosts cannot run containers on this machine.
#[derive(Debug, thiserror::Error)]
pub enum ContainersError {
    /// A binary is not in the `PATH`.
    #[error("{binary} is not in the PATH; install {origin}")]
    Missing {
        /// Its name.
        binary: &'static str,
        /// The package that has it.
        origin: &'static str,
    },
    /// The machine uses cgroup v1, without a controller that containers need.
    #[error("the cgroup v1 controller {0} is not mounted")]
    V1Controller(&'static str),
    /// The machine uses cgroup v2, and does not pass a controller on to new groups.
    #[error("the cgroup v2 controller {controller} is not enabled in {}", file.display())]
    V2Controller {
        /// Its name.
        controller: &'static str,
        /// The `cgroup.subtree_control` that lacks it.
        file: PathBuf,
    },
    /// The kernel lacks a feature.
    #[error("the kernel does not support {feature}")]
    Kernel {
        /// What was tried.
        feature: &'static str,
        /// How that failed.
        source: CommandError,
    },
    /// A binary cannot be inspected.
    #[error(transparent)]
    Command(#[from] CommandError),
    /// A file cannot be read or written.
    #[error(transparent)]
    State(#[from] StateError),
}

/// What this machine offers to hosts that run containers.
#[derive(Clone, Debug)]
pub(crate) struct Containers {
    /// Empty with cgroup v2.
    v1: Vec<V1Hierarchy>,
    busybox: PathBuf,
    mounts: Vec<(PathBuf, String)>,
}

/// The files with which a host prepares itself for containers when it boots.
#[derive(Clone, Debug)]
pub(crate) struct Preparation {
    pub(crate) directory: PathBuf,
    pub(crate) v1: Vec<V1Hierarchy>,
}

impl Containers {
    /// Checks the control groups, the kernel and BusyBox of this machine. Needs root.
    ///
    /// # Errors
    /// The first requirement that is not met.
    pub(crate) fn detect() -> Result<Self, ContainersError> {
        let busybox = require("busybox", "the Debian package busybox-static")?;
        let v1 = usable_v1_hierarchies()?;
        probe_kernel("overlayfs on tmpfs", &["sh", "-c", OVERLAY_PROBE])?;
        Ok(Self {
            v1,
            busybox,
            mounts: Vec::new(),
        })
    }

    /// Makes a file or directory of this machine visible on every host, read-only, at `target`, which
    /// is below `/opt`.
    pub(crate) fn mount(&mut self, source: &Path, target: &str) {
        self.mounts.push((source.to_owned(), target.to_owned()));
    }

    /// Writes the boot files and the base image into a new directory.
    pub(crate) fn prepare(&self, directory: &Path) -> Result<Preparation, ContainersError> {
        let images = directory.join("images");
        fs::create_dir_all(&images).map_err(file_error("create", &images))?;
        let mut base = Image::default();
        base.add_busybox(&self.busybox)?;
        // kubeadm 1.34 looks for the tag 3.10.1.
        let tags = [PAUSE_IMAGE, &format!("{PAUSE_IMAGE}.1"), BUSYBOX_IMAGE];
        base.write(&images.join("base.tar"), &tags.map(str::to_owned))?;

        let images = (images, "/opt/images".to_owned());
        let mounts = self.mounts.iter().chain([&images]);
        let mounts = mounts.map(|(source, target)| format!("{}\n{target}\n", source.display()));
        let hierarchies = self.v1.iter().map(|it| format!("{}\n", it.controllers));
        for (name, content) in [
            ("prepare.sh", include_str!("prepare.sh").to_owned()),
            ("with-cgroups", include_str!("with-cgroups.sh").to_owned()),
            ("mounts", mounts.collect()),
            ("cgroup-v1", hierarchies.collect()),
        ] {
            let path = directory.join(name);
            fs::write(&path, content).map_err(file_error("write", &path))?;
        }
        Ok(Preparation {
            directory: directory.to_owned(),
            v1: self.v1.clone(),
        })
    }
}

impl Preparation {
    /// The directory that hosts see as `/opt/images`.
    pub(crate) fn images(&self) -> PathBuf {
        self.directory.join("images")
    }
}

/// Finds a binary in the `PATH`.
pub(crate) fn require(
    binary: &'static str,
    origin: &'static str,
) -> Result<PathBuf, ContainersError> {
    nico_requirements::find(binary).ok_or(ContainersError::Missing { binary, origin })
}

/// Runs a command in mount and network namespaces of its own, to learn whether the kernel has a feature.
pub(crate) fn probe_kernel(feature: &'static str, probe: &[&str]) -> Result<(), ContainersError> {
    command::run("unshare", &[&["--mount", "--net"], probe].concat())
        .map(drop)
        .map_err(|source| ContainersError::Kernel { feature, source })
}

/// The v1 hierarchies, or none if the controllers are in cgroup v2.
fn usable_v1_hierarchies() -> Result<Vec<V1Hierarchy>, ContainersError> {
    let v1 = control_group::v1();
    let mounted: Vec<&str> = v1.iter().flat_map(|it| it.controllers.split(',')).collect();
    // A machine with cgroup v2 may still have a v1 hierarchy for an unrelated controller, such as net_cls.
    if V2_CONTROLLERS.iter().any(|it| mounted.contains(it)) {
        return match V1_CONTROLLERS.into_iter().find(|it| !mounted.contains(it)) {
            Some(controller) => Err(ContainersError::V1Controller(controller)),
            None => Ok(v1),
        };
    }
    let unified = control_group::unified().ok_or(StateError::NoControlGroups)?;
    let file = unified.join("cgroup.subtree_control");
    let enabled = fs::read_to_string(&file).map_err(file_error("read", &file))?;
    let is_missing = |controller: &&str| !enabled.split_whitespace().any(|it| it == *controller);
    match V2_CONTROLLERS.into_iter().find(is_missing) {
        Some(controller) => Err(ContainersError::V2Controller { controller, file }),
        None => Ok(Vec::new()),
    }
}
