//! The certificate authorities of a cluster and what they sign, as `pkg/daemons/control/deps` of
//! k3s-io/k3s makes them.

use std::fs;
use std::path::Path;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, date_time_ymd,
};

use crate::state::{StateError, file_error};

/// How long authorities and the certificates of clients are good, in years.
const AUTHORITY_YEARS: i64 = 10;
const CLIENT_YEARS: i64 = 1;

/// Why a certificate cannot be made.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CertificateError {
    #[error("cannot make a certificate: {0}")]
    Make(#[from] rcgen::Error),
    #[error(transparent)]
    File(#[from] StateError),
}

/// Whom an authority vouches for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    Servers,
    Clients,
    EtcdServers,
    EtcdPeers,
    /// k0s has one authority for Kubernetes and one for etcd.
    K0s,
    K0sEtcd,
}

impl Kind {
    /// Those of k3s.
    pub(crate) const ALL: [Self; 4] = [
        Self::Servers,
        Self::Clients,
        Self::EtcdServers,
        Self::EtcdPeers,
    ];

    fn name(self) -> &'static str {
        match self {
            Self::Servers => "k3s-server-ca",
            Self::Clients => "k3s-client-ca",
            Self::EtcdServers => "etcd-server-ca",
            Self::EtcdPeers => "etcd-peer-ca",
            Self::K0s => "kubernetes-ca",
            Self::K0sEtcd => "etcd-ca",
        }
    }

    /// The names of the files with its certificate and its key.
    pub(crate) fn files(self) -> [&'static str; 2] {
        match self {
            Self::Servers => ["server-ca.crt", "server-ca.key"],
            Self::Clients => ["client-ca.crt", "client-ca.key"],
            Self::EtcdServers => ["etcd/server-ca.crt", "etcd/server-ca.key"],
            Self::EtcdPeers => ["etcd/peer-ca.crt", "etcd/peer-ca.key"],
            Self::K0s => ["ca.crt", "ca.key"],
            Self::K0sEtcd => ["etcd/ca.crt", "etcd/ca.key"],
        }
    }
}

/// A certificate and its key, in PEM.
#[derive(Clone)]
pub(crate) struct Pair {
    pub(crate) certificate: String,
    pub(crate) key: String,
}

/// Who signs certificates.
pub(crate) struct Authority {
    /// Its own certificate, in PEM.
    pub(crate) certificate: String,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    /// Reads an authority from a folder, where it is made if it is not there.
    pub(crate) fn keep(folder: &Path, kind: Kind) -> Result<Self, CertificateError> {
        let [certificate, key] = kind.files().map(|file| folder.join(file));
        if !key.exists() {
            let pair = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
            let made = parameters(kind)?.self_signed(&pair)?;
            write(&certificate, &made.pem())?;
            write(&key, &pair.serialize_pem())?;
        }
        let read = |path: &Path| fs::read_to_string(path).map_err(file_error("read", path));
        Ok(Self {
            issuer: Issuer::new(parameters(kind)?, KeyPair::from_pem(&read(&key)?)?),
            certificate: read(&certificate)?,
        })
    }

    /// The certificate of a server with these names and addresses.
    pub(crate) fn server(&self, names: Vec<String>) -> Result<Pair, CertificateError> {
        let mut server = CertificateParams::new(names)?;
        server.distinguished_name = named("k3s");
        server.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        self.sign(server)
    }

    /// A certificate for both ends of a connection, as etcd needs it.
    pub(crate) fn peer(&self, names: Vec<String>) -> Result<Pair, CertificateError> {
        let mut peer = CertificateParams::new(names)?;
        peer.distinguished_name = named("etcd");
        peer.extended_key_usages = vec![
            ExtendedKeyUsagePurpose::ServerAuth,
            ExtendedKeyUsagePurpose::ClientAuth,
        ];
        self.sign(peer)
    }

    /// The certificate of a client: the user is its common name, the group its organization.
    pub(crate) fn client(&self, user: &str, group: &str) -> Result<Pair, CertificateError> {
        let mut client = CertificateParams::new(Vec::new())?;
        client.distinguished_name = named(user);
        client
            .distinguished_name
            .push(DnType::OrganizationName, group);
        client.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
        self.sign(client)
    }

    fn sign(&self, mut parameters: CertificateParams) -> Result<Pair, CertificateError> {
        limit(&mut parameters, CLIENT_YEARS);
        parameters.use_authority_key_identifier_extension = true;
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let certificate = parameters.signed_by(&key, &self.issuer)?;
        Ok(Pair {
            certificate: certificate.pem(),
            key: key.serialize_pem(),
        })
    }
}

fn parameters(kind: Kind) -> Result<CertificateParams, rcgen::Error> {
    let mut authority = CertificateParams::new(Vec::new())?;
    authority.distinguished_name = named(kind.name());
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    authority.key_usages = vec![
        KeyUsagePurpose::KeyCertSign,
        KeyUsagePurpose::DigitalSignature,
    ];
    limit(&mut authority, AUTHORITY_YEARS);
    Ok(authority)
}

fn named(name: &str) -> DistinguishedName {
    let mut subject = DistinguishedName::new();
    subject.push(DnType::CommonName, name);
    subject
}

/// From yesterday, for clocks that are behind.
fn limit(parameters: &mut CertificateParams, years: i64) {
    let yesterday = Timestamp::now().to_zoned(TimeZone::UTC).date();
    let yesterday = yesterday.saturating_sub(1.day());
    let day = |years| {
        let date = yesterday.saturating_add(jiff::Span::new().years(years));
        let number = |it: i8| u8::try_from(it).unwrap_or(1);
        // The 29th of February does not exist in every year.
        date_time_ymd(
            date.year().into(),
            number(date.month()),
            number(date.day()).min(28),
        )
    };
    parameters.not_before = day(0);
    parameters.not_after = day(years);
}

/// Writes a file that only its owner can read.
pub(crate) fn write(path: &Path, text: &str) -> Result<(), StateError> {
    use std::io::Write;
    use std::os::unix::fs::OpenOptionsExt;
    let write = || {
        if let Some(folder) = path.parent() {
            fs::create_dir_all(folder)?;
        }
        let mut options = fs::OpenOptions::new();
        let options = options.write(true).create(true).truncate(true).mode(0o600);
        options.open(path)?.write_all(text.as_bytes())
    };
    write().map_err(file_error("write", path))
}

/// A kubeconfig as k3s writes it, in YAML.
pub(crate) fn kubeconfig(server: &str, authority: &str, client: &Pair) -> String {
    let encode = |pem: &str| BASE64_STANDARD.encode(pem);
    format!(
        "apiVersion: v1\n\
         clusters:\n\
         - cluster:\n    \
             certificate-authority-data: {}\n    \
             server: {server}\n  \
           name: default\n\
         contexts:\n\
         - context:\n    \
             cluster: default\n    \
             user: default\n  \
           name: default\n\
         current-context: default\n\
         kind: Config\n\
         users:\n\
         - name: default\n  \
           user:\n    \
             client-certificate-data: {}\n    \
             client-key-data: {}\n",
        encode(authority),
        encode(&client.certificate),
        encode(&client.key),
    )
}
