//! The error of both steps, and the mistakes that it lists.

use std::path::{Path, PathBuf};
use std::{fmt, io};

/// A mistake in the inputs, the settings or a template. It quotes no secret.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mistake {
    /// The file, from the root of the repository.
    pub file: String,
    /// The line, from 1. For a missing field it is that of its table; 0 if there is none.
    pub line: usize,
    /// The field, such as `nodes[0].address`; empty if the mistake is in none.
    pub field: String,
    /// The mistake and its remedy.
    pub message: String,
}

impl Mistake {
    pub(crate) fn new(file: &str, line: usize, field: &str, message: impl Into<String>) -> Self {
        Self {
            file: file.to_owned(),
            line,
            field: field.to_owned(),
            message: message.into(),
        }
    }
}

impl fmt::Display for Mistake {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}", self.file)?;
        if self.line > 0 {
            write!(formatter, ":{}", self.line)?;
        }
        if !self.field.is_empty() {
            write!(formatter, ": {}", self.field.escape_debug())?;
        }
        write!(formatter, ": {}", self.message)
    }
}

/// The reason for which a step was not done. Paths are from the root of the repository.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// All mistakes that were found, by file and line; one line each.
    #[error("{}", .0.iter().map(Mistake::to_string).collect::<Vec<_>>().join("\n"))]
    Mistakes(Vec<Mistake>),
    /// The folder is not in a state in which the step can be done safely.
    #[error("{0}")]
    Refused(String),
    /// A file or folder could not be read or written.
    #[error("cannot {action} {}", path.display())]
    Io {
        /// `read`, `write` or the like.
        action: &'static str,
        /// The file or folder.
        path: PathBuf,
        /// The answer of the system.
        source: io::Error,
    },
}

impl Error {
    pub(crate) fn io(action: &'static str, path: impl AsRef<Path>, source: io::Error) -> Self {
        let path = path.as_ref().to_owned();
        Self::Io {
            action,
            path,
            source,
        }
    }

    /// Fails if there is a mistake.
    pub(crate) fn unless_empty(mut mistakes: Vec<Mistake>) -> Result<(), Self> {
        mistakes.sort();
        mistakes.dedup();
        match mistakes.is_empty() {
            true => Ok(()),
            false => Err(Self::Mistakes(mistakes)),
        }
    }
}

impl From<Mistake> for Error {
    fn from(mistake: Mistake) -> Self {
        Self::Mistakes(vec![mistake])
    }
}
