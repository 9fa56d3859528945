//! The authority of a cluster and a client certificate of it, in memory.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use rcgen::{
    CertificateParams, DistinguishedName, DnType, DnValue, ExtendedKeyUsagePurpose, Issuer,
    KeyPair, KeyUsagePurpose, PublicKeyData, SignatureAlgorithm,
};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, Signer};
use rustls::{RootCertStore, SignatureScheme};
use x509_parser::asn1_rs::Tag;
use x509_parser::prelude::X509Certificate;
use zeroize::Zeroizing;

/// The role that may do everything.
const ADMIN: &str = "os:admin";
/// How far the clock of a node may be behind ours for a certificate that is issued now.
const CLOCK_SKEW: Duration = Duration::from_hours(1);

/// The authority that nodes must belong to, and the certificate that is shown to them.
#[derive(Clone)]
pub struct Credentials {
    pub(crate) roots: Arc<RootCertStore>,
    pub(crate) identity: Arc<CertifiedKey>,
    roles: Vec<String>,
    expires: Timestamp,
}

/// Certificates or keys cannot be used. No variant quotes them.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CredentialsError {
    /// The named part is no certificate.
    #[error("{0} is not a PEM certificate")]
    Certificate(&'static str),
    /// The key is none, or of an unusual kind.
    #[error("the key is not an Ed25519, ECDSA or RSA private key in PEM format")]
    Key,
    /// The key is that of another certificate.
    #[error("the key does not match the certificate")]
    Mismatch,
    /// The client certificate is too old.
    #[error(
        "the client certificate expired on {}; generate a new talosconfig from the cluster's \
         secrets (`talosctl gen config --with-secrets FILE --output-types talosconfig`)",
        .0.strftime("%F at %R UTC")
    )]
    Expired(Timestamp),
    /// The authority cannot sign.
    #[error("cannot issue a client certificate: {0}")]
    Issue(String),
}

impl Credentials {
    /// From the authority's certificates, the client's certificate and its key, each as PEM.
    ///
    /// # Errors
    /// If one of them is none, the key is not the certificate's, or the certificate has expired.
    pub fn from_pem(ca: &[u8], certificate: &[u8], key: &[u8]) -> Result<Self, CredentialsError> {
        let chain = certificates(certificate, "the client certificate")?;
        Self::new(ca, certified(chain, private_key(key)?)?, Timestamp::now())
    }

    /// Issues credentials with the role `os:admin` from `certs.os` of a cluster's secrets, given as
    /// PEM. They are valid for `lifetime`, and exist in this process only.
    ///
    /// # Errors
    /// If the certificate or the key is none, or they do not belong together.
    pub fn issue(ca: &[u8], ca_key: &[u8], lifetime: Duration) -> Result<Self, CredentialsError> {
        let (certificate, key) = administrator(ca, ca_key, lifetime)?;
        let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
        let identity = certified(vec![certificate.into()], key)?;
        Self::new(ca, identity, Timestamp::now())
    }

    fn new(ca: &[u8], identity: CertifiedKey, now: Timestamp) -> Result<Self, CredentialsError> {
        let mut roots = RootCertStore::empty();
        for certificate in certificates(ca, "the CA certificate")? {
            let added = roots.add(certificate);
            added.map_err(|_| CredentialsError::Certificate("the CA certificate"))?;
        }
        let own = parse(&identity.cert[0], "the client certificate")?;
        let organizations = own.subject().iter_organization();
        let roles = organizations.filter_map(|role| Some(role.as_str().ok()?.to_owned()));
        let roles = roles.collect();
        let expires = Timestamp::from_second(own.validity().not_after.timestamp());
        let expires = expires.unwrap_or(Timestamp::MAX);
        if expires < now {
            return Err(CredentialsError::Expired(expires));
        }
        Ok(Self {
            roots: Arc::new(roots),
            identity: Arc::new(identity),
            roles,
            expires,
        })
    }

    /// The roles, such as `os:reader`: the organizations of the certificate.
    pub fn roles(&self) -> &[String] {
        &self.roles
    }

    /// Whether `os:admin` is among the roles.
    pub fn is_admin(&self) -> bool {
        self.roles.iter().any(|role| role == ADMIN)
    }

    /// The end of the certificate's validity.
    pub fn expires(&self) -> Timestamp {
        self.expires
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = formatter.debug_struct("Credentials");
        fields.field("roles", &self.roles);
        fields.field("expires", &self.expires);
        fields.finish_non_exhaustive()
    }
}

/// A new certificate with the role `os:admin`, valid for a year at most, and its key.
pub(crate) fn administrator(
    ca: &[u8],
    ca_key: &[u8],
    lifetime: Duration,
) -> Result<(rcgen::Certificate, KeyPair), CredentialsError> {
    let failed = |error: rcgen::Error| CredentialsError::Issue(error.to_string());
    let issuer = issuer(ca, ca_key)?;
    let now = Timestamp::now();
    let since_1970 = Duration::from_secs(now.as_second().unsigned_abs());
    let begin = rcgen::date_time_ymd(1970, 1, 1) + since_1970;
    let mut parameters = CertificateParams::default();
    parameters.not_before = begin - CLOCK_SKEW;
    parameters.not_after = begin + lifetime.min(Duration::from_hours(24 * 365));
    parameters.distinguished_name = DistinguishedName::new();
    (parameters.distinguished_name).push(DnType::OrganizationName, ADMIN);
    parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    // apid refuses a certificate with any other usage beside this one.
    parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    let key = KeyPair::generate_for(&rcgen::PKCS_ED25519).map_err(failed)?;
    let certificate = parameters.signed_by(&key, &issuer).map_err(failed)?;
    Ok((certificate, key))
}

fn certificates(
    pem: &[u8],
    part: &'static str,
) -> Result<Vec<CertificateDer<'static>>, CredentialsError> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    let all = all.ok().filter(|all| !all.is_empty());
    let all = all.ok_or(CredentialsError::Certificate(part))?;
    parse(&all[0], part)?;
    Ok(all)
}

fn parse<'a>(der: &'a [u8], part: &'static str) -> Result<X509Certificate<'a>, CredentialsError> {
    let parsed = x509_parser::parse_x509_certificate(der);
    Ok(parsed.map_err(|_| CredentialsError::Certificate(part))?.1)
}

fn private_key(pem: &[u8]) -> Result<PrivateKeyDer<'static>, CredentialsError> {
    // Talos writes PKCS #8 under a label of its own.
    let pem = str::from_utf8(pem).map_err(|_| CredentialsError::Key)?;
    let pem = Zeroizing::new(pem.replace("ED25519 PRIVATE KEY", "PRIVATE KEY"));
    PrivateKeyDer::from_pem_slice(pem.as_bytes()).map_err(|_| CredentialsError::Key)
}

fn certified(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<CertifiedKey, CredentialsError> {
    CertifiedKey::from_der(chain, key, &nico_tls::provider()).map_err(|error| match error {
        rustls::Error::InconsistentKeys(_) => CredentialsError::Mismatch,
        rustls::Error::InvalidCertificate(_) => CredentialsError::Certificate("the certificate"),
        _ => CredentialsError::Key,
    })
}

/// The key of an authority. It signs through rustls, which reads more forms of keys than rcgen.
struct AuthorityKey {
    signer: Box<dyn Signer>,
    public: Vec<u8>,
    algorithm: &'static SignatureAlgorithm,
}

impl PublicKeyData for AuthorityKey {
    fn der_bytes(&self) -> &[u8] {
        &self.public
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        self.algorithm
    }
}

impl rcgen::SigningKey for AuthorityKey {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, rcgen::Error> {
        let signature = self.signer.sign(message);
        signature.map_err(|_| rcgen::Error::RemoteKeyError)
    }
}

fn issuer(ca: &[u8], key: &[u8]) -> Result<Issuer<'static, AuthorityKey>, CredentialsError> {
    let authority = certified(certificates(ca, "the CA certificate")?, private_key(key)?)?;
    let certificate = parse(&authority.cert[0], "the CA certificate")?;
    let algorithms = [
        (SignatureScheme::ED25519, &rcgen::PKCS_ED25519),
        (
            SignatureScheme::ECDSA_NISTP256_SHA256,
            &rcgen::PKCS_ECDSA_P256_SHA256,
        ),
        (
            SignatureScheme::ECDSA_NISTP384_SHA384,
            &rcgen::PKCS_ECDSA_P384_SHA384,
        ),
        (SignatureScheme::RSA_PKCS1_SHA256, &rcgen::PKCS_RSA_SHA256),
    ];
    let key = algorithms.into_iter().find_map(|(scheme, algorithm)| {
        Some(AuthorityKey {
            signer: authority.key.choose_scheme(&[scheme])?,
            public: certificate.public_key().subject_public_key.data.to_vec(),
            algorithm,
        })
    });
    let unusual =
        || CredentialsError::Issue("the CA certificate has an unsupported subject name".to_owned());
    let mut parameters = CertificateParams::default();
    parameters.distinguished_name = subject(&certificate).ok_or_else(unusual)?;
    Ok(Issuer::new(parameters, key.ok_or(CredentialsError::Key)?))
}

/// The subject with its own types of strings: Go finds an issuer by the bytes of its name.
fn subject(certificate: &X509Certificate<'_>) -> Option<DistinguishedName> {
    let mut name = DistinguishedName::new();
    for attribute in certificate.subject().iter_attributes() {
        let oid: Vec<u64> = attribute.attr_type().iter()?.collect();
        let text = attribute.as_str().ok()?;
        let value = match attribute.attr_value().tag() {
            Tag::PrintableString => DnValue::PrintableString(text.try_into().ok()?),
            Tag::Ia5String => DnValue::Ia5String(text.try_into().ok()?),
            Tag::Utf8String => DnValue::Utf8String(text.to_owned()),
            _ => return None,
        };
        name.push(DnType::from_oid(&oid), value);
    }
    Some(name)
}
