//! The status with which a call fails.

use tonic::Code;

/// A gRPC status other than OK.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub code: Code,
    pub message: String,
}

impl Refusal {
    pub(crate) fn new(code: Code, message: impl Into<String>) -> Self {
        Self {
            code,
            message: message.into(),
        }
    }

    /// A Go error without a status, which gRPC sends as `Unknown`.
    pub(crate) fn plain(message: impl Into<String>) -> Self {
        Self::new(Code::Unknown, message)
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new(Code::InvalidArgument, message)
    }

    pub(crate) fn precondition(message: impl Into<String>) -> Self {
        Self::new(Code::FailedPrecondition, message)
    }

    pub(crate) fn not_authorized() -> Self {
        Self::new(Code::PermissionDenied, "not authorized")
    }

    /// The node went down during the call.
    pub(crate) fn gone() -> Self {
        Self::new(Code::Unavailable, "error reading from server: EOF")
    }

    /// The same, with the words of a caller before it.
    pub(crate) fn within(self, what: &str) -> Self {
        Self::new(self.code, format!("{what}: {}", self.message))
    }
}

impl std::fmt::Display for Refusal {
    /// As Go prints it.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { code, message } = self;
        write!(f, "rpc error: code = {code:?} desc = {message}")
    }
}
