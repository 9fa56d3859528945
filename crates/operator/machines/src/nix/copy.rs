//! Copies closures to a host with `nix copy` over OpenSSH.

use std::time::Instant;

use nico_api::names::StorePath;
use nico_process::Redactor;
use nico_ssh::{Session, quote};

use super::destination::{ALIAS, Destination};
use super::error::NixError;
use super::local::{Nix, ProgressSender, acquire};
use crate::metrics::configurations::BuildType;

impl Destination {
    /// Returns the store URL. Users other than root write to the store through `sudo`.
    fn store_url(&self) -> String {
        if self.user == "root" {
            format!("ssh://{ALIAS}")
        } else {
            format!("ssh://{ALIAS}?remote-program=sudo%20-n%20nix-store")
        }
    }
}

impl Nix {
    /// Copies the closure of a store path, skipping the paths that the host already has.
    ///
    /// # Errors
    /// [`NixError::Copy`].
    pub async fn copy(
        &self,
        path: &StorePath,
        destination: &Destination,
        session: &Session,
        redactor: &Redactor,
        progress_sender: &ProgressSender,
    ) -> Result<(), NixError> {
        let _permit = acquire(&self.copies).await;
        tokio::select! {
            copied = self.copy_as(path, &[], destination, redactor) => copied,
            never = self.measure_copy(path, session, progress_sender) => match never {},
        }
    }

    /// Copies a derivation and its build inputs, but not its outputs.
    ///
    /// # Errors
    /// [`NixError::Copy`].
    pub(super) async fn copy_derivation(
        &self,
        derivation: &StorePath,
        destination: &Destination,
        redactor: &Redactor,
    ) -> Result<(), NixError> {
        let _permit = acquire(&self.copies).await;
        let options = ["--derivation"];
        self.copy_as(derivation, &options, destination, redactor)
            .await
    }

    async fn copy_as(
        &self,
        path: &StorePath,
        options: &[&str],
        destination: &Destination,
        redactor: &Redactor,
    ) -> Result<(), NixError> {
        let started = Instant::now();
        let mut command = self.nix(&["copy", "--no-check-sigs"]);
        command.args(options);
        if self.settings.substitute_on_destination {
            command.arg("--substitute-on-destination");
        }
        let ssh_options = format!("-F {}", quote(&destination.configuration.to_string_lossy()));
        command.env("NIX_SSHOPTS", ssh_options).args([
            "--to",
            &destination.store_url(),
            path.as_str(),
        ]);
        let copied = nico_process::run(command, self.settings.copy_timeout, redactor).await;
        self.metrics
            .built(BuildType::Copy, copied.is_ok(), started.elapsed());
        copied.map(|_| ()).map_err(|source| NixError::Copy {
            path: path.to_string(),
            host: destination.display_name.clone(),
            source,
        })
    }
}
