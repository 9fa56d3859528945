//! `SEC` rules: SOPS, plain Secrets and ExternalSecrets. No finding repeats a value.

mod credentials;
pub mod encryption;
mod exposure;
pub mod external;
pub(crate) mod makers;
pub mod plain;
pub mod recipients;
mod scope;
