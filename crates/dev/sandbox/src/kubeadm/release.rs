//! Finds releases of Kubernetes in the `PATH`.

use std::path::{Path, PathBuf};

use super::{KubeadmError, version_of};

/// The binaries of a release.
pub(super) const BINARIES: [&str; 7] = [
    "kubeadm",
    "kubectl",
    "kubelet",
    "kube-apiserver",
    "kube-controller-manager",
    "kube-proxy",
    "kube-scheduler",
];

/// Those that run in containers.
pub(super) const IN_CONTAINERS: &[&str] = BINARIES.split_at(3).1;

/// A directory with all binaries of one version of Kubernetes.
#[derive(Clone, Debug)]
pub struct Release {
    version: String,
    directory: PathBuf,
}

impl Release {
    /// One release for each version, in the order of the `PATH`; at least one.
    pub(super) fn all_in_path() -> Result<Vec<Self>, KubeadmError> {
        let is_complete = |directory: &Path| BINARIES.iter().all(|it| directory.join(it).is_file());
        let mut releases: Vec<Self> = Vec::new();
        for directory in nico_requirements::directories() {
            if !is_complete(&directory) {
                continue;
            }
            let kubeadm = directory.join("kubeadm");
            let version = version_of(&kubeadm, &["version", "--output=short"], "v")?;
            if releases.iter().all(|known| known.version != version) {
                releases.push(Self { version, directory });
            }
        }
        if releases.is_empty() {
            return Err(KubeadmError::NoRelease);
        }
        Ok(releases)
    }

    /// The version without a `v`, such as `1.34.3`.
    pub fn version(&self) -> &str {
        &self.version
    }

    /// The path of one of its binaries on this machine.
    pub fn binary(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    pub(super) fn path_on_host(&self, name: &str) -> String {
        format!("/opt/kubernetes/{}/{name}", self.version)
    }
}
