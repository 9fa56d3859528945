//! The bundle of a cluster's secrets, as `talosctl gen secrets` writes it.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use nico_yaml as yaml;
use nico_yaml::{Error, Node, Origin};

/// The keys and tokens of a cluster. `Debug` shows none of them.
#[derive(Clone, PartialEq, Eq)]
pub struct Secrets {
    pub(crate) cluster_id: String,
    pub(crate) cluster_secret: String,
    pub(crate) bootstrap_token: String,
    pub(crate) encryption: Encryption,
    pub(crate) machine_token: String,
    pub(crate) os: CertificateAuthority,
    pub(crate) kubernetes: CertificateAuthority,
    pub(crate) aggregator: CertificateAuthority,
    pub(crate) etcd: CertificateAuthority,
    /// PEM.
    pub(crate) service_account_key: String,
}

/// The key of the Secrets in etcd.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Encryption {
    Secretbox(String),
    /// Of clusters that began before Talos 1.3.
    AesCbc(String),
}

/// A certificate authority with its key. `Debug` shows neither.
#[derive(Clone, PartialEq, Eq)]
pub struct CertificateAuthority {
    certificate: String,
    key: String,
}

impl CertificateAuthority {
    /// The certificate.
    pub fn certificate_pem(&self) -> &str {
        &self.certificate
    }

    /// The key. That of the `os` CA has the label `ED25519 PRIVATE KEY`.
    pub fn key_pem(&self) -> &str {
        &self.key
    }
}

impl Secrets {
    /// Reads a bundle that is not encrypted.
    pub fn parse(text: &str, file: &str) -> Result<Self, Error> {
        let documents = yaml::read(text, file, 1)?;
        Self::read(&documents.into_iter().next().unwrap_or_default(), file)
    }

    /// Reads a bundle that has been decrypted from `file`.
    pub fn from_value(value: &serde_json::Value, file: &str) -> Result<Self, Error> {
        Self::read(&Node::from_json(value, None), file)
    }

    /// The CA of the Talos API.
    pub fn os_ca(&self) -> &CertificateAuthority {
        &self.os
    }

    fn read(root: &Node, file: &str) -> Result<Self, Error> {
        let whole = Origin::new(file, 0);
        let wrong = |path: &str, problem: &str| {
            let origin = root.at(path).and_then(|node| node.origin.as_ref());
            Error::new(origin.or(Some(&whole)), format!("{path} {problem}"))
        };
        let text = |path: &str| match root.text_at(path) {
            None => Err(wrong(
                path,
                "is missing; use the file that `talosctl gen secrets` created for the cluster",
            )),
            Some(text) if text.starts_with("ENC[") => {
                Err(wrong(path, "is still encrypted with SOPS"))
            }
            Some(text) => Ok(text.to_owned()),
        };
        let pem = |path: &str| {
            let pem = decode(&text(path)?).filter(|pem| pem.contains("-----BEGIN "));
            pem.ok_or_else(|| wrong(path, "is not base64-encoded PEM"))
        };
        let authority = |name: &str| {
            Ok::<_, Error>(CertificateAuthority {
                certificate: pem(&format!("certs.{name}.crt"))?,
                key: pem(&format!("certs.{name}.key"))?,
            })
        };
        Ok(Self {
            cluster_id: text("cluster.id")?,
            cluster_secret: text("cluster.secret")?,
            bootstrap_token: text("secrets.bootstraptoken")?,
            encryption: (text("secrets.secretboxencryptionsecret").map(Encryption::Secretbox))
                .or_else(|error| {
                    let old = text("secrets.aescbcencryptionsecret");
                    old.map(Encryption::AesCbc).map_err(|_| error)
                })?,
            machine_token: text("trustdinfo.token")?,
            os: authority("os")?,
            kubernetes: authority("k8s")?,
            aggregator: authority("k8saggregator")?,
            etcd: authority("etcd")?,
            service_account_key: pem("certs.k8sserviceaccount.key")?,
        })
    }
}

impl fmt::Debug for Secrets {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Secrets").finish_non_exhaustive()
    }
}

impl fmt::Debug for CertificateAuthority {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("CertificateAuthority")
            .finish_non_exhaustive()
    }
}

/// The text in base64, which may be broken into lines.
pub(crate) fn decode(base64: &str) -> Option<String> {
    let bytes = STANDARD.decode(base64.replace(['\r', '\n'], "")).ok()?;
    String::from_utf8(bytes).ok()
}

pub(crate) fn encode(text: &str) -> String {
    STANDARD.encode(text)
}
