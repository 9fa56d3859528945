//! Errors of a probe, with their condition reasons and messages.

use nico_api::reason::MachineReason;
use nico_api::{Machine, labels};
use nico_runtime::category::{Categorized, Category};
use nico_runtime::causes::chain;
use nico_ssh::{AccessError, ConnectError, PublicKey, RunError, fingerprint};
use thiserror::Error;

/// An error that aborts a probe.
#[derive(Debug, Error)]
pub(super) enum ProbeError {
    /// The SSH session could not be opened.
    #[error(transparent)]
    Connect(#[from] ConnectError),
    /// A command did not complete.
    #[error(transparent)]
    Run(#[from] RunError),
    /// The user's shell failed to run a trivial script.
    #[error(
        "the shell on the machine exited with code {status}: {stderr}; check that the SSH \
         user's shell works"
    )]
    Shell {
        /// The exit code.
        status: u32,
        /// The standard error output.
        stderr: String,
    },
}

impl Categorized for ProbeError {
    fn category(&self) -> Category {
        match self {
            Self::Connect(error) => error.category(),
            Self::Run(error) => error.category(),
            Self::Shell { .. } => Category::InvalidInput,
        }
    }
}

/// Returns the condition reason for a failed probe, or `None` if the Kubernetes API caused the
/// failure.
pub(super) fn reason(error: &ProbeError) -> Option<MachineReason> {
    Some(match error {
        ProbeError::Connect(error) => return connect_reason(error),
        ProbeError::Run(RunError::ConnectionLost { .. }) => MachineReason::ConnectionFailed,
        ProbeError::Run(RunError::TimedOut { .. }) => MachineReason::TimedOut,
        ProbeError::Run(_) | ProbeError::Shell { .. } => MachineReason::CommandFailed,
    })
}

fn connect_reason(error: &ConnectError) -> Option<MachineReason> {
    Some(match error {
        ConnectError::Access(error) => return access_reason(error),
        // Use the cause's reason. The message already names the jump host.
        ConnectError::JumpHost(error) => match error.cause() {
            Some(cause) => return connect_reason(cause),
            None => MachineReason::Unreachable,
        },
        ConnectError::DnsFailure { .. } => MachineReason::DnsFailure,
        ConnectError::ConnectionRefused { .. } => MachineReason::ConnectionRefused,
        ConnectError::Unreachable { .. } => MachineReason::Unreachable,
        ConnectError::TimedOut { .. } => MachineReason::TimedOut,
        ConnectError::ConnectionFailed { .. } => MachineReason::ConnectionFailed,
        ConnectError::HostKeyChanged { .. } => MachineReason::HostKeyChanged,
        ConnectError::MissingCredentials { .. } => MachineReason::MissingCredentials,
        ConnectError::AuthenticationFailed { .. } => MachineReason::AuthenticationFailed,
    })
}

fn access_reason(error: &AccessError) -> Option<MachineReason> {
    match error {
        AccessError::NoAddress { .. }
        | AccessError::InvalidHostKey { .. }
        | AccessError::InvalidSecretName { .. } => Some(MachineReason::InvalidSpec),
        AccessError::NoCredentials { .. }
        | AccessError::SecretNotFound { .. }
        | AccessError::KeyNotFound { .. } => Some(MachineReason::MissingCredentials),
        AccessError::CrossNamespace { .. } => Some(MachineReason::CrossNamespaceSecret),
        AccessError::NotText { .. } | AccessError::InvalidKey { .. } => {
            Some(MachineReason::InvalidCredentials)
        }
        AccessError::OtherServer { .. } => Some(MachineReason::ManagedByAnotherServer),
        AccessError::UnknownServer { .. } => Some(MachineReason::ConnectionFailed),
        AccessError::DamagedPin { .. } => Some(MachineReason::HostKeyChanged),
        AccessError::PinnedOtherwise { .. }
        | AccessError::Duplicate { .. }
        | AccessError::NotIdentified { .. }
        | AccessError::NotVerified { .. }
        | AccessError::Api { .. } => None,
    }
}

/// Returns the condition message for a failed probe, including how to fix a changed host key.
pub(super) fn describe(machine: &Machine, error: &ProbeError) -> String {
    let mut message = chain(error);
    if let ProbeError::Connect(ConnectError::HostKeyChanged { seen, .. }) = error {
        message.push_str("; ");
        message.push_str(&host_key_hint(machine, seen));
    }
    message
}

/// Explains how to accept a changed host key.
fn host_key_hint(machine: &Machine, seen: &PublicKey) -> String {
    if machine.spec.ssh_host_keys.is_empty() {
        format!(
            "if the machine was reinstalled, verify the fingerprint with `ssh-keygen -lf \
             /etc/ssh/ssh_host_ed25519_key.pub` on its console, then set the annotation {}: \
             \"{}\"",
            labels::RESET_HOST_KEY,
            fingerprint(seen)
        )
    } else {
        "if the new key is correct, add it to spec.sshHostKeys".to_owned()
    }
}
