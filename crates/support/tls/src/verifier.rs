//! Accepts a server's certificate by a rule of the caller.

use std::fmt;
use std::sync::Arc;

use rustls::client::WantsClientCert;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    ClientConfig, ConfigBuilder, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
};

/// The certificate that a server shows.
pub struct Shown<'a> {
    /// The server's own certificate.
    pub certificate: &'a CertificateDer<'a>,
    intermediates: &'a [CertificateDer<'a>],
    name: &'a ServerName<'a>,
    now: UnixTime,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Shown<'_> {
    /// Checks that the certificate is valid now, and that one of `roots` has issued it.
    pub fn check_issuer(&self, roots: &RootCertStore) -> Result<(), Error> {
        let (own, algorithms) = (
            ParsedCertificate::try_from(self.certificate)?,
            self.algorithms.all,
        );
        rustls::client::verify_server_cert_signed_by_trust_anchor(
            &own,
            roots,
            self.intermediates,
            self.now,
            algorithms,
        )
    }

    /// Checks that the certificate has the name under which the server was reached.
    pub fn check_name(&self) -> Result<(), Error> {
        rustls::client::verify_server_name(&self.certificate.try_into()?, self.name)
    }
}

/// Starts the configuration of a client that accepts the certificates which pass `check`. In any case, the server has to
/// prove that it has the key.
pub fn client(
    check: impl Fn(&Shown<'_>) -> Result<(), Error> + Send + Sync + 'static,
) -> ConfigBuilder<ClientConfig, WantsClientCert> {
    let provider = crate::provider();
    let verifier = Verifier {
        check: Box::new(check),
        algorithms: provider.signature_verification_algorithms,
    };
    ClientConfig::builder_with_provider(provider.into())
        .with_safe_default_protocol_versions()
        .expect("ring has ciphers for the default versions")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(verifier))
}

type Check = dyn Fn(&Shown<'_>) -> Result<(), Error> + Send + Sync;

struct Verifier {
    check: Box<Check>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl fmt::Debug for Verifier {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Verifier")
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let algorithms = self.algorithms;
        (self.check)(&Shown {
            certificate,
            intermediates,
            name,
            now,
            algorithms,
        })?;
        Ok(ServerCertVerified::assertion())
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
