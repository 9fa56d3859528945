//! The real `helm`, and the documents that it renders.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use nico_testbed::manual::ROOT;
use serde_json::Value;

use crate::process::output;

/// `helm` for one cluster, in the root of the repository.
pub struct Helm(PathBuf);

impl Helm {
    /// Says that the test is skipped, and gives true, where there is no `helm`.
    pub fn is_missing() -> bool {
        let is_missing = Command::new("helm").arg("version").output().is_err();
        if is_missing {
            nico_requirements::skip("there is no helm on the PATH");
        }
        is_missing
    }

    /// For the cluster of a kubeconfig, whose folder gets the caches.
    pub fn new(kubeconfig: &Path) -> Self {
        Self(kubeconfig.to_owned())
    }

    /// Runs it with arguments as a shell reads them.
    ///
    /// # Errors
    /// What it says.
    pub fn run(&self, arguments: &str) -> Result<String> {
        let mut shell = Command::new("sh");
        shell
            .args(["-ec", &format!("helm {arguments}")])
            .current_dir(ROOT);
        output(
            shell
                .env("KUBECONFIG", &self.0)
                .env("HOME", self.0.with_file_name("")),
        )
    }

    /// The objects of `helm template`.
    ///
    /// # Errors
    /// What it says.
    pub fn template(&self, arguments: &str) -> Result<Vec<Value>> {
        Ok(serde_saphyr::from_multiple(
            &self.run(&format!("template {arguments}"))?,
        )?)
    }
}
