//! Trusts exactly one certificate, whatever its issuer, names and dates. Nearly every BMC signs its own.

use std::sync::{Arc, OnceLock};

use rustls::{CertificateError, ClientConfig};
use sha2::{Digest, Sha256};

#[derive(Debug, Default)]
pub(crate) struct Pin {
    /// The fingerprint of the certificate that was refused.
    pub(crate) refused: OnceLock<String>,
}

impl Pin {
    pub(crate) fn config(fingerprint: &str) -> (Arc<Self>, ClientConfig) {
        let (pin, trusted) = (
            Arc::<Self>::default(),
            fingerprint.replace(':', "").to_lowercase(),
        );
        let result = Arc::clone(&pin);
        let builder = nico_tls::client(move |shown| {
            let fingerprint = sha256(shown.certificate);
            if fingerprint == trusted {
                return Ok(());
            }
            pin.refused.get_or_init(|| fingerprint);
            Err(CertificateError::ApplicationVerificationFailure.into())
        });
        (result, builder.with_no_client_auth())
    }
}

pub(crate) fn sha256(data: impl AsRef<[u8]>) -> String {
    hex::encode(Sha256::digest(data))
}
