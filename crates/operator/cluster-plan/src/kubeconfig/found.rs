//! Rewrites the kubeconfig of a machine, so that it works from other hosts.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use kube::config::{Cluster, Context, NamedAuthInfo, NamedCluster, NamedContext};
use nico_api::kubernetes_cluster::Endpoint;
use nico_api::names::MachineName;

use super::files;

use super::document::{Contents, Kubeconfig};
use super::parts::{DocumentError, Parts, parse};

/// A parsed kubeconfig as it was found on a machine.
#[derive(Clone, Debug)]
pub struct Found {
    parts: Parts,
    machine: MachineName,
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
