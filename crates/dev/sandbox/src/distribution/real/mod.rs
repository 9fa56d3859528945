//! Real releases on the hosts of a sandbox, from binaries that the user provides.
//!
//! The flake is that of the simulation with another package. A binary brings its own containerd, and is
//! mounted into the hosts. They have no Internet access, so RKE2 needs its image archives in a directory
//! `images` beside the binary. k0s gets images that are made from the [binaries for kubeadm](Kubeadm).

mod k0s_images;

use std::path::{Path, PathBuf};

use super::{Distribution, set_version};
use crate::command::{self, CommandError};
use crate::containers::{Containers, ContainersError};
use crate::kubeadm::{Kubeadm, KubeadmError};
use crate::sandbox::{Sandbox, SandboxError};

const FILES: &[(&str, &str)] = &[
    ("containerd.toml.tmpl", include_str!("containerd.toml.tmpl")),
    ("default-route.sh", include_str!("default-route.sh")),
    ("k0s.sh", include_str!("k0s.sh")),
    ("k3s.sh", include_str!("k3s.sh")),
    ("package.nix", include_str!("package.nix")),
    ("rke2.sh", include_str!("rke2.sh")),
];

/// Lets the tmpfs `$0` use the swap space, besides its usual half of the memory.
const USE_SWAP: &str = r#"size=$(awk '/^MemTotal/ { n += $2 / 2 } /^SwapTotal/ { n += $2 } END { print int(n) }' /proc/meminfo)
mount -o "remount,size=${size}k" "$0""#;

/// Why a real release cannot run.
#[derive(Debug, thiserror::Error)]
pub enum ReleaseError {
    /// The binary or its images do not exist or are not accessible.
    #[error("cannot find {}", path.display())]
    Missing {
        /// As the user gave it.
        path: PathBuf,
        /// The error of the operating system.
        source: std::io::Error,
    },
    /// The file cannot be executed.
    #[error(transparent)]
    Command(#[from] CommandError),
    /// The file is another program.
    #[error("{} is not {distribution}: it does not print a {distribution} version", path.display())]
    OtherProgram {
        /// As the user gave it.
        path: PathBuf,
        /// What it should be.
        distribution: Distribution,
    },
    /// This machine cannot run containers.
    #[error(transparent)]
    Containers(#[from] ContainersError),
    /// This machine lacks the binaries from which the images of k0s are made.
    #[error(transparent)]
    Kubernetes(#[from] KubeadmError),
}

/// A release of a distribution, and any later ones, on a machine that can run them.
#[derive(Clone, Debug)]
pub struct Release {
    distribution: Distribution,
    containers: Containers,
    version: String,
    binaries: Vec<PathBuf>,
    /// Only for k0s.
    tools: Option<Box<Kubeadm>>,
}

impl Release {
    /// Checks the binary and the machine. Needs root.
    ///
    /// # Errors
    /// The first requirement that is not met.
    pub fn detect(distribution: Distribution, binary: &Path) -> Result<Self, ReleaseError> {
        let (version, mounts) = inspect(distribution, binary)?;
        let tools = (distribution == Distribution::K0s)
            .then(Kubeadm::detect)
            .transpose()?;
        let mut release = Self {
            distribution,
            containers: match &tools {
                Some(tools) => tools.containers.clone(),
                None => Containers::detect()?,
            },
            binaries: vec![],
            tools: tools.map(Box::new),
            version,
        };
        release.mount(mounts);
        Ok(release)
    }

    /// Gives the hosts another release as well, and returns its version for [`set_version`].
    ///
    /// # Errors
    /// When the file is not a binary of the same distribution.
    pub fn add_upgrade(&mut self, binary: &Path) -> Result<String, ReleaseError> {
        let (version, mounts) = inspect(self.distribution, binary)?;
        self.mount(mounts);
        Ok(version)
    }

    pub(crate) fn distribution(&self) -> Distribution {
        self.distribution
    }

    /// The version with which the flake starts, such as `1.34.3+k3s1`.
    pub fn version(&self) -> &str {
        &self.version
    }

    /// Prepares a sandbox without hosts: the hosts that are added from now on get the binaries, and
    /// the working tree of the flake runs the first one. The caller commits it.
    ///
    /// # Errors
    /// When the base image or the flake cannot be written.
    pub fn install(&self, sandbox: &mut Sandbox) -> Result<(), SandboxError> {
        let images = sandbox.enable_containers(&self.containers)?.images();
        if let Some(tools) = &self.tools {
            k0s_images::write(&images, &self.binaries, tools)?;
        }
        // Every host of RKE2 unpacks the images of the control plane.
        if self.distribution == Distribution::Rke2 {
            let directory = sandbox.directory().to_string_lossy();
            command::run("sh", &["-ec", USE_SWAP, &directory]).map_err(ContainersError::from)?;
        }
        let repository = sandbox.repository();
        self.distribution.write(repository)?;
        for (path, content) in FILES {
            repository.write(path, content)?;
        }
        Ok(set_version(repository, &self.version)?)
    }

    fn mount(&mut self, mounts: Mounts) {
        self.binaries.extend(mounts.first().map(|it| it.0.clone()));
        for (source, target) in mounts {
            self.containers.mount(&source, &target);
        }
    }
}

/// Files of this machine, and their paths on the hosts. The first one is the binary.
type Mounts = Vec<(PathBuf, String)>;

/// Returns the version of a binary and the files of its release.
fn inspect(distribution: Distribution, path: &Path) -> Result<(String, Mounts), ReleaseError> {
    let find = |path: &Path| {
        path.canonicalize().map_err(|source| ReleaseError::Missing {
            path: path.to_owned(),
            source,
        })
    };
    let binary = find(path)?;
    let argument = match distribution {
        Distribution::K0s => "version",
        Distribution::K3s | Distribution::Rke2 => "--version",
    };
    let output = command::run(&binary.to_string_lossy(), &[argument])?;
    let version = version_in(&output, distribution).ok_or_else(|| ReleaseError::OtherProgram {
        path: path.to_owned(),
        distribution,
    })?;
    let target = format!("/opt/releases/{version}");
    let mut mounts = vec![(binary, format!("{target}/{distribution}"))];
    if distribution == Distribution::Rke2 {
        let images = find(&path.with_file_name("images"))?;
        mounts.push((images, format!("{target}/images")));
    }
    Ok((version.to_owned(), mounts))
}

/// k0s prints only its version. k3s and RKE2 begin with the name of their file.
fn version_in(output: &str, distribution: Distribution) -> Option<&str> {
    let suffix = format!("+{distribution}");
    let words = output.lines().next()?.split_whitespace();
    let mut versions = words.rev().filter_map(|word| word.strip_prefix('v'));
    versions.find(|version| version.contains(&suffix))
}

#[cfg(test)]
mod tests {
    use super::Distribution::{K0s, K3s, Rke2};
    use super::*;

    #[test]
    fn a_binary_has_a_version_only_for_its_own_distribution_whatever_its_file_is_called() {
        let k3s = "k3s-arm64 version v1.34.3+k3s1 (48ffa7b6)\ngo version go1.24.11\n";
        let rke2 = "rke2 version v1.34.3+rke2r1 (1b103f29)";
        assert_eq!(version_in(k3s, K3s), Some("1.34.3+k3s1"));
        assert_eq!(version_in(rke2, Rke2), Some("1.34.3+rke2r1"));
        assert_eq!(version_in("v1.34.3+k0s.0\n", K0s), Some("1.34.3+k0s.0"));
        assert_eq!(version_in(rke2, K3s), None);
        assert_eq!(version_in("", K3s), None);
    }
}
