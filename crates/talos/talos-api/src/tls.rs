//! TLS to a node: verified by the cluster's authority, or pinned to a key.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use rustls::client::{Resumption, verify_server_cert_signed_by_trust_anchor};
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::sign::SingleCertAndKey;
use rustls::{CertificateError, ClientConfig};
use sha2::{Digest, Sha256};

use crate::credentials::Credentials;

/// The SHA-256 of a node's public key (SPKI), written in base64: what the console of a node in
/// maintenance mode shows, and `talosctl --cert-fingerprint` takes.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Fingerprint([u8; 32]);

/// A text is no fingerprint.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("a fingerprint is 44 base64 characters, as shown on the node's console")]
pub struct FingerprintError;

impl Fingerprint {
    /// That of the key in a certificate, given as DER; none if it is no certificate.
    pub(crate) fn of_certificate(certificate: &[u8]) -> Option<Self> {
        let (_, certificate) = x509_parser::parse_x509_certificate(certificate).ok()?;
        Some(Self(Sha256::digest(certificate.public_key().raw).into()))
    }
}

impl FromStr for Fingerprint {
    type Err = FingerprintError;

    fn from_str(text: &str) -> Result<Self, FingerprintError> {
        let bytes = BASE64_STANDARD.decode(text.trim()).ok();
        let bytes = bytes.and_then(|bytes| bytes.try_into().ok());
        bytes.map(Self).ok_or(FingerprintError)
    }
}

impl fmt::Display for Fingerprint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(&BASE64_STANDARD.encode(self.0))
    }
}

impl fmt::Debug for Fingerprint {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Fingerprint({self})")
    }
}

/// The nodes that a connection may lead to.
#[derive(Clone, Debug)]
pub(crate) enum Trust {
    /// Those of this cluster, to which its client certificate is shown.
    Cluster(Credentials),
    /// The one with this key.
    Key(Fingerprint),
    /// Any, to see which it is. No call is sent over such a connection.
    Any,
}

impl Trust {
    pub(crate) fn client_config(&self) -> Arc<ClientConfig> {
        let trust = self.clone();
        let builder = nico_tls::client(move |shown| match &trust {
            Self::Cluster(credentials) => shown
                .check_issuer(&credentials.roots)
                .and_then(|()| shown.check_name()),
            Self::Key(pinned)
                if Fingerprint::of_certificate(shown.certificate) != Some(*pinned) =>
            {
                Err(CertificateError::ApplicationVerificationFailure.into())
            }
            Self::Key(_) | Self::Any => Ok(()),
        });
        let mut config = match self {
            Self::Cluster(credentials) => {
                let identity = SingleCertAndKey::from(Arc::clone(&credentials.identity));
                builder.with_client_cert_resolver(Arc::new(identity))
            }
            Self::Key(_) | Self::Any => builder.with_no_client_auth(),
        };
        config.alpn_protocols = vec![b"h2".to_vec()];
        config.resumption = Resumption::disabled();
        Arc::new(config)
    }

    /// Why a node's certificate is not accepted, for a person.
    pub(crate) fn objection(&self, error: &CertificateError) -> String {
        use CertificateError::{ExpiredContext, NotValidForNameContext, NotValidYetContext};
        match (self, error) {
            (Self::Key(pinned), _) => format!(
                "its key is no longer {pinned}: it is a different machine, or it has rebooted, \
                 was configured, or its address or clock has changed"
            ),
            (_, NotValidForNameContext { .. }) => {
                "its certificate belongs to this cluster but is not valid for this address; use \
                 another of the node's addresses, or add this one to machine.certSANs"
                    .to_owned()
            }
            (_, ExpiredContext { .. }) => {
                "its certificate has expired: the node's clock or the local clock is wrong"
                    .to_owned()
            }
            (_, NotValidYetContext { .. }) => {
                "its certificate is not valid yet: the node's clock or the local clock is wrong"
                    .to_owned()
            }
            _ => "its certificate does not belong to this cluster: it is in maintenance mode, or \
                 has different secrets"
                .to_owned(),
        }
    }
}

/// Whether the authority has signed a node's certificate, whatever its names and its time.
pub(crate) fn is_signed_by(credentials: &Credentials, chain: &[CertificateDer<'_>]) -> bool {
    let signed = || {
        let (own, others) = chain.split_first()?;
        let (_, parsed) = x509_parser::parse_x509_certificate(own).ok()?;
        let begin = parsed.validity().not_before.timestamp().try_into().ok()?;
        let verified = verify_server_cert_signed_by_trust_anchor(
            &ParsedCertificate::try_from(own).ok()?,
            &credentials.roots,
            others,
            UnixTime::since_unix_epoch(std::time::Duration::from_secs(begin)),
            nico_tls::provider().signature_verification_algorithms.all,
        );
        verified.ok()
    };
    signed().is_some()
}
