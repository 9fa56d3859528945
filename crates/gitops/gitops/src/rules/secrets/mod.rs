//! `SEC` rules: SOPS, plain Secrets and ExternalSecrets. No finding repeats a value.

mod credentials;
pub mod encryption;
mod exposure;
pub(crate) mod external;
pub(crate) mod makers;
pub(crate) mod plain;
pub(crate) mod recipients;
mod scope;
