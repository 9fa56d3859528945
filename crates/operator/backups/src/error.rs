//! The error of a step of a backup or a restore.

use nico_runtime::causes::chain;

/// The error of a step, as it appears in a status.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Error {
    /// The step was refused, or has run and failed.
    #[error("{0}")]
    Failed(String),
    /// A connection was lost, so the step may or may not have happened.
    #[error("{0}")]
    Interrupted(String),
}

impl Error {
    /// Returns a function that words an error as `cannot TASK: CAUSE`.
    pub(crate) fn cannot<E: std::error::Error + 'static>(
        task: impl Into<String>,
    ) -> impl FnOnce(E) -> Self {
        move |error| Self::Failed(format!("cannot {}: {}", task.into(), chain(&error)))
    }
}

impl From<kube::Error> for Error {
    fn from(error: kube::Error) -> Self {
        Self::Interrupted(chain(&error))
    }
}
