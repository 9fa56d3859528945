//! The failure of a call, by the kinds that a caller acts on.

use std::iter::successors;

use tonic::{Code, Status};

use crate::address::Address;

/// A call has failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("cannot {action} at {address}: {message}")]
pub struct Error {
    /// The node.
    pub address: Address,
    /// What was asked, such as `read the version`.
    pub action: &'static str,
    /// The kind of failure.
    pub kind: ErrorKind,
    /// The reason, in the node's words if it answered. Untrusted text.
    pub message: String,
    /// False if no connection came about, so that the node has certainly done nothing.
    pub was_sent: bool,
}

/// The kinds of failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// No connection, a connection that broke, or no answer in time: the node is off or reboots.
    Unreachable,
    /// One side does not accept the other's certificate; [`Dialer::dial`](crate::Dialer::dial)
    /// tells why.
    Untrusted,
    /// The role does not allow it, or maintenance mode does not.
    PermissionDenied,
    /// This version of Talos, this type of node, or maintenance mode does not have the call.
    Unimplemented,
    /// The configuration is wrong, or the mode is not possible.
    InvalidArgument,
    /// It is too early, or another change is under way.
    FailedPrecondition,
    /// It was done before; for a bootstrap, etcd has data.
    AlreadyExists,
    /// There is no such resource, image or member.
    NotFound,
    /// The installer has ended with this code.
    Installer(i32),
    /// Any other refusal, or an answer that cannot be understood.
    Other,
}

/// A failure before it is known of which call it is.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub(crate) struct Failure {
    pub(crate) kind: ErrorKind,
    pub(crate) message: String,
    pub(crate) was_sent: bool,
}

impl Failure {
    pub(crate) fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self {
            kind,
            message: message.into(),
            was_sent: true,
        }
    }

    /// The failure to get a connection.
    pub(crate) fn unsent(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self {
            was_sent: false,
            ..Self::new(kind, message)
        }
    }

    /// An answer that is not as the API describes it.
    pub(crate) fn malformed(problem: impl std::fmt::Display) -> Self {
        let message = format!("invalid response: {problem}");
        Self::new(ErrorKind::Other, message)
    }

    /// A refusal by the node.
    pub(crate) fn answered(code: Code, message: &str) -> Self {
        let kind = match code {
            Code::Unavailable | Code::Cancelled => ErrorKind::Unreachable,
            Code::PermissionDenied | Code::Unauthenticated => ErrorKind::PermissionDenied,
            Code::Unimplemented => ErrorKind::Unimplemented,
            Code::InvalidArgument => ErrorKind::InvalidArgument,
            Code::FailedPrecondition => ErrorKind::FailedPrecondition,
            Code::AlreadyExists => ErrorKind::AlreadyExists,
            Code::NotFound => ErrorKind::NotFound,
            _ => ErrorKind::Other,
        };
        match message.trim() {
            "" => Self::new(kind, code.description()),
            message => Self::new(kind, message),
        }
    }

    pub(crate) fn of_call(self, address: &Address, action: &'static str) -> Error {
        Error {
            address: address.clone(),
            action,
            kind: self.kind,
            message: self.message,
            was_sent: self.was_sent,
        }
    }
}

impl From<Status> for Failure {
    fn from(status: Status) -> Self {
        if let Some(own) = causes(&status).find_map(|cause| cause.downcast_ref::<Self>()) {
            return own.clone();
        }
        // A status that the node has sent has no cause; one that tonic makes of a broken stream has.
        if std::error::Error::source(&status).is_none() {
            return Self::answered(status.code(), status.message());
        }
        let reason = last_cause(&status);
        // In TLS 1.3, the client learns after its handshake that its certificate is refused.
        match reason.contains("received fatal alert") {
            true => Self::new(
                ErrorKind::Untrusted,
                format!("the node rejects this client ({reason})"),
            ),
            false => Self::new(
                ErrorKind::Unreachable,
                format!("the connection was lost ({reason})"),
            ),
        }
    }
}

impl From<prost::DecodeError> for Failure {
    fn from(error: prost::DecodeError) -> Self {
        Self::malformed(error)
    }
}

type Cause = dyn std::error::Error + 'static;

fn causes(error: &Cause) -> impl Iterator<Item = &Cause> {
    successors(Some(error), |cause: &&Cause| (*cause).source())
}

/// The innermost cause, which is the one that says something.
pub(crate) fn last_cause(error: &Cause) -> String {
    let text = causes(error).last().unwrap_or(error).to_string();
    // For a node that reboots, rustls has a long text with a link to its manual.
    match text.contains("without sending TLS close_notify") {
        true => "the node closed the connection".to_owned(),
        false => text,
    }
}
