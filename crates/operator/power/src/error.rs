//! The failures of power control.

/// A failure of power control. No message contains a credential.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum Error {
    #[error(
        "the device rejects the user name or the password, or the token, in power.credentialsRef"
    )]
    Rejected,
    #[error("the device does not respond: {0}")]
    Unreachable(String),
    #[error(
        "the device's certificate has changed; if that was intended, set its certificateFingerprint to {0}"
    )]
    Certificate(String),
    #[error("the BMC belongs to another machine: it reports {bmc} instead of {host}")]
    WrongMachine { bmc: String, host: String },
    #[error(
        "the BMC cannot be compared with the host; if it is the right one, set power.identity to {0}"
    )]
    Unverified(String),
    #[error("Machine {0} has the same outlet or BMC")]
    Shared(String),
    #[error("{0}")]
    Other(String),
}

impl From<&str> for Error {
    fn from(message: &str) -> Self {
        Self::Other(message.to_owned())
    }
}

impl From<kube::Error> for Error {
    fn from(error: kube::Error) -> Self {
        Self::Other(nico_runtime::causes::chain(&error))
    }
}
