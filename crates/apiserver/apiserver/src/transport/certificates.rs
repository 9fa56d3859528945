//! The server's certificate authority, its own certificate and those of clients. The authority can
//! be kept in a directory, with the key that signs tokens.

use std::fs::DirBuilder;
use std::io;
use std::net::IpAddr;
use std::ops::Range;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use jiff::{
    Timestamp, ToSpan,
    civil::{Date, date},
    tz::TimeZone,
};
use nico_apiserver_storage::Cipher;
use nico_files::{Prepared, Readers};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, date_time_ymd,
};

use crate::access::MASTERS;

/// The administrator's name.
const ADMINISTRATOR: &str = "kubernetes-admin";
/// How long certificates last, in years.
const YEARS: i16 = 10;

/// The file that keeps certificates and keys, in the order of [`Kept`].
const FILE: &str = "certificates.pem";
/// The authority's name.
const AUTHORITY: &str = "nico-apiserver-ca";

/// Certificates could not be made or kept.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    /// One could not be made.
    #[error("cannot create the certificate of {subject}")]
    Make {
        /// Whose certificate.
        subject: String,
        /// Why.
        source: rcgen::Error,
    },
    /// The file that keeps them cannot be used.
    #[error("cannot store certificates in {}", file.display())]
    Keep {
        /// The file.
        file: PathBuf,
        /// Why.
        source: io::Error,
    },
    /// The file holds something else.
    #[error(
        "{} does not contain the certificates of an API server; remove it to get new ones",
        .0.display()
    )]
    Foreign(PathBuf),
}

/// What outlives a server: who signs certificates, and what signs tokens.
struct Kept {
    authority: Pair,
    token_key: String,
}

/// A certificate and its key.
#[derive(Clone)]
pub(crate) struct Pair {
    /// PEM.
    pub certificate: String,
    /// PEM.
    pub key: String,
}

impl std::fmt::Debug for Pair {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Pair")
            .field("certificate", &self.certificate)
            .finish_non_exhaustive()
    }
}

/// All that a server needs.
pub(crate) struct Certificates {
    /// The authority's certificate, PEM.
    pub authority: String,
    /// The server's.
    pub server: Pair,
    /// The key that signs tokens of ServiceAccounts, PEM.
    pub token_key: String,
    issuer: Issuer<'static, KeyPair>,
}

impl std::fmt::Debug for Certificates {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Certificates")
            .field("authority", &self.authority)
            .field("server", &self.server)
            .finish_non_exhaustive()
    }
}

impl Certificates {
    /// Makes certificates for a server with these names and addresses.
    ///
    /// # Errors
    /// If a name cannot be in a certificate.
    pub(crate) fn make(names: &[String]) -> Result<Self, CertificateError> {
        Self::of(Kept::make()?, names)
    }

    /// Makes the server's certificate; authority and key of tokens are those in a directory, and
    /// are put there if there are none.
    ///
    /// # Errors
    /// If a name cannot be in a certificate, or the directory cannot be used.
    pub(crate) fn keep(
        directory: &Path,
        names: &[String],
        cipher: Option<&dyn Cipher>,
    ) -> Result<Self, CertificateError> {
        let file = directory.join(FILE);
        let failed = |source| CertificateError::Keep {
            file: file.clone(),
            source,
        };
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(directory)
            .map_err(failed)?;
        if !file.exists() {
            let made = Kept::make()?;
            let content = encode(&file, made.to_pem(), cipher);
            match Prepared::new(&file, content, Readers::Owner).and_then(Prepared::create) {
                // Another server was faster, so its certificates count.
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                written => written.map_err(failed)?,
            }
        }
        let text = read(&file, cipher).map_err(failed)?;
        let kept = Kept::from_pem(&text).ok_or(CertificateError::Foreign(file))?;
        Self::of(kept, names)
    }

    fn of(kept: Kept, names: &[String]) -> Result<Self, CertificateError> {
        let mut server = CertificateParams::new(names).map_err(failed("the server"))?;
        limit(&mut server, &usual_life());
        server
            .distinguished_name
            .push(DnType::CommonName, "kube-apiserver");
        server.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        let key = KeyPair::from_pem(&kept.authority.key).map_err(failed(AUTHORITY))?;
        let parameters = authority().map_err(failed(AUTHORITY))?;
        // With the same key and name, a renewed authority accepts the same certificates.
        let authority = match is_valid_now(&kept.authority.certificate) {
            true => kept.authority.certificate,
            false => (parameters.self_signed(&key).map_err(failed(AUTHORITY))?).pem(),
        };
        let issuer = Issuer::new(parameters, key);
        Ok(Self {
            authority,
            server: sign(&server, &issuer).map_err(failed("the server"))?,
            token_key: kept.token_key,
            issuer,
        })
    }

    /// Goes on with the server's certificate of an earlier start, which browsers remember, if it has the
    /// same names and authority, and is valid. Else the new one takes its place in the file.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub(crate) fn keep_server(
        &mut self,
        file: &Path,
        names: &[String],
        cipher: Option<&dyn Cipher>,
    ) -> Result<(), CertificateError> {
        const KEY: &str = "-----BEGIN PRIVATE KEY";
        let heading = format!("{}\n{}", names.join(" "), self.authority);
        let kept = read(file, cipher).unwrap_or_default();
        if let Some((certificate, key)) = kept
            .strip_prefix(&heading)
            .and_then(|it| it.split_once(KEY))
            .filter(|(certificate, _)| is_valid_now(certificate))
        {
            self.server = Pair {
                certificate: certificate.to_owned(),
                key: format!("{KEY}{key}"),
            };
            return Ok(());
        }
        let text = format!("{heading}{}{}", self.server.certificate, self.server.key);
        nico_files::write_private(file, &encode(file, text, cipher)).map_err(|source| {
            CertificateError::Keep {
                file: file.to_owned(),
                source,
            }
        })
    }

    /// The administrator's certificate.
    ///
    /// # Errors
    /// If the system has no randomness.
    pub(crate) fn administrator(&self) -> Result<Pair, CertificateError> {
        self.client(ADMINISTRATOR, &[MASTERS])
    }

    /// A client's certificate: the user is its common name, the groups are its organizations.
    ///
    /// # Errors
    /// If a name cannot be in a certificate.
    pub(crate) fn client(&self, user: &str, groups: &[&str]) -> Result<Pair, CertificateError> {
        // From yesterday, for clocks that are behind.
        self.client_during(
            user,
            groups,
            &(today().saturating_sub(1.day())..usual_life().end),
        )
    }

    /// A client's certificate that is good from the start of the first day to that of the last.
    ///
    /// # Errors
    /// If a name cannot be in a certificate.
    pub(crate) fn client_during(
        &self,
        user: &str,
        groups: &[&str],
        days: &Range<Date>,
    ) -> Result<Pair, CertificateError> {
        let make = || {
            let mut client = parameters(user)?;
            limit(&mut client, days);
            for group in groups {
                let organization = DnType::OrganizationName;
                client.distinguished_name.push(organization, *group);
            }
            client.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
            sign(&client, &self.issuer)
        };
        make().map_err(failed(user))
    }
}

impl Kept {
    fn make() -> Result<Self, CertificateError> {
        let key =
            KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(failed(AUTHORITY))?;
        let certificate = authority().and_then(|authority| authority.self_signed(&key));
        let token_key =
            KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(failed("tokens"))?;
        Ok(Self {
            authority: Pair {
                certificate: certificate.map_err(failed(AUTHORITY))?.pem(),
                key: key.serialize_pem(),
            },
            token_key: token_key.serialize_pem(),
        })
    }

    fn to_pem(&self) -> String {
        let Self {
            authority,
            token_key,
        } = self;
        [&authority.certificate, &authority.key, token_key]
            .map(|pem| pem.trim_end())
            .join("\n")
    }

    fn from_pem(text: &str) -> Option<Self> {
        const BEGIN: &str = "-----BEGIN ";
        let mut parts = text
            .split(BEGIN)
            .skip(1)
            .map(|part| format!("{BEGIN}{}\n", part.trim_end()));
        let (certificate, key, token_key) = (parts.next()?, parts.next()?, parts.next()?);
        let is_whole = certificate.starts_with("-----BEGIN CERTIFICATE")
            && KeyPair::from_pem(&key).is_ok()
            && KeyPair::from_pem(&token_key).is_ok();
        is_whole.then_some(Self {
            authority: Pair { certificate, key },
            token_key,
        })
    }
}

fn encode(file: &Path, text: String, cipher: Option<&dyn Cipher>) -> Vec<u8> {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    match cipher {
        Some(cipher) => cipher.encrypt(&name, text.as_bytes()),
        None => text.into_bytes(),
    }
}

fn read(file: &Path, cipher: Option<&dyn Cipher>) -> io::Result<String> {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let content = match cipher {
        Some(cipher) => cipher.decrypt(&name, &std::fs::read(file)?)?,
        None => std::fs::read(file)?,
    };
    String::from_utf8(content).map_err(io::Error::other)
}

fn failed(subject: &str) -> impl Fn(rcgen::Error) -> CertificateError {
    let subject = subject.to_owned();
    move |source| CertificateError::Make {
        subject: subject.clone(),
        source,
    }
}

fn authority() -> Result<CertificateParams, rcgen::Error> {
    let mut authority = parameters(AUTHORITY)?;
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    authority.key_usages = vec![
        KeyUsagePurpose::KeyCertSign,
        KeyUsagePurpose::DigitalSignature,
    ];
    Ok(authority)
}

fn parameters(name: &str) -> Result<CertificateParams, rcgen::Error> {
    let mut parameters = CertificateParams::new(Vec::<String>::new())?;
    limit(&mut parameters, &usual_life());
    parameters.distinguished_name = rcgen::DistinguishedName::new();
    parameters.distinguished_name.push(DnType::CommonName, name);
    Ok(parameters)
}

/// From 1970 and for some years, even if this clock is wrong now or will be.
fn usual_life() -> Range<Date> {
    let end = today().max(date(2027, 1, 1));
    date(1970, 1, 1)..end.saturating_add(i64::from(YEARS).years())
}

fn today() -> Date {
    Timestamp::now().to_zoned(TimeZone::UTC).date()
}

fn is_valid_now(certificate: &str) -> bool {
    x509_parser::pem::parse_x509_pem(certificate.as_bytes())
        .is_ok_and(|(_, pem)| pem.parse_x509().is_ok_and(|it| it.validity().is_valid()))
}

fn limit(parameters: &mut CertificateParams, days: &Range<Date>) {
    let day = |date: Date| {
        let number = |n: i8| u8::try_from(n).unwrap_or(1);
        // The 29th of February does not exist in every year.
        date_time_ymd(
            date.year().into(),
            number(date.month()),
            number(date.day()).min(28),
        )
    };
    parameters.not_before = day(days.start);
    parameters.not_after = day(days.end);
    parameters.key_usages = vec![
        KeyUsagePurpose::DigitalSignature,
        KeyUsagePurpose::KeyEncipherment,
    ];
    parameters.use_authority_key_identifier_extension = true;
}

fn sign(
    parameters: &CertificateParams,
    issuer: &Issuer<'_, KeyPair>,
) -> Result<Pair, rcgen::Error> {
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let certificate = parameters.signed_by(&key, issuer)?;
    Ok(Pair {
        certificate: certificate.pem(),
        key: key.serialize_pem(),
    })
}

/// The names that every server has beside those that it is given.
pub(crate) fn usual_names(address: IpAddr) -> Vec<String> {
    let mut names: Vec<String> = [
        "localhost",
        "kubernetes",
        "kubernetes.default",
        "127.0.0.1",
        "::1",
    ]
    .map(str::to_owned)
    .to_vec();
    if !address.is_unspecified() && !names.contains(&address.to_string()) {
        names.push(address.to_string());
    }
    names
}

#[cfg(test)]
mod tests {
    use rustls::pki_types::CertificateDer;
    use rustls::pki_types::pem::PemObject;
    use x509_parser::extensions::GeneralName;

    use super::*;

    #[test]
    fn the_server_has_all_names_and_addresses() {
        let mut names = usual_names([10, 0, 0, 7].into());
        names.push("api.example.com".to_owned());
        let certificates = Certificates::make(&names).unwrap();
        let der = CertificateDer::from_pem_slice(certificates.server.certificate.as_bytes());
        let der = der.unwrap();
        let (_, certificate) = x509_parser::parse_x509_certificate(&der).unwrap();
        let alternatives = certificate.subject_alternative_name().unwrap().unwrap();
        let has = |wanted: GeneralName<'_>| alternatives.value.general_names.contains(&wanted);
        assert!(has(GeneralName::DNSName("api.example.com")));
        assert!(has(GeneralName::DNSName("localhost")));
        assert!(has(GeneralName::IPAddress(&[127, 0, 0, 1])));
        assert!(has(GeneralName::IPAddress(&[10, 0, 0, 7])));
    }

    #[test]
    fn certificates_from_a_wrong_clock_are_renewed() {
        for year in [1970, 2200] {
            let days = date(year, 1, 1)..date(year + 10, 1, 1);
            let (mut kept, mut parameters) = (Kept::make().unwrap(), authority().unwrap());
            limit(&mut parameters, &days);
            let key = KeyPair::from_pem(&kept.authority.key).unwrap();
            kept.authority.certificate = parameters.self_signed(&key).unwrap().pem();
            let mut certificates = Certificates::of(kept, &[]).unwrap();
            assert!(is_valid_now(&certificates.authority));

            let file = tempfile::NamedTempFile::new().unwrap();
            let wrong = certificates.client_during("server", &[], &days).unwrap();
            for server in [wrong, certificates.server.clone()] {
                certificates.server = server;
                certificates.keep_server(file.path(), &[], None).unwrap();
            }
            assert!(is_valid_now(&certificates.server.certificate));
        }
    }

    #[test]
    fn a_name_that_cannot_be_in_a_certificate_is_an_error() {
        assert!(Certificates::make(&["ümlaut".to_owned()]).is_err());
    }

    #[test]
    fn keys_are_not_shown_when_debugging() {
        let certificates = Certificates::make(&["localhost".to_owned()]).unwrap();
        assert!(!format!("{certificates:?}").contains("PRIVATE KEY"));
    }

    #[test]
    fn kept_certificates_are_those_of_the_first_start() {
        use std::os::unix::fs::PermissionsExt;
        let folder = tempfile::tempdir().unwrap();
        let names = ["localhost".to_owned()];
        let first = Certificates::keep(folder.path(), &names, None).unwrap();
        let second = Certificates::keep(folder.path(), &names, None).unwrap();
        assert_eq!(first.authority, second.authority);
        assert_eq!(first.token_key, second.token_key);
        let file = folder.path().join(FILE);
        assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
        std::fs::write(&file, "something else").unwrap();
        let refused = Certificates::keep(folder.path(), &names, None);
        assert!(matches!(refused, Err(CertificateError::Foreign(_))));
    }
}
