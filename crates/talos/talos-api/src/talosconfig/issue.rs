//! A new talosconfig, from the secrets of a cluster.

use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::Value;
use zeroize::Zeroizing;

use crate::address::Address;
use crate::credentials::{self, CredentialsError};

/// The talosconfig of an administrator, valid for a year as that of `talosctl gen config`. `ca` and
/// `ca_key` are `certs.os` of the secrets, as PEM.
///
/// # Errors
/// If the certificate or the key is none, or they do not belong together.
pub fn issue_talosconfig(
    cluster: &str,
    endpoints: &[Address],
    nodes: &[Address],
    ca: &[u8],
    ca_key: &[u8],
) -> Result<Zeroizing<String>, CredentialsError> {
    let (certificate, key) = credentials::administrator(ca, ca_key, Duration::MAX)?;
    let key = Zeroizing::new(key.serialize_pem());
    let list = |addresses: &[Address]| Value::from_iter(addresses.iter().map(Address::to_string));
    let name = Value::from(cluster);
    Ok(Zeroizing::new(format!(
        "context: {name}\ncontexts:\n  {name}:\n    endpoints: {}\n    nodes: {}\n    ca: {}\n    crt: {}\n    key: {}\n",
        list(endpoints),
        list(nodes),
        BASE64_STANDARD.encode(ca),
        BASE64_STANDARD.encode(certificate.pem()),
        *Zeroizing::new(BASE64_STANDARD.encode(&key)),
    )))
}
