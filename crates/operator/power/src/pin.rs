//! Trusts exactly one certificate, whatever its issuer, names and dates. Nearly every BMC signs its own.

use std::sync::{Arc, OnceLock};

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, SignatureScheme};
use sha2::{Digest, Sha256};

#[derive(Debug)]
pub(crate) struct Pin {
    trusted: String,
    algorithms: WebPkiSupportedAlgorithms,
    /// The fingerprint of the certificate that was refused.
    pub(crate) refused: OnceLock<String>,
}

impl Pin {
    pub(crate) fn config(fingerprint: &str) -> (Arc<Self>, ClientConfig) {
        let provider = nico_tls::provider();
        let pin = Arc::new(Self {
            trusted: fingerprint.replace(':', "").to_lowercase(),
            algorithms: provider.signature_verification_algorithms,
            refused: OnceLock::new(),
        });
        let builder = ClientConfig::builder_with_provider(provider.into())
            .with_safe_default_protocol_versions();
        let builder = builder
            .expect("ring has ciphers for the default versions")
            .dangerous();
        (
            pin.clone(),
            builder
                .with_custom_certificate_verifier(pin)
                .with_no_client_auth(),
        )
    }
}

pub(crate) fn sha256(data: impl AsRef<[u8]>) -> String {
    hex::encode(Sha256::digest(data))
}

impl ServerCertVerifier for Pin {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let fingerprint = sha256(certificate);
        if fingerprint == self.trusted {
            return Ok(ServerCertVerified::assertion());
        }
        self.refused.get_or_init(|| fingerprint);
        Err(CertificateError::ApplicationVerificationFailure.into())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
