//! Settings of this crate's controllers.

use crate::{configuration, machine};

/// Settings of the Machine and NixosConfiguration controllers.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Settings {
    /// Settings of the Machine controller.
    pub machines: machine::Settings,
    /// Settings of the NixosConfiguration controller.
    pub configurations: configuration::Settings,
    /// Whether objects may refer to Secrets in other namespaces
    /// (`NIO_ALLOW_CROSS_NAMESPACE_SECRETS`).
    pub allow_cross_namespace_secrets: bool,
}
