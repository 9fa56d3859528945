//! Certificates of the Talos API and of Kubernetes, and talosconfigs.

use std::net::Ipv4Addr;
use std::time::{Duration, SystemTime};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use nico_keys::PrivateKey;
use rcgen::{
    CertificateParams, DistinguishedName, DnType, DnValue, ExtendedKeyUsagePurpose, Issuer,
    KeyPair, KeyUsagePurpose,
};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use x509_parser::asn1_rs::Tag;

use super::model::Authority;

pub(super) type Error = Box<dyn std::error::Error + Send + Sync>;

pub(super) const YEAR: Duration = Duration::from_secs(365 * 24 * 3600);

/// The label under which Talos keeps PKCS#8 of ED25519.
const ED25519: &str = "ED25519 PRIVATE KEY";

/// The group of Kubernetes' administrators.
pub(super) const MASTERS: &str = "system:masters";

/// A certificate and its key, in PEM as Talos writes it.
pub(super) struct Identity {
    pub certificate: String,
    pub key: String,
}

impl Identity {
    pub(super) fn for_tls(
        &self,
    ) -> Result<(CertificateDer<'static>, PrivateKeyDer<'static>), Error> {
        let key = self.key.replace(ED25519, "PRIVATE KEY");
        Ok((
            CertificateDer::from_pem_slice(self.certificate.as_bytes())?,
            PrivateKeyDer::from_pem_slice(key.as_bytes())?,
        ))
    }
}

/// A key as a configuration has it. ring reads SEC 1 only inside PKCS#8 (RFC 5208).
fn key_pair(key: &str) -> Result<KeyPair, Error> {
    let pem = String::from_utf8(BASE64_STANDARD.decode(key)?)?.replace(ED25519, "PRIVATE KEY");
    let PrivateKeyDer::Sec1(key) = PrivateKeyDer::from_pem_slice(pem.as_bytes())? else {
        return Ok(KeyPair::from_pem(&pem)?);
    };
    let key = key.secret_sec1_der();
    let head = b"\x02\x01\x00\x30\x13\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\
        \x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07\x04";
    let content = [&head[..], &[u8::try_from(key.len())?], key].concat();
    let der = [&[0x30, 0x81, u8::try_from(content.len())?], &content[..]].concat();
    Ok(KeyPair::try_from(der.as_slice())?)
}

/// For a certificate that is good from a minute ago, and has no subject yet.
pub(super) fn parameters(names: &[String], life: Duration) -> Result<CertificateParams, Error> {
    let mut parameters = CertificateParams::new(names)?;
    let since = SystemTime::UNIX_EPOCH.elapsed()?;
    let now = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(since.as_secs());
    parameters.not_before = now - Duration::from_secs(60);
    parameters.not_after = now + life.min(100 * YEAR);
    parameters.distinguished_name = DistinguishedName::new();
    parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    Ok(parameters)
}

/// A certificate as a configuration has it: base64 of PEM.
pub(super) fn decode(certificate: &str) -> Result<CertificateDer<'static>, Error> {
    let pem = BASE64_STANDARD.decode(certificate)?;
    Ok(CertificateDer::from_pem_slice(&pem)?)
}

/// Verifiers compare names byte by byte, so the types of the strings are kept.
fn issuer(authority: &Authority) -> Result<Issuer<'static, KeyPair>, Error> {
    let der = decode(&authority.certificate)?;
    let (_, certificate) = x509_parser::parse_x509_certificate(&der)?;
    let mut parameters = parameters(&[], YEAR)?;
    for attribute in certificate.subject().iter_attributes() {
        let oid: Vec<u64> = attribute.attr_type().iter().into_iter().flatten().collect();
        let value = match attribute.attr_value().tag() {
            Tag::PrintableString => DnValue::PrintableString(attribute.as_str()?.try_into()?),
            _ => DnValue::Utf8String(attribute.as_str()?.to_owned()),
        };
        (parameters.distinguished_name).push(DnType::from_oid(&oid), value);
    }
    Ok(Issuer::new(parameters, key_pair(&authority.key)?))
}

fn issue(parameters: &CertificateParams, authority: Option<&Authority>) -> Result<Identity, Error> {
    let PrivateKey { pair, pem: key } = PrivateKey::ed25519()?;
    let certificate = match authority {
        Some(authority) => parameters.signed_by(&pair, &issuer(authority)?)?,
        None => parameters.self_signed(&pair)?,
    };
    let certificate = certificate.pem();
    Ok(Identity { certificate, key })
}

/// The certificate of an apid or an API server; in maintenance mode there is no authority.
pub(super) fn server(authority: Option<&Authority>, names: &[String]) -> Result<Identity, Error> {
    let mut parameters = parameters(names, YEAR)?;
    let name = authority.map_or("maintenance-service.talos.dev", |_| "apid");
    parameters.distinguished_name.push(DnType::CommonName, name);
    parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    issue(&parameters, authority)
}

/// The certificate of a client, whose organization is its role.
pub(super) fn client(authority: &Authority, role: &str, life: Duration) -> Result<Identity, Error> {
    let mut parameters = parameters(&[], life)?;
    (parameters.distinguished_name).push(DnType::OrganizationName, role);
    parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    issue(&parameters, Some(authority))
}

/// The certificate in a kubeconfig.
pub(super) fn administrator(authority: &Authority) -> Result<Identity, Error> {
    let PrivateKey { pair, pem: key } = PrivateKey::ecdsa()?;
    let mut parameters = parameters(&[], YEAR)?;
    (parameters.distinguished_name).push(DnType::OrganizationName, MASTERS);
    (parameters.distinguished_name).push(DnType::CommonName, "admin");
    parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    let certificate = parameters.signed_by(&pair, &issuer(authority)?)?.pem();
    Ok(Identity { certificate, key })
}

pub(super) fn talosconfig(
    name: &str,
    authority: &Authority,
    client: &Identity,
    endpoints: &[Ipv4Addr],
    nodes: &[Ipv4Addr],
) -> String {
    format!(
        "context: {name}\ncontexts:\n    {name}:\n        endpoints: {endpoints:?}\n        \
         nodes: {nodes:?}\n        ca: {}\n        crt: {}\n        key: {}\n",
        authority.certificate,
        BASE64_STANDARD.encode(&client.certificate),
        BASE64_STANDARD.encode(&client.key),
    )
}
