//! Becomes root on a host, with `sudo` or `doas`.

use std::time::Duration;

use super::{RunError, Session};
use crate::quote::quote;

/// The text with which the message of [`RunError::NotRoot`] starts.
pub const NOT_ROOT: &str = "cannot become root";

/// A script for `sh -s` that prints `sudo` or `doas`, whichever makes the user root without a
/// password. If neither does, it fails and prints the reasons to standard error.
pub const FIND_ROOT_PROGRAM: &str = include_str!("root.sh");

/// Timeout for [`FIND_ROOT_PROGRAM`]. `sudo` can wait for DNS or a directory service.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum length of the reasons in an error, in characters.
const MAX_REASONS: usize = 400;

impl Session {
    /// Returns the program with which the user becomes root, or `None` if the user is root. The host
    /// is asked once per session. Both programs take `-n` to never prompt for a password.
    ///
    /// # Errors
    /// [`RunError::NotRoot`] if neither program works, or as [`Session::run`].
    pub async fn root_program(&self) -> Result<Option<&'static str>, RunError> {
        if self.root {
            return Ok(None);
        }
        let program = self.root_program.get_or_try_init(|| async {
            let output = self.run("sh -s", FIND_ROOT_PROGRAM.as_bytes(), TIMEOUT);
            let output = output.await?;
            if !output.success() {
                let stderr = String::from_utf8_lossy(&output.stderr);
                let reasons = stderr.trim().replace('\n', "; ");
                let reasons = reasons.chars().filter(|it| !it.is_control());
                return Err(RunError::NotRoot {
                    reasons: reasons.take(MAX_REASONS).collect(),
                });
            }
            // The startup files of the login shell may print something first.
            let is_doas = output.stdout.trim_ascii_end().ends_with(b"doas");
            Ok(if is_doas { "doas" } else { "sudo" })
        });
        Ok(Some(*program.await?))
    }

    /// Returns a command line that runs `command` as root.
    pub(super) async fn as_root(&self, command: &str) -> Result<String, RunError> {
        Ok(match self.root_program().await? {
            None => command.to_owned(),
            Some(program) => format!("{program} -n -- sh -c {}", quote(command)),
        })
    }
}
