//! `SEC` rules: SOPS, plain Secrets and ExternalSecrets. No finding repeats a value.

pub mod encryption;
pub mod external;
pub mod plain;
pub mod recipients;
mod scope;
