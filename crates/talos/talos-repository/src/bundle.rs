//! New secrets of a cluster, as `talosctl gen secrets` makes them.

use std::time::{Duration, SystemTime};

use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE, Engine as _};
use nico_keys::{PrivateKey, pem, rsa_key};
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    KeyUsagePurpose,
};
use serde_json::{Value, json};

use crate::error::Error;

/// The life of the certificate authorities.
const TEN_YEARS: Duration = Duration::from_secs(10 * 365 * 24 * 3600);

/// As kubeadm's. talosctl takes 4096, and many times as long.
const RSA_BITS: usize = 2048;

type Made<T> = Result<T, Box<dyn std::error::Error>>;

/// The kind of key that signs the tokens of service accounts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ServiceAccountKey {
    /// RSA of 2048 bits. Some clouds accept tokens of no other kind.
    Rsa,
    /// ECDSA with P-256, as before Talos 1.7. It is made at once.
    Ecdsa,
}

/// A new bundle of secrets, in plain text, with the fields of `talosctl gen secrets`.
///
/// # Errors
/// If the system has no random numbers, or a clock before 1970.
pub fn generate_secrets(service_account: ServiceAccountKey) -> Result<Value, Error> {
    bundle(service_account).map_err(|error| Error::Generation(error.to_string()))
}

fn bundle(service_account: ServiceAccountKey) -> Made<Value> {
    let random = rand::random::<[u8; 32]>;
    let organization = |name, key| authority(DnType::OrganizationName, name, key);
    let service_account = match service_account {
        ServiceAccountKey::Rsa => rsa_key(RSA_BITS)?,
        ServiceAccountKey::Ecdsa => PrivateKey::ecdsa()?.pem,
    };
    Ok(json!({
        "cluster": {
            "id": BASE64_URL_SAFE.encode(random()),
            "secret": BASE64_STANDARD.encode(random()),
        },
        "secrets": {
            "bootstraptoken": token(),
            "secretboxencryptionsecret": BASE64_STANDARD.encode(random()),
        },
        "trustdinfo": {"token": token()},
        "certs": {
            "etcd": organization("etcd", PrivateKey::ecdsa()?)?,
            "k8s": organization("kubernetes", PrivateKey::ecdsa()?)?,
            "k8saggregator": authority(DnType::CommonName, "front-proxy", PrivateKey::ecdsa()?)?,
            "k8sserviceaccount": {"key": BASE64_STANDARD.encode(service_account)},
            "os": organization("talos", PrivateKey::ed25519()?)?,
        },
    }))
}

fn token() -> String {
    const LETTERS: &[u8] = b"abcdefghijklmnopqrstuvwxyz0123456789";
    let letter = |_| char::from(LETTERS[rand::random_range(..LETTERS.len())]);
    let word = |length| (0..length).map(letter).collect::<String>();
    format!("{}.{}", word(6), word(16))
}

fn authority(part: DnType, name: &str, key: PrivateKey) -> Made<Value> {
    let since = Duration::from_secs(SystemTime::UNIX_EPOCH.elapsed()?.as_secs());
    let now = rcgen::date_time_ymd(1970, 1, 1) + since;
    let mut parameters = CertificateParams::default();
    // The clocks of the machines may be behind this one.
    parameters.not_before = now - Duration::from_secs(3600);
    parameters.not_after = now + TEN_YEARS;
    parameters.distinguished_name = DistinguishedName::new();
    parameters.distinguished_name.push(part, name);
    parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    parameters.key_usages = vec![
        KeyUsagePurpose::DigitalSignature,
        KeyUsagePurpose::KeyCertSign,
    ];
    parameters.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ServerAuth,
        ExtendedKeyUsagePurpose::ClientAuth,
    ];
    let certificate = pem("CERTIFICATE", parameters.self_signed(&key.pair)?.der());
    let [certificate, key] = [certificate, key.pem].map(|pem| BASE64_STANDARD.encode(pem));
    Ok(json!({"crt": certificate, "key": key}))
}
