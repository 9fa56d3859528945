//! Parses and validates kubeconfigs.
//!
//! A kubeconfig from a machine is untrusted, so only known fields are copied. A verbatim copy could
//! name an exec plugin, which would run on the host of whoever uses the kubeconfig.

use kube::config::{AuthInfo, Cluster, Context};
use nico_api::names::host_of;
use url::Url;

/// The reason why a text is not a usable kubeconfig.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DocumentError {
    /// The text is not YAML with the structure of a kubeconfig.
    #[error("the file cannot be parsed as a kubeconfig: {0}")]
    Syntax(String),
    /// The kubeconfig references an entry that it does not contain.
    #[error("the kubeconfig has no {kind} {name:?}")]
    Dangling {
        /// `context`, `cluster` or `user`.
        kind: &'static str,
        /// The name of the missing entry.
        name: String,
    },
    /// A required field is missing.
    #[error("the kubeconfig has no {0}")]
    Missing(&'static str),
    /// The server is not an HTTPS URL.
    #[error("the kubeconfig's server {0:?} is not an https URL")]
    Server(String),
    /// The kubeconfig has no embedded CA, so the server cannot be verified.
    #[error(
        "the kubeconfig has no certificate authority to verify the server with; set one in the flake"
    )]
    Unverified,
    /// The credentials depend on something that exists only on the machine.
    #[error(
        "the kubeconfig authenticates with {0}, which works only on that machine; embed a client certificate and key, or a token"
    )]
    NotSelfContained(&'static str),
    /// The content of a certificate or key file is not available.
    #[error("the kubeconfig refers to the file {0:?}, which is missing or empty")]
    MissingFile(String),
}

/// The fields of a kubeconfig that NICO keeps.
#[derive(Clone, Debug)]
pub(super) struct Parts {
    pub(super) cluster: Cluster,
    pub(super) user: AuthInfo,
    pub(super) host: String,
    pub(super) port: u16,
}

impl Parts {
    /// Takes the fields of the current context.
    pub(super) fn of(document: &kube::config::Kubeconfig) -> Result<Self, DocumentError> {
        let context = context(document)?;
        let cluster = document
            .clusters
            .iter()
            .find(|cluster| cluster.name == context.cluster)
            .and_then(|named| named.cluster.as_ref())
            .ok_or_else(|| dangling("cluster", &context.cluster))?;
        let user_name = context
            .user
            .as_deref()
            .ok_or(DocumentError::Missing("user"))?;
        let user = document
            .auth_infos
            .iter()
            .find(|user| user.name == user_name)
            .and_then(|named| named.auth_info.as_ref())
            .ok_or_else(|| dangling("user", user_name))?;
        let server = cluster
            .server
            .as_deref()
            .ok_or(DocumentError::Missing("server"))?;
        let (host, port) = host_and_port(server)?;
        Ok(Self {
            cluster: Cluster {
                certificate_authority_data: Some(
                    cluster
                        .certificate_authority_data
                        .clone()
                        .filter(|data| !data.is_empty())
                        .ok_or_else(|| {
                            let path = cluster.certificate_authority.clone();
                            path.map_or(DocumentError::Unverified, DocumentError::MissingFile)
                        })?,
                ),
                ..Cluster::default()
            },
            user: self_contained(user)?,
            host,
            port,
        })
    }
}

pub(super) fn parse(text: &str) -> Result<kube::config::Kubeconfig, DocumentError> {
    let options = serde_saphyr::options! { coerce_quoted_scalars: true };
    serde_saphyr::from_str_with_options(text, options)
        .map_err(|error| DocumentError::Syntax(syntax(&error)))
}

fn context(document: &kube::config::Kubeconfig) -> Result<&Context, DocumentError> {
    let named = match &document.current_context {
        Some(name) if !name.is_empty() => document
            .contexts
            .iter()
            .find(|context| context.name == *name)
            .ok_or_else(|| dangling("context", name))?,
        _ => document
            .contexts
            .first()
            .ok_or(DocumentError::Missing("context"))?,
    };
    named
        .context
        .as_ref()
        .ok_or_else(|| dangling("context", &named.name))
}

/// Keeps only the credentials that are embedded in the file.
fn self_contained(user: &AuthInfo) -> Result<AuthInfo, DocumentError> {
    let certificate = user
        .client_certificate_data
        .clone()
        .filter(|data| !data.is_empty());
    let kept = AuthInfo {
        client_certificate_data: certificate.clone(),
        client_key_data: user.client_key_data.clone(),
        token: user.token.clone(),
        ..AuthInfo::default()
    };
    let has_certificate = certificate.is_some() && user.client_key_data.is_some();
    if has_certificate || user.token.is_some() {
        return Ok(kept);
    }
    Err(if user.exec.is_some() {
        DocumentError::NotSelfContained("an exec plugin")
    } else if let Some(path) = user
        .client_certificate
        .as_ref()
        .or(user.client_key.as_ref())
    {
        DocumentError::MissingFile(path.clone())
    } else if user.token_file.is_some() {
        DocumentError::NotSelfContained("a file")
    } else if user.auth_provider.is_some() {
        DocumentError::NotSelfContained("an authentication provider")
    } else {
        DocumentError::Missing("credentials")
    })
}

pub(super) fn host_and_port(server: &str) -> Result<(String, u16), DocumentError> {
    let url = Url::parse(server).ok().filter(|it| it.scheme() == "https");
    let url = url.ok_or_else(|| DocumentError::Server(server.to_owned()))?;
    Ok((host_of(&url).to_owned(), url.port().unwrap_or(443)))
}

/// Describes a syntax error by its location only. The parser's own message quotes lines of the file,
/// which may contain a private key.
fn syntax(error: &serde_saphyr::Error) -> String {
    error.location().map_or_else(
        || "unexpected document structure".to_owned(),
        |location| format!("line {}, column {}", location.line(), location.column()),
    )
}

fn dangling(kind: &'static str, name: &str) -> DocumentError {
    DocumentError::Dangling {
        kind,
        name: name.to_owned(),
    }
}
