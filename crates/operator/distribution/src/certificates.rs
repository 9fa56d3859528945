//! The certificates of Kubernetes on a host.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;

/// A certificate that a restart renews.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificate {
    /// The path on the host.
    pub file: String,
    /// The start of the validity, as Unix time.
    pub not_before: i64,
    /// The expiry, as Unix time.
    pub not_after: i64,
}

impl Certificate {
    /// Returns the certificate that expires first in the output of
    /// [`script::read_certificates`](crate::script::read_certificates). A file that cannot be parsed is ignored.
    pub fn first_to_expire(output: &str) -> Option<Self> {
        let parse = |line: &str| {
            let (encoded, file) = line.strip_prefix("certificate: ")?.split_once(' ')?;
            let pem = BASE64_STANDARD.decode(encoded).ok()?;
            let (_, pem) = x509_parser::pem::parse_x509_pem(&pem).ok()?;
            let validity = pem.parse_x509().ok()?.validity().clone();
            Some(Self {
                file: file.chars().take(256).collect(),
                not_before: validity.not_before.timestamp(),
                not_after: validity.not_after.timestamp(),
            })
        };
        output
            .lines()
            .filter_map(parse)
            .min_by_key(|it| it.not_after)
    }
}
