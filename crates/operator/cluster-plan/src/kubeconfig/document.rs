//! Parses, validates and rewrites kubeconfigs.
//!
//! A kubeconfig from a machine is untrusted, so only known fields are copied. A verbatim copy could
//! name an exec plugin, which would run on the host of whoever uses the kubeconfig.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use k8s_openapi::ByteString;
use kube::config::{AuthInfo, Cluster, Context, NamedAuthInfo, NamedCluster, NamedContext};
use nico_api::kubernetes_cluster::Endpoint;
use nico_api::names::MachineName;

use super::files;
use super::validity::Validity;

/// A kubeconfig that was read from a machine and rewritten to work from the operator's host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Kubeconfig {
    contents: Contents,
    machine: MachineName,
}

/// The text of a kubeconfig, with its CA and validity period. `Debug` omits the text.
#[derive(Clone, PartialEq, Eq)]
pub struct Contents {
    text: String,
    ca: String,
    validity: Option<Validity>,
}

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

/// A parsed kubeconfig as it was found on a machine.
#[derive(Clone, Debug)]
pub struct Found {
    parts: Parts,
    machine: MachineName,
}

/// The fields of a kubeconfig that NICO keeps.
#[derive(Clone, Debug)]
struct Parts {
    cluster: Cluster,
    user: AuthInfo,
    host: String,
    port: u16,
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
    #[doc(hidden)]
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
    #[doc(hidden)]
    pub fn with_validity(self, validity: Option<Validity>) -> Self {
        Self { validity, ..self }
    }

    fn of(text: String, cluster: &Cluster, user: &AuthInfo) -> Self {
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

impl Parts {
    /// Takes the fields of the current context.
    fn of(document: &kube::config::Kubeconfig) -> Result<Self, DocumentError> {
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

impl Found {
    /// Parses a kubeconfig that was read from `machine`, and embeds the files that
    /// [`read_kubeconfig`](nico_distribution::script::read_kubeconfig) prints after it.
    pub fn parse(text: &str, machine: &MachineName) -> Result<Self, DocumentError> {
        let mut document = parse(text)?;
        files::embed(&mut document, text);
        Ok(Self {
            parts: Parts::of(&document)?,
            machine: machine.clone(),
        })
    }

    /// The host and port at which other hosts reach the API server. This is the kubeconfig's server
    /// if that is routable, otherwise the cluster's endpoint, and otherwise the machine's `address`.
    pub fn reachable_at(&self, endpoint: Option<&Endpoint>, address: &str) -> (String, u16) {
        if is_routable(&self.parts.host) {
            return (self.parts.host.clone(), self.parts.port);
        }
        match endpoint {
            Some(endpoint) => (
                endpoint.host.clone(),
                u16::try_from(endpoint.port).unwrap_or(self.parts.port),
            ),
            None => (address.to_owned(), self.parts.port),
        }
    }

    /// The host in the kubeconfig's server URL, for which the server's certificate is certainly valid.
    pub fn host(&self) -> &str {
        &self.parts.host
    }

    /// The CA certificate, as base64-encoded PEM.
    pub fn certificate_authority(&self) -> &str {
        self.parts
            .cluster
            .certificate_authority_data
            .as_deref()
            .unwrap_or_default()
    }

    /// Builds the kubeconfig for use on other hosts. `server_name` is the name to verify the server's
    /// certificate against, if that certificate is not valid for `host`.
    pub fn rewrite(
        &self,
        cluster_name: &str,
        (host, port): &(String, u16),
        server_name: Option<String>,
    ) -> Kubeconfig {
        let server = if host.contains(':') {
            format!("https://[{host}]:{port}")
        } else {
            format!("https://{host}:{port}")
        };
        let name = cluster_name.to_owned();
        let document = kube::config::Kubeconfig {
            api_version: Some("v1".to_owned()),
            kind: Some("Config".to_owned()),
            current_context: Some(name.clone()),
            clusters: vec![NamedCluster {
                name: name.clone(),
                cluster: Some(Cluster {
                    server: Some(server),
                    tls_server_name: server_name,
                    ..self.parts.cluster.clone()
                }),
                ..NamedCluster::default()
            }],
            auth_infos: vec![NamedAuthInfo {
                name: name.clone(),
                auth_info: Some(self.parts.user.clone()),
                ..NamedAuthInfo::default()
            }],
            contexts: vec![NamedContext {
                name: name.clone(),
                context: Some(Context {
                    cluster: name.clone(),
                    user: Some(name),
                    ..Context::default()
                }),
                ..NamedContext::default()
            }],
            ..kube::config::Kubeconfig::default()
        };
        let text =
            serde_saphyr::to_string(&document).expect("a kubeconfig is maps, lists and strings");
        Kubeconfig {
            contents: Contents::of(text, &self.parts.cluster, &self.parts.user),
            machine: self.machine.clone(),
        }
    }
}

fn parse(text: &str) -> Result<kube::config::Kubeconfig, DocumentError> {
    serde_saphyr::from_str(text).map_err(|error| DocumentError::Syntax(syntax(&error)))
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

fn host_and_port(server: &str) -> Result<(String, u16), DocumentError> {
    let invalid = || DocumentError::Server(server.to_owned());
    let rest = server.strip_prefix("https://").ok_or_else(invalid)?;
    let authority = rest.split('/').next().unwrap_or_default();
    let (host, port) = match authority.strip_prefix('[') {
        Some(rest) => {
            let (host, port) = rest.split_once(']').ok_or_else(invalid)?;
            (host, port.strip_prefix(':'))
        }
        None => match authority.split_once(':') {
            Some((host, port)) => (host, Some(port)),
            None => (authority, None),
        },
    };
    let port = match port {
        Some(port) => port.parse().map_err(|_| invalid())?,
        None => 443,
    };
    if host.is_empty() {
        return Err(invalid());
    }
    Ok((host.to_owned(), port))
}

/// Whether a host can be reached from other hosts, judging by its name or address.
fn is_routable(host: &str) -> bool {
    match host.parse::<IpAddr>() {
        Ok(IpAddr::V4(address)) => {
            !(address.is_loopback() || address.is_link_local() || address == Ipv4Addr::UNSPECIFIED)
        }
        Ok(IpAddr::V6(address)) => {
            !(address.is_loopback()
                || address.is_unicast_link_local()
                || address == Ipv6Addr::UNSPECIFIED)
        }
        Err(_) => {
            let name = host.trim_end_matches('.');
            let is_of_the_cluster_itself = name == "kubernetes"
                || name.starts_with("kubernetes.default")
                || name.ends_with(".cluster.local");
            name != "localhost" && !name.ends_with(".localhost") && !is_of_the_cluster_itself
        }
    }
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::name;
    use proptest::prelude::*;

    fn kubeconfig(server: &str, user: &str) -> String {
        format!(
            "apiVersion: v1\nkind: Config\ncurrent-context: default\n\
             clusters:\n- name: default\n  cluster:\n    server: {server}\n    certificate-authority-data: Q0E=\n\
             contexts:\n- name: default\n  context: {{cluster: default, user: default}}\n\
             users:\n- name: default\n  user: {user}\n"
        )
    }

    const USER: &str = "{client-certificate-data: Q0VSVA==, client-key-data: S0VZ}";

    fn found(server: &str) -> Found {
        Found::parse(&kubeconfig(server, USER), &name("cp-01")).unwrap()
    }

    fn refused(text: &str) -> DocumentError {
        Found::parse(text, &name("cp-01")).unwrap_err()
    }

    #[test]
    fn a_local_server_address_is_replaced_by_the_endpoint_or_the_machines_address() {
        let endpoint = Endpoint {
            host: "10.0.0.10".to_owned(),
            port: 8443,
            virtual_ip: false,
        };
        let table = [
            ("https://127.0.0.1:6443", true),
            ("https://localhost:6443", true),
            ("https://[::1]:6443", true),
            ("https://0.0.0.0:6443", true),
            ("https://kubernetes.default.svc:6443", true),
            ("https://10.0.0.11:6443", false),
            ("https://api.example:6443", false),
        ];
        for (server, is_replaced) in table {
            let found = found(server);
            let (with, _) = found.reachable_at(Some(&endpoint), "10.0.0.11");
            let without = found.reachable_at(None, "192.0.2.1");
            assert_eq!(with == "10.0.0.10", is_replaced, "{server}");
            assert_eq!(
                without == ("192.0.2.1".to_owned(), 6443),
                is_replaced,
                "{server}"
            );
        }
    }

    #[test]
    fn everything_is_named_after_the_cluster() {
        let kubeconfig = found("https://127.0.0.1:6443").rewrite(
            "home",
            &("10.0.0.11".to_owned(), 6443),
            Some("kubernetes".to_owned()),
        );
        let document = kube::config::Kubeconfig::from_yaml(kubeconfig.text()).unwrap();
        assert_eq!(document.current_context.as_deref(), Some("home"));
        assert_eq!(document.contexts[0].name, "home");
        let cluster = document.clusters[0].cluster.as_ref().unwrap();
        assert_eq!(cluster.server.as_deref(), Some("https://10.0.0.11:6443"));
        assert_eq!(cluster.tls_server_name.as_deref(), Some("kubernetes"));
        assert_eq!(cluster.certificate_authority_data.as_deref(), Some("Q0E="));
        let user = document.auth_infos[0].auth_info.as_ref().unwrap();
        assert_eq!(user.client_certificate_data.as_deref(), Some("Q0VSVA=="));
    }

    #[test]
    fn an_exec_plugin_is_never_copied() {
        let text = kubeconfig(
            "https://10.0.0.1:6443",
            "{exec: {command: /bin/evil, apiVersion: v1}}",
        );
        assert_eq!(
            refused(&text),
            DocumentError::NotSelfContained("an exec plugin")
        );
        let both = kubeconfig(
            "https://10.0.0.1:6443",
            "{token: abc, exec: {command: /bin/evil, apiVersion: v1}}",
        );
        let rewritten = Found::parse(&both, &name("cp-01")).unwrap().rewrite(
            "home",
            &("10.0.0.1".to_owned(), 6443),
            None,
        );
        assert!(!rewritten.text().contains("evil"));
    }

    #[test]
    fn an_unusable_kubeconfig_is_rejected_with_its_cause() {
        let with = |user| kubeconfig("https://10.0.0.1:6443", user);
        assert_eq!(
            refused(&with("{tokenFile: /a}")),
            DocumentError::NotSelfContained("a file")
        );
        assert_eq!(
            refused(&with("{username: a}")),
            DocumentError::Missing("credentials")
        );
        assert_eq!(
            refused(&kubeconfig("http://10.0.0.1:8080", USER)),
            DocumentError::Server("http://10.0.0.1:8080".to_owned())
        );
        let unverified = with(USER).replace(
            "certificate-authority-data: Q0E=",
            "insecure-skip-tls-verify: true",
        );
        assert_eq!(refused(&unverified), DocumentError::Unverified);
        let dangling = with(USER).replace("current-context: default", "current-context: other");
        assert!(matches!(
            refused(&dangling),
            DocumentError::Dangling {
                kind: "context",
                ..
            }
        ));
        assert!(matches!(refused("a: [b"), DocumentError::Syntax(_)));
    }

    #[test]
    fn files_are_embedded_only_from_what_the_machine_sent() {
        let document = r#"{"clusters":[{"name":"c","cluster":{"server":"https://10.0.0.1:6443",
            "certificate-authority":"/etc/passwd"}}],"contexts":[{"name":"c","context":
            {"cluster":"c","user":"u"}}],"users":[{"name":"u","user":
            {"client-certificate":"my admin.pem","client-key":"/pki/key.pem"}}]}"#;
        let mut text = document.to_owned() + "\n";
        for (path, content) in [
            ("/etc/passwd", "Q0E="),
            ("my admin.pem", "Q0VSVA=="),
            ("/pki/key.pem", "S0VZ"),
        ] {
            assert_eq!(refused(&text), DocumentError::MissingFile(path.to_owned()));
            text = format!("{text}#nico-file {content} {path}\n");
        }
        let server = ("10.0.0.1".to_owned(), 6443);
        let embedded = Found::parse(&text, &name("cp-01")).unwrap();
        assert_eq!(
            embedded.rewrite("home", &server, None),
            found("https://10.0.0.1:6443").rewrite("home", &server, None)
        );
    }

    #[test]
    fn a_syntax_error_does_not_quote_the_file() {
        let text = "users:\n- name: a\n  user: {client-key-data: SECRET\n";
        assert!(!refused(text).to_string().contains("SECRET"));
    }

    proptest! {
        #[test]
        fn no_text_makes_the_parser_panic(text in ".*") {
            let _ = Found::parse(&text, &name("cp-01"));
        }

        #[test]
        fn no_server_makes_the_parser_panic(server in ".*") {
            let _ = host_and_port(&server);
        }
    }
}
