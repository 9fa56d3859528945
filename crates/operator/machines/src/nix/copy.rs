//! Copies closures to a host with `nix copy` over OpenSSH.

use std::time::{Duration, Instant};

use nico_api::names::StorePath;
use nico_process::Redactor;
use nico_ssh::{Session, quote};

use super::destination::{ALIAS, Destination};
use super::error::NixError;
use super::local::{Nix, ProgressSender, acquire};
use super::remote::ROOT;
use crate::metrics::configurations::BuildType;

/// Timeout for creating a GC root.
const ROOT_TIMEOUT: Duration = Duration::from_secs(30);

impl Nix {
    /// Copies the closure of a store path, skipping the paths that the host already has, and
    /// protects it from the host's garbage collector until the next system is copied or built.
    ///
    /// # Errors
    /// [`NixError::Copy`], [`NixError::Session`].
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
            copied = self.copy_as(path, &[], destination, session, redactor) => copied?,
            never = self.measure_copy(path, session, progress_sender) => match never {},
        }
        // A system without a root is still usable: if it is collected, it is copied again.
        let link = format!("ln -sfn {} {ROOT}", quote(path.as_str()));
        let linked = session.run_as_root(&link, b"", ROOT_TIMEOUT).await;
        if !linked.is_ok_and(|output| output.success()) {
            let host = &destination.display_name;
            tracing::warn!(host, %path, "cannot protect the system from garbage collection");
        }
        Ok(())
    }

    /// Copies a derivation and its build inputs, but not its outputs.
    ///
    /// # Errors
    /// [`NixError::Copy`].
    pub(super) async fn copy_derivation(
        &self,
        derivation: &StorePath,
        destination: &Destination,
        session: &Session,
        redactor: &Redactor,
    ) -> Result<(), NixError> {
        let _permit = acquire(&self.copies).await;
        let options = ["--derivation"];
        self.copy_as(derivation, &options, destination, session, redactor)
            .await
    }

    async fn copy_as(
        &self,
        path: &StorePath,
        options: &[&str],
        destination: &Destination,
        session: &Session,
        redactor: &Redactor,
    ) -> Result<(), NixError> {
        let program = session.root_program().await;
        let program = program.map_err(|source| NixError::Session {
            host: destination.display_name.clone(),
            source,
        })?;
        let store = match program {
            None => format!("ssh://{ALIAS}"),
            Some(program) => format!("ssh://{ALIAS}?remote-program={program}%20-n%20nix-store"),
        };
        let started = Instant::now();
        let mut command = self.nix(&["copy", "--no-check-sigs"]);
        command.args(options);
        if self.settings.substitute_on_destination {
            command.arg("--substitute-on-destination");
        }
        let ssh_options = format!("-F {}", quote(&destination.configuration.to_string_lossy()));
        command
            .env("NIX_SSHOPTS", ssh_options)
            .args(["--to", &store, path.as_str()]);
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
