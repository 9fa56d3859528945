//! The file `settings.nix` of the flakes for kubeadm and the real k3s, which commits change to cause a rollout.

use crate::flake::{Repository, RepositoryError};

/// The settings of all nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// The version of one of the [releases](super::Kubeadm::releases).
    pub version: String,
    /// Further flags of the kubelet, such as `--max-pods=64`.
    pub kubelet_flags: Vec<&'static str>,
    /// Further flags of kube-apiserver.
    pub api_server_flags: Vec<&'static str>,
}

impl Settings {
    pub(crate) const FILE: &str = "settings.nix";

    pub(crate) fn new(version: &str) -> Self {
        Self {
            version: version.to_owned(),
            kubelet_flags: Vec::new(),
            api_server_flags: Vec::new(),
        }
    }

    /// Commits these settings and returns the commit.
    ///
    /// # Errors
    /// When `git` fails, also because the repository already has these settings.
    pub fn commit(
        &self,
        repository: &Repository,
        message: &str,
    ) -> Result<String, RepositoryError> {
        repository.write(Self::FILE, &self.to_nix())?;
        repository.commit(message)
    }

    /// The content of the file.
    pub fn to_nix(&self) -> String {
        let list =
            |flags: &[&str]| -> String { flags.iter().map(|it| format!("{it:?} ")).collect() };
        format!(
            "{{\n  version = {:?};\n  kubeletFlags = [ {}];\n  apiServerFlags = [ {}];\n}}\n",
            self.version,
            list(&self.kubelet_flags),
            list(&self.api_server_flags),
        )
    }
}
