//! Builds a system on its target host, from a derivation that the operator evaluated.

use std::time::Instant;

use nico_api::names::StorePath;
use nico_process::Redactor;
use nico_ssh::{Session, quote};

use super::build_log::BuildLog;
use super::destination::Destination;
use super::error::NixError;
use super::local::{Nix, ProgressSender, store_path};
use crate::metrics::configurations::BuildType;

const REALISE: &str = include_str!("realise.sh");

/// The GC root that protects a built or copied system until it becomes the system profile. Each host has
/// only one such root, so a new build replaces the root of an obsolete build.
pub(super) const ROOT: &str = "/nix/var/nix/gcroots/nio-built";

/// Log lines are truncated after about this many bytes.
const LINE_BYTES: usize = 64 * 1024;

impl Nix {
    /// Copies the closure of a derivation to a host and builds it there, like [`build`](Self::build).
    ///
    /// # Errors
    /// [`NixError::Copy`], [`NixError::RemoteBuild`], [`NixError::Session`].
    pub(crate) async fn build_on_host(
        &self,
        derivation: &StorePath,
        destination: &Destination,
        session: &Session,
        redactor: &Redactor,
        progress_sender: &ProgressSender,
    ) -> Result<(StorePath, Option<String>), NixError> {
        self.copy_derivation(derivation, destination, session, redactor)
            .await?;
        let started = Instant::now();
        let command = format!("sh -s -- {} {ROOT}", quote(derivation.as_str()));
        let timeout = self.settings.build_timeout;
        let (mut log, mut line) = (BuildLog::default(), Vec::new());
        let on_output = |data: &[u8]| {
            for piece in data.split_inclusive(|byte| *byte == b'\n') {
                if line.len() < LINE_BYTES {
                    line.extend_from_slice(piece);
                }
                if piece.ends_with(b"\n") {
                    let text = redactor.redact(String::from_utf8_lossy(&line).trim_end());
                    if let Some(progress) = log.read(&text) {
                        progress_sender.send_replace(Some(progress));
                    }
                    line.clear();
                }
            }
        };
        let result = session
            .follow_as_root(&command, REALISE.as_bytes(), timeout, on_output)
            .await;
        let built = result.as_ref().is_ok_and(|output| output.status == 0);
        self.metrics
            .built(BuildType::Build, built, started.elapsed());
        let host = &destination.display_name;
        let output = result.map_err(|source| NixError::Session {
            host: host.clone(),
            source,
        })?;
        if output.status != 0 {
            return Err(NixError::RemoteBuild {
                derivation: derivation.to_string(),
                host: host.clone(),
                status: output.status,
                tail: log.error(),
            });
        }
        Ok((store_path("build", &output.stdout)?, log.tail()))
    }
}
