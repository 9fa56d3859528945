//! The webhook's certificate. It is self-signed, and does not expire: deleting its Secret replaces it.

use std::collections::BTreeMap;
use std::sync::Arc;

use k8s_openapi::ByteString;
use k8s_openapi::api::admissionregistration::v1::WebhookClientConfig;
use rustls::ServerConfig;
use rustls::client::verify_server_name;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::ParsedCertificate;
use tokio_rustls::TlsAcceptor;

const CERTIFICATE: &str = "tls.crt";
const KEY: &str = "tls.key";

/// The data of a Secret of the type `kubernetes.io/tls`.
pub(crate) type Data = BTreeMap<String, ByteString>;

pub(crate) struct Certificate {
    pub(crate) pem: ByteString,
    pub(crate) acceptor: TlsAcceptor,
}

impl Certificate {
    /// Returns `None` unless `data` has a certificate for all `hosts`, and its key.
    pub(crate) fn load(data: &Data, hosts: &[String]) -> Option<Self> {
        let pem = data.get(CERTIFICATE)?.clone();
        let certificate = CertificateDer::from_pem_slice(&pem.0).ok()?;
        let parsed = ParsedCertificate::try_from(&certificate).ok()?;
        for host in hosts {
            verify_server_name(&parsed, &ServerName::try_from(host.as_str()).ok()?).ok()?;
        }
        let key = PrivateKeyDer::from_pem_slice(&data.get(KEY)?.0).ok()?;
        let provider = Arc::new(nico_tls::provider());
        let builder = ServerConfig::builder_with_provider(provider);
        let builder = builder.with_safe_default_protocol_versions().ok()?;
        let config = builder
            .with_no_client_auth()
            .with_single_cert(vec![certificate], key);
        let acceptor = Arc::new(config.ok()?).into();
        Some(Self { pem, acceptor })
    }
}

pub(crate) fn generate(hosts: &[String]) -> Result<Data, rcgen::Error> {
    let pair = rcgen::generate_simple_self_signed(hosts)?;
    let entries = [
        (CERTIFICATE, pair.cert.pem()),
        (KEY, pair.signing_key.serialize_pem()),
    ];
    Ok(Data::from(entries.map(|(name, pem)| {
        (name.to_owned(), ByteString(pem.into()))
    })))
}

/// Returns the name that the API server expects in the certificate.
pub(crate) fn host(target: &WebhookClientConfig) -> Option<String> {
    if let Some(service) = &target.service {
        return Some(format!("{}.{}.svc", service.name, service.namespace));
    }
    let url: hyper::Uri = target.url.as_ref()?.parse().ok()?;
    Some(url.host()?.trim_matches(['[', ']']).to_owned())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_certificate_serves_only_its_own_host_with_its_own_key() {
        let targets = [
            json!({"service": {"name": "a", "namespace": "b"}}),
            json!({"url": "https://nico.example:9443/validate"}),
            json!({"url": "https://192.0.2.1/validate"}),
            json!({"url": "https://[2001:db8::1]:9443/validate"}),
        ];
        let hosts = targets.map(|it| [host(&serde_json::from_value(it).unwrap()).unwrap()]);
        assert_eq!(hosts[0], ["a.b.svc"]);
        for own in &hosts {
            let mut data = generate(own).unwrap();
            for other in &hosts {
                assert_eq!(Certificate::load(&data, other).is_some(), other == own);
            }
            data.insert(KEY.to_owned(), generate(own).unwrap()[KEY].clone());
            assert!(Certificate::load(&data, own).is_none());
        }
    }
}
