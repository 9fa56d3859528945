//! The real k3s on the hosts of a sandbox, from a release binary that the user provides.
//!
//! The flake is that of the simulated k3s with another package. The binary brings its own containerd
//! and CNI plugins, and is mounted into the hosts.

use std::path::{Path, PathBuf};

use crate::command::{self, CommandError};
use crate::containers::{Containers, ContainersError};
use crate::kubeadm::Settings;
use crate::sandbox::{Sandbox, SandboxError};

const FILES: &[(&str, &str)] = &[
    ("containerd.toml.tmpl", include_str!("containerd.toml.tmpl")),
    ("k3s-flags.nix", include_str!("k3s-flags.nix")),
    ("k3s.sh", include_str!("k3s.sh")),
    (
        "kubernetes-version.nix",
        "(import ./settings.nix).version\n",
    ),
    ("package.nix", include_str!("package.nix")),
];

/// Why the real k3s cannot run.
#[derive(Debug, thiserror::Error)]
pub enum RealK3sError {
    /// The file does not exist or is not accessible.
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
    #[error("{} is not k3s: `--version` does not print `k3s version v…`", .0.display())]
    NotK3s(PathBuf),
    /// This machine cannot run containers.
    #[error(transparent)]
    Containers(#[from] ContainersError),
}

/// A k3s binary, on a machine that can run it.
#[derive(Clone, Debug)]
pub struct RealK3s {
    containers: Containers,
    version: String,
}

impl RealK3s {
    /// Checks the binary and the machine. Needs root.
    ///
    /// # Errors
    /// The first requirement that is not met.
    pub fn detect(path: &Path) -> Result<Self, RealK3sError> {
        let binary = path
            .canonicalize()
            .map_err(|source| RealK3sError::Missing {
                path: path.to_owned(),
                source,
            })?;
        let output = command::run(&binary.to_string_lossy(), &["--version"])?;
        let version = version_in(&output).ok_or_else(|| RealK3sError::NotK3s(path.to_owned()))?;
        let mut containers = Containers::detect()?;
        containers.mount(&binary, "/opt/k3s/bin/k3s");
        Ok(Self {
            containers,
            version: version.to_owned(),
        })
    }

    /// The settings with which the flake starts: the version of the binary, and no further flags.
    pub fn settings(&self) -> Settings {
        Settings::new(&self.version)
    }

    /// Makes a sandbox without hosts ready for k3s: the hosts that are added from now on get the
    /// binary, and the flake runs it.
    ///
    /// # Errors
    /// When the base image or the flake cannot be written.
    pub fn install(&self, sandbox: &mut Sandbox) -> Result<(), SandboxError> {
        sandbox.enable_containers(&self.containers)?;
        let repository = sandbox.repository();
        for (path, content) in FILES {
            repository.write(path, content)?;
        }
        self.settings().commit(repository, "Use the real k3s")?;
        Ok(())
    }
}

/// The version in the output of `k3s --version`, which begins with the name of the file.
fn version_in(output: &str) -> Option<&str> {
    let (_, rest) = output.lines().next()?.split_once(" version v")?;
    let version = rest.split_whitespace().next()?;
    version.contains("+k3s").then_some(version)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_k3s_has_a_version_whatever_its_file_is_called() {
        let k3s = "k3s-arm64 version v1.34.3+k3s1 (48ffa7b6)\ngo version go1.24.11\n";
        assert_eq!(version_in(k3s), Some("1.34.3+k3s1"));
        assert_eq!(version_in("rke2 version v1.34.3+rke2r1 (1b103f29)"), None);
        assert_eq!(version_in(""), None);
    }
}
