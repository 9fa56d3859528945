//! The TLS configuration of the server.

use std::error::Error;
use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert, WebPkiClientVerifier};
use rustls::sign::CertifiedKey;
use rustls::{CipherSuite, RootCertStore, ServerConfig};

use super::certificates::{Certificates, Pair};

/// The name for which the server always shows a certificate of its own authority. A kubeconfig that has it
/// as `tls-server-name` works at any address.
pub const OWN_NAME: &str = "kubernetes";

/// Chooses the certificate by SNI.
#[derive(Debug)]
struct ByName {
    own: Arc<CertifiedKey>,
    public: Option<Arc<CertifiedKey>>,
}

impl ResolvesServerCert for ByName {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let public = self
            .public
            .as_ref()
            .filter(|_| hello.server_name() != Some(OWN_NAME));
        Some(public.unwrap_or(&self.own).clone())
    }
}

/// TLS with optional client certificates. `public` is shown for all names but [`OWN_NAME`].
///
/// # Errors
/// If a certificate or key is none, or they do not belong together.
pub(crate) fn server_config(
    certificates: &Certificates,
    public: Option<&Pair>,
) -> Result<ServerConfig, Box<dyn Error>> {
    let mut provider = nico_tls::provider();
    let suites = &mut provider.cipher_suites;
    suites.sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
    let provider = Arc::new(provider);
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(
        certificates.authority.as_bytes(),
    )?)?;
    let clients = WebPkiClientVerifier::builder_with_provider(roots.into(), provider.clone())
        .allow_unauthenticated()
        .build()?;
    let by_name = ByName {
        own: certified(&certificates.server, &provider)?,
        public: public.map(|pair| certified(pair, &provider)).transpose()?,
    };
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()?
        .with_client_cert_verifier(clients)
        .with_cert_resolver(Arc::new(by_name));
    // As in Go: the cheapest of the ciphers that are safe.
    config.ignore_client_order = true;
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok(config)
}

fn certified(pair: &Pair, provider: &CryptoProvider) -> Result<Arc<CertifiedKey>, Box<dyn Error>> {
    let chain =
        CertificateDer::pem_slice_iter(pair.certificate.as_bytes()).collect::<Result<_, _>>()?;
    let key = PrivateKeyDer::from_pem_slice(pair.key.as_bytes())?;
    Ok(Arc::new(CertifiedKey::from_der(chain, key, provider)?))
}
