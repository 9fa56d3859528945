//! Origins of values, and the error that names one.

use std::fmt;
use std::sync::Arc;

use serde::Serialize;

/// The place where a value was written. Generated values have none.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Origin {
    /// The file, as it was named to the parser.
    pub file: Arc<str>,
    /// The line, from 1; 0 if it is not known.
    pub line: usize,
}

impl Origin {
    /// A line of a file.
    pub fn new(file: &str, line: usize) -> Self {
        Self {
            file: file.into(),
            line,
        }
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => write!(formatter, "{}", self.file),
            line => write!(formatter, "{}:{line}", self.file),
        }
    }
}

impl Serialize for Origin {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// A mistake in a document. It quotes no secret.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{}{message}", origin.as_ref().map_or_default(|origin| format!("{origin}: ")))]
pub struct Error {
    origin: Option<Origin>,
    message: String,
}

impl Error {
    /// A mistake, and the place to mend.
    pub fn new(origin: Option<&Origin>, message: impl Into<String>) -> Self {
        Self {
            origin: origin.cloned(),
            message: message.into(),
        }
    }

    /// The place to mend; none if the value was generated.
    pub fn origin(&self) -> Option<&Origin> {
        self.origin.as_ref()
    }

    /// The message without the place.
    pub fn message(&self) -> &str {
        &self.message
    }
}
