//! Real Kubernetes on the hosts of a sandbox: kubeadm, the kubelet, containerd, kube-proxy and etcd,
//! behind a virtual IP that keepalived holds. The scripts are those of `examples/flake`.
//!
//! The binaries come from the `PATH` and are mounted into the hosts under `/opt/kubernetes`. The
//! images of the control plane hold only links to them, and containerd mounts that directory into
//! every container: nothing large is copied, and all hosts share one copy in memory.

mod release;
mod settings;

use std::fs;
use std::path::{Path, PathBuf};

use crate::command;
use crate::containers::image::Image;
use crate::containers::{Containers, ContainersError, probe_kernel, require};
use crate::sandbox::{Sandbox, SandboxError};
use crate::state::file_error;

pub use release::Release;
pub use settings::Settings;

/// A Deployment `web` with a Service and a PodDisruptionBudget, and a DaemonSet `client` on cp-01
/// whose log counts its requests to that Service.
pub const WORKLOAD: &str = include_str!("workload.yaml");

/// A file of the flake that `nico init` writes, at the same path.
macro_rules! module {
    ($path:literal) => {
        (
            concat!("modules/", $path),
            include_str!(concat!("../../../../../examples/flake/modules/", $path)),
        )
    };
}

const FLAKE: &[(&str, &str)] = &[
    ("configuration.nix", include_str!("flake/configuration.nix")),
    ("flake.nix", include_str!("flake/flake.nix")),
    ("flannel-plugin.sh", include_str!("flake/flannel-plugin.sh")),
    ("flannel.sh", include_str!("flake/flannel.sh")),
    ("from-modules.nix", include_str!("flake/from-modules.nix")),
    ("leave.sh", include_str!("flake/leave.sh")),
    ("node.nix", include_str!("flake/node.nix")),
    module!("kubeadm/configuration.nix"),
    module!("kubeadm/init.sh"),
    module!("kubeadm/join.sh"),
    module!("kubeadm/needs-join.sh"),
    module!("kubeadm/node.sh"),
    module!("leave-cluster.sh"),
    module!("virtual-ip/check.sh"),
    module!("virtual-ip/hand-over.sh"),
    module!("virtual-ip/keepalived.sh"),
];

/// Binaries that hosts get in `/opt/kubernetes/bin`, and where they come from.
const BINARIES: [(&str, &str); 6] = [
    ("containerd", "the Debian package containerd"),
    ("containerd-shim-runc-v2", "the Debian package containerd"),
    ("ctr", "the Debian package containerd"),
    ("etcdctl", "the Debian package etcd-client"),
    ("keepalived", "the Debian package keepalived"),
    ("runc", "the Debian package runc"),
];

const CNI_PLUGINS: [&str; 3] = ["bridge", "host-local", "loopback"];

/// Five nodes use about 2.5 GiB.
const MEMORY_MIB: u64 = 3072;

/// Why real Kubernetes cannot run on this machine.
#[derive(Debug, thiserror::Error)]
pub enum KubeadmError {
    /// Containers cannot run, or a binary is missing.
    #[error(transparent)]
    Containers(#[from] ContainersError),
    /// The binaries of Kubernetes are missing.
    #[error("no directory in the PATH has all of {}", release::BINARIES.join(", "))]
    NoRelease,
    /// The CNI plugins are missing.
    #[error(
        "the CNI plugins {} are not in the PATH, /usr/lib/cni or /opt/cni/bin; they are in the Debian package containernetworking-plugins",
        CNI_PLUGINS.join(", ")
    )]
    NoCniPlugins,
    /// A binary does not report a version.
    #[error("cannot read the version of {}", .0.display())]
    Version(PathBuf),
    /// The machine has too little memory.
    #[error("it needs {MEMORY_MIB} MiB of memory, but only {0} MiB are available")]
    Memory(u64),
}

/// Everything on this machine that a kubeadm cluster is made of.
#[derive(Clone, Debug)]
pub struct Kubeadm {
    pub(crate) containers: Containers,
    releases: Vec<Release>,
    etcd: PathBuf,
    etcd_version: String,
    iptables: PathBuf,
}

impl Kubeadm {
    /// Finds the binaries and checks the machine. Needs root.
    ///
    /// # Errors
    /// The first requirement that is not met.
    pub fn detect() -> Result<Self, KubeadmError> {
        let releases = Release::all_in_path()?;
        let mut containers = Containers::detect()?;
        for (binary, origin) in BINARIES {
            let target = format!("/opt/kubernetes/bin/{binary}");
            containers.mount(&require(binary, origin)?, &target);
        }
        containers.mount(&find_cni_plugins()?, "/opt/cni/bin");
        for release in &releases {
            for binary in release::BINARIES {
                containers.mount(&release.binary(binary), &release.path_on_host(binary));
            }
        }
        let iptables = require("xtables-legacy-multi", "the Debian package iptables")?;
        let list_nat = [&iptables.to_string_lossy(), "iptables", "-t", "nat", "-S"];
        probe_kernel("NAT with iptables", &list_nat)?;
        if let Some(available) = available_memory_mib().filter(|it| *it < MEMORY_MIB) {
            return Err(KubeadmError::Memory(available));
        }
        // The first etcd in the PATH may be 3.4, which has no etcdutl.
        let has_both = |it: &PathBuf| it.join("etcd").is_file() && it.join("etcdutl").is_file();
        let etcd = match nico_requirements::directories().into_iter().find(has_both) {
            Some(directory) => {
                containers.mount(&directory.join("etcdutl"), "/opt/kubernetes/bin/etcdutl");
                directory.join("etcd")
            }
            None => require("etcd", "the Debian package etcd-server")?,
        };
        containers.mount(&etcd, "/opt/kubernetes/bin/etcd");
        Ok(Self {
            containers,
            releases,
            etcd_version: version_of(&etcd, &["--version"], "etcd Version: ")?,
            etcd,
            iptables,
        })
    }

    /// The releases of Kubernetes that hosts can run, in the order of the `PATH`; at least one.
    pub fn releases(&self) -> &[Release] {
        &self.releases
    }

    /// The settings with which the flake starts: the first release, and no further flags.
    pub fn settings(&self) -> Settings {
        Settings::new(self.releases[0].version())
    }

    /// Makes a sandbox without hosts ready for kubeadm: the hosts that are added from now on get the
    /// binaries and images, and the repository gets the flake.
    ///
    /// # Errors
    /// When an image or the flake cannot be written.
    pub fn install(&self, sandbox: &mut Sandbox) -> Result<(), SandboxError> {
        let images = sandbox.enable_containers(&self.containers)?.images();
        self.write_images(&images)?;
        let settings = self.settings().to_nix();
        let etcd = format!("\"{}\"\n", self.etcd_version);
        let generated = [(Settings::FILE, &*settings), ("etcd-version.nix", &*etcd)];
        let files = [FLAKE, &generated].concat();
        sandbox.repository().replace_flake(&files, "Use kubeadm")?;
        Ok(())
    }

    fn write_images(&self, directory: &Path) -> Result<(), ContainersError> {
        let mut etcd = Image::default();
        etcd.add_link("/usr/local/bin/etcd", "/opt/kubernetes/bin/etcd");
        etcd.add_libraries_of(&self.etcd)?;
        let tag = format!("localhost/sandbox/etcd:{}-0", self.etcd_version);
        etcd.write(&directory.join("etcd.tar"), &[tag])?;

        for release in &self.releases {
            let (mut image, version) = (self.image_with_iptables()?, release.version());
            let mut tags = Vec::new();
            for binary in release::IN_CONTAINERS {
                let link = format!("/usr/local/bin/{binary}");
                image.add_link(&link, &release.path_on_host(binary));
                image.add_libraries_of(&release.binary(binary))?;
                tags.push(format!("localhost/sandbox/{binary}:v{version}"));
            }
            image.write(&directory.join(format!("kubernetes-{version}.tar")), &tags)?;
        }
        Ok(())
    }

    /// An image with what kube-proxy runs. Its libraries include the dynamic loader, which
    /// position-independent Go binaries need although `ldd` calls them static.
    pub(crate) fn image_with_iptables(&self) -> Result<Image, ContainersError> {
        let mut image = Image::default();
        image.add_binary(&self.iptables, "/bin/xtables-legacy-multi")?;
        for family in ["iptables", "ip6tables"] {
            for suffix in ["", "-save", "-restore"] {
                image.add_link(&format!("/bin/{family}{suffix}"), "xtables-legacy-multi");
            }
        }
        let extensions = format!("/usr/lib/{}-linux-gnu/xtables", std::env::consts::ARCH);
        let extensions = Path::new(&extensions);
        let entries = fs::read_dir(extensions).map_err(file_error("read", extensions))?;
        for entry in entries.flatten() {
            image.add_file(&entry.path());
        }
        // The one extension that kube-proxy uses and that needs another library, libm.
        image.add_libraries_of(&extensions.join("libxt_statistic.so"))?;
        Ok(image)
    }
}

fn find_cni_plugins() -> Result<PathBuf, KubeadmError> {
    nico_requirements::directories()
        .into_iter()
        .chain(["/usr/lib/cni".into(), "/opt/cni/bin".into()])
        .find(|directory| CNI_PLUGINS.iter().all(|it| directory.join(it).is_file()))
        .ok_or(KubeadmError::NoCniPlugins)
}

/// What follows `prefix` in the output of a binary.
fn version_of(binary: &Path, arguments: &[&str], prefix: &str) -> Result<String, KubeadmError> {
    let output =
        command::run(&binary.to_string_lossy(), arguments).map_err(ContainersError::from)?;
    let version = output.lines().find_map(|line| line.strip_prefix(prefix));
    let version = version.ok_or_else(|| KubeadmError::Version(binary.to_owned()))?;
    Ok(version.trim().to_owned())
}

fn available_memory_mib() -> Option<u64> {
    let meminfo = fs::read_to_string("/proc/meminfo").ok()?;
    let (_, rest) = meminfo.split_once("MemAvailable:")?;
    Some(rest.split_whitespace().next()?.parse::<u64>().ok()? / 1024)
}
