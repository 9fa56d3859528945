//! Errors of jump hosts, kept apart from those of the machine behind.

use std::error::Error;
use std::fmt;

use nico_runtime::category::{Categorized, Category};

use super::error::{ConnectError, seconds};
use crate::target::fingerprint;

/// Why there is no way through a jump host.
#[derive(Debug)]
pub enum JumpHostError {
    /// It lets nobody through.
    NoForwarding {
        /// Address and port of the jump host.
        jump: String,
        /// Address and port of what is behind.
        endpoint: String,
    },
    /// There is no session to it.
    NoSession(Box<ConnectError>),
}

impl JumpHostError {
    /// Why there is no session to the jump host; `None` when there was one.
    pub fn cause(&self) -> Option<&ConnectError> {
        match self {
            Self::NoForwarding { .. } => None,
            Self::NoSession(cause) => Some(cause),
        }
    }
}

impl From<ConnectError> for JumpHostError {
    fn from(error: ConnectError) -> Self {
        match error {
            // Of several jump hosts the one that fails is named.
            ConnectError::JumpHost(error) => error,
            error => Self::NoSession(Box::new(error)),
        }
    }
}

impl Categorized for JumpHostError {
    fn category(&self) -> Category {
        match self {
            Self::NoForwarding { .. } => Category::InvalidInput,
            Self::NoSession(cause) => cause.category(),
        }
    }
}

impl Error for JumpHostError {
    /// What is below the cause, whose own words are in those of this error.
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        self.cause()?.source()
    }
}

impl fmt::Display for JumpHostError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cause = match self {
            Self::NoForwarding { jump, endpoint } => {
                return write!(
                    formatter,
                    "the jump host {jump} does not forward connections to {endpoint}; set \
                     AllowTcpForwarding in its sshd_config, and check PermitOpen"
                );
            }
            Self::NoSession(cause) => cause,
        };
        match &**cause {
            ConnectError::DnsFailure { host, .. } => write!(
                formatter,
                "cannot resolve the jump host {host}; fix spec.proxyJump, or check DNS"
            ),
            ConnectError::ConnectionRefused { endpoint } => write!(
                formatter,
                "the jump host {endpoint} refused the connection; start sshd on it, or fix \
                 spec.proxyJump"
            ),
            ConnectError::Unreachable { endpoint, .. } => write!(
                formatter,
                "cannot reach the jump host {endpoint}; check the address, cabling and routing"
            ),
            ConnectError::TimedOut {
                endpoint,
                phase,
                after,
            } => write!(
                formatter,
                "the jump host {endpoint} did not finish {phase} within {}",
                seconds(after)
            ),
            ConnectError::ConnectionFailed {
                endpoint, phase, ..
            } => write!(
                formatter,
                "the connection to the jump host {endpoint} failed during {phase}; check its sshd \
                 log"
            ),
            ConnectError::HostKeyChanged { endpoint, seen, .. } => write!(
                formatter,
                "the jump host {endpoint} presented the untrusted host key {}; nothing was sent \
                 to it. If the key is correct, add it to sshHostKeys of the jump host in \
                 spec.proxyJump",
                fingerprint(seen)
            ),
            ConnectError::MissingCredentials { endpoint, user } => write!(
                formatter,
                "there are no credentials for {user} at the jump host {endpoint}; set sshKeySecretRef or sshPasswordSecretRef in spec.proxyJump"
            ),
            ConnectError::AuthenticationFailed {
                endpoint,
                user,
                tried,
                accepted,
            } => write!(
                formatter,
                "the jump host {endpoint} rejected the login as {user} with {tried} (accepted \
                 methods: {accepted}); add the public key to the user's authorized_keys on the \
                 jump host, or fix sshUser or the Secret in spec.proxyJump"
            ),
            ConnectError::Access(_) | ConnectError::JumpHost(_) => cause.fmt(formatter),
        }
    }
}
