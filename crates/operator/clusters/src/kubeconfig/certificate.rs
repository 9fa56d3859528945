//! Chooses the `tls-server-name` against which an API server's certificate is verified.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, RootCertStore, SignatureScheme,
};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use x509_parser::extensions::GeneralName;

/// Names that Kubernetes distributions put into API server certificates, in order of preference.
/// They do not change when machines are added or removed.
const STABLE_NAMES: &[&str] = &[
    "kubernetes.default.svc",
    "kubernetes.default",
    "kubernetes",
    "localhost",
];

/// The error returned when no TLS server name can be determined.
#[derive(Debug, thiserror::Error)]
pub enum CertificateNameError {
    /// The kubeconfig's CA is not a valid certificate.
    #[error("the kubeconfig's CA is not a PEM certificate")]
    Authority,
    /// The server's name or address cannot be used with TLS.
    #[error("{0:?} is neither a DNS name nor an IP address")]
    Host(String),
    /// The connection failed.
    #[error("cannot connect to {address}")]
    Connect {
        /// Host and port.
        address: String,
        /// The underlying error.
        source: std::io::Error,
    },
    /// The server did not respond in time.
    #[error("{address} did not respond within {} s", .deadline.as_secs())]
    TimedOut {
        /// Host and port.
        address: String,
        /// The timeout that was exceeded.
        deadline: Duration,
    },
    /// The server's certificate has no usable subject alternative name.
    #[error("the certificate of {address} contains no usable DNS name or IP address")]
    NoUsableName {
        /// Host and port.
        address: String,
    },
}

/// Returns the name against which to verify the certificate of the server at `host` and `port`:
/// `None` if the certificate is valid for `host`, and otherwise one of the names that it is valid for.
/// In both cases the certificate must be signed by the CA `authority` (base64-encoded PEM). Only a TLS
/// handshake is performed; no application data is sent.
pub(super) async fn server_name(
    authority: &str,
    host: &str,
    port: u16,
    deadline: Duration,
) -> Result<Option<String>, CertificateNameError> {
    let address = format!("{host}:{port}");
    let name = ServerName::try_from(host.to_owned())
        .map_err(|_| CertificateNameError::Host(host.to_owned()))?;
    let verifier = Arc::new(NameRecorder::new(authority)?);
    let connecting = async {
        let stream = TcpStream::connect((host, port)).await?;
        connector(verifier.clone()).connect(name, stream).await
    };
    let connected = tokio::time::timeout(deadline, connecting)
        .await
        .map_err(|_| CertificateNameError::TimedOut {
            address: address.clone(),
            deadline,
        })?;
    // A server that requires a client certificate aborts the handshake only after presenting its
    // own certificate, so a failed connection can still yield the name.
    match (verifier.seen(), connected) {
        (Some(NameMatch::Host), _) => Ok(None),
        (Some(NameMatch::OtherNames(names)), _) => preferred_name(names)
            .map(Some)
            .ok_or(CertificateNameError::NoUsableName { address }),
        (None, Err(source)) => Err(CertificateNameError::Connect { address, source }),
        (None, Ok(_)) => Err(CertificateNameError::NoUsableName { address }),
    }
}

fn connector(verifier: Arc<NameRecorder>) -> TlsConnector {
    let provider = Arc::new(nico_tls::provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("ring supports the default protocol versions")
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_no_client_auth();
    TlsConnector::from(Arc::new(config))
}

fn preferred_name(names: Vec<String>) -> Option<String> {
    let stable = STABLE_NAMES
        .iter()
        .find(|stable| names.iter().any(|name| name == *stable))
        .map(|stable| (*stable).to_owned());
    stable.or_else(|| names.into_iter().find(|name| !name.contains('*')))
}

/// A verifier that checks everything except the host name, and records the certificate's names.
#[derive(Debug)]
struct NameRecorder {
    verifier: Arc<WebPkiServerVerifier>,
    seen: Mutex<Option<NameMatch>>,
}

#[derive(Clone, Debug)]
enum NameMatch {
    Host,
    OtherNames(Vec<String>),
}

impl NameRecorder {
    fn new(authority: &str) -> Result<Self, CertificateNameError> {
        let invalid = || CertificateNameError::Authority;
        let pem = STANDARD.decode(authority.trim()).map_err(|_| invalid())?;
        let mut roots = RootCertStore::empty();
        for certificate in CertificateDer::pem_slice_iter(&pem) {
            roots
                .add(certificate.map_err(|_| invalid())?)
                .map_err(|_| invalid())?;
        }
        let provider = Arc::new(nico_tls::provider());
        Ok(Self {
            verifier: WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider)
                .build()
                .map_err(|_| invalid())?,
            seen: Mutex::new(None),
        })
    }

    fn seen(&self) -> Option<NameMatch> {
        self.seen
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    fn remember(&self, seen: NameMatch) {
        *self.seen.lock().unwrap_or_else(PoisonError::into_inner) = Some(seen);
    }
}

impl ServerCertVerifier for NameRecorder {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let verified = self.verifier.verify_server_cert(
            end_entity,
            intermediates,
            server_name,
            ocsp_response,
            now,
        );
        match verified {
            Ok(verified) => {
                self.remember(NameMatch::Host);
                Ok(verified)
            }
            Err(rustls::Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) => {
                self.remember(NameMatch::OtherNames(names_in(end_entity)));
                Ok(ServerCertVerified::assertion())
            }
            Err(error) => Err(error),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.verifier
            .verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.verifier
            .verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.verifier.supported_verify_schemes()
    }
}

/// Returns the DNS names and IP addresses for which a certificate is valid.
fn names_in(certificate: &CertificateDer<'_>) -> Vec<String> {
    let Ok((_, certificate)) = x509_parser::parse_x509_certificate(certificate) else {
        return vec![];
    };
    let Ok(Some(names)) = certificate.subject_alternative_name() else {
        return vec![];
    };
    let text = |name: &GeneralName<'_>| match name {
        GeneralName::DNSName(name) => Some((*name).to_owned()),
        GeneralName::IPAddress(bytes) => address(bytes).map(|address| address.to_string()),
        _ => None,
    };
    names.value.general_names.iter().filter_map(text).collect()
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    if let Ok(bytes) = <[u8; 4]>::try_from(bytes) {
        return Some(Ipv4Addr::from(bytes).into());
    }
    <[u8; 16]>::try_from(bytes)
        .ok()
        .map(|bytes| Ipv6Addr::from(bytes).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stable_name_is_preferred_over_a_machine_name() {
        let names = |list: &[&str]| list.iter().map(|name| (*name).to_owned()).collect();
        let table: &[(&[&str], Option<&str>)] = &[
            (&["cp-01", "kubernetes", "localhost"], Some("kubernetes")),
            (&["cp-01", "127.0.0.1"], Some("cp-01")),
            (&["*.example", "127.0.0.1"], Some("127.0.0.1")),
            (&["*.example"], None),
            (&[], None),
        ];
        for (list, expected) in table {
            assert_eq!(
                preferred_name(names(list)).as_deref(),
                *expected,
                "{list:?}"
            );
        }
    }
}
