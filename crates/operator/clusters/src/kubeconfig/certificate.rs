//! Chooses the `tls-server-name` against which an API server's certificate is verified.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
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
    let roots = roots(authority).ok_or(CertificateNameError::Authority)?;
    let seen = Arc::new(OnceLock::new());
    let record = Arc::clone(&seen);
    let config = nico_tls::client(move |shown| {
        shown.check_issuer(&roots)?;
        record.get_or_init(|| match shown.check_name() {
            Ok(()) => NameMatch::Host,
            Err(_) => NameMatch::OtherNames(names_in(shown.certificate)),
        });
        Ok(())
    });
    let connector = TlsConnector::from(Arc::new(config.with_no_client_auth()));
    let connecting = async {
        let stream = TcpStream::connect((host, port)).await?;
        connector.connect(name, stream).await
    };
    let connected = tokio::time::timeout(deadline, connecting)
        .await
        .map_err(|_| CertificateNameError::TimedOut {
            address: address.clone(),
            deadline,
        })?;
    // A server that requires a client certificate aborts the handshake only after presenting its
    // own certificate, so a failed connection can still yield the name.
    match (seen.get().cloned(), connected) {
        (Some(NameMatch::Host), _) => Ok(None),
        (Some(NameMatch::OtherNames(names)), _) => preferred_name(names)
            .map(Some)
            .ok_or(CertificateNameError::NoUsableName { address }),
        (None, Err(source)) => Err(CertificateNameError::Connect { address, source }),
        (None, Ok(_)) => Err(CertificateNameError::NoUsableName { address }),
    }
}

fn roots(authority: &str) -> Option<RootCertStore> {
    let (pem, mut roots) = (
        STANDARD.decode(authority.trim()).ok()?,
        RootCertStore::empty(),
    );
    for certificate in CertificateDer::pem_slice_iter(&pem) {
        roots.add(certificate.ok()?).ok()?;
    }
    (!roots.is_empty()).then_some(roots)
}

fn preferred_name(names: Vec<String>) -> Option<String> {
    let stable = STABLE_NAMES
        .iter()
        .find(|stable| names.iter().any(|name| name == *stable))
        .map(|stable| (*stable).to_owned());
    stable.or_else(|| names.into_iter().find(|name| !name.contains('*')))
}

#[derive(Clone, Debug)]
enum NameMatch {
    Host,
    OtherNames(Vec<String>),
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
