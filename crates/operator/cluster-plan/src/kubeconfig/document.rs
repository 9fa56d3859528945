//! A kubeconfig that is known to be usable.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use k8s_openapi::ByteString;
use kube::config::{AuthInfo, Cluster};
use nico_api::names::MachineName;
use x509_parser::pem::Pem;

use super::parts::{DocumentError, Parts, parse};
use super::validity::Validity;
use crate::naming::incarnation;

/// A kubeconfig that was read from a machine and rewritten to work from the operator's host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Kubeconfig {
    pub(super) contents: Contents,
    pub(super) machine: MachineName,
}

/// The text of a kubeconfig, with its CA and validity period. `Debug` omits the text.
#[derive(Clone, PartialEq, Eq)]
pub struct Contents {
    text: String,
    ca: String,
    validity: Option<Validity>,
}

impl Kubeconfig {
    /// The text, for the Secret and for a client.
    pub fn text(&self) -> &str {
        &self.contents.text
    }

    /// The kubeconfig's contents.
    pub fn contents(&self) -> &Contents {
        &self.contents
    }

    /// The machine that the kubeconfig was read from.
    pub fn machine(&self) -> &MachineName {
        &self.machine
    }

    /// Replaces the contents, for tests.
    pub fn with(self, contents: Contents) -> Self {
        Self { contents, ..self }
    }

    /// The text as the value of a Secret.
    pub fn to_bytes(&self) -> ByteString {
        ByteString(self.contents.text.clone().into_bytes())
    }
}

impl Contents {
    /// Parses a kubeconfig that is stored in a Secret.
    ///
    /// # Errors
    /// If the kubeconfig is invalid, or works only on the machine that it came from.
    pub fn read(text: &str) -> Result<Self, DocumentError> {
        let parts = Parts::of(&parse(text)?)?;
        Ok(Self::of(text.to_owned(), &parts.cluster, &parts.user))
    }

    /// Replaces the validity period, for tests.
    pub(crate) fn with_validity(self, validity: Option<Validity>) -> Self {
        Self { validity, ..self }
    }

    pub(super) fn of(text: String, cluster: &Cluster, user: &AuthInfo) -> Self {
        let certificate = user.client_certificate_data.as_deref();
        Self {
            text,
            ca: cluster
                .certificate_authority_data
                .clone()
                .unwrap_or_default(),
            validity: certificate.and_then(Validity::of_certificate),
        }
    }

    /// The CA certificate, as base64-encoded PEM.
    pub fn ca(&self) -> &str {
        &self.ca
    }

    /// The incarnation of the cluster, as its backups have it.
    pub(crate) fn incarnation(&self) -> String {
        incarnation(
            &STANDARD
                .decode(&self.ca)
                .unwrap_or_else(|_| self.ca.clone().into()),
        )
    }

    /// Short hashes of the CA's public keys. They outlast a renewal, and a rotation with a bundle of the old and the new CA.
    pub(crate) fn ca_keys(&self) -> Vec<String> {
        let bundle = STANDARD.decode(&self.ca).unwrap_or_default();
        let key = |pem: Pem| Some(incarnation(pem.parse_x509().ok()?.public_key().raw));
        let keys = Vec::from_iter(
            Pem::iter_from_buffer(&bundle)
                .map_while(Result::ok)
                .filter_map(key),
        );
        match keys.is_empty() {
            true => vec![self.incarnation()],
            false => keys,
        }
    }

    /// The validity period of the client certificate; `None` if there is no client certificate, for
    /// example because the kubeconfig uses a token.
    pub fn validity(&self) -> Option<Validity> {
        self.validity
    }
}

impl fmt::Debug for Contents {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Contents")
            .field("validity", &self.validity)
            .finish_non_exhaustive()
    }
}
