//! Errors of an evaluation.

use nico_process::ProgramError;

/// The reason why an output has no result.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Nix reported an error, timed out or could not be started.
    #[error(transparent)]
    Failed(ProgramError),
    /// The system evaluates, but its disk layout does not.
    #[error(transparent)]
    DiskLayout(ProgramError),
    /// A memory allocation failed.
    #[error(transparent)]
    OutOfMemory(ProgramError),
    /// Nix was killed, typically by the kernel's OOM killer.
    #[error(transparent)]
    Killed(ProgramError),
    /// Nix succeeded, but its output, whose start is given, has another form than expected.
    #[error("nix eval printed the unexpected output {0:?}")]
    UnexpectedOutput(String),
}

impl From<ProgramError> for Error {
    fn from(error: ProgramError) -> Self {
        // Determinate Nix reports a failed reservation for its symbol table with these words.
        if error.says_out_of_memory() || error.tail().contains("allocating arena using mmap") {
            Self::OutOfMemory(error)
        } else if error.was_killed() {
            Self::Killed(error)
        } else {
            Self::Failed(error)
        }
    }
}

/// Parses the JSON that Nix printed.
pub(crate) fn parse<T: serde::de::DeserializeOwned>(stdout: &[u8]) -> Result<T, Error> {
    serde_json::from_slice(stdout).map_err(|_| {
        Error::UnexpectedOutput(String::from_utf8_lossy(stdout).chars().take(200).collect())
    })
}
